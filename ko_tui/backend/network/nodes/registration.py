"""Check that each node has one chassis, and each chassis a node."""

from collections import Counter
from collections.abc import Iterable, Iterator
from typing import Self

from ko_tui.backend.model.facts.nodes import all_node_names, chassis_table
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.path import PacketPath
from ko_tui.backend.model.problem import Capability, DaemonProblem, ObjectKey, Problem, Subject
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.daemon_errors import with_log
from ko_tui.backend.network.nodes.subject import CONTROLLER_DELAY, NodeSubject
from ko_tui.ovn.effects import Effect
from ko_tui.texts.i18n import N_


class NoChassis(DaemonProblem, frozen=True):
    """ovn-controller removes its chassis when it is stopped. The node keeps its flows, but not its tunnels."""

    key = "chassis.missing"
    stops = Capability.FLOWS
    requires = Capability.NODE | Capability.SWITCH | Capability.CNI
    packet_effect = Effect.STOPS
    is_in_flows = True
    delay = CONTROLLER_DELAY
    title = N_("Node {node} has no chassis")
    many = N_("{count} nodes without a chassis")
    brief = N_("its node has no chassis")
    impact = N_("Pods there reach only each other.")
    advice = N_(
        "ovn-controller was stopped, or has not registered. See its log on {node}, and external_ids:ovn-remote."
    )

    def affects(self, path: PacketPath) -> bool:
        return bool(path.unbound_port or path.exit) or path.end_nodes[0] == path.end_nodes[1]

    def effect_on(self, path: PacketPath) -> Effect | None:
        source, destination = path.end_nodes
        if source == destination and not path.exit:
            return None
        return Effect.STOPS if destination else Effect.MAY_STOP


class NoChassisAtAll(NoChassis, frozen=True):
    severity = Severity.CRITICAL


class StrayChassis(Problem, frozen=True):
    key = "chassis.stray"
    delay = CONTROLLER_DELAY
    title = N_("{count} chassis without a matching node")
    many = title
    evidence = "{name}"
    impact = N_("Other nodes keep tunnels to them, and ports may be bound to nodes that no longer exist.")
    advice = N_("Check whether their hosts still run ovn-controller. To list them: ko-tui sbctl show")


class RepeatedChassis(StrayChassis, frozen=True):
    evidence = N_("{name}: {times} times")
    times: int


class ChassisHost(Subject, frozen=True):
    """The host name of one or more chassis."""

    chassis: int

    object_kinds = ("Node",)

    @property
    def object(self) -> ObjectKey:
        return "Node", self.name

    @classmethod
    def all(cls, model: Model) -> Iterable[Self]:
        counts = Counter(chassis.hostname for chassis in chassis_table(model).local)
        return [cls(hostname, "", count) for hostname, count in counts.items()]

    def in_model(self, model: Model) -> Self | None:
        return next((host for host in self.all(model) if host.name == self.name), None)


@NodeSubject.check
def check_chassis(model: Model, node: NodeSubject) -> Iterator[Problem]:
    """Check that the node's ovn-controller has registered."""
    table = chassis_table(model)
    if node.name not in table.by_hostname:
        problem = NoChassis(node) if table.local else NoChassisAtAll(node)
        yield with_log(model, problem, "ovn-controller", "connection", "work")


@ChassisHost.check
def check_host(model: Model, host: ChassisHost) -> Iterator[Problem]:
    """Check that a host name is that of a Kubernetes node, and has only one chassis."""
    nodes = all_node_names(model)
    if host.chassis > 1:
        yield RepeatedChassis(host, host.chassis)
    elif not any(name in nodes for name in chassis_table(model).by_node[host.name].node_names):
        yield StrayChassis(host)
