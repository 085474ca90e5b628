"""Let minutes pass for an open screen, and count what it requests."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

import pytest

from ko_tui.backend.access.kube.client import LiveSource
from ko_tui.screens.frame.worker import WorkerScreen
from ko_tui.util.clock import now
from tests.integration.screens.conftest import Driven
from tests.support.lab.api.server import Audit
from tests.support.moved_clock import MovedClock

STEP_SECONDS = 2.5
MIN_SECONDS = 0.4  # shorter timers are for drawing and typing, and keep the real clock


@dataclass(eq=False)
class MovedTimer:
    due_at: float
    callback: Callable[[], object]
    screen: WorkerScreen
    is_stopped: bool = False

    def stop(self) -> None:
        self.is_stopped = True


class ScreenClock(MovedClock):
    """A moved clock that also runs the timers of screens. The API server keeps the real time."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        super().__init__(monkeypatch)
        self._timers: list[MovedTimer] = []
        real_timer = WorkerScreen.set_timer

        def set_timer(screen: WorkerScreen, seconds: float, callback: Any = None) -> Any:
            if seconds < MIN_SECONDS:
                return real_timer(screen, seconds, callback)
            self._timers.append(MovedTimer(now() + seconds, callback, screen))
            return self._timers[-1]

        monkeypatch.setattr(WorkerScreen, "set_timer", set_timer)
        monkeypatch.setattr(LiveSource, "clock_ahead", property(lambda _: -self.moved))

    def step(self) -> None:
        """Move the clock once, and start the timers that are due."""
        self.advance(STEP_SECONDS)
        due = [timer for timer in self._timers if timer.due_at <= now()]
        self._timers = [timer for timer in self._timers if timer not in due]
        for timer in due:
            if not timer.is_stopped:
                timer.screen.call_later(timer.callback)

    async def pass_time(self, driven: Driven, seconds: float, until: Callable[[], object] = bool) -> bool:
        """Move the clock in steps, and let the work of each step end. Return whether ``until`` came true."""
        end = now() + seconds
        while now() < end and not until():
            self.step()
            await driven.handled()
            await driven.settled()
        return bool(until())


def split_requests(requests: Sequence[Audit]) -> tuple[list[str], list[str]]:
    """Return the execs of ko-tui, and its other requests."""
    lines = [f"{item.verb} {item.path}?{item.query}" for item in requests if item.agent.startswith("ko-tui")]
    return [line for line in lines if "/exec?" in line], [line for line in lines if "/exec?" not in line]
