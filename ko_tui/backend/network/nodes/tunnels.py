"""Check a node's tunnels to the other nodes: their types, addresses, device, ports, routes and MTU."""

from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import pairwise, takewhile

from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.model.fact import derived
from ko_tui.backend.model.facts.chassis import Chassis
from ko_tui.backend.model.facts.nodes import (
    bridge,
    chassis_of,
    chassis_table,
    links,
    node_state,
    ovs_pod_name,
    unrouted_peers,
)
from ko_tui.backend.model.facts.routes import devices_by_address
from ko_tui.backend.model.facts.switch_ports import SwitchPort
from ko_tui.backend.model.facts.tunnel_devices import BrokenDevice, broken_device, mtu_facts
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.path import PacketPath
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.nodes.daemons import NEEDS_FLOWS
from ko_tui.backend.network.nodes.subject import CONTROLLER_DELAY, NodeSubject
from ko_tui.ovn.addresses import parse_address
from ko_tui.ovn.effects import Effect
from ko_tui.texts.i18n import N_, tr

MTU_KEY = "mtu.ovn0"  # also of the passed check in ``tuning``
FLOW_BASED = "flow"  # the remote_ip of a tunnel that takes its destination from each packet


class TunnelProblem(Problem, frozen=True):
    """A problem of all tunnels of a node."""

    severity = Severity.CRITICAL
    packet_effect = Effect.STOPS
    impact = N_("Pods there cannot reach pods on other nodes.")

    def affects(self, path: PacketPath) -> bool:
        return self.subject.node in path.tunnel_nodes


class PeerProblem(TunnelProblem, frozen=True):
    """A problem of the tunnel to one ``other`` node."""

    impact = N_("Pods on these nodes cannot reach each other.")
    other: str
    address: str

    @property
    def label(self) -> str:
        return tr(
            "{node} to {other} ({address})", node=self.subject.node, other=self.other, address=self.address
        )

    @property
    def nodes(self) -> Sequence[str]:
        return self.subject.node, self.other

    def affects(self, path: PacketPath) -> bool:
        return (self.subject.node, self.other) in pairwise(path.tunnel_nodes)


class WrongTunnelAddress(TunnelProblem, frozen=True):
    key = "chassis.address"
    title = N_("The tunnel address of node {node} does not work: {addresses}")
    many = N_("The tunnel addresses of {count} nodes do not work")
    brief = N_("its node has a wrong tunnel address")
    evidence = N_("ovn-encap-ip is {seen}")
    advice = N_(
        "kube-ovn-cni sets it when it starts. Restart its pod ({interrupts_cni}): kubectl delete pods -n "
        "{namespace} -l app=kube-ovn-cni --field-selector spec.nodeName={node}"
    )
    addresses: tuple[str, ...]
    seen: str
    has_other: bool  # the node has another tunnel address that works

    def effect_on(self, path: PacketPath) -> Effect:
        return Effect.MAY_STOP if self.has_other else Effect.STOPS

    def explains(self, other: Problem) -> bool:
        return isinstance(other, NoRoute)


class DeviceDown(TunnelProblem, frozen=True):
    key = "chassis.tunnel_device"
    title = N_("Tunnel device {device} of node {node} is down")
    many = N_("The tunnel devices of {count} nodes are down")
    brief = N_("the tunnel device of its node is down")
    evidence = "{error}"
    advice = N_(
        "On {node}: ip link set {device} up. If that fails, another device may use its UDP port: ip -d link show"
    )
    device: str
    port: str
    error: str
    pod: str


class DeviceMissing(DeviceDown, frozen=True):
    title = N_("Tunnel device {device} is missing on {node}")
    many = N_("Tunnel device {device} is missing on {count} nodes")
    advice = N_(
        "Open vSwitch creates it when it starts. Replace its pod ({interrupts_ovs}): kubectl delete pod -n "
        "{namespace} {pod}"
    )


class DeviceFailed(DeviceDown, frozen=True):
    title = N_("Open vSwitch cannot create tunnel device {device} on {node}")
    many = N_("Open vSwitch cannot create tunnel device {device} on {count} nodes")
    advice = N_(
        "On {node}, look for another user of UDP port {port} (ss -ulpn, ip -d link show), and for a "
        "missing kernel module."
    )


