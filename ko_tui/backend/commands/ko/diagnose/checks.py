"""The checks of ``diagnose``: those of ``status`` and of ``kubectl ko diagnose``, and the node settings.

Source: kube-ovn dist/images/kubectl-ko.
"""

from collections.abc import Sequence
from functools import partial
from itertools import starmap
from typing import Literal

from ko_tui.backend.access.cluster.all_nodes import UnresponsiveNodes, node_runner
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.cluster.pods import PINGER
from ko_tui.backend.access.cluster.tool_errors import require_success
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.source import NODES, PODS, SUBNETS, Cancel, NotFoundError
from ko_tui.backend.commands.ko.diagnose import installation
from ko_tui.backend.commands.ko.diagnose.check_groups import CheckGroup, run_groups
from ko_tui.backend.commands.ko.diagnose.node_settings import NODE_CHECKERS, settings_groups
from ko_tui.backend.commands.ko.diagnose.pinger import run_pingers, validate_targets
from ko_tui.backend.commands.ko.diagnose.settings import DEFAULTS, DiagnoseSettings
from ko_tui.backend.commands.ko.node_checks import (
    NeedsLiveCluster,
    NodeCheck,
    Stopped,
)
from ko_tui.backend.commands.status.collect import collect_health
from ko_tui.backend.commands.status.connection_cache import current_traces
from ko_tui.backend.commands.status.consequences import blocked_by, with_connections
from ko_tui.backend.commands.status.followed import follow_nodes
from ko_tui.backend.commands.status.passed import passed_checks
from ko_tui.backend.commands.status.subjects import StatusScope
from ko_tui.backend.model.facts.switch_ports import LIST_INTERFACES
from ko_tui.backend.model.fault import Fault, Passed
from ko_tui.backend.model.finding import Finding, OnFindings, Report, quiet, unread
from ko_tui.backend.model.names.printed_names import whole_name
from ko_tui.backend.model.severity import Severity
from ko_tui.errors import UsageError
from ko_tui.ovn.ovsdb.rows import Row, parse_table
from ko_tui.texts.i18n import N_, abbreviate, join, tr

DiagnoseScope = Literal["all", "node", "subnet", "IPPorts"]
MAX_EXAMPLES = 3


class SubnetSummary(Passed, frozen=True):
    key = "subnet.addresses"
    title = N_("Subnet {name}")
    evidence = N_("{cidr} in VPC {vpc}; free addresses: {free}")
    name: str
    cidr: str
    vpc: str
    free: float | str

    @property
    def about(self) -> str:
        return self.name


class ConnectionsSkipped(Fault, frozen=True):
    key = "connection.skipped"
    severity = Severity.SKIPPED
    title = N_("Connections from pods")
    evidence: str


class Interfaces(NodeCheck, frozen=True):
    key = "interface.errors"
    title = N_("Open vSwitch interfaces")
    interfaces: str = ""

    @property
    def evidence(self) -> str:
        return self.interfaces or tr("no errors")


class LeftoverInterfaces(Interfaces, frozen=True):
    severity = Severity.INFO
    advice = N_("Left over from deleted pods; kube-ovn-cni should have removed them.")


def diagnose(
    cluster: Cluster,
    scope: DiagnoseScope = "all",
    target: str = "",
    *,
    probes: bool = True,
    targets: str = "",
    settings: DiagnoseSettings = DEFAULTS,
    on_checks: OnFindings = quiet,
    cancel: Cancel | None = None,
) -> Report:
    """Run all checks in ``scope``. ``target`` is a node, a subnet, or ``tcp-IP-PORT,...`` for IPPorts.

    With ``probes``, the pingers send packets, also to ``targets`` (written as for IPPorts). ``on_checks`` gets the
    checks as they finish. Raises UsageError if the target does not exist or is malformed.
    """
    if resource := {"node": NODES, "subnet": SUBNETS}.get(scope):
        target = whole_name(cluster, resource, target)
    report = Report(_title(scope, target))
    silent = UnresponsiveNodes()

    def add(checks: list[Finding]) -> None:
        report.checks += checks
        on_checks(checks)

    if scope == "IPPorts":
        validate_targets(target)
        run_pingers(cluster, add, silent, targets=target, probes=probes, cancel=cancel)
        return report
    nodes = find_nodes(cluster, scope, target)
    subnet = target if scope == "subnet" else ""
    if scope == "subnet":
        add([subnet_summary(find_subnet(cluster, subnet))])
    not_saved: list[str] = []
    # The status comes first: it finds the nodes that do not respond, which are then skipped.
    for groups in (
        [*_cluster_groups(cluster, nodes, subnet, silent, cancel), _system_group(cluster, settings)],
        _node_groups(cluster, nodes, silent, cancel),
    ):
        checks, names = run_groups(groups, on_checks, cancel)
        report.checks += checks
        not_saved += names
    if not cluster.live:
        not_saved += NODE_CHECKERS
    elif not (cancel and cancel.cancelled):
        groups = settings_groups(cluster, nodes, report.checks, silent, cancel)
        report.checks += run_groups(groups, on_checks, cancel)[0]
    if cancel is not None and cancel.cancelled:
        add([Finding.of(Stopped())])
    elif not cluster.live:
        add([Finding.of(NeedsLiveCluster(join(", ", [*not_saved, PINGER])))])
    else:
        node = target if scope == "node" else ""
        run_pingers(
            cluster,
            add,
            silent,
            node=node,
            targets=targets,
            external=settings.external_addresses,
            probes=probes,
            cancel=cancel,
        )
    return report


