"""Check that the pods at both ends of a working connection still have the addresses that OVN delivers to."""

from __future__ import annotations

from functools import partial

from msgspec.structs import replace

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.packet_findings import verdict_finding
from ko_tui.backend.diagnosis.model import POD_INTERFACE, NextStep
from ko_tui.backend.finding import PASSED, Finding, Severity
from ko_tui.backend.trace.crashed_checks import trace_check
from ko_tui.backend.trace.model import TracePlan, TraceResult
from ko_tui.i18n import tr
from ko_tui.ovn.verdict import Verdict


@trace_check
def with_pod_interfaces(cluster: Cluster, result: TraceResult) -> TraceResult:
    """Return the trace of a working connection with its :func:`interface_findings`; any other trace as it is."""
    if not result.works:
        return result
    for finding in reversed(interface_findings(cluster, result.plan)):  # the sender's fault decides
        result = _with_note(result, finding) if finding.verdict is None else _with_fault(result, finding)
    return result


def interface_findings(cluster: Cluster, plan: TracePlan) -> list[Finding]:
    """Return a verdict for each pod that lacks its address in the packet, and a note for each that cannot be read.

    This takes two execs for each pod. The endpoints of a Service are not checked.
    """
    if not cluster.live or cluster.is_past:
        return []
    ends = ((plan.source, plan.packet.ip_src), (plan.destination, plan.packet.ip_dst))
    pods = [replace(pod, ips=(address,)) for pod, address in ends if pod.kind == "pod" and address in pod.ips]
    return list(filter(None, cluster.pool.map(partial(_check_pod, cluster, plan), pods)))


def _check_pod(cluster: Cluster, plan: TracePlan, pod: Endpoint) -> Finding | None:
    from ko_tui.backend.status.pod_interface import check_inside_pod  # only live pods are checked

    step = next(iter(check_inside_pod(cluster, [pod], with_route=False)), None)
    if step is None or step.severity in PASSED:
        return None
    if step.severity is Severity.UNKNOWN:
        title = tr("The addresses inside {pod} could not be read: {why}", pod=pod.key, why=step.evidence)
        return replace(step, title=title, object=pod.key)
    title = tr("{pod}: {cause}", pod=pod.key, cause=tr("{text}.", text=step.title))
    is_sender = pod.key == plan.source.key
    fault = verdict_finding(POD_INTERFACE, Verdict.DROPPED, title, step.next_step, is_sender=is_sender)
    return replace(fault, object=pod.key)


def _with_note(result: TraceResult, note: Finding) -> TraceResult:
    diagnosis = result.packet_diagnosis
    return replace(result, packet_diagnosis=replace(diagnosis, findings=(*diagnosis.findings, note)))


def _with_fault(result: TraceResult, fault: Finding) -> TraceResult:
    diagnosis = replace(result.packet_diagnosis, next_steps=(NextStep(fault.key, fault.next_step),))
    if fault.facts["is_sender"]:  # the packet never leaves its node
        result = replace(result, flows=replace(result.flows, nodes=result.flows.nodes[:1]), continued=None)
    return replace(result, packet_diagnosis=diagnosis, return_path=None).with_verdict(fault)
