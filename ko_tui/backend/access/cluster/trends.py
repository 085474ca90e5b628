"""The counts of the last status queries in this process, for rules on growth."""

from collections import deque
from collections.abc import Mapping
from itertools import pairwise

from msgspec import Struct

from ko_tui.util.clock import now

SAMPLES = 60


class Trend(Struct, frozen=True):
    """The first and the last sample of a count, ``seconds`` apart. ``rises`` is how often it grew between samples."""

    first: float
    last: float
    seconds: float
    rises: int = 0


class Trends:
    """The last samples, oldest first.

    Readers copy the samples first, because another thread may add one.
    """

    def __init__(self, samples: int = SAMPLES) -> None:
        self._samples: deque[tuple[float, dict[str, float]]] = deque(maxlen=samples)

    def add(self, counts: Mapping[str, float | None], at: float | None = None) -> None:
        """Add a sample that was taken at the Unix time ``at``, or now. None stands for an unknown count."""
        known = {name: count for name, count in counts.items() if count is not None}
        self._samples.append((now() if at is None else at, known))

    def trend(self, name: str, current: float | None) -> Trend | None:
        """Return how a count changed from its first sample until now; None if either is unknown."""
        samples = [(at, counts[name]) for at, counts in list(self._samples) if name in counts]
        if not samples or current is None:
            return None
        times, values = zip(*samples, (now(), current), strict=True)
        rises = sum(after > before for before, after in pairwise(values))
        return Trend(values[0], values[-1], times[-1] - times[0], rises)
