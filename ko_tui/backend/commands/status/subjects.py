"""Choose the subjects of a status, and report which reads have failed."""

from collections.abc import Callable, Collection, Iterable, Sequence
from contextlib import suppress
from typing import Literal

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.cluster.missed_reads import noting_missed
from ko_tui.backend.access.cluster.pods import CENTRAL
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.registry import KUBE_OVN_KINDS
from ko_tui.backend.access.source import ForbiddenError, NotInSnapshotError, advice_for_inconclusive
from ko_tui.backend.commands.status.model import (
    CHASSIS,
    DRIFT,
    LOAD_BALANCERS,
    NODE_CONDITIONS,
    PORTS,
    TUNNELS,
    ChassisHealth,
)
from ko_tui.backend.model.budget import has_own_netns
from ko_tui.backend.model.checks import OTHER_READS, CheckResult, check_all, check_subjects
from ko_tui.backend.model.dependencies import object_of
from ko_tui.backend.model.fact import SOURCES
from ko_tui.backend.model.facts.drop_counters import DROP_COUNTERS
from ko_tui.backend.model.facts.nodes import (
    OPEN_VSWITCH,
    NoResponse,
    all_node_names,
    bridge,
    chassis_of,
    controller_status,
    flow_count,
    ovs_pod_name,
)
from ko_tui.backend.model.facts.pods import INSIDE_PODS
from ko_tui.backend.model.facts.ports import BINDINGS, all_bindings
from ko_tui.backend.model.model import NORTHBOUND, Model
from ko_tui.backend.model.names.lookup import inventory_on
from ko_tui.backend.model.problem import LogProblem, Problem, Subject
from ko_tui.backend.model.row_subjects import RowSubject, uncompared
from ko_tui.backend.model.subjects import subject_types
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.network.control_plane.placement import OmitsNode
from ko_tui.backend.network.control_plane.subject import PlaneSubject
from ko_tui.backend.network.control_plane.summary import PLANE_SOURCES
from ko_tui.backend.network.difference import Difference
from ko_tui.backend.network.gateways.nat import GATEWAYS
from ko_tui.backend.network.gateways.routes import ROUTES
from ko_tui.backend.network.nodes.kernel import IPTABLES
from ko_tui.backend.network.nodes.subject import NodePart
from ko_tui.backend.network.objects.subject import ObjectProblem
from ko_tui.backend.network.ports.records import NicRecords
from ko_tui.backend.network.ports.row_differences import PortDifference
from ko_tui.backend.network.ports.subject import Nic, Port, needs_port
from ko_tui.texts.i18n import N_, tr

_PARTS = {
    "Chassis": CHASSIS,
    "Node": NODE_CONDITIONS,
    OPEN_VSWITCH: TUNNELS,
    **dict.fromkeys(("Pod", BINDINGS, NORTHBOUND, "ACL", "Address_Set", "VirtualMachineInstance"), PORTS),
    **dict.fromkeys(("Service", "EndpointSlice", "Service_Monitor"), LOAD_BALANCERS),
    **dict.fromkeys([*KUBE_OVN_KINDS, ROUTES], N_("Kube-OVN objects")),
    **dict.fromkeys(
        ("Event", "Namespace", "NetworkAttachmentDefinition", "StatefulSet"), N_("object states")
    ),
    **{source: source for source in (*PLANE_SOURCES, INSIDE_PODS, IPTABLES, DROP_COUNTERS, OTHER_READS)},
}
"""The name in ``Health.unread`` by the source of a failed read. Any other fact is named after its own source."""


class StatusScope(Struct, frozen=True, kw_only=True):
    """What a status checks: the control plane, some ``nodes``, and their NICs. Without nodes, it checks everything.

    A ``subnet`` limits the NICs to those in that Subnet.
    """

    nodes: Collection[str] = ()
    subnet: str = ""
    queried: Literal["none", "some", "all"] = "some"  # the nodes on which commands run; see ``schedule.py``
    inside_pods: Callable[[Endpoint], bool] | None = None  # the pods to look into, if they are few
    reads_every_node: bool = False  # those outside of a sample get the basic checks; see ``Budget.basic``
    checks_policy: bool = True  # the admission policy that limits the user
    is_watched: bool = False  # it is repeated, as that of an open screen is

    def pods_to_enter(self, cluster: Cluster) -> list[Endpoint]:
        """Return the NICs that ``inside_pods`` selects. Raises KoError."""
        if self.inside_pods is None:
            return []
        return [
            nic
            for nic in endpoints_in_scope(cluster, self.nodes)
            if has_own_netns(nic) and self.inside_pods(nic)
        ]


WHOLE_CLUSTER = StatusScope()


def check_scope(model: Model, scope: StatusScope) -> CheckResult:
    """Check the subjects of a scope."""
    nodes = scope.nodes
    subnet = scope.subnet
    if not nodes:
        return check_all(model, *subject_types())
    endpoints = endpoints_in_scope(model.cluster, nodes)
    nics = [nic for nic in endpoints if nic.node in nodes and subnet in ("", nic.switch) and needs_port(nic)]
    types = subject_types()
    subjects: list[Subject] = [
        each.named(node) for each in types if issubclass(each, NodePart) for node in nodes
    ]
    subjects += map(Nic.of, nics)
    keys = {nic.key for nic in nics}
    subjects += (subject for subject in NicRecords.all(model) if subject.endpoint.key in keys)
    with suppress(UnreadError):  # the checks of the nodes report it
        subjects += (Port.named(port.name) for port in all_bindings(model).ports.values() if port.type)
    result = check_subjects(
        model,
        subjects,
        types=[
            each for each in types if not issubclass(each, NodePart) and each not in (Port, Nic, NicRecords)
        ],
    )
    return replace(result, problems=_in_scope(model, result.problems, scope))


