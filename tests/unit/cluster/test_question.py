"""One question sees one set of facts."""

from contextvars import Context
from itertools import count

import pytest

from ko_tui.backend.access.cluster.cache import TtlCache
from ko_tui.backend.access.cluster.context_pool import ContextPool
from ko_tui.backend.access.cluster.question import fresh_facts, question
from tests.support.moved_clock import MovedClock


class Counter:
    """A fact that is another one each time it is fetched."""

    def __init__(self) -> None:
        self.cache = TtlCache()
        self._numbers = count(1)

    def read(self, max_age: float = 10.0) -> int:
        return self.cache.get("number", lambda: next(self._numbers), max_age=max_age).value


def test_a_fact_expires_only_after_the_question(monkeypatch: pytest.MonkeyPatch) -> None:
    counter = Counter()
    with question(), ContextPool(1) as pool:
        assert counter.read() == 1
        MovedClock(monkeypatch).advance(600)
        assert counter.read() == pool.submit(counter.read).result() == 1
    assert counter.read() == 2


def test_another_question_does_not_replace_a_fact() -> None:
    counter = Counter()
    with question():
        assert counter.read() == 1
        assert Context().run(counter.read, 0.0) == 2
        assert counter.read() == 1
    assert counter.read() == 2


def test_a_fact_from_before_must_be_young_enough_for_each_reader(monkeypatch: pytest.MonkeyPatch) -> None:
    counter = Counter()
    counter.read()
    MovedClock(monkeypatch).advance(30)
    with question():
        assert [counter.read(60.0), counter.read(10.0)] == [1, 2]


def test_a_question_can_read_again(monkeypatch: pytest.MonkeyPatch) -> None:
    counter = Counter()
    with question():
        assert [counter.read(), counter.read(0.0), counter.read()] == [1, 2, 2]
        counter.cache.forget("number")
        assert counter.read() == 3
        MovedClock(monkeypatch).advance(11)
        with fresh_facts():
            assert counter.read() == 4
