"""Assign the captured packets to the points of a path. The path is what was seen, not what the trace predicts."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from itertools import pairwise

from msgspec.structs import replace

from ko_tui.backend.commands.follow.byte_ranges import Segment, SegmentIndex, find_pieces
from ko_tui.backend.commands.follow.model import CapturePoint, ObservedPacket, PathCapture
from ko_tui.backend.commands.follow.segments import missing_packets
from ko_tui.backend.model.packets.decode import RST, SYN, PacketId
from ko_tui.ovn.packet import PORT_PROTOCOLS, host_of

PointsByInterface = Mapping[str, Mapping[str, CapturePoint | None]]
"""Node -> interface -> its point, or None for an interface that packets only pass between two points."""

_PacketsByPoint = dict[CapturePoint, dict[PacketId, int]]
_Located = Sequence[tuple[CapturePoint, ObservedPacket]]
_Client = tuple[str, int, int | None]  # address, port, and ICMP echo identifier

# The order of the points within the first node of a path, and within the later nodes. Tunnels are around them.
_FIRST_NODE_ORDER = ("pod", "node", "outside")
_LATER_NODE_ORDER = ("node", "outside", "pod")


def count_packets(
    path: PathCapture,
    packets: Sequence[ObservedPacket],
    interfaces: PointsByInterface,
    *,
    include_unassigned: bool = True,
) -> None:
    """Update ``path`` with its packets among ``packets``, and with the points where they were seen.

    ``include_unassigned`` also counts the packets to a Service for which no endpoint was chosen.
    """
    located = _locate(packets, interfaces, path.packet.family)
    connection = _ConnectionFilter(path, located, interfaces)
    endpoints = _EndpointFilter(path, packets, include_unassigned)
    requests: _PacketsByPoint = {point: {} for point in path.points}
    replies: _PacketsByPoint = {point: {} for point in path.points}
    hops = Counter[tuple[str, str]]()  # (node, next node) in the direction of the requests
    path.hairpin_packets = 0
    path.ambiguous_ids = {
        packet.id
        for packet in packets
        if packet.is_late_repeat or (endpoints.share_an_id and packet.id[0] >= 1 << 32)
    }
    at_nics = []
    for point, packet, is_reply in connection.packets():
        path.hairpin_packets += not is_reply and endpoints.is_hairpin(packet)
        if not endpoints.accepts(packet, is_reply):
            continue
        if point.is_of_tunnel and _is_arriving(packet) != is_reply:
            point = replace(point, is_entry=True)
        if packet.tunnel_to and _tunnel_device(interfaces, packet.node):
            at_nics.append(packet)
        (replies if is_reply else requests).setdefault(point, {}).setdefault(packet.id, packet.size)
        _record_details(path, point, packet, is_reply)
        if packet.tunnel_to not in ("", packet.node):
            path.tunnel_targets[packet.node, packet.id] = packet.tunnel_to
            hops[_hop(packet, is_reply)] += 1
    _remove_flooded_replies(requests, replies)
    path.nics = _nics(at_nics)
    path.tunnel_devices = {
        node: device.name for node in interfaces if (device := _tunnel_device(interfaces, node))
    }
    _set_points(path, requests, replies, hops, interfaces)


def has_unmatched_packets(path: PathCapture) -> bool:
    """Return whether some point has not seen a packet that another one has."""
    return any(
        missing_packets(path, packets[here], packets[there])
        or missing_packets(path, packets[there], packets[here])
        for packets in (path.requests, path.replies)
        for here, there in pairwise(path.watched)
    )


class _ConnectionFilter:
    """Selects the requests and replies of a path's client among all captured packets."""

    def __init__(self, path: PathCapture, located: _Located, interfaces: PointsByInterface) -> None:
        self._located = located
        self._traced = path.packet
        self._sources = path.source_addresses()
        self._targets = path.target_addresses()
        self._server_ports = path.server_ports()
        # Pods of two VPCs may have the same addresses. Only the pod's interface distinguishes their packets.
        self._at_source = _ids_at(path.points[0], ("pod", "node"), located, interfaces)
        self._at_target = _ids_at(path.points[-1], ("pod",), located, interfaces)
        self._data_at_source = _data_of(self._at_source, located)
        self._data_at_target = _data_of(self._at_target, located)
        # The addresses and ports that the client has before and after NAT.
        self._clients = {
            _client_of(packet, is_reply=False)
            for _, packet in located
            if packet.id in (self._at_source or ()) and packet.target in self._targets
        }
        self._other_clients = self._clients_of_other_addresses(path)

    def _clients_of_other_addresses(self, path: PathCapture) -> set[_Client]:
        """Return the sockets of a pod that reach the same server another way: directly, or by another Service."""
        if self._at_source is None or path.points[0].kind != "pod":
            return set()
        requests = [packet for _, packet in self._located if self._is_request(packet) and all(packet.ports)]
        dialled = {self._traced.ip_dst} if path.is_load_balanced else self._targets
        own_ids = {packet.id for packet in requests if packet.target in dialled} & self._at_source
        own = {_client_of(packet, is_reply=False) for packet in requests if packet.id in own_ids}
        return {_client_of(packet, is_reply=False) for packet in requests} - own

    def packets(self) -> Iterator[tuple[CapturePoint, ObservedPacket, bool]]:
        """Yield each packet of the connection with its point, and whether it is a reply."""
        for point, packet in self._located:
            is_reply = self._is_reply(packet)
            if not (is_reply or self._is_request(packet)) or self._is_of_reverse_connection(packet, is_reply):
                continue
            if self._passes_an_end(packet, is_reply) and self._is_of_client(packet, is_reply):
                yield point, packet, is_reply

    @property
    def _sender_is_endpoint(self) -> bool:
        """Whether a Service leads back to the sender. What it receives and sends as the server is not counted."""
        return self._traced.ip_src in self._targets

    def _is_reply(self, packet: ObservedPacket) -> bool:
        if self._sender_is_endpoint:
            return (packet.source, packet.ports[0]) == (self._traced.ip_dst, self._traced.dst_port)
        # Only the server's address is reliable: a NAT that the trace does not show may change the client's.
        return packet.source in self._targets and packet.target not in self._targets

    def _is_request(self, packet: ObservedPacket) -> bool:
        if self._sender_is_endpoint:
            return (packet.target, packet.ports[1]) == (self._traced.ip_dst, self._traced.dst_port)
        return packet.target in self._targets

    def _is_of_reverse_connection(self, packet: ObservedPacket, is_reply: bool) -> bool:
        """Return whether a packet belongs to a connection that the destination opened to the source."""
        if self._traced.protocol in PORT_PROTOCOLS:
            port = _server_port(packet, is_reply)
            return port != 0 and port not in self._server_ports
        if self._traced.icmp_type is not None or packet.icmp is None:
            return False
        return packet.icmp.is_echo_request if is_reply else packet.icmp.is_echo_reply

    def _passes_an_end(self, packet: ObservedPacket, is_reply: bool) -> bool:
        """Return whether the source's interface saw a packet, or the target's saw a reply, as far as is known."""
        if self._at_source is None or packet.id in self._at_source:
            return True
        if is_reply and (self._at_target is None or packet.id in self._at_target):
            return True
        # An offload has split the packet that its sender's interface saw.
        data = self._data_at_target if is_reply else self._data_at_source
        return bool(Segment.of(packet).length and data.carrying(packet.id[1]))

    def _is_of_client(self, packet: ObservedPacket, is_reply: bool) -> bool:
        """Return False for a packet of another pod, or of a connection to another address of the server."""
        client = _client_of(packet, is_reply=is_reply)
        if client in self._other_clients:
            return False
        return client[0] in self._sources or self._at_source is None or client in self._clients


