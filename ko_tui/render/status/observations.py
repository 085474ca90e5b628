"""When each problem appeared on the Status screen."""

from collections.abc import Hashable, Mapping, Set
from math import inf
from typing import Any

MAX_GAP = 90.0  # seconds; the time between two queries that are further apart was not observed


class StatusObservations:
    """The problems of the last query. Times are Unix times by the cluster's clock."""

    def __init__(self) -> None:
        self.has_traced = False  # that query had the connections of the pods
        self._onsets: dict[Hashable, float] = {}  # 0 if the onset was not observed
        self._time = -inf
        self._unread: Set[str] = set()

    def onset(self, subject: Hashable, time: float, unread: Set[str]) -> float:
        """Return when a problem that exists at ``time`` appeared; 0 if that was not observed.

        ``unread`` are the parts that its query could not read. One that the last query lacked may have had it.
        """
        is_observed = 0 < time - self._time <= MAX_GAP and self._unread <= unread
        return self._onsets.get(subject, time if is_observed else 0.0)

    def add(self, time: float, onsets: Mapping[Any, float], unread: Set[str]) -> None:
        """Add a query with the onsets of its problems. Those that an incomplete one did not find are kept."""
        self._onsets = {**self._onsets, **onsets} if unread else {**onsets}
        self._time = time
        self._unread = unread
