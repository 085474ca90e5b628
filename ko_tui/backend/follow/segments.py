"""Match packets between two points, although TCP segments are joined, split and retransmitted."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence

from ko_tui.backend.capture.decode import PacketId
from ko_tui.backend.follow.model import ObservedPacket, PacketSizes, PathCapture
from ko_tui.ovn.packet import Protocol

_SEQUENCE_SPACE = 1 << 32
_MIN_HEADER_BYTES = 40  # IPv4 and TCP without options
_STALLED_AFTER = 3  # losses of the same data, which is too many for chance
_NEARLY_ALL = 0.9  # a capture may miss one of ten packets
_BURST_PACKETS = 30
_BURST_SECONDS = 0.25


def missing_packets(path: PathCapture, sent: PacketSizes, received: PacketSizes) -> dict[PacketId, int]:
    """Return the ``sent`` packets that were not received, either alone or joined to another segment."""
    missing = {packet_id: size for packet_id, size in sent.items() if packet_id not in received}
    if path.packet.protocol is not Protocol.TCP:
        return missing
    for packet_id, size in received.items():
        for joined in _joined_segments(path, packet_id, sent.get(packet_id, 0), size, missing):
            del missing[joined]
    return missing


def arrived_count(path: PathCapture) -> int:
    """Return how many of the requests reached the last point that was watched."""
    return len(path.sent) - len(missing_packets(path, path.sent, path.requests[path.watched[-1]]))


def nearly_all_arrived(path: PathCapture) -> bool:
    """Return whether no more requests are missing than a capture may miss."""
    return arrived_count(path) >= len(path.sent) * _NEARLY_ALL


def is_stalled(path: PathCapture) -> bool:
    """Return whether TCP loses the same data repeatedly, while other packets in that direction arrive.

    That is enough evidence to name a cause, however few the packets are.
    """
    if path.packet.protocol is not Protocol.TCP or not (path.watched and path.requests):
        return False
    first = path.watched[0]
    last = path.watched[-1]
    directions = ((path.requests[first], path.requests[last]), (path.replies[last], path.replies[first]))
    return any(
        received and _most_failed_attempts(path, sent, received) >= _STALLED_AFTER
        for sent, received in directions
    )


def is_full_speed(path: PathCapture, packets: Sequence[ObservedPacket]) -> bool:
    """Return whether a TCP connection sends as fast as it can, so that some loss is normal."""
    return path.packet.protocol is Protocol.TCP and _has_bursts(packets) and not is_stalled(path)


def _has_bursts(packets: Sequence[ObservedPacket]) -> bool:
    """Return whether a connection sent a burst of packets, which TCP does not do where many are lost."""
    per_interval = Counter(
        (
            packet.node,
            packet.interface,
            packet.tunnel_to,
            packet.source,
            packet.ports,
            packet.time // _BURST_SECONDS,
        )
        for packet in packets
    )
    return max(per_interval.values(), default=0) >= _BURST_PACKETS


def _joined_segments(
    path: PathCapture, packet_id: PacketId, sent_size: int, received_size: int, missing: PacketSizes
) -> list[PacketId]:
    """Return the missing segments whose data a packet gained on its path (GRO).

    ``sent_size`` is 0 if the earlier point did not see it. Data that it had from the start does not count, since that
    is a retransmission of lost segments.
    """
    if received_size <= sent_size:
        return []
    gained = range(max(_payload(path, packet_id, sent_size), 1), _payload(path, packet_id, received_size))
    _, sequence = packet_id
    by_sequence: dict[int, PacketId] = {}  # a joined packet holds each byte once
    for other_id, other_size in missing.items():
        _, other_sequence = other_id
        if (other_sequence - sequence) % _SEQUENCE_SPACE in gained and _payload(path, other_id, other_size):
            by_sequence.setdefault(other_sequence, other_id)
    return list(by_sequence.values())


def _most_failed_attempts(path: PathCapture, sent: PacketSizes, received: PacketSizes) -> int:
    """Return the highest number of times that the same data was sent without ever arriving."""
    arrived = set(_data_sequences(path, received))
    lost = _data_sequences(path, missing_packets(path, sent, received))
    return max(Counter(sequence for sequence in lost if sequence not in arrived).values(), default=0)


def _data_sequences(path: PathCapture, packets: PacketSizes) -> list[int]:
    """Return the sequence number of each packet that carries data."""
    return [packet_id[1] for packet_id, size in packets.items() if _payload(path, packet_id, size)]


def _payload(path: PathCapture, packet_id: PacketId, size: int) -> int:
    """Return the bytes of data in a TCP packet of ``size`` bytes."""
    return max(size - path.header_bytes.get(packet_id, _MIN_HEADER_BYTES), 0)