class _EndpointFilter:
    """Selects the packets that go to a path's endpoint, among those that still have the Service's address."""

    def __init__(
        self, path: PathCapture, packets: Sequence[ObservedPacket], include_unassigned: bool
    ) -> None:
        self._traced = path.packet
        self._targets = path.target_addresses()
        self._from_conntrack = path.endpoint_by_client_port
        self._include_unassigned = include_unassigned
        self._has_endpoints = len(self._targets) > 1 and self._traced.ip_src not in self._targets
        self._by_client_port: dict[int, str] = {}
        self._by_packet: dict[PacketId, str] = {}
        self.share_an_id = False  # packets to or from two endpoints have the same ID
        if path.is_load_balanced:
            self._learn_endpoints(packets)

    def accepts(self, packet: ObservedPacket, is_reply: bool) -> bool:
        """Return False for a packet to or from another endpoint, or another port of the Service."""
        if not self._has_service_address(packet, is_reply):
            return True
        if packet.ports[0 if is_reply else 1] != self._traced.dst_port:
            return False
        endpoint = self._endpoint_of(packet, is_reply)
        return endpoint in self._targets if endpoint else self._include_unassigned

    def is_hairpin(self, request: ObservedPacket) -> bool:
        """Return whether the Service chose the sender itself for a request."""
        return (
            self._has_service_address(request, is_reply=False)
            and request.ports[1] == self._traced.dst_port
            and self._endpoint_of(request, is_reply=False) == self._traced.ip_src
        )

    def _has_service_address(self, packet: ObservedPacket, is_reply: bool) -> bool:
        server = packet.source if is_reply else packet.target
        return self._has_endpoints and server == self._traced.ip_dst

    def _endpoint_of(self, packet: ObservedPacket, is_reply: bool) -> str:
        client_port = packet.ports[1 if is_reply else 0]
        return (
            self._by_packet.get(packet.id)
            or self._by_client_port.get(client_port)
            or host_of(self._from_conntrack.get(client_port, ""))
        )

    def _learn_endpoints(self, packets: Sequence[ObservedPacket]) -> None:
        """Note the endpoint of each packet and client port, from the packets that were seen after the DNAT."""
        service = self._traced.ip_dst
        clients = {packet.source for packet in packets if packet.target == service}
        senders = {service, *clients}  # a hairpin request has the Service's address as its source
        for packet in packets:
            if (packet.source, packet.ports[0]) == (service, self._traced.dst_port):
                continue
            if packet.source in senders and packet.target != service:
                endpoint = self._by_client_port[packet.ports[0]] = packet.target
            elif packet.target in clients and packet.source != service:
                endpoint = packet.source
            else:
                continue
            self.share_an_id |= self._by_packet.get(packet.id, endpoint) != endpoint
            self._by_packet[packet.id] = endpoint


