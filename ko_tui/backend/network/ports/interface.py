"""Check the interface of a bound port on its node."""

from collections.abc import Iterator

from ko_tui.backend.model.facts.nodes import bridge
from ko_tui.backend.model.facts.ports import binding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Capability, Problem
from ko_tui.backend.network.nodes.daemons import NEEDS_FLOWS
from ko_tui.backend.network.nodes.subject import CONTROLLER_DELAY
from ko_tui.backend.network.ports.binding import NodeUnbound, is_bound_to
from ko_tui.backend.network.ports.inside import InsidePod
from ko_tui.backend.network.ports.migration import may_be_migrating
from ko_tui.backend.network.ports.subject import LinkProblem, Nic, PortProblem
from ko_tui.ovn.effects import Effect
from ko_tui.texts.i18n import N_


class InterfaceDown(LinkProblem, frozen=True):
    key = "port.down"
    delay = CONTROLLER_DELAY  # it is down while kube-ovn-cni sets it up
    title = N_("Interface {interface} of {name} is down on {node}")
    many = N_("The interfaces of {count} pods are down")
    brief = N_("its interface is down")
    evidence = N_("{interface} on {node}")
    advice = N_("On {node}: ip link set {interface} up. If it stays down, check its peer inside the pod.")
    interface: str

    def explains(self, other: Problem) -> bool:
        return isinstance(other, InsidePod)


class InterfaceLost(PortProblem, frozen=True):
    """ovn-controller releases such a port at once, unless it is stuck or disconnected."""

    key = "port.interface_lost"
    requires = Capability.SWITCH
    outlasts_cause = True
    delay = CONTROLLER_DELAY
    title = N_("{name} has no working interface on {node}")
    many = N_("{count} pods have no working interface on their nodes")
    brief = N_("its interface is missing or broken")
    evidence = "{error}"
    advice = N_(
        "Check ovn-controller on {node}, which has not released the port. Then recreate the pod ({interrupts_pod})."
    )
    error: str


class NodeInterfaceLost(InterfaceLost, frozen=True):
    many = N_("{count} nodes have no working interface for their ports")
    impact = NodeUnbound.impact
    advice = NodeUnbound.advice


class NotUp(PortProblem, frozen=True):
    """ovn-controller sets Port_Binding.up once all flows of the port are installed (ovn-sb(5))."""

    key = "port.not_up"
    requires = NEEDS_FLOWS
    packet_effect = Effect.MAY_STOP
    delay = CONTROLLER_DELAY
    title = N_("ovn-controller on {node} has not installed the flows of port {port}")
    many = N_("ovn-controller has not installed the flows of {count} ports")
    brief = N_("its flows are not installed")
    evidence = "up=false"
    impact = N_("Packets of the port may be dropped.")
    advice = N_("Read the log of ovn-controller on {node}: /var/log/ovn/ovn-controller.log")


@Nic.check
def check_up(model: Model, nic: Nic) -> Iterator[Problem]:
    """Check that the node which has claimed the port has also set it up. With two nodes, it can work while down."""
    port = binding(model, nic.port)
    if port and port.is_down and len(port.hosts) < 2 and is_bound_to(model, port, nic.node):
        yield NotUp(nic)


@Nic.check
def check_interface(model: Model, nic: Nic) -> Iterator[Problem]:
    """Check that the interface exists and is up. A migrating VM and a nested port need none on their node."""
    interface = bridge(model, nic.node).by_port.get(nic.port)
    if interface is not None and interface.works:
        if interface.is_down:
            yield InterfaceDown(nic, interface.name)
        return
    port = binding(model, nic.port)
    if port is None or port.type or port.tag or may_be_migrating(nic, port):
        return
    if is_bound_to(model, port, nic.node):
        variant = NodeInterfaceLost if nic.endpoint.kind == "node" else InterfaceLost
        yield variant(nic, interface.error if interface else "")