class OtherTunnelType(TunnelProblem, frozen=True):
    key = "chassis.tunnel_type"
    title = N_("Node {node} has the tunnel type {own}, and other nodes have {usual}")
    many = N_("{count} nodes have a tunnel type other than {usual}")
    brief = N_("its node has a different tunnel type")
    impact = N_("OVN creates no tunnel between them.")
    advice = N_(
        "Set the same type on all nodes: ko-tui --allow-write vsctl {node} set Open_vSwitch . "
        "external_ids:ovn-encap-type={usual}"
    )
    own: tuple[str, ...]
    usual: str

    def affects(self, path: PacketPath) -> bool:
        on_path = filter(None, (chassis_of(path.model, node) for node in path.tunnel_nodes))
        return super().affects(path) and any(chassis.tunnel_types.isdisjoint(self.own) for chassis in on_path)


class OtherZone(TunnelProblem, frozen=True):
    key = "chassis.transport_zone"
    title = N_("Node {node} shares no transport zone with other nodes")
    many = N_("{count} nodes share no transport zone with other nodes")
    brief = N_("its node is in another transport zone")
    evidence = N_('ovn-transport-zones is "{own}" there, and "{others}" on {other}')
    impact = OtherTunnelType.impact
    advice = N_(
        "Give them a common zone, or remove the zones: ko-tui --allow-write vsctl {zoned} remove Open_vSwitch . "
        "external_ids ovn-transport-zones"
    )
    own: str
    other: str
    others: str

    def facts(self) -> dict[str, object]:
        return super().facts() | {"zoned": self.subject.node if self.own else self.other}

    def affects(self, path: PacketPath) -> bool:
        hops = (hop for hop in pairwise(path.tunnel_nodes) if self.subject.node in hop)
        ends = ([chassis_of(path.model, node) for node in hop] for hop in hops)
        return any(near and far and not near.shares_zone(far.zones) for near, far in ends)


class NoTunnel(PeerProblem, frozen=True):
    key = "chassis.tunnel"
    requires = NEEDS_FLOWS
    severity = Severity.WARNING
    delay = CONTROLLER_DELAY
    title = N_("Node {node} has no tunnel to {other}")
    many = N_("{count} tunnels between nodes are missing")
    brief = N_("its node has no tunnel to another node")
    evidence = "{error}"
    advice = N_(
        "Check whether another program uses the tunnel's UDP port there, and read the ovn-controller log: "
        "kubectl logs -n {namespace} {pod}"
    )
    error: str
    pod: str


class TunnelTaken(NoTunnel, frozen=True):
    advice = N_("Look for a stale tunnel port with the same remote_ip: ko-tui vsctl {node} show")


class NoRoute(PeerProblem, frozen=True):
    key = "chassis.tunnel_route"
    title = N_("Node {node} has no route to {other} ({address})")
    many = N_("{count} tunnels between nodes have no route")
    brief = N_("its node has no route to another node")
    advice = N_("Correct the routes on {node}. To test them: ip route get {address}")


class SmallMtu(Problem, frozen=True):
    key = MTU_KEY
    title = N_("The MTU of {nic} on node {node} is too small for tunnels")
    many = N_("The MTU of {count} nodes is too small for tunnels")
    evidence = N_("{inner} over {nic} with {outer}")
    impact = N_("Large packets between nodes are lost.")
    advice = N_("Raise the MTU of {nic}, or lower Kube-OVN's --mtu to {highest}.")
    nic: str
    inner: int
    outer: int
    highest: int

    def affects(self, path: PacketPath) -> bool:
        return self.subject.node in path.tunnel_nodes


@NodeSubject.check
def check_tunnel_type(model: Model, node: NodeSubject) -> Iterator[Problem]:
    """Check that the node supports the tunnel type that most nodes have."""
    own = chassis_of(model, node.name)
    if own is None or not own.tunnel_types or _usual_tunnel_type(model) in own.tunnel_types:
        return
    if any(peer.tunnel_types.isdisjoint(own.tunnel_types) for peer in chassis_table(model).peers_of(own)):
        yield OtherTunnelType(node, tuple(sorted(own.tunnel_types)), _usual_tunnel_type(model))


@derived
def _usual_tunnel_type(model: Model) -> str:
    counts = Counter(kind for chassis in chassis_table(model).local for kind in chassis.tunnel_types)
    return max(sorted(counts), key=counts.__getitem__)


