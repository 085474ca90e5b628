"""A cache of a cluster's answers.

Several screens may ask the same thing at the same time: the first does the work, the others wait for its answer.
Errors are not cached.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Hashable
from typing import Any, Generic, TypeVar

from msgspec import Struct

from ko_tui.backend.source import ExecCancelledError, RequestCancelledError
from ko_tui.util.clock import now

T = TypeVar("T")


class Cached(Struct, Generic[T], frozen=True):
    """A value and when it was fetched, by ``clock.now``."""

    value: T
    taken_at: float

    @property
    def age(self) -> float:
        """Seconds since it was fetched."""
        return now() - self.taken_at


RENEWED_AGE = 120.0  # seconds; answers that are used for longer are slow to get


class Flight(threading.Event):
    """A question under way; the event is set once it has an answer or an error."""

    answer: Cached[Any]
    error: BaseException | None = None


class TtlCache:
    """A cache for one connection."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._renewed_at = 0.0
        self._answers: dict[Hashable, Cached[Any]] = {}
        self._flights: dict[Hashable, Flight] = {}

    def get(self, question: Hashable, ask: Callable[[], T], *, max_age: float = 30.0) -> Cached[T]:
        """Return the cached answer if younger than ``max_age`` seconds, else that of ``ask``. Raises its errors."""
        while True:
            with self._lock:
                cached = self.recent(question, max_age)
                if cached is not None:
                    return cached
                flight = self._flights.get(question)
                if flight is None:
                    flight = self._flights[question] = Flight()
                    break
            flight.wait()
            if flight.error is None:
                return flight.answer
            if not isinstance(flight.error, (ExecCancelledError, RequestCancelledError)):
                raise flight.error
            # Somebody else's question was cancelled, not this one.
        try:
            flight.answer = Cached(ask(), now())
            with self._lock:
                self._answers[question] = flight.answer
            return flight.answer
        except BaseException as error:
            flight.error = error
            raise
        finally:
            with self._lock:
                del self._flights[question]
            flight.set()

    def recent(self, question: Hashable, max_age: float) -> Cached[Any] | None:
        """Return the cached answer if :meth:`get` would use it; else None."""
        cached = self._answers.get(question)
        if cached is None or cached.age > max_age:
            return None
        renewed = max_age <= RENEWED_AGE and cached.taken_at < self._renewed_at
        return None if renewed else cached

    def put(self, question: Hashable, value: object) -> None:
        """Cache an answer."""
        with self._lock:
            self._answers[question] = Cached(value, now())

    def renew(self) -> None:
        """Stop using the present answers, except those that may be used for longer than RENEWED_AGE."""
        with self._lock:
            self._renewed_at = now()

    def peek(self, question: Hashable) -> Cached[Any] | None:
        """Return the cached answer, however old; None when there is none."""
        with self._lock:
            return self._answers.get(question)

    def forget(self, *questions: Hashable) -> None:
        """Drop these answers, or all when none is named."""
        with self._lock:
            if not questions:
                self._answers.clear()
            for question in questions:
                self._answers.pop(question, None)