def _locate(packets: Sequence[ObservedPacket], interfaces: PointsByInterface, family: int) -> _Located:
    """Return each packet with its point. A point on the physical network may consist of several stacked devices."""
    located = [(point, packet) for packet in packets if (point := _point_of(packet, interfaces)) is not None]
    pieces = find_pieces([packet for point, packet in located if not point.interface], family)
    return [(point, packet) for point, packet in located if packet not in pieces] if pieces else located


def _point_of(packet: ObservedPacket, interfaces: PointsByInterface) -> CapturePoint | None:
    """Return where a packet was seen; None at an interface between two points."""
    if packet.tunnel_to:
        return CapturePoint("tunnel", packet.node, "tunnel")
    return interfaces[packet.node].get(packet.interface, CapturePoint("outside", packet.node, ""))


def _is_arriving(packet: ObservedPacket) -> bool:
    """Return whether a packet at a NIC or at a tunnel device comes from another node."""
    return packet.tunnel_to == packet.node if packet.tunnel_to else not packet.enters_tunnel


def _tunnel_device(interfaces: PointsByInterface, node: str) -> CapturePoint | None:
    return next((point for point in interfaces.get(node, {}).values() if point and point.is_of_tunnel), None)


def _nics(packets: Sequence[ObservedPacket]) -> dict[tuple[str, bool], list[str]]:
    """Return the devices that tunnel packets passed, as in ``PathCapture.nics``.

    A packet passes a VLAN, a bond or a bridge before their ports as it leaves, and after them as it arrives.
    """
    stacks: dict[tuple[str, bool], dict[PacketId, list[str]]] = {}
    for packet in packets:
        is_arriving = _is_arriving(packet)
        stack = stacks.setdefault((packet.node, is_arriving), {}).setdefault(packet.id, [])
        stack.insert(0 if is_arriving else len(stack), packet.interface)
    return {
        key: list(
            dict.fromkeys(name for stack in sorted(by_id.values(), key=len, reverse=True) for name in stack)
        )
        for key, by_id in stacks.items()
    }


def _ids_at(
    point: CapturePoint, kinds: Sequence[str], located: _Located, interfaces: PointsByInterface
) -> set[PacketId] | None:
    """Return the packets seen at a point; None if it is not of one of ``kinds``, or its node was not watched."""
    if point.kind not in kinds or point.node not in interfaces:
        return None
    return {packet.id for seen_at, packet in located if seen_at == point}


def _data_of(ids: set[PacketId] | None, located: _Located) -> SegmentIndex:
    return SegmentIndex(Segment.of(packet) for _, packet in located if packet.id in (ids or ()))


def _client_of(packet: ObservedPacket, *, is_reply: bool) -> _Client:
    echo_id = packet.icmp.echo_id if packet.icmp else None
    if is_reply:
        return packet.target, packet.ports[1], echo_id
    return packet.source, packet.ports[0], echo_id


def _server_port(packet: ObservedPacket, is_reply: bool) -> int:
    """Return the server's port in a packet, or in the request that an ICMP error quotes; 0 if it has none."""
    if any(packet.ports):
        return packet.ports[0 if is_reply else 1]
    if is_reply and packet.icmp is not None:
        return packet.icmp.quoted_port or 0
    return 0


def _hop(packet: ObservedPacket, is_reply: bool) -> tuple[str, str]:
    return (packet.tunnel_to, packet.node) if is_reply else (packet.node, packet.tunnel_to)


