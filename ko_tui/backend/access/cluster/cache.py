"""A cache of what was read from a cluster."""

import threading
from collections.abc import Callable, Hashable
from contextlib import nullcontext
from math import inf
from typing import Any, cast

from msgspec import Struct

from ko_tui.backend.access.cluster.gathering import Deferred
from ko_tui.backend.access.cluster.missed_reads import MissedReads, note_missed
from ko_tui.backend.access.cluster.question import current_question, fresh_facts
from ko_tui.backend.access.extended_wait import extended_wait
from ko_tui.backend.access.source import ExecCancelledError, RequestCancelledError
from ko_tui.errors import KoError
from ko_tui.util.clock import now

UNUSED_SECONDS = 600.0  # for which an expired value is kept, since an update may start from it
RENEWED_AGE = 120.0  # seconds; a value with a longer maximum age is expensive, so a refresh keeps it


class Cached[T](Struct, frozen=True):
    """A value, the time of ``clock.now`` at which it was fetched, and the reads that it lacks."""

    value: T
    taken_at: float
    missed: tuple[KoError, ...] = ()

    @property
    def age(self) -> float:
        """Seconds since it was fetched."""
        return now() - self.taken_at


class _Fetch(threading.Event):
    """A fetch in progress. The event is set when it has a result or an error."""

    result: Any
    missed: MissedReads
    error: BaseException | None = None
    waits_longer = False  # see ``extended_wait.py``


class TtlCache:
    """A thread-safe cache in which each reader sets the maximum age.

    If several threads need the same key, one fetches it and the others wait. Errors are not cached.

    Within a question (see ``question.py``), ages are measured at its start, and it keeps the values that it has seen.
    A value that it reads with a maximum age of 0, or after :meth:`forget`, is fetched outside of the question.
    """

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._renewed_at = 0.0
        self._values: dict[Hashable, Cached[Any]] = {}
        self._expires_at: dict[Hashable, float] = {}  # for its last reader
        self._fetches: dict[Hashable, _Fetch] = {}

    def get[T](self, key: Hashable, fetch: Callable[[], T], *, max_age: float = 30.0) -> Cached[T]:
        """Return the cached value if it is at most ``max_age`` seconds old, else the result or error of ``fetch``."""
        asked = current_question()
        if asked is not None and asked.accepts_any_age:
            held = asked.facts[self, key] = self.peek(key) or Cached(fetch(), now())
            return held
        is_forgotten = asked is not None and asked.facts.get((self, key), True) is None

        def fetch_and_keep() -> Cached[T]:
            if (fetched_meanwhile := self.recent(key, max_age)) is not None:
                return fetched_meanwhile
            with fresh_facts() if is_forgotten or not max_age else nullcontext(), MissedReads() as missed:
                fetched = Cached(fetch(), now(), tuple(missed.values()))
            with self._lock:
                self._values[key] = fetched
            return fetched

        cached = self.recent(key, max_age) or self.share(key, fetch_and_keep)
        self._expires_at[key] = cached.taken_at + max_age
        if asked is not None:
            asked.facts[self, key] = cached
        if cached.missed:
            note_missed(*cached.missed)
        return cached

    def share[T](self, key: Hashable, fetch: Callable[[], T]) -> T:
        """Return the result of ``fetch``, or that of another thread which is fetching the same key. Cache nothing."""
        while True:
            with self._lock:
                running = self._fetches.get(key)
                if running is None:
                    running = self._fetches[key] = _Fetch()
                    running.waits_longer = extended_wait() is not None
                    break
            running.wait()
            if running.error is None:
                note_missed(*running.missed.values())
                return cast(T, running.result)
            had_less_time = extended_wait() is not None and not running.waits_longer
            was_stopped = isinstance(running.error, (ExecCancelledError, RequestCancelledError, Deferred))
            if not (was_stopped or had_less_time):
                raise running.error
            # Only the other thread has failed, so try again.
        try:
            with MissedReads() as running.missed:
                result = running.result = fetch()
            note_missed(*running.missed.values())
            return result
        except BaseException as error:
            running.error = error
            raise
        finally:
            with self._lock:
                del self._fetches[key]
            running.set()

    def recent(self, key: Hashable, max_age: float) -> Cached[Any] | None:
        """Return the cached value if :meth:`get` would use it, else None."""
        asked = current_question() if max_age else None
        oldest = (asked.started_at if asked else now()) - max_age
        held: Cached[Any] | None = asked.facts.get((self, key)) if asked else None
        if held is not None and held.taken_at >= oldest:
            return held
        cached = self._values.get(key)
        if cached is None or cached.taken_at < oldest:
            return None
        is_renewed = max_age <= RENEWED_AGE and cached.taken_at < self._renewed_at
        return None if is_renewed else cached

    def peek(self, key: Hashable) -> Cached[Any] | None:
        """Return the cached value whatever its age, or None."""
        asked = current_question()
        return (asked.facts.get((self, key)) if asked else None) or self._values.get(key)

    def put(self, key: Hashable, value: object, *, max_age: float = inf) -> None:
        """Cache a value. It expires after ``max_age`` seconds."""
        with self._lock:
            cached = self._values[key] = Cached(value, now())
            self._expires_at[key] = cached.taken_at + max_age
        if (asked := current_question()) is not None:
            asked.facts[self, key] = cached

    @property
    def renewed_at(self) -> float:
        """When :meth:`renew` was last called, by ``clock.now``; 0 if never."""
        return self._renewed_at

    def renew(self) -> None:
        """Expire all current values, except for readers whose maximum age exceeds RENEWED_AGE."""
        with self._lock:
            self._renewed_at = now()

    def release(self, is_released: Callable[[Hashable], bool]) -> None:
        """Let the values of some keys expire, although their last reader accepted any age."""
        for key, expires_at in self._expires_at.copy().items():
            if expires_at == inf and is_released(key):
                self._expires_at[key] = now()

    def drop_unused(self) -> None:
        """Remove the values that expired long ago, such as those about deleted pods."""
        with self._lock:
            for key, expires_at in self._expires_at.copy().items():
                if expires_at + UNUSED_SECONDS < now():
                    self._values.pop(key, None)
                    del self._expires_at[key]

    def forget(self, *keys: Hashable) -> None:
        """Remove these keys, or all if none is given. The current question forgets them too."""
        with self._lock:
            if not keys:
                self._values.clear()
            for key in keys:
                self._values.pop(key, None)
        if (asked := current_question()) is None:
            return
        if not keys:
            asked.facts = {}
        asked.facts.update(dict.fromkeys((self, key) for key in keys))
