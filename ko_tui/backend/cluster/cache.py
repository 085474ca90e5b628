"""A cache of what was read from a cluster."""

from __future__ import annotations

import threading
from collections.abc import Callable, Hashable
from typing import Any, Generic, TypeVar

from msgspec import Struct

from ko_tui.backend.source import ExecCancelledError, RequestCancelledError
from ko_tui.util.clock import now

T = TypeVar("T")

RENEWED_AGE = 120.0  # seconds; a value with a longer maximum age is expensive, so a refresh keeps it


class Cached(Struct, Generic[T], frozen=True):
    """A value and the time of ``clock.now`` at which it was fetched."""

    value: T
    taken_at: float

    @property
    def age(self) -> float:
        """Seconds since it was fetched."""
        return now() - self.taken_at


class _Fetch(threading.Event):
    """A fetch in progress. The event is set when it has a result or an error."""

    result: Cached[Any]
    error: BaseException | None = None


class TtlCache:
    """A thread-safe cache in which each reader sets the maximum age.

    If several threads need the same key, one fetches it and the others wait. Errors are not cached.
    """

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._renewed_at = 0.0
        self._values: dict[Hashable, Cached[Any]] = {}
        self._fetches: dict[Hashable, _Fetch] = {}

    def get(self, key: Hashable, fetch: Callable[[], T], *, max_age: float = 30.0) -> Cached[T]:
        """Return the cached value if it is at most ``max_age`` seconds old, else the result or error of ``fetch``."""
        while True:
            with self._lock:
                cached = self.recent(key, max_age)
                if cached is not None:
                    return cached
                running = self._fetches.get(key)
                if running is None:
                    running = self._fetches[key] = _Fetch()
                    break
            running.wait()
            if running.error is None:
                return running.result
            if not isinstance(running.error, (ExecCancelledError, RequestCancelledError)):
                raise running.error
            # Only the other thread was cancelled, so try again.
        return self._run_fetch(key, fetch, running)

    def _run_fetch(self, key: Hashable, fetch: Callable[[], T], running: _Fetch) -> Cached[T]:
        try:
            running.result = Cached(fetch(), now())
            with self._lock:
                self._values[key] = running.result
            return running.result
        except BaseException as error:
            running.error = error
            raise
        finally:
            with self._lock:
                del self._fetches[key]
            running.set()

    def recent(self, key: Hashable, max_age: float) -> Cached[Any] | None:
        """Return the cached value if :meth:`get` would use it, else None."""
        cached = self._values.get(key)
        if cached is None or cached.age > max_age:
            return None
        is_renewed = max_age <= RENEWED_AGE and cached.taken_at < self._renewed_at
        return None if is_renewed else cached

    def peek(self, key: Hashable) -> Cached[Any] | None:
        """Return the cached value whatever its age, or None."""
        with self._lock:
            return self._values.get(key)

    def put(self, key: Hashable, value: object) -> None:
        """Cache a value."""
        with self._lock:
            self._values[key] = Cached(value, now())

    def renew(self) -> None:
        """Expire all current values, except for readers whose maximum age exceeds RENEWED_AGE."""
        with self._lock:
            self._renewed_at = now()

    def forget(self, *keys: Hashable) -> None:
        """Remove these keys, or all if none is given."""
        with self._lock:
            if not keys:
                self._values.clear()
            for key in keys:
                self._values.pop(key, None)
