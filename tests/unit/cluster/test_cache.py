"""One flight per question, errors are not kept."""

import itertools
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from ko_tui.backend.access.cluster.cache import TtlCache
from ko_tui.backend.access.source import ExecCancelledError
from ko_tui.util.clock import from_recorded
from ko_tui.widgets.bars import age_text


def test_askers_at_the_same_time_share_one_flight() -> None:
    answers, calls, started, go = TtlCache(), [], threading.Event(), threading.Event()

    def ask() -> int:
        calls.append(1)
        started.set()
        assert go.wait(30)
        return 7

    with ThreadPoolExecutor(4) as pool:
        first = pool.submit(answers.get, "q", ask)
        assert started.wait(30)
        others = [pool.submit(answers.get, "q", ask) for _ in range(3)]
        go.set()
        assert [f.result(10).value for f in (first, *others)] == [7] * 4
    assert len(calls) == 1


@pytest.mark.parametrize("step", [3600.0, -3600.0])
def test_a_step_of_the_machines_clock_changes_no_age(step: float, monkeypatch: pytest.MonkeyPatch) -> None:
    answers, asked = TtlCache(), itertools.count()
    old = answers.get("q", lambda: next(asked))
    recorded = time.time()
    monkeypatch.setattr("time.time", lambda real=time.time: real() + step)
    assert 0 <= old.age < 600 and age_text(old.taken_at) == "now"
    assert answers.get("q", lambda: next(asked), max_age=600).value == 0
    assert answers.get("q", lambda: next(asked), max_age=0).value == 1
    assert age_text(from_recorded(recorded)) == ("1 h ago" if step > 0 else "age unknown")


def test_an_error_passes_on_and_is_asked_again() -> None:
    answers, results = TtlCache(), iter([ValueError("no"), 3])

    def ask() -> int:
        got = next(results)
        if isinstance(got, Exception):
            raise got
        return got

    with pytest.raises(ValueError, match="no"):
        answers.get("q", ask)
    assert answers.get("q", ask).value == 3
    assert answers.get("q", ask).value == 3
    answers.forget("q")
    with pytest.raises(StopIteration):
        answers.get("q", ask)


def test_a_cancelled_asker_does_not_cancel_the_others() -> None:
    answers, started, go = TtlCache(), threading.Event(), threading.Event()

    def cancelled() -> int:
        started.set()
        assert go.wait(30)
        raise ExecCancelledError("the first asker went away")

    with ThreadPoolExecutor(2) as pool:
        first = pool.submit(answers.get, "q", cancelled)
        assert started.wait(30)
        second = pool.submit(answers.get, "q", lambda: 5)
        go.set()
        assert second.result(10).value == 5
        with pytest.raises(ExecCancelledError):
            first.result(10)


def test_a_refresh_asks_again_except_what_is_slow() -> None:
    answers, numbers = TtlCache(), iter(range(9))
    ask = lambda: next(numbers)  # noqa: E731
    first = [answers.get("ports", ask, max_age=60).value, answers.get("flows", ask, max_age=600).value]
    answers.renew()
    again = [answers.get("ports", ask, max_age=60).value, answers.get("flows", ask, max_age=600).value]
    assert (first, again) == ([0, 1], [2, 1])
    assert answers.get("ports", ask, max_age=60).value == 2
