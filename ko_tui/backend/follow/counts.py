"""The packets that were seen, sorted to the places of their way: the way is what was seen."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Mapping, Sequence

from ko_tui.backend.cluster.services import host_of
from ko_tui.backend.follow.model import CapturePoint, ObservedPacket, PacketId, PathCapture
from ko_tui.i18n import tr
from ko_tui.ovn.packet import PORT_PROTOCOLS, Packet, split_port
from ko_tui.util.regex import regex

BURST = 30
BURST_SECONDS = 0.25

# Node -> interface -> its place, None where packets only pass.
Interfaces = Mapping[str, Mapping[str, CapturePoint | None]]


def addresses_of(way: PathCapture) -> tuple[set[str], set[str]]:
    """Return the source and destination addresses that the packet has on its way."""
    packet = way.result.plan.packet
    stages = way.result.explained.stages
    ip = f"ip{packet.family}"
    sources = {packet.ip_src, *(stage.packet.get(f"{ip}.src", "") for stage in stages)} - {""}
    if way.endpoint:  # the trace may be that to another one
        return sources, {packet.ip_dst, split_port(way.endpoint)[0]}
    return sources, {packet.ip_dst, *(stage.packet.get(f"{ip}.dst", "") for stage in stages)} - {""}


def server_ports(way: PathCapture) -> set[int]:
    """Return the destination ports that the packet has on its way."""
    packet = way.result.plan.packet
    found = [stage.packet.get(f"{packet.protocol}.dst", "") for stage in way.result.explained.stages]
    found.append(split_port(way.endpoint)[1])
    return {packet.dst_port, *(int(port) for port in found if port.isdigit())}


def _of_other_way(one: ObservedPacket, answer: bool, packet: Packet, ports: Collection[int]) -> bool:
    """Return whether a packet is of a connection that the destination has made to the source."""
    if packet.protocol in PORT_PROTOCOLS:
        about = _ABOUT.search(one.info)  # an ICMP error has no ports of its own
        port = one.ports[0 if answer else 1] if any(one.ports) else int(about[1]) if about and answer else 0
        return port != 0 and port not in ports
    return packet.icmp_type is None and (tr("echo request") if answer else tr("echo reply")) in one.info


def chosen_endpoints(
    sightings: Sequence[ObservedPacket], service: str, port: int
) -> dict[int | PacketId, str]:
    """Return the endpoint of each packet to and from a Service's address and port, and of each client port."""
    clients = {one.source for one in sightings if one.target == service}
    own = {service, *clients}  # a packet to the sender's own endpoint comes from the Service's address
    chosen: dict[int | PacketId, str] = {}
    for one in sightings:
        if (one.source, one.ports[0]) == (service, port):
            continue
        if one.source in own and one.target != service:
            chosen[one.ports[0]] = chosen[one.mark] = one.target
        elif one.target in clients and one.source != service:
            chosen[one.mark] = one.source
    return chosen


def count(
    way: PathCapture, sightings: Sequence[ObservedPacket], interfaces: Interfaces, *, strays: bool = True
) -> None:
    """Sort the packets to the places where they were seen. The first and the last place of the way stay.

    ``strays``: also those to a Service for which no endpoint was chosen.
    """
    packet = way.result.plan.packet
    sources, targets = addresses_of(way)
    balanced = len(targets) > 1 and packet.protocol in PORT_PROTOCOLS
    chosen = chosen_endpoints(sightings, packet.ip_dst, packet.dst_port) if balanced else {}
    served = (packet.ip_dst, packet.dst_port)
    servers = server_ports(way)
    placed = [(place, one) for one in sightings if (place := _place(one, interfaces)) is not None]
    # The interface of a pod tells its packets from those of another VPC with the same addresses.
    first, last = (
        {one.mark for place, one in placed if place == end}
        if end.kind in kinds and end.node in interfaces
        else None
        for end, kinds in ((way.places[0], ("pod", "node")), (way.places[-1], ("pod",)))
    )
    # As whom the source is known behind an address translation.
    clients = {
        _client(one, False) for _, one in placed if one.mark in (first or ()) and one.target in targets
    }
    requests: dict[CapturePoint, dict[PacketId, int]] = {place: {} for place in way.places}
    answers: dict[CapturePoint, dict[PacketId, int]] = {place: {} for place in way.places}
    hops = Counter[tuple[str, str]]()
    way.itself = 0
    for place, one in placed:
        # An address translation that the trace does not know leaves the far end's address.
        answer = one.source in targets and one.target not in targets
        # The sender is the endpoint too: what it gets and answers as such is left out.
        if packet.ip_src in targets:
            answer = (one.source, one.ports[0]) == served
            if not answer and (one.target, one.ports[1]) != served:
                continue
        if not answer and one.target not in targets:
            continue
        if _of_other_way(one, answer, packet, servers):
            continue
        known = first is None or one.mark in first or (answer and (last is None or one.mark in last))
        if not known:
            continue
        near, far = (one.target, one.source) if answer else (one.source, one.target)
        if near not in sources and first is not None and _client(one, answer) not in clients:
            continue  # of another pod that sends to the same address
        if far == packet.ip_dst and len(targets) > 1 and packet.ip_src not in targets:
            client, port = reversed(one.ports) if answer else one.ports
            endpoint = chosen.get(one.mark) or chosen.get(client) or host_of(way.receivers.get(client, ""))
            way.itself += endpoint == packet.ip_src and not answer and port == packet.dst_port
            if port != packet.dst_port or (endpoint not in targets if endpoint else not strays):
                continue  # to another endpoint
        (answers if answer else requests).setdefault(place, {}).setdefault(one.mark, one.size)
        way.headers[one.mark] = one.headers
        if one.tunnel not in ("", one.node):
            way.sent_to[one.node, one.mark] = one.tunnel
            hops[(one.tunnel, one.node) if answer else (one.node, one.tunnel)] += 1
        way.acknowledged |= not answer and not one.info.startswith("[SYN]")
        if not answer and place.kind == "outside":
            way.outside.add(one.source)
        if answer and place.kind == "outside":
            way.entry = one.interface
        if answer and _refuses(one):
            way.refusal = one.info
    exits = [place for place, marks in requests.items() if place.kind == "outside" and marks]
    for place in [place for place in answers if place.kind == "outside" and place not in exits]:
        if any(answers[place].keys() <= answers.get(left, {}).keys() for left in exits):
            del answers[place]  # the physical network has flooded them
    way.places = _in_order(way, requests, answers, hops)
    way.requests = [requests.get(place, {}) for place in way.places]
    way.answers = [answers.get(place, {}) for place in way.places]


