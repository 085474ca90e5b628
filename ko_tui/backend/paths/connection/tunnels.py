"""Pass packets from one node's kernel to another's. All functions raise PathEnds and UnreadError."""

from itertools import product

from ko_tui.backend.access.cluster.tool_errors import require_success
from ko_tui.backend.model.facts.nodes import (
    TIMEOUT,
    bridge,
    bridge_nics,
    in_userspace,
    is_plain_switch,
    links,
)
from ko_tui.backend.model.facts.stack import Stack
from ko_tui.backend.model.facts.switch_ports import switch_ports
from ko_tui.backend.model.model import Model
from ko_tui.backend.paths.connection import faults
from ko_tui.backend.paths.connection.kernel import Kernel, Routed
from ko_tui.backend.paths.connection.record import PathRecord
from ko_tui.backend.paths.trace.ofproto_passes import describe_culprit, read_lookups
from ko_tui.ovn.linux.packet import KernelPacket
from ko_tui.ovn.output.ofproto_trace import parse
from ko_tui.ovn.output.sent_packets import OuterHeader
from ko_tui.ovn.packet import DEFAULT_SOURCE_PORT, Packet, Protocol
from ko_tui.texts.i18n import tr

_ANY_MAC = "0a:00:00:00:00:01"
_PORTS = {"geneve": ("udp", 6081), "vxlan": ("udp", 4789), "stt": ("tcp", 7471)}


def tunnel_port(model: Model, node: str) -> tuple[str, int]:
    """Return the protocol and the destination port of a node's tunnels."""
    return _PORTS.get(bridge(model, node).tunnel_type, _PORTS["geneve"])


def describe_tunnel(model: Model, node: str) -> str:
    """Return the type and the port of a node's tunnels, as in ``Geneve tunnel, UDP 6081``."""
    protocol, port = tunnel_port(model, node)
    kind = bridge(model, node).tunnel_type
    name = kind.upper() if kind in ("vxlan", "stt") else "Geneve"
    return tr("{name} tunnel, {protocol} {port}", name=name, protocol=protocol.upper(), port=port)


def expected_headers(model: Model, sender: str, receiver: str) -> list[OuterHeader]:
    """Return the outer header between the first tunnel addresses of two nodes, if they have a family in common."""
    pairs = product(bridge(model, sender).tunnel_addresses, bridge(model, receiver).tunnel_addresses)
    return [OuterHeader(near, far, "") for near, far in pairs if (":" in near) == (":" in far)][:1]


def pass_tunnel(model: Model, header: OuterHeader, sender: str, receiver: str, record: PathRecord) -> None:
    """Pass the outer packet of a tunnel. In userspace, Open vSwitch does not use the kernel's routes and rules."""
    protocol, port = tunnel_port(model, sender)
    packet = KernelPacket(header.src, header.dst, protocol, port, source_port=DEFAULT_SOURCE_PORT)
    near, far = (
        Kernel(Stack(model, node, "", packet.family), f"node/{node}", record, has_nat=False)
        for node in (sender, receiver)
    )
    model.read_ahead((*near.stack.reads(), *far.stack.reads()))
    if not in_userspace(model, sender):
        routed = near.send(packet)
        packet = routed.packet
        if routed.is_local or switch_ports(model.cluster, receiver).tunnel_from(packet.source) is None:
            raise faults.WrongRoute(near.place, header.dst, routed.route.description, packet.family).end()
        check_neighbour(near, routed, far)
    elif header.mac:
        _check_outer_mac(near, packet, header.mac, far)
    if in_userspace(model, receiver):
        _pass_bridge(far, packet)
    else:
        far.receive_from_network(packet, header.dst)


def _check_outer_mac(kernel: Kernel, packet: KernelPacket, mac: str, peer: Kernel) -> None:
    """Compare the neighbour cache of a userspace switch with that of its kernel, and with a peer on the same link."""
    address = packet.destination
    route = kernel.stack.route(packet)
    owner = next((link for link in peer.stack.links() if address in link.addresses), None)
    known = {kernel.stack.neighbour(address, route.device).mac, *(link.mac for link in peer.stack.links())}
    if owner and not route.gateway and mac not in known:
        raise faults.TunnelNeighbour(kernel.place, kernel.stack.node, address, mac, owner.mac).end()


def read_tunnel_bridge(model: Model, node: str) -> None:
    """Read the flows of the bridge with the tunnel address, if the node has one."""
    if in_userspace(model, node):
        for link in links(model, node):
            if set(link.addresses) & set(bridge(model, node).tunnel_addresses):
                is_plain_switch(model, node, link.name)


def _pass_bridge(kernel: Kernel, packet: KernelPacket) -> None:
    """Pass the outer packet through the bridge that has the tunnel address of a node in userspace."""
    stack = kernel.stack
    link = next((link for link in stack.links() if packet.destination in link.addresses), None)
    if link is None or is_plain_switch(stack.model, stack.node, link.name):
        return
    cluster = stack.model.cluster
    frame = Packet(
        "",
        "",
        _ANY_MAC,
        link.mac,
        Protocol(packet.protocol),
        packet.source,
        packet.destination,
        packet.source_port,
        packet.port,
    )
    nics = bridge_nics(stack.model, stack.node, link.name)
    ports = [port.number for port in switch_ports(cluster, stack.node).elsewhere if port.name in nics]
    argv = ("ovs-appctl", "--timeout=5", "ofproto/trace", link.name, frame.openflow(min(ports, default=1)))
    output = require_success(cluster.run(cluster.ovs(stack.node), argv, timeout=TIMEOUT)).stdout
    if "tnl_pop" not in output:
        raise faults.TunnelBridge(
            kernel.place, stack.node, link.name, describe_culprit(read_lookups(parse(output)))
        ).end()


def check_neighbour(kernel: Kernel, routed: Routed, peer: Kernel | None) -> None:
    """Check the entry of a next hop on the physical network, which may be the node ``peer``."""
    hop = routed.next_hop
    entry = kernel.stack.neighbour(hop, routed.route.device)
    devices = peer.stack.links() if peer else ()
    owner = next((link for link in devices if hop in link.addresses), None)
    if entry.is_unreachable:  # the entry outlasts the failure
        raise faults.PossiblySilentHop(
            kernel.place, hop, routed.route.description, routed.packet.family
        ).end()
    if (
        owner and entry.is_static and entry.mac not in {"", *(link.mac for link in devices)}
    ):  # proxy ARP is common
        raise faults.WrongNeighbour(kernel.place, hop, entry.mac, owner.mac).end()
