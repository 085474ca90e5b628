"""Clocks that a test moves or stops, so that it never waits for an age or an interval."""

import itertools
import threading

import pytest

from ko_tui.util import clock

_TICK = 1e-6


class MovedClock(clock.Clock):
    """Moves ``clock.now`` until the test ends. The system time stays as it is."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.moved = 0.0
        self._unmoved = unmoved = clock.current
        self.system_time, self.pause, self.time_limit = unmoved.system_time, unmoved.pause, unmoved.time_limit
        monkeypatch.setattr(clock, "current", self)

    def now(self) -> float:
        return self._unmoved.now() + self.moved

    def advance(self, seconds: float) -> None:
        self.moved += seconds


class StoppedClock(clock.Clock):
    """Advances only by pauses, and when it is moved. Each reading adds a microsecond, so that events keep their order.

    If it ``is_instant``, a pause takes no real time, and a wait for another thread has no limit.
    """

    def __init__(self, time: float, *, is_instant: bool = True) -> None:
        self._time = time
        self._is_instant = is_instant
        self._readings = itertools.count()
        self._older_threads = set(threading.enumerate()) - {threading.current_thread()}

    def now(self) -> float:
        return self._time + next(self._readings) * _TICK

    system_time = now

    def move_to(self, time: float) -> None:
        """Advance to a time, unless that has passed."""
        self._time = max(self._time, time)

    def pause(self, seconds: float, stop: threading.Event) -> bool:
        if threading.current_thread() in self._older_threads:  # of an earlier test: its loop must not spin
            return super().pause(seconds, stop)
        if stop.wait(0 if self._is_instant else seconds):
            return True
        self._time += seconds
        return False

    def time_limit(self, seconds: float) -> float | None:
        return None if self._is_instant else super().time_limit(seconds)