def _in_order(
    way: PathCapture,
    requests: Mapping[CapturePoint, Collection[PacketId]],
    answers: Mapping[CapturePoint, Collection[PacketId]],
    hops: Counter[tuple[str, str]],
) -> list[CapturePoint]:
    """Return all places from the first to the last: the tunnels of the requests tell the order of the nodes."""
    first = way.places[0]
    if first.kind == "outside" and not first.node:  # no trace tells where they arrive
        first = max((one for one in requests if one.kind == "outside"), key=lambda one: len(requests[one]))
    last = way.places[-1] if len(way.places) > 1 else first
    if last.kind == "outside" and not requests[last]:  # they leave by another node than the trace tells
        left = [place for place in requests if place.kind == "outside" and place != first]
        last = max(left, key=lambda place: len(requests[place]), default=last)
    nodes = [first.node]
    while there := next(
        (to for (here, to), _ in hops.most_common() if here == nodes[-1] and to not in nodes), ""
    ):
        nodes.append(there)

    def position(place: CapturePoint) -> tuple[bool, bool, int, int]:
        there = nodes.index(place.node) if place.node in nodes else len(nodes)
        kinds = ("tunnel", "node", "outside", "pod") if there else ("pod", "node", "outside", "tunnel")
        return place == last != first, place != first, there, kinds.index(place.kind)

    seen = {place for found in (requests, answers) for place, marks in found.items() if marks}
    return sorted({first, last, *seen}, key=position)


_ABOUT = regex(r" port (\d+) ")
_ECHO = regex(r" id (\d+) ")
Client = tuple[str, int, str]  # address, port, and identifier of an echo


def _client(one: ObservedPacket, answer: bool) -> Client:
    echo = _ECHO.search(one.info)
    return one.target if answer else one.source, one.ports[answer], echo[1] if echo else ""


def _refuses(answer: ObservedPacket) -> bool:
    """Return whether an answer refuses a connection. A program may also end one with RST, at a later sequence."""
    too_large = " code 4" in answer.info and ":" not in answer.source  # RFC 792: fragmentation needed
    return ("RST" in answer.info and answer.mark[1] == 0) or ("unreachable" in answer.info and not too_large)


def _place(one: ObservedPacket, interfaces: Interfaces) -> CapturePoint | None:
    """Return where a packet was seen; None at an interface between two places."""
    if one.tunnel:
        return CapturePoint("tunnel", one.node, "tunnel")
    return interfaces[one.node].get(one.interface, CapturePoint("outside", one.node, ""))


def misses_some(way: PathCapture) -> bool:
    """Return whether a place has not seen a packet that another one has."""
    return any(
        len({frozenset(seens[index]) for index in way.watched}) > 1 for seens in (way.requests, way.answers)
    )


def has_bursts(sightings: Sequence[ObservedPacket]) -> bool:
    """Return whether a connection has sent BURST packets within BURST_SECONDS: TCP does not where many are lost."""
    bursts = Counter(
        (one.node, one.interface, one.tunnel, one.source, one.ports, one.time // BURST_SECONDS)
        for one in sightings
    )
    return max(bursts.values(), default=0) >= BURST
