"""The steps of long work reach the front end, and end when the work is cancelled."""

from queue import SimpleQueue

import pytest

from ko_tui.backend.access import progress
from ko_tui.backend.access.progress import check_cancelled, counted, step, tracking
from ko_tui.backend.access.source import Cancel, RequestCancelledError


def test_lasting_steps_are_shown_outermost_first_and_removed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(progress, "TICK_SECONDS", 0.001)
    lines: SimpleQueue[str] = SimpleQueue()
    with (
        tracking(Cancel(), lines.put, delay=0),
        step("{done}/{count}", 7) as outer,
        step("{name}", name="sb"),
    ):
        outer.advance(2)
        while lines.get(timeout=60) != "2/7; sb":
            pass
    assert [lines.get() for _ in range(lines.qsize())][-1] == ""


def test_short_work_shows_nothing() -> None:
    lines: list[str] = []
    with tracking(Cancel(), lines.append, default="{seconds}", delay=60):
        assert list(counted("ab", "{done}")) == ["a", "b"]
    assert not lines


def test_cancelled_work_ends_at_its_next_item() -> None:
    cancel = Cancel()
    with tracking(cancel, lambda _: None):
        items = counted("abc", "{done}")
        next(items)
        cancel.cancel()
        with pytest.raises(RequestCancelledError):
            next(items)
        with pytest.raises(RequestCancelledError):
            check_cancelled()
    check_cancelled()
