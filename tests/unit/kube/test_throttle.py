"""How long ko-tui pauses after a 429."""

from types import SimpleNamespace
from typing import Any

import pytest

from ko_tui.backend.access.kube.throttle import Throttle, retry_delay


def response(status: int = 429, retry_after: str = "1") -> Any:
    return SimpleNamespace(status=status, headers={"Retry-After": retry_after})


@pytest.fixture(autouse=True)
def clock(monkeypatch: pytest.MonkeyPatch) -> list[float]:
    """The time of the throttle, which passes only when a test changes it."""
    seconds = [0.0]
    monkeypatch.setattr("ko_tui.backend.access.kube.throttle.now", lambda: seconds[0])
    return seconds


def test_the_pause_doubles_while_the_server_stays_busy(clock: list[float]) -> None:
    throttle = Throttle()
    throttle.observe(response(200))
    assert not throttle.seconds
    pauses = []
    for wait in (0, 16, 31, 61, 121, 241, 1000):
        clock[0] += wait
        throttle.observe(response())
        throttle.observe(response())  # a request of the same refresh
        pauses.append(throttle.seconds)
    assert pauses == [15, 30, 60, 120, 240, 240, 15]


def test_nothing_is_repeated_before_retry_after() -> None:
    throttle = Throttle()
    throttle.observe(response(retry_after="90"))
    assert throttle.seconds == 90
    assert retry_delay(response(retry_after="90"), 0) is None
    assert [retry_delay(response(retry_after="3"), retries) for retries in range(3)] == [3, 3, None]
