"""``ko-tui why``: the steps from a pod to its network, and the first that is missing."""

from __future__ import annotations

from typing import Annotated, ClassVar

from msgspec.structs import replace

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.lookup import find_destination
from ko_tui.backend.finding import PASSED, RANK, Report, Severity
from ko_tui.backend.inventory.port_states import read_states
from ko_tui.backend.query import Frontend, Query, argument
from ko_tui.backend.report_result import ReportResult, report_result
from ko_tui.backend.source import Cancel
from ko_tui.backend.status.pod_network import pod_network
from ko_tui.errors import UsageError
from ko_tui.i18n import tr


class Why(Query[ReportResult], frozen=True):
    """Show why a pod has no network: the steps of Kubernetes, Kube-OVN and OVN from the pod to its interface, the
    first that is missing, and what its component last logged about the pod. If all are done, it shows the pod's problem
    as ko-tui pods does. Exit status 0: no problem; 1: a problem; 3: not everything could be read."""

    pod: Annotated[str, argument("NAMESPACE/POD, or NAMESPACE/POD@NETWORK for another NIC")]

    cluster_options: ClassVar = ("--namespace",)

    def execute(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> ReportResult:
        with frontend.interruptible(tr("stopping")):
            nic = find_destination(cluster, self.pod, cluster.default_namespace)
            return report_result(explain_network(cluster, nic, cancel))


def explain_network(cluster: Cluster, nic: Endpoint, cancel: Cancel | None = None) -> Report:
    """Return the steps to a pod's network and, if all are done, the problem that ``pods`` shows. Raises UsageError."""
    if nic.kind in ("service", "node", "address"):
        raise UsageError(
            tr("{name} is not a pod.", name=nic.key),
            tr(
                "This command takes a pod. To see who can connect to {name}: ko-tui reach {name}",
                name=nic.key,
            ),
        )
    report = pod_network(cluster, nic, *nic.attached)
    if RANK[report.worst] >= RANK[Severity.INFO]:
        state = read_states(cluster, cancel, only=nic.key).get(nic.key)
        if state is not None and state.severity not in PASSED and state.key != "network.other_cni":
            title = tr("{pod} has a network. Problem: {cause}", pod=nic.key, cause=state.title)
            report = Report(title, [*report.checks, state])
    checks = [
        replace(check, next_step=cluster.options.add_cluster_flags_to_advice(check.next_step))
        for check in report.checks
    ]
    return Report(report.title, checks)
