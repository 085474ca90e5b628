"""Decide whether the counts of a path without a loss show that its packets arrive."""

from collections.abc import Sequence
from itertools import takewhile

from ko_tui.backend.commands.follow.model import ENOUGH, ObservedPacket, PathCapture, doubt
from ko_tui.backend.commands.follow.segments import (
    capture_tolerance,
    directions,
    is_full_speed,
    missing_packets,
)
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.severity import Severity
from ko_tui.ovn.packet import Protocol
from ko_tui.texts.i18n import N_

_LARGE_SAMPLE = ENOUGH * 5  # packets, after which a small loss is no longer mistaken for none
_CLEAR_LOSS = 4  # packets


class UnprovenArrival(Fault, frozen=True):
    severity = Severity.UNKNOWN
    target: str


class PartlySeen(UnprovenArrival, frozen=True):
    key = "follow.partly_seen"
    not_in_facts = ("is_reply",)
    count: int
    sent: int
    is_reply: bool

    @property
    def title(self) -> str:
        if self.is_reply and self.count > 0:
            return self.fill(N_("Only {count} of {sent} replies from {target} were seen at the source."))
        if self.is_reply:
            return self.fill(N_("None of {sent} replies from {target} was seen at the source."))
        if self.count > 0:
            return self.fill(N_("Only {count} of {sent} packets were seen at {target}."))
        return self.fill(N_("None of {sent} packets was seen at {target}."))


class EntryNotWatched(UnprovenArrival, frozen=True):
    key = "follow.entry_not_watched"
    title = N_("{count} replies to {sent} packets return via another node, which was not watched.")
    count: int
    sent: int


class TargetNotWatched(UnprovenArrival, frozen=True):
    key = "follow.target_not_watched"
    title = N_("Packets to {target} are sent, but their arrival could not be watched.")


class SourceNotWatched(UnprovenArrival, frozen=True):
    key = "follow.source_not_watched"
    title = N_("Packets reach {target}, but their source could not be watched.")


def arrived_count(path: PathCapture) -> int:
    """Return how many of the requests reached the last point that was watched."""
    return len(path.sent) - len(missing_packets(path, path.sent, path.requests[path.watched[-1]]))


def needs_more_packets(path: PathCapture, packets: Sequence[ObservedPacket]) -> bool:
    """Return whether some packets are missing, but chance or congestion may still explain that."""
    for sent, received in directions(path):
        missing = missing_packets(path, sent, received)
        if len(sent) < _LARGE_SAMPLE and 0 < len(missing) < _CLEAR_LOSS:
            return True
        under_way = len(list(takewhile(missing.__contains__, reversed(list(sent)))))
        if len(missing) - under_way > capture_tolerance(len(sent)) and is_full_speed(path, packets):
            return True
    return False


def find_doubt(path: PathCapture) -> Finding | None:
    """Return why the packets may not all arrive, although no loss was proved; None if they do arrive."""
    if finding := check_same_ids(path):
        return finding
    target = path.endpoint or path.result.plan.request.destination
    for is_reply, (sent, received) in enumerate(directions(path)):
        missing = missing_packets(path, sent, received)
        allowed = capture_tolerance(len(sent))
        if received and path.points[0 if is_reply else -1].kind == "outside":
            allowed += len(
                list(takewhile(missing.__contains__, sent))
            )  # while a gateway resolves its next hop
        if len(missing) <= allowed:
            continue
        return Finding.of(PartlySeen(target, len(sent) - len(missing), len(sent), bool(is_reply)))
    return (
        path.doubt
        or _check_unwatched_target(path, target)
        or _check_unwatched_source(path, target)
        or _check_unwatched_entry(path, target)
    )


def check_same_ids(path: PathCapture) -> Finding | None:
    """Return a doubt if packets with the same ID make the counts unreliable. TCP has sequence numbers to match."""
    is_in_doubt = len(path.ambiguous_ids) > capture_tolerance(len(path.sent))
    return doubt("same_id") if is_in_doubt and path.packet.protocol is not Protocol.TCP else None


def _check_unwatched_entry(path: PathCapture, target: str) -> Finding | None:
    """Return a doubt if replies enter by another node, and are fewer than the requests. TCP repeats what is lost."""
    if not path.watched or path.replies[path.watched[-1]] or path.packet.protocol is Protocol.TCP:
        return None
    if not path.server_replies or len(path.sent) - len(path.server_replies) <= capture_tolerance(
        len(path.sent)
    ):
        return None
    return Finding.of(EntryNotWatched(target, len(path.server_replies), len(path.sent)))


def _check_unwatched_target(path: PathCapture, target: str) -> Finding | None:
    """Return a doubt if the last point was not watched. Only the replies to pings prove that each of them arrived."""
    if not path.watched or path.watched[-1] == len(path.points) - 1:
        return None
    unanswered = len(path.sent) - len(path.replies[path.watched[0]])
    if path.packet.protocol is Protocol.ICMP and unanswered <= capture_tolerance(len(path.sent)):
        return None
    return Finding.of(TargetNotWatched(target))


def _check_unwatched_source(path: PathCapture, target: str) -> Finding | None:
    """Return a doubt if the first point was not watched: more may have been sent, and the replies may be lost."""
    if not path.sent or path.watched[0] == 0:
        return None
    return Finding.of(SourceNotWatched(target))
