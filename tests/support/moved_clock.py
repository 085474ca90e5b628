"""A clock that a test moves, so that it never waits for an age or an interval."""

from __future__ import annotations

import pytest

from ko_tui.util import clock


class MovedClock:
    """Moves ``clock.now`` until the test ends."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.moved = 0.0
        self._monkeypatch = monkeypatch

    def advance(self, seconds: float) -> None:
        self.moved += seconds
        self._monkeypatch.setattr(clock, "_EPOCH_OFFSET", clock._EPOCH_OFFSET + seconds)
