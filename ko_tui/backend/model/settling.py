"""Decide whether a difference between two sources is a problem.

The sources are read at different moments, and a daemon needs time to bring one in line with the other. So a difference
counts only if it is still there after that time, and after both were read again.
"""

from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from math import inf
from typing import NamedTuple, Protocol

from ko_tui.backend.access.cluster.question import fresh_facts, question
from ko_tui.backend.access.progress import step
from ko_tui.backend.access.source import Cancel, RequestCancelledError
from ko_tui.texts.i18n import N_, tr

WAITS = (2.0, 3.0, 5.0)  # seconds before each further reading
OVERDUE_DELAYS = 3  # a difference that lasts this many times its delay is not explained by a recent change
MAX_PAUSE = (
    90.0  # seconds between two checks of an open screen, after which it waits as a single question does
)


class Suspect(Protocol):
    """A difference. Those with the same ``key`` are the work of one queue, which needs up to ``delay`` seconds."""

    @property
    def key(self) -> str: ...
    @property
    def identity(self) -> Hashable: ...
    @property
    def delay(self) -> float: ...


def lasting[S: Suspect](
    suspects: Sequence[S],
    read_again: Callable[[Sequence[S]], Iterable[S]],
    cancel: Cancel | None,
    is_idle: Callable[[Sequence[S]], bool] = lambda _: False,
) -> list[S]:
    """Wait and return the suspects that ``read_again`` still finds. Raises RequestCancelledError.

    The wait ends after their delay, or when their daemon makes no progress: two readings in a row agree, or it
    ``is_idle``. While a queue is being worked off, none of its suspects counts.
    """
    waited = 0.0
    stalled: list[S] = []
    with step(N_("Rechecking differences between OVN and Kubernetes")):
        for number, longest in enumerate(WAITS):
            seconds = min(longest, max(suspect.delay for suspect in suspects))
            if (cancel or Cancel()).wait(seconds):
                raise RequestCancelledError(tr("Stopped."))
            waited += seconds
            with fresh_facts(), question():
                current = {difference.identity for difference in read_again(suspects)}
            advancing = {suspect.key for suspect in suspects if suspect.identity not in current}
            suspects = [suspect for suspect in suspects if suspect.identity in current]
            stalled = [suspect for suspect in suspects if suspect.key not in advancing]
            is_overdue = all(suspect.delay <= waited for suspect in suspects)
            if len(stalled) == len(suspects) and (number or is_overdue or is_idle(suspects)):
                break
    return stalled


class Reading(NamedTuple):
    """The suspects of a repeated check at a ``time``: the key of each, and when it was first seen, by identity.

    ``resolved`` has, for each key, when the oldest suspect was first seen that the ``previous`` reading had last.
    """

    time: float = -inf
    previous: float = -inf
    first_seen: Mapping[Hashable, tuple[str, float]] = {}
    resolved: Mapping[str, float] = {}

    def followed_by(self, suspects: Iterable[Suspect], time: float) -> Reading:
        """Return the next reading."""
        first_seen = {
            item.identity: self.first_seen.get(item.identity, (item.key, time)) for item in suspects
        }
        gone = (entry for identity, entry in self.first_seen.items() if identity not in first_seen)
        return Reading(time, self.time, first_seen, dict(sorted(gone, reverse=True)))

    @property
    def is_repeated(self) -> bool:
        """Whether the next reading can take the place of a wait."""
        return self.time - self.previous < MAX_PAUSE

    def has_lasted(self, suspect: Suspect, seconds: float) -> bool:
        """Return whether a suspect was seen for so long, and is not the rest of a backlog that is being worked off."""
        _, since = self.first_seen.get(suspect.identity, ("", inf))
        return self.time - since >= seconds and since < self.resolved.get(suspect.key, inf)
