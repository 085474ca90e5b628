"""What the Status screen has observed: the state over time, and when each problem appeared."""

from __future__ import annotations

from collections.abc import Collection, Hashable
from typing import NamedTuple

from ko_tui.render.status.times import HOUR

MAX_GAP = 90.0  # seconds; the time between two queries that are further apart was not observed


class StateSpan(NamedTuple):
    """A state that was observed from ``since`` to ``until``."""

    since: float
    until: float
    state: str


class StatusObservations:
    """The queries of the last hour. Times are Unix times by the cluster's clock."""

    def __init__(self) -> None:
        self.spans: list[StateSpan] = []
        self._onsets: dict[Hashable, float] = {}  # of the current problems; 0 if the onset was not observed
        self._was_complete = False  # the last query could read everything

    def onset(self, subject: Hashable, time: float) -> float:
        """Return when a problem that exists at ``time`` appeared; 0 if that was not observed."""
        is_new = self._was_complete and self._continues(time) and time > self.spans[-1].until
        return self._onsets.get(subject, time if is_new else 0.0)

    def add(
        self, time: float, state: str, subjects: Collection[Hashable], *, is_complete: bool = True
    ) -> None:
        """Add a query with its state and its problems. Problems that an incomplete query did not find are kept."""
        onsets = {subject: self.onset(subject, time) for subject in subjects}
        self._onsets = onsets if is_complete else self._onsets | onsets
        self._was_complete = is_complete
        since = time
        if self._continues(time):
            last = self.spans.pop()
            if last.state == state:
                since = last.since
            else:
                self.spans.append(last._replace(until=time))
        recent = [span for span in self.spans if time - HOUR <= span.until <= time]
        self.spans = [*recent, StateSpan(since, time, state)]

    def _continues(self, time: float) -> bool:
        """Return whether ``time`` follows the last query without a gap."""
        return bool(self.spans) and 0 <= time - self.spans[-1].until <= MAX_GAP