def _title(scope: DiagnoseScope, target: str) -> str:
    titles = {"node": tr("Diagnosis of node"), "subnet": tr("Diagnosis of subnet")}
    title = titles.get(scope, tr("Diagnosis"))
    return join(" ", (title, target)) if target else title


def find_nodes(cluster: Cluster, scope: DiagnoseScope, target: str) -> list[str]:
    """Return the target if the scope is a node, and otherwise all nodes. Raises UsageError."""
    names = [node.name for node in cluster.source.list(NODES).items]
    if scope != "node":
        return names
    if target not in names:
        raise UsageError(
            tr("Node {target!r} not found.", target=target),
            tr("The nodes are {names}.", names=", ".join(names[:20])),
        )
    return [target]


def find_subnet(cluster: Cluster, name: str) -> Subnet:
    """Return a subnet. Raises UsageError if it does not exist."""
    try:
        return Subnet(cluster.source.get(SUBNETS, "", name))
    except NotFoundError as error:
        raise UsageError(
            tr("Subnet {name!r} not found.", name=name), tr("See kubectl get subnets.")
        ) from error


def subnet_summary(subnet: Subnet) -> Finding:
    """Return the CIDR and the VPC of a subnet, and how many addresses it reports as free."""
    counts = (subnet.status.v4_available_ips, subnet.status.v6_available_ips)
    free = next((count for count in counts if count is not None), "?")
    return Finding.of(SubnetSummary(subnet.name, subnet.spec.cidr_block, subnet.vpc, free))


def _cluster_groups(
    cluster: Cluster, nodes: Sequence[str], subnet: str, silent: UnresponsiveNodes, cancel: Cancel | None
) -> list[CheckGroup]:
    def check_status() -> list[Finding]:
        health = collect_health(cluster, StatusScope(nodes=nodes, subnet=subnet), cancel=cancel)
        for chassis in health.chassis:
            if chassis.unreached:
                silent.add(chassis.node, chassis.problem)
        is_source = partial(_is_in_scope, frozenset(nodes), subnet)
        connections = current_traces(cluster, health, is_source=is_source, cancel=cancel).connections
        connections = follow_nodes(cluster, health, connections, cancel, in_turns=False)
        health = with_connections(cluster, health, connections)
        checks = [*health.findings, *starmap(unread, health.not_read), *passed_checks(health)]
        checks += blocked_by(connections, "Subnet", subnet)
        if connections.not_checked and not connections.is_error:
            checks.append(Finding.of(ConnectionsSkipped(connections.not_checked)))
        return checks

    return [
        CheckGroup("status", check_status),
        CheckGroup(tr("CRDs"), partial(installation.check_crds, cluster)),
        CheckGroup(tr("service accounts"), partial(installation.check_accounts, cluster)),
    ]


def _system_group(cluster: Cluster, settings: DiagnoseSettings) -> CheckGroup:
    check = partial(installation.check_system_workloads, cluster, skips_kube_proxy=settings.skips_kube_proxy)
    return CheckGroup(tr("services"), check)


def _is_in_scope(nodes: frozenset[str], subnet: str, pod: Endpoint) -> bool:
    return pod.node in nodes and subnet in ("", pod.switch)


def _node_groups(
    cluster: Cluster, nodes: Sequence[str], silent: UnresponsiveNodes, cancel: Cancel | None
) -> list[CheckGroup]:
    def run(node: str) -> list[Finding]:
        return silent.call(node, partial(check_node, cluster, node, cancel=cancel))

    return [CheckGroup(tr("Node"), partial(run, node), node) for node in nodes]


def check_node(cluster: Cluster, node: str, *, cancel: Cancel | None = None) -> list[Finding]:
    """Check for broken interfaces that deleted pods left behind. Raises KoError if no command can run on the node.

    Those of existing pods are problems of their NICs.
    """
    listing = node_runner(cluster, node, cancel)(cluster.ovs(node), LIST_INTERFACES)
    interfaces = parse_table(require_success(listing).stdout)
    cut_off = _pods_without_device(cluster, node, interfaces)
    leftovers = [
        f"{row['name']}: {row['error']}" for row in interfaces if row["error"] and _pod_of(row) not in cut_off
    ]
    if leftovers:
        return [Finding.of(LeftoverInterfaces(node, abbreviate(leftovers, MAX_EXAMPLES, "; ")))]
    return [] if cut_off else [Finding.of(Interfaces(node))]


def _pods_without_device(cluster: Cluster, node: str, interfaces: Sequence[Row]) -> list[str]:
    """Return the existing pods of a node whose interfaces all have an error, sorted."""
    working = {_pod_of(row) for row in interfaces if not row["error"]}
    broken = {_pod_of(row) for row in interfaces} - working - {""}
    if not broken:
        return []
    pods = cluster.source.list(PODS, field_selector=f"spec.nodeName={node}").items
    return sorted(broken.intersection(pod.key for pod in pods))


def _pod_of(interface: Row) -> str:
    """Return NAMESPACE/POD of an interface; "" if it does not belong to a pod."""
    ids = interface["external_ids"] or {}
    return f"{ids.get('pod_namespace', '')}/{ids['pod_name']}" if ids.get("pod_name") else ""
