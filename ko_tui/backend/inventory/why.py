"""``ko-tui why``: the steps from a pod to its network, and the first that is missing."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated, ClassVar

from msgspec.structs import replace

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.lookup import find_destination
from ko_tui.backend.cluster.pods import OVS_LABELS
from ko_tui.backend.finding import PASSED, RANK, Finding, Report, Severity, make_finding
from ko_tui.backend.inventory.port_states import NetworkFacts, endpoint_problems, read_facts
from ko_tui.backend.query import Frontend, Query, argument
from ko_tui.backend.report_result import ReportResult, report_result
from ko_tui.backend.source import PODS, Cancel
from ko_tui.backend.status.connections import TARGET_PHRASES
from ko_tui.backend.status.object_states.applied_subnets import other_subnet_faults
from ko_tui.backend.status.pod_interface import check_inside_pod
from ko_tui.backend.status.pod_network import pod_network
from ko_tui.errors import UsageError
from ko_tui.i18n import tr

_WITH_NETWORK = ("connection.blocked", "connection.dns", "connection.api", "connection.unchecked")
"""The problems of a pod whose port works."""
_WITHOUT_NETWORK = ("connection.gateway", "pod.inside")
_INSIDE_POD = ("pod.inside", "pod.no_default_route")


class Why(Query[ReportResult], frozen=True):
    """Show why a pod has no network: the steps of Kubernetes, Kube-OVN and OVN from the pod to its interface, the
    first that is missing, and what its component last logged about the pod. If all are done, it checks the addresses
    inside the pod and its rows in OVN, and traces it to its gateway, DNS and the API server.
    Exit status 0: no problem; 1: a problem; 3: not everything could be read."""

    pod: Annotated[str, argument("NAMESPACE/POD, or NAMESPACE/POD@NETWORK for another NIC")]

    cluster_options: ClassVar = ("--namespace",)

    def execute(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> ReportResult:
        with frontend.interruptible(tr("stopping")):
            if cluster.live:  # this also finds Kube-OVN and ovn-central, while the pod is looked up
                cluster.pool.submit(cluster.app_pods, *OVS_LABELS)
            nic = find_destination(cluster, self.pod, cluster.default_namespace)
            return report_result(explain_network(cluster, nic, cancel))


def explain_network(cluster: Cluster, nic: Endpoint, cancel: Cancel | None = None) -> Report:
    """Return the steps to a pod's network and, if all are done, the problems behind ``pods``. Raises UsageError."""
    if nic.kind in ("service", "node", "address"):
        raise UsageError(
            tr("{name} is not a pod.", name=nic.key),
            tr(
                "This command takes a pod. To see who can connect to {name}: ko-tui reach {name}",
                name=nic.key,
            ),
        )
    report = pod_network(cluster, nic, *nic.attached, ahead=True)
    if RANK[report.worst] >= RANK[Severity.INFO]:
        later = _check_running(cluster, (nic, *nic.attached), cancel)
        report = Report(_title(nic, later) or report.title, [*report.checks, *later])
    checks = [
        replace(check, next_step=cluster.options.add_cluster_flags_to_advice(check.next_step))
        for check in report.checks
    ]
    return Report(report.title, checks)


def _check_running(cluster: Cluster, nics: Sequence[Endpoint], cancel: Cancel | None) -> list[Finding]:
    """Return what works for a pod that has been set up, and then its problems, causes first."""
    inside = cluster.pool.submit(check_inside_pod, cluster, nics)
    if cluster.live:
        cluster.prefetch_database("nb", cancel=cancel)
        cluster.prefetch_database("sb", cancel=cancel)
    facts = read_facts(cluster, cancel, only={nic.key for nic in nics}, nics=nics)
    problems = (problem for nic in nics for problem in endpoint_problems(nic, facts))
    checks = [
        *inside.result(),
        *other_subnet_faults(cluster.source.get(PODS, nics[0].namespace, nics[0].name)),
        *dict.fromkeys(problem for problem in problems if problem.key != "network.other_cni"),
    ]
    if not any(check.key in _INSIDE_POD and check.severity not in PASSED for check in checks):
        checks += _reached(facts)  # the traces take addresses and routes for granted
    return sorted(checks, key=lambda check: check.severity not in PASSED)


def _reached(facts: NetworkFacts) -> list[Finding]:
    """Return a step for each target that all NICs reach."""
    return [
        make_finding("pod.traced", name=tr(TARGET_PHRASES[check.target]), target=check.target)
        for check in facts.connections.checks
        if check.reached == check.traced
    ]


def _title(nic: Endpoint, checks: Sequence[Finding]) -> str:
    """Return the verdict on a pod that has been set up; "" if it has no problem."""
    problems = [check for check in checks if check.severity in (Severity.CRITICAL, Severity.WARNING)]
    if not problems:
        unknown = next((check for check in checks if check.severity is Severity.UNKNOWN), None)
        if unknown is None:
            return ""
        return tr("The network of {pod} could not be checked: {cause}", pod=nic.key, cause=unknown.title)
    cause = problems[0]
    if not nic.attached and any(problem.key in _WITHOUT_NETWORK for problem in problems):
        return tr("{pod} has no network: {cause}", pod=nic.key, cause=cause.title)
    if all(problem.key in _WITH_NETWORK for problem in problems):
        return tr("{pod} has a network. Problem: {cause}", pod=nic.key, cause=cause.title)
    return tr("{pod} has a network problem: {cause}", pod=nic.key, cause=cause.title)
