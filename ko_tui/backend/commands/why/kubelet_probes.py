"""Trace the kubelet's probes of a pod that is not ready."""

from collections.abc import Iterator, Mapping
from functools import partial
from typing import NamedTuple

from ko_tui.backend.access.cluster.pods import CNI, why_not_running
from ko_tui.backend.access.kinds.containers import ContainerProbe
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.workloads import DaemonSet
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.model.facts.controller import controller_container
from ko_tui.backend.model.facts.controller_flags import tproxy_flag
from ko_tui.backend.model.fault import Fault, Note
from ko_tui.backend.model.finding import Finding, plain_facts
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.severity import RANK, Severity
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.paths.connection.round_trip import follow_connections
from ko_tui.backend.paths.connection.summary import ConnectionSummary, summarize_connection
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.packet import Protocol
from ko_tui.texts.i18n import N_, tr

MAX_PROBES = 3


class NoProbe(Note, frozen=True):
    key = "pod.not_ready"
    title = N_("it has no probe that passes through OVN")
    about: str
    evidence: str


class ProbeTraced(Fault, frozen=True):
    key = "pod.not_ready"
    title = N_("its {probe} from {node} to TCP {port} {result}")
    about: str
    probe: str
    port: int
    node: str
    result: str
    severity: Severity
    evidence: str
    advice: str
    owner: ObjectRef | None

    def facts(self) -> dict[str, object]:
        return plain_facts({"pod": self.about, **super().facts()})


class _KubeletProbe(NamedTuple):
    """The ``field`` of a container that makes the kubelet connect to a TCP ``port`` of the pod."""

    field: str
    port: int


def readiness_findings(model: Model, pod: Pod, cancel: Cancel) -> list[Finding]:
    """Return a finding for each probe of a running pod that is not ready, losses first; none for any other pod."""
    if pod.is_ready or not pod.is_running:
        return []
    probes = list({probe.port: probe for probe in _probes(model, pod)}.values())[:MAX_PROBES]
    if pod.host_network or not (probes and pod.ip):
        return [Finding.of(NoProbe(pod.key, why_not_running(pod.raw)))]
    family = 6 if ":" in pod.ip else 4
    requests = [
        TraceRequest(f"node/{pod.node}", pod.key, Protocol.TCP, probe.port, family=family, engine="local")
        for probe in probes
    ]
    summaries = map(
        summarize_connection, requests, follow_connections(model.cluster, requests, cancel), strict=True
    )
    findings = map(partial(_finding, model, pod), probes, summaries, strict=True)
    return sorted(findings, key=lambda finding: RANK[finding.severity])


def _probes(model: Model, pod: Pod) -> Iterator[_KubeletProbe]:
    """Snapshots of ko-tui 0.3.0 lack the probes. There, the first port of the container stands for them."""
    ready = {status.name for status in pod.container_statuses if status.ready}
    for container in (each for each in pod.containers if each.name not in ready):
        numbers = {port.name: port.port for port in container.ports if port.protocol == "TCP"}
        probes = {
            "livenessProbe": container.liveness_probe,
            "startupProbe": container.startup_probe,
            "readinessProbe": container.readiness_probe,
        }
        if numbers and not model.cluster.live and not any(probes.values()):
            yield _KubeletProbe(tr("assumed probe"), next(iter(numbers.values())))
        for name, probe in probes.items():
            if port := probe and _port(probe, numbers):
                yield _KubeletProbe(name, port)


def _port(probe: ContainerProbe, numbers: Mapping[str, int]) -> int | None:
    """Return the port of the pod that a probe connects to, or None."""
    target = probe.http_get or probe.tcp_socket or probe.grpc
    if target is None or target.host:
        return None
    return numbers.get(target.port) if isinstance(target.port, str) else target.port


def _finding(model: Model, pod: Pod, probe: _KubeletProbe, summary: ConnectionSummary) -> Finding:
    """In a custom VPC, kube-ovn-cni relays the probes past OVN (Kube-OVN 1.16, pkg/daemon/tproxy_linux.go)."""
    works = summary.works
    why = summary.why
    advice = summary.trace_advice
    if summary.is_lost and pod.ovn_annotation("logical_router") not in ("", model.flags.cluster_router):
        works = None
        why = tr("In a custom VPC, it needs the TPROXY rules that kube-ovn-cni adds with --enable-tproxy.")
        cni = read_or(None, model.object, DaemonSet, f"{model.namespace}/{CNI}")
        if cni and tproxy_flag(controller_container(cni)) is False:
            works = False
            why = tr("The kubelet cannot reach a custom VPC: kube-ovn-cni runs without --enable-tproxy.")
            advice = tr("Set --enable-tproxy=true in Kube-OVN's chart, or use an exec probe.")
    severity, result = {
        False: (Severity.CRITICAL, N_("is blocked") if summary.is_intended else N_("fails")),
        None: (Severity.UNKNOWN, N_("was not checked")),
        True: (Severity.INFO, N_("passes the network")),
    }[works]
    advice = advice if severity is Severity.CRITICAL else ""
    return Finding.of(
        ProbeTraced(pod.key, *probe, pod.node, tr(result), severity, why, advice, summary.cause)
    )