def _record_details(path: PathCapture, point: CapturePoint, packet: ObservedPacket, is_reply: bool) -> None:
    path.header_bytes[packet.id] = packet.header_bytes
    if is_reply:
        path.refused |= _refuses_connection(packet)
        if point.kind == "outside":
            path.reply_interface = packet.interface
    else:
        path.past_syn |= packet.tcp_flags != SYN
        if point.kind == "outside":
            path.egress_sources.add(packet.source)


def _refuses_connection(reply: ObservedPacket) -> bool:
    if reply.icmp is not None:
        return reply.icmp.is_unreachable and not reply.icmp.is_fragmentation_needed
    _, sequence = reply.id
    return bool(reply.tcp_flags & RST) and sequence == 0  # a later RST only ends a connection


def _remove_flooded_replies(requests: _PacketsByPoint, replies: _PacketsByPoint) -> None:
    """Remove the copies of replies that the physical network flooded to nodes where no request left."""
    exits = [point for point, packets in requests.items() if point.kind == "outside" and packets]
    others = [point for point in replies if point.kind == "outside" and point not in exits]
    for point in others:
        if any(replies[point].keys() <= replies.get(exit_point, {}).keys() for exit_point in exits):
            del replies[point]


def _set_points(
    path: PathCapture,
    requests: _PacketsByPoint,
    replies: _PacketsByPoint,
    hops: Counter[tuple[str, str]],
    interfaces: PointsByInterface,
) -> None:
    """Store the ends of the path and all points with packets, in order, each with its packets.

    The tunnel device behind a NIC with packets is a point too, even if it saw none. So is ovn0 of a node that has to
    route the replies.
    """
    first, last = _ends(path.points, requests)
    nodes = _nodes_in_order(first.node, hops)

    def position(point: CapturePoint) -> tuple[bool, bool, bool, int, str, int]:
        node_index = nodes.index(point.node) if point.node in nodes else len(nodes)
        is_first_visit = point.node == first.node and not point.is_entry  # a gateway may send them back
        is_last_visit = point.node == last.node and not is_first_visit
        rank = _rank_in_node(point, _FIRST_NODE_ORDER if is_first_visit else _LATER_NODE_ORDER)
        return point == last != first, point != first, is_last_visit, node_index, point.node, rank

    with_packets = {point for point, packets in (*requests.items(), *replies.items()) if packets}
    devices = {
        replace(device, is_entry=point.is_entry)
        for point in with_packets
        if point.kind == "tunnel" and (device := _tunnel_device(interfaces, point.node))
    }
    devices |= _ports_for_replies(last, requests, replies, interfaces)
    path.points = sorted({first, last, *with_packets, *devices}, key=position)
    path.requests = [requests.get(point, {}) for point in path.points]
    path.replies = [replies.get(point, {}) for point in path.points]


def _ports_for_replies(
    last: CapturePoint, requests: _PacketsByPoint, replies: _PacketsByPoint, interfaces: PointsByInterface
) -> set[CapturePoint]:
    """Return ovn0 of the nodes that receive the replies in place of the node that routed the requests out."""
    if last.kind != "outside" or replies.get(last) or not any(point.kind == "node" for point in requests):
        return set()
    entries = {point.node for point, packets in replies.items() if point.kind == "outside" and packets}
    return {port for node in entries for port in interfaces[node].values() if port and port.kind == "node"}


def _rank_in_node(point: CapturePoint, kinds: Sequence[str]) -> int:
    if not point.is_of_tunnel:
        return kinds.index(point.kind)
    distance = len(kinds) + (point.kind == "tunnel")
    return -distance if point.is_entry else distance


def _ends(expected: Sequence[CapturePoint], requests: _PacketsByPoint) -> tuple[CapturePoint, CapturePoint]:
    """Return the first and last point. An end outside of the cluster may be on another node than expected."""
    outside = [point for point in requests if point.kind == "outside"]

    def request_count(point: CapturePoint) -> int:
        return len(requests[point])

    first = expected[0]
    if first.kind == "outside" and not first.node:  # no trace shows where they enter
        first = max(outside, key=request_count)
    last = expected[-1] if len(expected) > 1 else first
    if last.kind == "outside" and not requests[last]:
        last = max((point for point in outside if point != first), key=request_count, default=last)
    return first, last


def _nodes_in_order(first_node: str, hops: Counter[tuple[str, str]]) -> list[str]:
    """Return the nodes of a path, following the busiest tunnel out of each."""
    nodes = [first_node]
    while True:
        next_nodes = [to for (origin, to), _ in hops.most_common() if origin == nodes[-1] and to not in nodes]
        if not next_nodes:
            return nodes
        nodes.append(next_nodes[0])
