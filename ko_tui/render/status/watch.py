"""What the Status screen has observed: the state over time, and when each problem appeared."""

from __future__ import annotations

from collections.abc import Collection, Hashable
from typing import NamedTuple

HOUR = 3600.0
GAP = 90.0  # seconds between two queries after which the time between them was not observed


class Span(NamedTuple):
    """A state that was observed from ``since`` to ``until``."""

    since: float
    until: float
    state: str


class Watch:
    """The queries of the last hour. Times are time.time() seconds of the cluster."""

    def __init__(self) -> None:
        self.spans: list[Span] = []
        self.onsets: dict[Hashable, float] = {}  # of what is there now; 0: it appeared unobserved
        self._was_complete = False  # the last query could read everything

    def is_watching(self, time: float) -> bool:
        """Return whether ``time`` follows the last query without a gap."""
        return bool(self.spans) and 0 <= time - self.spans[-1].until <= GAP

    def onset(self, subject: Hashable, time: float) -> float:
        """Return when something that is there at ``time`` appeared; 0 when that was not observed."""
        is_new = self._was_complete and self.is_watching(time) and time > self.spans[-1].until
        return self.onsets.get(subject, time if is_new else 0.0)

    def note(
        self, time: float, state: str, subjects: Collection[Hashable], *, is_complete: bool = True
    ) -> None:
        """Add a query: the state, and what was wrong. What an incomplete one did not find may still be there."""
        onsets = {subject: self.onset(subject, time) for subject in subjects}
        self.onsets = onsets if is_complete else self.onsets | onsets
        self._was_complete = is_complete
        since = time
        if self.is_watching(time):
            last = self.spans.pop()
            if last.state == state:
                since = last.since
            else:
                self.spans.append(last._replace(until=time))
        recent = [span for span in self.spans if time - HOUR <= span.until <= time]
        self.spans = [*recent, Span(since, time, state)]
