"""Check what a Kubernetes node reports about itself."""

from collections.abc import Iterator

from ko_tui.backend.access.kinds.base import StatusCondition
from ko_tui.backend.model.facts.nodes import flow_count, node_state
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.path import PacketPath
from ko_tui.backend.model.problem import Capability, Problem
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.nodes.subject import NodeSubject
from ko_tui.ovn.effects import Effect
from ko_tui.texts.i18n import N_
from ko_tui.util.regex import regex

_GATEWAY = regex(r"ping check to gateway ip ([\da-f.:]+) failed")


class ConditionProblem(Problem, frozen=True):
    """What the Node object itself shows."""


class NotReady(ConditionProblem, frozen=True):
    """The machine ``responds`` if a command has just run there. The faults of its daemons then have other causes."""

    key = "node.not_ready"
    packet_effect = Effect.MAY_STOP
    title = N_("Node {node} is not ready")
    many = N_("{count} nodes are not ready")
    brief = N_("its node is not ready")
    evidence = "{message}"
    impact = N_("No pods are scheduled there, and those that run there may not respond.")
    advice = N_("kubectl describe node {node} shows when it began. Then check the machine and its kubelet.")
    message: str
    responds: bool = False

    @property
    def stops(self) -> Capability:
        marked = Capability.KUBELET | Capability.READY
        return marked if self.responds else marked | Capability.NODE | Capability.RUNNING

    def affects(self, path: PacketPath) -> bool:
        return self.subject.node == path.end_nodes[1]

    def effect_on(self, path: PacketPath) -> Effect | None:
        """A node that runs commands is not down, and its own checks show whether it passes packets."""
        return None if self.responds else Effect.MAY_STOP

    def resolves(self, other: Problem) -> bool:
        """The node may never return."""
        return other.subject.node == self.subject.node


class NodeLost(NotReady, frozen=True):
    """Its kubelet no longer reports, so Kubernetes takes its pods out of their Services."""

    severity = Severity.CRITICAL


class NoNetworkPlugin(NotReady, frozen=True):
    stops = Capability.CNI
    requires = Capability.CNI | Capability.SWITCH
    impact = N_("New pods there get no network.")
    advice = N_(
        "Check the CNI configuration on {node}, usually in /etc/cni/net.d. The kube-ovn-cni pod there writes it "
        "at start-up. To find it: kubectl get pods -n "
        "{namespace} -o wide --field-selector spec.nodeName={node}"
    )


class UnderPressure(ConditionProblem, frozen=True):
    key = "node.pressure"
    title = N_("{pressure} on {node}")
    many = N_("{count} nodes are under pressure")
    evidence = N_("its kubelet reports {pressure}")
    impact = N_("Pods are evicted there, including Kube-OVN's.")
    advice = N_("kubectl describe node {node} shows when it began. Free up resources on that machine.")
    pressure: str


class DiskPressure(UnderPressure, frozen=True):
    many = N_("{pressure} on {count} nodes")
    impact = N_("Pods are evicted there, including Kube-OVN's. If the disk fills up, the databases stop.")


class NetworkUnavailable(ConditionProblem, frozen=True):
    key = "node.network"
    title = N_("Node {name} reports NetworkUnavailable")
    many = N_("{count} nodes report NetworkUnavailable")
    evidence = "{message}"
    impact = N_("New pods are not scheduled there. The node may not reach pods.")
    advice = N_("Check the node: ko-tui diagnose node {name}")
    message: str

    @property
    def requires(self) -> Capability:
        lacks_flows = self.message.startswith("JoinSubnetGatewayUnreachable")
        return Capability.NODE | (Capability.FLOWS if lacks_flows else Capability.NONE)


class GatewayUnreachable(NetworkUnavailable, frozen=True):
    """kube-ovn-cni gets no reply from the ``gateway`` of the join subnet."""

    advice = N_("Find where the pings are lost: ko-tui trace node/{name} {gateway} icmp")
    gateway: str


class NoJoinPort(ConditionProblem, frozen=True):
    key = "node.no_port"
    requires = Capability.CONTROLLER
    title = N_("Node {node} has no port in the join subnet")
    many = N_("{count} nodes have no port in the join subnet")
    impact = N_("Pods cannot reach it or leave the cluster through it.")
    advice = N_("kube-ovn-controller has not set it up; see its log.")

    @property
    def awaits_address(self) -> str:
        return self.subject.name


@NodeSubject.check
def check_conditions(model: Model, node: NodeSubject) -> Iterator[Problem]:
    """Check that a node is ready and has its resources, and that kube-ovn-controller has set it up."""
    state = node_state(model, node.name)
    if state is None:
        return
    if not state.port:
        yield NoJoinPort(node)
    yield from filter(None, (_problem_of(model, node, condition) for condition in state.conditions))


def not_ready(node: NodeSubject, ready: StatusCondition | None, *, responds: bool = False) -> NotReady:
    """Return the problem of a node whose condition Ready is not true."""
    message = (ready.message or ready.reason).rstrip(".") if ready else ""
    if ready and ready.status == "Unknown":
        return NodeLost(node, message, responds)
    # The kubelet reports "container runtime network not ready" until the plugin is installed.
    return (NoNetworkPlugin if "network" in message.lower() else NotReady)(node, message, responds)


def _problem_of(model: Model, node: NodeSubject, condition: StatusCondition) -> Problem | None:
    if condition.type == "Ready" and not condition.is_true:
        return not_ready(node, condition, responds=read_or(None, flow_count, model, node.name) is not None)
    if not condition.is_true:
        return None
    if condition.type == "NetworkUnavailable":
        message = ": ".join(filter(None, (condition.reason, condition.message)))
        gateway = _GATEWAY.search(message)
        return GatewayUnreachable(node, message, gateway[1]) if gateway else NetworkUnavailable(node, message)
    if condition.type == "DiskPressure":
        return DiskPressure(node, condition.type)
    return UnderPressure(node, condition.type) if condition.type.endswith("Pressure") else None
