"""Match packets between two points, although offloads join and split them and TCP retransmits them."""

from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import islice

from ko_tui.backend.commands.follow.byte_ranges import Segment, SegmentIndex
from ko_tui.backend.commands.follow.model import (
    ENOUGH,
    ENOUGH_PER_ENDPOINT,
    ObservedPacket,
    PacketSizes,
    PathCapture,
)
from ko_tui.backend.model.packets.decode import PacketId
from ko_tui.ovn.packet import Protocol

_MIN_HEADER_BYTES = 40  # IPv4 and TCP without options
_UDP_HEADER_BYTES = {4: 28, 6: 48}  # by family, with the IP header
_WIRE_PACKET_BYTES = 1400
STALLED_AFTER = 3  # losses of the same data, which is too many for chance
_BURST_PACKETS = 30
_BURST_SECONDS = 0.25
_TIMEOUT_SECONDS = 0.2  # the shortest retransmission timeout of Linux (TCP_RTO_MIN)
_MAX_TIMEOUTS = 1  # at full speed, where duplicate ACKs repair a loss before any timer does


def missing_packets(path: PathCapture, sent: PacketSizes, received: PacketSizes) -> dict[PacketId, int]:
    """Return the ``sent`` packets whose data was not all received: as they are, in pieces, or joined to others."""
    missing = {packet_id: size for packet_id, size in sent.items() if packet_id not in received}
    if path.packet.protocol is Protocol.TCP:
        return _missing_segments(path, sent, received)
    if path.packet.protocol is Protocol.UDP and missing:
        for joined in _joined_datagrams(sent, received, _UDP_HEADER_BYTES[path.packet.family]):
            missing.pop(joined, None)
    return missing


def capture_tolerance(count: int) -> int:
    """Return how many of ``count`` packets a capture may have missed."""
    return max(count // ENOUGH, 1) if count >= ENOUGH_PER_ENDPOINT else 0


def directions(path: PathCapture) -> list[tuple[PacketSizes, PacketSizes]]:
    """Return the requests at the first and at the last watched point, then the replies at the last and the first."""
    if not (path.watched and path.requests):
        return []
    first = path.watched[0]
    last = path.watched[-1]
    return [(path.requests[first], path.requests[last]), (path.replies[last], path.replies[first])]


def is_stalled(path: PathCapture) -> bool:
    """Return whether TCP loses the same data repeatedly, while other packets in that direction arrive.

    That is enough evidence to name a cause, however few the packets are.
    """
    return path.packet.protocol is Protocol.TCP and any(
        received and _most_failed_attempts(path, sent, received) >= STALLED_AFTER
        for sent, received in directions(path)
    )


def is_full_speed(path: PathCapture, packets: Sequence[ObservedPacket]) -> bool:
    """Return whether a TCP connection sends as fast as it can, so that some loss is normal."""
    if path.packet.protocol is not Protocol.TCP or is_stalled(path):
        return False
    return _has_bursts(packets) and len(set(_sent_after_timeout(packets))) <= _MAX_TIMEOUTS


def repeated_data(path: PathCapture, packets: PacketSizes) -> Counter[int]:
    """Return sequence number -> how often that data was repeated among the packets at one point."""
    if path.packet.protocol is not Protocol.TCP or path.probe_packets:
        return Counter()
    # A keepalive repeats one byte. A packet that passes a point twice has its count above the 32 bits of its ID.
    segments = [
        segment for segment in _segments(path, packets) if segment.length > 1 and segment.id[0] < 1 << 32
    ]
    index = SegmentIndex(segments)
    order = {segment: position for position, segment in enumerate(segments)}
    return Counter(
        segment.start
        for segment in segments
        if any(order[other] < order[segment] for other in index.carrying(segment.start))
    )


def _missing_segments(path: PathCapture, sent: PacketSizes, received: PacketSizes) -> dict[PacketId, int]:
    changed = {packet_id: size for packet_id, size in sent.items() if received.get(packet_id) != size}
    if not changed:
        return {}
    segments = _segments(path, changed)
    index = SegmentIndex(segments)
    arrived = Counter[PacketId]()  # bytes
    for piece in _segments(path, received):
        if sent.get(piece.id) != received[piece.id]:
            arrived.update(dict(_origins(piece, index, path.packet.family)))
    return {
        segment.id: sent[segment.id]
        for segment in segments
        if (arrived[segment.id] < segment.length if segment.length else segment.id not in received)
    }


def _origins(piece: Segment, sent: SegmentIndex, family: int) -> Iterator[tuple[PacketId, int]]:
    """Yield each sent packet whose data a received one carries, with the number of those bytes."""
    offset = 0
    while offset < piece.length:
        sequence = piece.start + offset
        distances = [(segment.distance_to(piece, family), segment) for segment in sent.carrying(sequence)]
        candidates = [(distance, segment) for distance, segment in distances if distance is not None]
        if not candidates:
            return
        _, origin = min(candidates)
        count = min(origin.length - origin.offset_of(sequence), piece.length - offset)
        yield origin.id, count
        offset += count


def _joined_datagrams(sent: PacketSizes, received: PacketSizes, header_bytes: int) -> Iterator[PacketId]:
    """Yield the datagrams that UDP GRO appended to an earlier one of the same size."""
    for position, (packet_id, size) in enumerate(sent.items()):
        gained = received.get(packet_id, 0) - size
        if gained > 0 and size > header_bytes:
            count = -(-gained // (size - header_bytes))
            yield from islice(sent, position + 1, position + 1 + count)


def _flow_at_point(packet: ObservedPacket) -> tuple[object, ...]:
    return packet.node, packet.interface, packet.tunnel_to, packet.source, packet.ports


def _has_bursts(packets: Sequence[ObservedPacket]) -> bool:
    """Return whether a connection sent a burst of packets. An offloaded one counts as all of its pieces."""
    per_interval = Counter[object]()
    for packet in packets:
        pieces = max(packet.size // _WIRE_PACKET_BYTES, 1)
        per_interval[_flow_at_point(packet), packet.time // _BURST_SECONDS] += pieces
    return max(per_interval.values(), default=0) >= _BURST_PACKETS


def _sent_after_timeout(packets: Sequence[ObservedPacket]) -> Iterator[PacketId]:
    """Yield the retransmissions before which their connection sent no data for the time of a timeout."""
    newest: dict[object, Segment] = {}
    last_time: dict[object, float] = {}
    for packet in packets:
        segment = Segment.of(packet)
        if segment.length <= 1:
            continue
        flow = _flow_at_point(packet)
        if flow not in newest or newest[flow].offset_of(segment.start) >= newest[flow].length:
            newest[flow] = segment
        elif packet.time - last_time[flow] >= _TIMEOUT_SECONDS:
            yield packet.id
        last_time[flow] = packet.time


def _most_failed_attempts(path: PathCapture, sent: PacketSizes, received: PacketSizes) -> int:
    """Return the highest number of times that the same data was sent without ever arriving."""
    lost = [segment for segment in _segments(path, missing_packets(path, sent, received)) if segment.length]
    arrived = SegmentIndex(_segments(path, received) if lost else ())
    attempts = Counter(segment.start for segment in lost if not arrived.carrying(segment.start))
    return max(attempts.values(), default=0)


def _segments(path: PathCapture, packets: PacketSizes) -> list[Segment]:
    return [
        Segment(packet_id, max(size - (path.header_bytes.get(packet_id, _MIN_HEADER_BYTES) or size), 0))
        for packet_id, size in packets.items()
    ]
