"""The ranges of a TCP stream that packets carry. Offloads (TSO, GSO, GRO) split and join them between two points."""

from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import permutations
from typing import NamedTuple

from ko_tui.backend.commands.follow.model import ObservedPacket
from ko_tui.backend.model.packets.decode import PacketId

_SEQUENCE_SPACE = 1 << 32
_IDENTIFICATION_SPACE = 1 << 16


class Segment(NamedTuple):
    """A TCP packet with ``length`` bytes of data."""

    id: PacketId
    length: int

    @classmethod
    def of(cls, packet: ObservedPacket) -> Segment:
        """Return the segment of a packet. Its length is 0 unless it is TCP with data."""
        return cls(packet.id, max(packet.size - packet.header_bytes, 0) if packet.header_bytes else 0)

    @property
    def start(self) -> int:
        return self.id[1]

    def offset_of(self, sequence: int) -> int:
        """Return how many bytes after its start a sequence number is; negative if it is before."""
        return _signed(sequence - self.start, _SEQUENCE_SPACE)

    def distance_to(self, other: Segment, family: int) -> int | None:
        """Return how many packets apart two pieces of one transmission start; None for a retransmission.

        Segmentation numbers the IPv4 packets in the order of their data. All IPv6 pieces have the same substitute ID.
        """
        packets = _signed(other.id[0] - self.id[0], _IDENTIFICATION_SPACE)
        offset = self.offset_of(other.start)
        is_in_order = family == 4 and packets * offset > 0 and abs(packets) <= abs(offset)
        return abs(packets) if packets == 0 or is_in_order else None


class SegmentIndex:
    """Finds the segments that carry a byte."""

    def __init__(self, segments: Iterable[Segment]) -> None:
        with_data = {segment for segment in segments if segment.length}
        entries = [(segment.start, segment) for segment in with_data]
        wrapping = [entry for entry in entries if entry[0] + entry[1].length > _SEQUENCE_SPACE]
        self._entries = sorted(entries + [(start - _SEQUENCE_SPACE, segment) for start, segment in wrapping])
        self._starts = [start for start, _ in self._entries]
        self._longest = max((segment.length for segment in with_data), default=0)

    def carrying(self, sequence: int) -> list[Segment]:
        """Return the segments that hold the byte with this sequence number."""
        sequence %= _SEQUENCE_SPACE
        first = bisect_left(self._starts, sequence - self._longest)
        nearby = self._entries[first : bisect_right(self._starts, sequence)]
        return [segment for start, segment in nearby if sequence < start + segment.length]


def with_pieces(selected: set[PacketId], packets: Sequence[ObservedPacket]) -> set[PacketId]:
    """Return the ``selected`` packets, those that they were joined to, and those that they were split into.

    Other transmissions of the same data are left out, since not every capture may have been running at their time.
    """
    places: dict[Segment, set[object]] = {}
    for packet in packets:
        places.setdefault(Segment.of(packet), set()).add(packet.place)
    family = 6 if packets and ":" in packets[0].source else 4

    def wholes(piece: Segment, index: SegmentIndex) -> list[Segment]:
        return [
            whole
            for whole in index.carrying(piece.start)
            if whole.distance_to(piece, family) is not None and places[whole].isdisjoint(places[piece])
        ]

    segments = {segment for segment in places if segment.length}
    inside = {segment for segment in segments if segment.id in selected}
    outside = SegmentIndex(segments - inside)
    inside |= {joined for segment in inside for joined in wholes(segment, outside)}
    index = SegmentIndex(inside)
    return selected | {segment.id for segment in segments if segment in inside or wholes(segment, index)}


def find_pieces(packets: Sequence[ObservedPacket], family: int) -> set[ObservedPacket]:
    """Return the pieces that a NIC shows of a packet that the bond or VLAN above it showed whole."""
    by_device: dict[tuple[str, str, str], dict[PacketId, Segment]] = {}
    for packet in packets:
        device = (packet.node, packet.tunnel_to, packet.interface)
        by_device.setdefault(device, {}).setdefault(packet.id, Segment.of(packet))
    pieces = set()
    for upper, lower in permutations(by_device, 2):
        if upper[:2] == lower[:2]:
            pieces |= {(lower, piece) for piece in _pieces(by_device[upper], by_device[lower], family)}
    return {
        packet
        for packet in packets
        if ((packet.node, packet.tunnel_to, packet.interface), packet.id) in pieces
    }


def _pieces(
    whole: Mapping[PacketId, Segment], split: Mapping[PacketId, Segment], family: int
) -> Iterator[PacketId]:
    index = SegmentIndex(whole.values())
    for piece in split.values():
        origins = index.carrying(piece.start) if piece.length and piece.id not in whole else ()
        if any(origin.distance_to(piece, family) is not None for origin in origins):
            yield piece.id


def _signed(difference: int, space: int) -> int:
    return (difference + space // 2) % space - space // 2
