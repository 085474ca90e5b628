"""Trace a packet to its end: to every endpoint of a Service, and past an unknown next hop."""

from __future__ import annotations

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import Cancel, ExecCancelledError, RequestCancelledError
from ko_tui.backend.model.crashes import collecting_crashes
from ko_tui.backend.model.outcome import LOST_REPLY
from ko_tui.backend.model.packet_findings import verdict_finding
from ko_tui.backend.paths.diagnosis.details import with_cluster_options
from ko_tui.backend.paths.diagnosis.model import Diagnosis, NextStep
from ko_tui.backend.paths.diagnosis.next_steps import next_step
from ko_tui.backend.paths.trace.address_resolution import usual_resolutions
from ko_tui.backend.paths.trace.crashed_checks import trace_check, with_crashes
from ko_tui.backend.paths.trace.endpoint_selection import with_selection_note
from ko_tui.backend.paths.trace.model import TracePlan, TraceResult
from ko_tui.backend.paths.trace.neighbour import with_path_after_reply
from ko_tui.backend.paths.trace.plan import make_plan, prepare_trace
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.backend.paths.trace.return_path import (
    reply_request,
    stateless_stage,
    trace_return_path,
    why_ignored,
)
from ko_tui.backend.paths.trace.run import run_trace
from ko_tui.backend.paths.trace.service import with_endpoints, with_omitted_endpoints
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.ovn.simulate.conntrack import Tracker
from ko_tui.ovn.verdict import Verdict


def trace_request(cluster: Cluster, request: TraceRequest, *, cancel: Cancel | None = None) -> TraceResult:
    """Resolve a request to a packet, and trace its whole path. Raises UsageError and ClusterError."""
    return trace_whole_path(cluster, prepare_trace(cluster, request, cancel), cancel=cancel)


def trace_whole_path(
    cluster: Cluster,
    plan: TracePlan,
    *,
    cancel: Cancel | None = None,
    connections: Tracker | None = None,
) -> TraceResult:
    """Trace a plan as far as the packet can be followed.

    A reply meets the ``connections`` of its request. Raises ClusterError; a dropped packet is a result.
    """
    with collecting_crashes() as crashes:
        result = run_trace(cluster, plan, cancel=cancel, connections=connections)
        result = with_endpoints(cluster, result, cancel=cancel)
        result = with_omitted_endpoints(cluster, result)
        result = with_selection_note(cluster, result, cancel=cancel)
        result = with_path_after_reply(cluster, result, cancel=cancel)
    return with_crashes(result, crashes)


def trace_whole_reply(cluster: Cluster, result: TraceResult, *, cancel: Cancel | None = None) -> TraceResult:
    """Trace the reply of a delivered packet. Raises UsageError if there is none."""
    plan = make_plan(cluster, reply_request(cluster, result))
    connections = result.connections
    reply = trace_whole_path(cluster, plan, cancel=cancel, connections=connections)
    why = why_ignored(reply, result) if connections and reply.works else ""
    if not why:
        return reply
    stage = stateless_stage(reply)
    steps = (with_cluster_options(next_step("acl", switch=stage.datapath), reply.model),) if stage else ()
    finding = verdict_finding(LOST_REPLY, Verdict.DROPPED, tr("Reply lost: {reason}", reason=why))
    return replace(
        reply, packet_diagnosis=replace(reply.packet_diagnosis.preceded_by(finding), next_steps=steps)
    )


@trace_check
def with_return_path(
    cluster: Cluster, result: TraceResult, *, cancel: Cancel | None = None, reads_kernels: bool = False
) -> TraceResult:
    """Return a trace with :func:`trace_return_path`. If that fails or is in doubt, the verdict is unknown."""
    try:
        path = trace_return_path(cluster, result, cancel=cancel, reads_kernels=reads_kernels)
    except (ExecCancelledError, RequestCancelledError):
        raise
    except KoError as error:
        title = tr("The reply could not be traced: {why}", why=error.what)
        return result.with_verdict(
            verdict_finding("reply_not_traced", Verdict.UNKNOWN, title, error.next_step)
        )
    return result.with_verdict(path.doubt) if path and path.doubt else replace(result, return_path=path)


@trace_check
def with_address_resolution(cluster: Cluster, result: TraceResult) -> TraceResult:
    """Return a working trace as lost if OVN blocks the ARP or ND of either end."""
    if not result.works or result.continued:
        return result
    for resolution in usual_resolutions(result, result.return_path):
        if loss := resolution.loss:
            diagnosis = Diagnosis((loss,), next_steps=(NextStep(loss.key, loss.next_step),))
            return replace(result, packet_diagnosis=diagnosis, return_path=None, choices=())
    return result
