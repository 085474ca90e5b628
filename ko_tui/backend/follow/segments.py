"""Which packets pass from one place to a later one, where TCP segments are joined, split or sent again."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence

from ko_tui.backend.follow.counts import has_bursts
from ko_tui.backend.follow.model import ObservedPacket, PacketId, PathCapture
from ko_tui.ovn.packet import Protocol

SEQUENCES = 1 << 32
LEAST_HEADERS = 40  # bytes of IPv4 and TCP without options
STALLED = 3  # times that the same data is lost: chance does not explain that


def missing_packets(
    way: PathCapture, here: Mapping[PacketId, int], there: Mapping[PacketId, int]
) -> dict[PacketId, int]:
    """Return the packets of one place that a later one has not seen, neither alone nor joined to another.

    All are mark -> size in bytes.
    """
    missing = {mark: size for mark, size in here.items() if mark not in there}
    if way.result.plan.packet.protocol is not Protocol.TCP:
        return missing
    for mark, size in there.items():
        for joined in _joined_to(way, mark, size, here.get(mark, 0), missing):
            del missing[joined]
    return missing


def _joined_to(
    way: PathCapture, mark: PacketId, size: int, before: int, missing: Mapping[PacketId, int]
) -> list[PacketId]:
    """Return the missing segments whose data a packet has gained on its way (GRO). ``before``: its earlier size, or 0.

    Data that it had from the start does not count: then it is a retransmission of segments that were lost.
    """
    if size <= before:
        return []
    gained = range(max(_payload(way, mark, before), 1), _payload(way, mark, size))
    by_sequence: dict[int, PacketId] = {}  # it holds each byte once
    for other, other_size in missing.items():
        if (other[1] - mark[1]) % SEQUENCES in gained and _payload(way, other, other_size):
            by_sequence.setdefault(other[1], other)
    return [*by_sequence.values()]


def _payload(way: PathCapture, mark: PacketId, size: int) -> int:
    """Return the bytes of data in a TCP packet of some size."""
    return max(size - way.headers.get(mark, LEAST_HEADERS), 0)


def is_stalled(way: PathCapture) -> bool:
    """Return whether TCP loses the same data again and again, while other packets in that direction arrive.

    That is evidence enough for a cause, however few the packets are.
    """
    if way.result.plan.packet.protocol is not Protocol.TCP or not (way.watched and way.requests):
        return False
    first = way.watched[0]
    last = way.watched[-1]
    directions = ((way.requests[first], way.requests[last]), (way.answers[last], way.answers[first]))
    return any(there and _most_tries(way, here, there) >= STALLED for here, there in directions)


def _most_tries(way: PathCapture, here: Mapping[PacketId, int], there: Mapping[PacketId, int]) -> int:
    """Return how often the same data was sent at most without arriving once."""
    arrived = {mark[1] for mark, size in there.items() if _payload(way, mark, size)}
    missing = missing_packets(way, here, there).items()
    tries = Counter(mark[1] for mark, size in missing if _payload(way, mark, size) and mark[1] not in arrived)
    return max(tries.values(), default=0)


def is_fast(way: PathCapture, sightings: Sequence[ObservedPacket]) -> bool:
    """Return whether a TCP connection sends at full speed, so that some loss is normal. A stalled one does not."""
    return way.result.plan.packet.protocol is Protocol.TCP and has_bursts(sightings) and not is_stalled(way)


def arrived_count(way: PathCapture) -> int:
    """Return how many of the requests that were sent reached the last place that was watched."""
    return len(way.sent) - len(missing_packets(way, way.sent, way.requests[way.watched[-1]]))
