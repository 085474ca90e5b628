"""One question sees one set of facts.

Within :func:`question`, a fact that was read stays valid until the question ends, however long that takes. Code that
waits for a change, or is about to make one, leaves the question with :func:`fresh_facts`.
"""

from collections.abc import Hashable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any

from ko_tui.util.clock import now

THIS_QUESTION = 0.001  # as a maximum age in the cache


class Question:
    """The ``facts`` that a question has read, by their cache and key. Their ages are measured at ``started_at``."""

    def __init__(self, *, accepts_any_age: bool = False) -> None:
        self.accepts_any_age = accepts_any_age
        self.started_at = now()
        self.facts: dict[tuple[object, Hashable], Any] = {}
        self.is_open = True

    def end(self) -> None:
        """Release the facts. Threads that still run for this question read as if outside of it."""
        self.is_open = False
        self.facts = {}


_current: ContextVar[Question | None] = ContextVar("question", default=None)


def current_question() -> Question | None:
    """Return the question that the caller works for, or None."""
    asked = _current.get()
    return asked if asked is not None and asked.is_open else None


@contextmanager
def question() -> Iterator[None]:
    """Hold every fact that the block reads, also in the threads of a ContextPool. Within a question, continue it."""
    if current_question() is not None:
        yield
        return
    asked = Question()
    token = _current.set(asked)
    try:
        yield
    finally:
        _current.reset(token)
        asked.end()


@contextmanager
def cached_facts() -> Iterator[None]:
    """Use cached values of any age, for a provisional result. What the block derives from them is not cached."""
    token = _current.set(Question(accepts_any_age=True))
    try:
        yield
    finally:
        _current.reset(token)


@contextmanager
def fresh_facts() -> Iterator[None]:
    """Leave the question: objects come from the API server with all their fields, and cached values expire."""
    token = _current.set(None)
    try:
        yield
    finally:
        _current.reset(token)