@NodeSubject.check
def check_transport_zones(model: Model, node: NodeSubject) -> Iterator[Problem]:
    """Check that the node shares a zone with each larger group of nodes. Kube-OVN needs tunnels between all."""
    own = chassis_of(model, node.name)
    if own is None:
        return
    for other in takewhile(lambda chassis: chassis.zones != own.zones, _zone_groups(model)):
        if not own.shares_zone(other.zones):
            yield OtherZone(node, ",".join(sorted(own.zones)), other.hostname, ",".join(sorted(other.zones)))
            return


@derived
def _zone_groups(model: Model) -> Sequence[Chassis]:
    """Return one chassis for each set of zones, the most common first."""
    local = sorted(chassis_table(model).local, key=lambda chassis: (sorted(chassis.zones), chassis.hostname))
    examples = {chassis.zones: chassis for chassis in local}
    return [examples[zones] for zones, _ in Counter(chassis.zones for chassis in local).most_common()]


@NodeSubject.check
def check_tunnel_addresses(model: Model, node: NodeSubject) -> Iterator[Problem]:
    """Check that each tunnel address is on a suitable device, and that its MTU leaves room for the tunnel."""
    settings = bridge(model, node.name)
    all_links = links(model, node.name)
    devices = devices_by_address(all_links)
    state = node_state(model, node.name)
    configured = next(
        (link for link in devices.values() if state and link.name == state.tunnel_interface), None
    )
    wrong = []
    for address in settings.tunnel_addresses:
        link = devices.get(parse_address(address))
        if link is None or link.name == "ovn0" or configured not in (None, link):
            wrong.append(address)
        elif (sizes := mtu_facts(all_links, link.name, settings.tunnel_type))["inner"] > sizes["highest"]:
            yield SmallMtu(node, **sizes)
    if not wrong:
        return
    seen = ", ".join(wrong)
    if configured is not None:
        seen = tr(
            "{seen}; {device} has {address}",
            seen=seen,
            device=configured.name,
            address=configured.addresses[0],
        )
    yield WrongTunnelAddress(node, tuple(wrong), seen, len(wrong) < len(settings.tunnel_addresses))


@NodeSubject.check
def check_tunnels(model: Model, node: NodeSubject) -> Iterator[Problem]:
    """Check that the tunnel device is up, and that br-int has a working tunnel to each node that needs one."""
    ports = bridge(model, node.name).ports
    if device := broken_device(links(model, node.name), ports):
        yield device_problem(node, device, ovs_pod_name(model, node.name))
        return
    by_remote: dict[str, list[SwitchPort]] = {}
    for port in ports:
        by_remote.setdefault(port.remote, []).append(port)
    own = chassis_of(model, node.name)
    if own is None or any(port.works for port in by_remote.get(FLOW_BASED, ())):
        return
    for peer in chassis_table(model).peers_of(own):
        tunnels = [port for address in peer.addresses for port in by_remote.get(address, ())]
        if peer.tunnel_types & own.tunnel_types and (problem := _check_tunnel(model, node, peer, tunnels)):
            yield problem


def device_problem(node: NodeSubject, device: BrokenDevice, ovs_pod: str) -> Problem:
    """Return the problem of a tunnel device that is not up."""
    variant = {"down": DeviceDown, "missing": DeviceMissing, "failed": DeviceFailed}[device.state]
    return variant(node, device.name, device.port, device.error, ovs_pod)


def _check_tunnel(
    model: Model, node: NodeSubject, peer: Chassis, tunnels: Sequence[SwitchPort]
) -> Problem | None:
    # ovn-controller uses only the port that it named after the chassis, even if a stale one has the address.
    used = [port for port in tunnels if port.name.startswith(f"ovn-{peer.name[:6]}-")] or tunnels
    if any(port.works for port in used) or not _is_node(model, peer):
        return None
    error = next((port.error or tr("it has no OpenFlow port") for port in used), "")
    variant = TunnelTaken if "(File exists)" in error else NoTunnel
    return variant(node, peer.hostname, min(peer.addresses), error, ovs_pod_name(model, node.name))


def _is_node(model: Model, chassis: Chassis) -> bool:
    return any(model.object(Node, name) for name in chassis.node_names)


@NodeSubject.check
def check_tunnel_routes(model: Model, node: NodeSubject) -> Iterator[Problem]:
    """Check that the kernel has a route to the tunnel address of each other node."""
    for other in sorted(unrouted_peers(model, node.name)):
        if (peer := chassis_of(model, other)) and _is_node(model, peer):
            yield NoRoute(node, other, min(peer.addresses))
