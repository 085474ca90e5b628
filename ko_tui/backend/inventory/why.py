"""``ko-tui why``: the steps from a pod to its network, and the first that is missing."""

from __future__ import annotations

from contextlib import suppress
from typing import Annotated, ClassVar

from msgspec.structs import replace

from ko_tui.backend.cluster import node_state
from ko_tui.backend.cluster.chassis import tunnel_addresses
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.lookup import find_destination
from ko_tui.backend.cluster.node_limit import MAX_NODES
from ko_tui.backend.cluster.pods import OVS_LABELS
from ko_tui.backend.finding import PASSED, RANK, Finding, Report, Severity, make_finding, unread
from ko_tui.backend.inventory.port_states import read_states
from ko_tui.backend.query import Frontend, Query, argument
from ko_tui.backend.report_result import ReportResult, report_result
from ko_tui.backend.source import Cancel
from ko_tui.backend.status.pod_network import pod_network
from ko_tui.errors import KoError, UsageError
from ko_tui.i18n import tr


class Why(Query[ReportResult], frozen=True):
    """Show why a pod has no network: the steps of Kubernetes, Kube-OVN and OVN from the pod to its interface, the
    first that is missing, and what its component last logged about the pod. If all are done, it shows the pod's problem
    as ko-tui pods does; with more than 5 nodes, only a problem of its node.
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
    """Return the steps to a pod's network and, if all are done, the problem that ``pods`` shows. Raises UsageError."""
    if nic.kind in ("service", "node", "address"):
        raise UsageError(
            tr("{name} is not a pod.", name=nic.key),
            tr(
                "This command takes a pod. To see who can connect to {name}: ko-tui reach {name}",
                name=nic.key,
            ),
        )
    is_small = _is_small(cluster)
    if not is_small and nic.node:
        _read_node_ahead(cluster, nic.node)
    report = pod_network(cluster, nic, *nic.attached, ahead=True)
    if RANK[report.worst] >= RANK[Severity.INFO]:
        state = (
            read_states(cluster, cancel, only={nic.key}).get(nic.key)
            if is_small
            else _node_problem(cluster, nic)
        )
        if state is not None and state.severity not in PASSED and state.key != "network.other_cni":
            title = tr("{pod} has a network. Problem: {cause}", pod=nic.key, cause=state.title)
            report = Report(title, [*report.checks, state])
        if not is_small:
            report.checks.append(make_finding("pod.unchecked", namespace=nic.namespace, name=nic.name))
    checks = [
        replace(check, next_step=cluster.options.add_cluster_flags_to_advice(check.next_step))
        for check in report.checks
    ]
    return Report(report.title, checks)


def _is_small(cluster: Cluster) -> bool:
    """Return whether the checks of ``pods`` are affordable for one pod. They read every pod and every flow."""
    with suppress(KoError):  # the steps report this
        return not cluster.live or len(cluster.app_pods(*OVS_LABELS)) <= MAX_NODES
    return True


def _read_node_ahead(cluster: Cluster, node: str) -> None:
    """Start the reads of :func:`_node_problem`."""
    cluster.pool.submit(node_state.node_error, cluster, node)
    cluster.pool.submit(node_state.unresponsive_controllers, cluster, [node])
    cluster.pool.submit(tunnel_addresses, cluster, node)


def _node_problem(cluster: Cluster, nic: Endpoint) -> Finding | None:
    """Return the state that ``pods`` shows if the daemons or the tunnel address of a pod's node do not work."""
    node = nic.node
    if not node:
        return None
    is_silent = node_state.node_error(cluster, node) or node_state.vswitchd_problem(cluster, node)
    if is_silent or node_state.unresponsive_controllers(cluster, [node]):
        return make_finding("network.chassis.silent")
    try:
        return make_finding("network.chassis.address") if node_state.node_fault(cluster, node) else None
    except KoError as error:
        return unread("Encap", error.what, error.next_step)
