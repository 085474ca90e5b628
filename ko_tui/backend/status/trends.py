"""The counts of the last status queries in this process, for sparklines and for rules on growth."""

from __future__ import annotations

from collections import deque
from itertools import pairwise

from msgspec import Struct

from ko_tui.backend.status.model import Health
from ko_tui.backend.status.raft_state import clustered, leads
from ko_tui.util.clock import now

SAMPLES = 60


class Trend(Struct, frozen=True):
    """The first and the last sample of a count, ``seconds`` apart. ``rises`` is how often it grew between samples."""

    first: float
    last: float
    seconds: float
    rises: int = 0


class HealthTrends:
    """The last samples, oldest first.

    The counts are ``mac_bindings``, ``logical_flows``, ``findings``, ``nb_term``, ``sb_term``, ``disconnections`` and
    ``openflow/NODE``. Readers copy the samples first, because another thread may add one.
    """

    def __init__(self, samples: int = SAMPLES) -> None:
        self._samples: deque[tuple[float, dict[str, float]]] = deque(maxlen=samples)

    def __len__(self) -> int:
        return len(self._samples)

    def add(self, health: Health, at: float | None = None) -> dict[str, float]:
        """Add a sample that was taken at the Unix time ``at``, or now. Return its counts, to add more."""
        counts = _counts(health)
        self._samples.append((now() if at is None else at, counts))
        return counts

    def series(self, name: str) -> tuple[float, ...]:
        """Return the values of a count, oldest first."""
        return tuple(counts[name] for _, counts in list(self._samples) if name in counts)

    def all_series(self) -> dict[str, tuple[float, ...]]:
        """Return the values of every count by its name."""
        names = dict.fromkeys(name for _, counts in list(self._samples) for name in counts.copy())
        return {name: self.series(name) for name in names}

    def trend(self, name: str) -> Trend | None:
        """Return how a count changed from its first sample to its last; None if it has fewer than two."""
        samples = [(at, counts[name]) for at, counts in list(self._samples) if name in counts]
        if len(samples) < 2:
            return None
        times, values = zip(*samples, strict=True)
        rises = sum(after > before for before, after in pairwise(values))
        return Trend(values[0], values[-1], times[-1] - times[0], rises)


def _counts(health: Health) -> dict[str, float]:
    counts: dict[str, float | None] = {
        "mac_bindings": health.mac_bindings,
        "logical_flows": health.logical_flows,
    }
    for database, members in health.members.items():
        # Only the leader's term counts: a member that is cut off raises its own without any election.
        counts[f"{database}_term"] = max(
            (member.status.term for member in filter(leads, members)), default=None
        )
    if responding := clustered(health.all_members):
        counts["disconnections"] = sum(member.status.disconnections for member in responding)
    for chassis in health.chassis:
        counts[f"openflow/{chassis.node}"] = chassis.flows
    return {name: count for name, count in counts.items() if count is not None}
