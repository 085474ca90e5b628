"""Find out whether the connections that were seen to one target fail. These functions read nothing.

Failed attempts stay visible after a repair, so only their order with the successes counts. Silence proves nothing.
"""

from collections.abc import Collection, Iterable, Sequence
from math import inf
from typing import NamedTuple

from ko_tui.backend.model.facts.traffic import SeenConnection, State
from ko_tui.ovn.effects import Effect
from ko_tui.texts.i18n import N_, tr

RECENT_SECONDS = 15  # for which a success shows that connections work
CURRENT_SECONDS = 60  # for which a failure shows that they do not; an older one is only a doubt
ONGOING_SECONDS = 3  # for which a failure outranks an open connection that is active
MIN_REGULAR = 5  # successes that show the pace of a client
_FAILED = (State.UNANSWERED, State.REFUSED)
_TEXTS = {  # for one connection and for several
    State.UNANSWERED: (
        N_("{count} attempt to connect got no reply ({age} s ago)"),
        N_("{count} attempts to connect got no reply (last {age} s ago)"),
    ),
    State.REFUSED: (
        N_("{count} attempt to connect was refused ({age} s ago)"),
        N_("{count} attempts to connect were refused (last {age} s ago)"),
    ),
    State.UNACKNOWLEDGED: (
        N_("{count} connection is stuck: {sender} resent its data {age} s ago"),
        N_("{count} connections are stuck: {sender} resent its data {age} s ago"),
    ),
    State.ABANDONED: (
        N_("{count} connection lost the data from {sender}, {age} s ago"),
        N_("{count} connections lost the data from {sender}, the last {age} s ago"),
    ),
    State.UNACCEPTED: (
        N_("the server does not accept {count} connection, which has waited {age} s"),
        N_("the server does not accept {count} connections, which have waited {age} s or more"),
    ),
    State.STREAMING: (
        N_("conntrack keeps {count} open UDP socket on an old path; new sockets are not affected"),
        N_("conntrack keeps {count} open UDP sockets on an old path; new sockets are not affected"),
    ),
}


class Failure(NamedTuple):
    """Some ``connections`` that fail alike, the newest first, and what that shows for the next one."""

    effect: Effect
    connections: Sequence[SeenConnection]

    @property
    def state(self) -> State:
        return self.connections[0].state

    @property
    def text(self) -> str:
        """A phrase with their number and their age."""
        count = len(self.connections)
        newest = self.connections[0]
        sender = tr("the server") if newest.is_at_server else tr("the client")
        return tr(_TEXTS[self.state][count > 1], count=count, age=newest.age, sender=sender)


def in_state(seen: Iterable[SeenConnection], *states: State) -> list[SeenConnection]:
    """Return the connections in some states, the newest first."""
    return sorted((each for each in seen if each.state in states), key=lambda each: each.age)


def find_failure(seen: Sequence[SeenConnection], backends: Collection[str] = ()) -> Failure | None:
    """Return the worst failure among the connections to one target. OVN balances new ones to ``backends``, if any."""
    failed = [
        each
        for each in in_state(seen, *_FAILED)
        if each.age <= ONGOING_SECONDS or not _is_on_old_path(each, backends)  # as after a rollout
    ]
    stuck = in_state(seen, State.UNACKNOWLEDGED)
    stale = [each for each in in_state(seen, State.STREAMING) if _is_on_old_path(each, backends)]
    failures = (
        Failure(Effect.STOPS, unaccepted(seen)),
        _failed_attempts(failed, seen),
        Failure(Effect.STOPS_SOME if _newest(stuck) <= CURRENT_SECONDS else Effect.MAY_STOP, stuck),
        _failed_attempts(in_state(seen, State.ABANDONED), [each for each in seen if not each.is_probe]),
        Failure(Effect.STOPS_SOME, stale),
    )
    found = (failure for failure in failures if failure and failure.connections)
    return min(found, key=lambda failure: failure.effect is Effect.MAY_STOP, default=None)


def unaccepted(seen: Sequence[SeenConnection]) -> list[SeenConnection]:
    """Return the connections in the queue of a listener; none if it has finished another since, and so is only busy."""
    waiting = in_state(seen, State.UNACCEPTED)
    targets = {each.target for each in waiting}
    served = (each for each in seen if not each.is_probe and {each.target, each.backend} & targets)
    return waiting if waiting and waiting[-1].age < _newest(in_state(served, State.COMPLETED)) else []


def has_stopped(successes: Sequence[SeenConnection]) -> bool:
    """Return whether the next of some regular successes is overdue. Not every failed attempt leaves a sign."""
    return len(successes) >= MIN_REGULAR and _is_overdue(successes, ONGOING_SECONDS)


def pace(events: Sequence[SeenConnection]) -> float:
    """Return the mean interval in seconds of some events, which come newest first; infinity for a single one."""
    return (events[-1].age - events[0].age) / (len(events) - 1) if len(events) > 1 else inf


def _is_overdue(events: Sequence[SeenConnection], seconds: int) -> bool:
    """Return whether the newest of some events is older than twice their mean interval, by more than ``seconds``."""
    return events[0].age > seconds + 2 * pace(events)


def recent_successes(seen: Sequence[SeenConnection]) -> list[SeenConnection]:
    """Return the connections that have just worked, the newest first; none if a later attempt has not."""
    limit = min(
        RECENT_SECONDS, _newest(in_state(seen, *_FAILED)) - 1, _newest(in_state(seen, State.CONNECTING))
    )
    return [each for each in in_state(seen, State.COMPLETED) if each.age <= limit]


def _is_on_old_path(connection: SeenConnection, backends: Collection[str]) -> bool:
    return bool(backends and connection.backend) and connection.backend not in backends


def _newest(connections: Sequence[SeenConnection]) -> float:
    return connections[0].age if connections else inf


def _failed_attempts(failed: Sequence[SeenConnection], seen: Sequence[SeenConnection]) -> Failure | None:
    """Return the attempts that keep failing between successes, or else those since the last success."""
    answered = in_state(seen, State.COMPLETED, State.RESET)
    recent = [each for each in failed if each.age <= RECENT_SECONDS]
    is_partial = len(recent) > 1 and any(_is_among(success, recent) for success in answered)
    if is_partial and not (_newest(answered) < recent[0].age and _is_overdue(recent, 1)):
        return Failure(Effect.STOPS_SOME, recent)
    latest = [each for each in failed if each.age < _newest(answered)]
    age = _newest(latest)
    # An open connection may be older than the fault, or newer than its repair.
    may_be_repaired = _newest(in_state(seen, State.OPEN, State.WAITING)) <= age
    if not latest or (may_be_repaired and age > RECENT_SECONDS):
        return None
    is_repeated = len(latest) > 1 or latest[0].has_socket
    is_current = age <= (ONGOING_SECONDS if may_be_repaired else CURRENT_SECONDS)
    return Failure(Effect.STOPS if is_repeated and is_current else Effect.MAY_STOP, latest)


def _is_among(success: SeenConnection, failed: Sequence[SeenConnection]) -> bool:
    """Return whether a success lies between failures, or in their time on a backend that has none of them."""
    backends = {each.backend for each in failed}
    if success.backend and backends.isdisjoint(("", success.backend)):
        return failed[0].age <= success.age <= RECENT_SECONDS
    return failed[0].age < success.age < failed[-1].age
