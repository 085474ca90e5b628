"""How long ko-tui pauses after a 429."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import pytest

from ko_tui.backend.kube.throttle import Throttle, retry_delay
from tests.moved_clock import MovedClock


def response(status: int = 429, retry_after: str = "1") -> Any:
    return SimpleNamespace(status=status, headers={"Retry-After": retry_after})


def test_the_pause_doubles_while_the_server_stays_busy(monkeypatch: pytest.MonkeyPatch) -> None:
    clock = MovedClock(monkeypatch)
    throttle = Throttle()
    throttle.observe(response(200))
    assert not throttle.seconds
    pauses = []
    for wait in (0, 16, 31, 61, 121, 241, 1000):
        clock.advance(wait)
        throttle.observe(response())
        throttle.observe(response())  # a request of the same refresh
        pauses.append(round(throttle.seconds / 5) * 5)
    assert pauses == [15, 30, 60, 120, 240, 240, 15]


def test_nothing_is_repeated_before_retry_after() -> None:
    throttle = Throttle()
    throttle.observe(response(retry_after="90"))
    assert throttle.seconds > 85
    assert retry_delay(response(retry_after="90"), 0) is None
    assert [retry_delay(response(retry_after="3"), retries) for retries in range(3)] == [3, 3, None]