def _in_scope(model: Model, problems: Iterable[Problem], scope: StatusScope) -> list[Problem]:
    near = (problem for problem in problems if not _is_out_of_scope(problem, scope.nodes, scope.subnet))
    return [problem for problem in near if not _is_of_other_pod(model, problem, scope.nodes)]


def _is_of_other_pod(model: Model, problem: Problem, nodes: Collection[str]) -> bool:
    """Return whether a problem was found in the object of a pod on another node, or in a log line about it."""
    keys = problem.objects(model) if isinstance(problem, ObjectProblem | LogProblem) else ()
    first = next((object_of(model, key) for key in keys), None)
    return isinstance(first, Pod) and first.node not in ("", *nodes)


def _is_out_of_scope(problem: Problem, nodes: Collection[str], subnet: str) -> bool:
    """Return whether a problem concerns only another node, or not the subnet."""
    subject = problem.subject
    kind = subject.owner.kind if subject.owner else ""
    if subnet and kind == "Service":  # the connections of its pods show a loss of DNS
        return True
    if isinstance(problem, OmitsNode):
        return problem.node not in nodes
    if isinstance(problem, PortDifference):
        nic = problem.nic
        return nic.node not in nodes or (nic.kind != "node" and subnet not in ("", nic.switch))
    if isinstance(problem, Difference):
        return problem.owner.kind == "Subnet" and subnet not in ("", problem.label)
    if isinstance(subject, PlaneSubject | NodePart | Port):
        return False
    node = subject.name if kind == "Node" else subject.node
    own = subject.name if kind == "Subnet" else problem.subnet
    return node not in ("", *nodes) or (own is not None and subnet not in ("", own))


def endpoints_in_scope(cluster: Cluster, nodes: Collection[str]) -> Sequence[Endpoint]:
    """Return endpoints that include those on some nodes, or all; none if pods may not be listed. Raises KoError."""
    with noting_missed(ForbiddenError, NotInSnapshotError):  # the comparison reports that
        inventory = inventory_on(cluster, min(nodes)) if len(nodes) == 1 else cluster.inventory()
        return inventory.endpoints
    return ()


def unread_parts(result: CheckResult, chassis: Iterable[ChassisHealth]) -> dict[str, str]:
    """Return ``Health.unread``, without the nodes whose rows show why they were not read."""
    silent = {row.node for row in chassis if row.problem}
    parts = unread_rows(result)
    others = {
        subject: errors for subject, errors in result.unread.items() if not isinstance(subject, RowSubject)
    }
    for error in CheckResult(unread=others).errors:
        # The comparison reports the pods that may not be listed. The headline counts those that were read.
        is_reported = not error.is_error and error.source in ("Pod", INSIDE_PODS, GATEWAYS)
        if not is_reported and error.node not in silent and error.source != CENTRAL:  # see ``Unreached``
            parts[_PARTS.get(error.source, error.source if error.source in SOURCES else PORTS)] = error.reason
    return dict(sorted(parts.items()))


def partly_read_nodes(result: CheckResult) -> set[str]:
    """Return the nodes on which a check lacks a read. The inside of pods is counted by itself."""
    return {error.node for error in (*result.errors, *result.omitted) if error.source != INSIDE_PODS} - {""}


def unread_rows(result: CheckResult) -> dict[str, str]:
    """Return the entries of ``Health.unread`` for the checks of northbound rows."""
    return {
        DRIFT if item.kind == NORTHBOUND else item.kind: item.reason
        for item in uncompared(result)
        if item.is_error
    }


def chassis_rows(model: Model, nodes: Collection[str]) -> list[ChassisHealth]:
    """Return a row for each of some nodes, or for all; none if they cannot be read."""
    with suppress(UnreadError):  # it is among the errors of the checks
        return [_chassis_row(model, node) for node in nodes or all_node_names(model)]
    return []


def _chassis_row(model: Model, node: str) -> ChassisHealth:
    row = ChassisHealth(node, registered=False)
    if chassis := chassis_of(model, node):
        row = ChassisHealth(node, True, next(iter(chassis.addresses), ""), chassis.lag)
    try:
        row = _with_daemons(model, row)
        if not row.problem:
            bridge(model, node)
    except UnreadError as error:
        if error.cause is not None:
            row = replace(row, problem=error.reason, unreached=advice_for_inconclusive(error.cause))
    return row


def _with_daemons(model: Model, row: ChassisHealth) -> ChassisHealth:
    status = controller_status(model, row.node)
    flows = flow_count(model, row.node)
    if isinstance(status, NoResponse):
        status = tr("not running") if status.is_stopped else tr("no response")
    row = replace(row, controller=status, pod=ovs_pod_name(model, row.node))
    if isinstance(flows, NoResponse):
        return replace(row, problem=tr("ovs-vswitchd: {problem}", problem=flows.why))
    return replace(row, flows=flows)
