"""Other work pauses for the foreground, but never keeps it waiting."""

import threading
from contextvars import Context, copy_context
from math import inf

import pytest

from ko_tui.backend.access import priority
from ko_tui.backend.access.priority import foreground
from ko_tui.backend.access.progress import check_cancelled


@pytest.fixture(autouse=True)
def _no_turn(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(priority, "_turn_ends", -inf)
    monkeypatch.setattr(priority, "_running", [])


@pytest.mark.parametrize(
    ("is_awaited", "is_own", "samples"), [(True, False, 3), (True, True, 0), (False, False, 0)]
)
def test_only_other_work_pauses_and_only_while_the_process_is_busy(
    monkeypatch: pytest.MonkeyPatch, is_awaited: bool, is_own: bool, samples: int
) -> None:
    loads = [1.0, 0.5, 0.0, 1.0]
    monkeypatch.setattr(priority, "_load_during_sleep", lambda: loads.pop(0))
    with foreground(lambda: is_awaited):
        (copy_context() if is_own else Context()).run(check_cancelled)
    assert len(loads) == 4 - samples


@pytest.mark.parametrize("stays_busy", [False, True])
def test_the_foreground_gets_a_lock_of_paused_work(monkeypatch: pytest.MonkeyPatch, stays_busy: bool) -> None:
    if stays_busy:
        monkeypatch.setattr(priority, "_load_during_sleep", lambda: 1.0)
    lock = threading.Lock()
    lock.acquire()

    def finish() -> None:
        check_cancelled()
        lock.release()

    with foreground():
        threading.Thread(target=Context().run, args=(finish,), daemon=True).start()
        assert lock.acquire(timeout=60)
