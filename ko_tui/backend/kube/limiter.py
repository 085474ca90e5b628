"""Limiter."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from contextlib import contextmanager

from ko_tui.backend.kube.cancel import Abort


class ConcurrencyLimiter:
    """At most ``total`` calls at once, and ``per_key`` for one key.

    Both counts are taken together under one lock, so no caller holds one while it waits for the other.
    """

    def __init__(self, total: int, per_key: int) -> None:
        self._total = total
        self._per_key = per_key
        self._running: dict[str, int] = {}
        self._changed = threading.Condition()

    def enter(self, key: str, abort: Abort) -> bool:
        """Wait for a place; return False when the call was aborted first."""
        with self._changed:
            while not abort.triggered:
                if self._running.get(key, 0) < self._per_key and sum(self._running.values()) < self._total:
                    self._running[key] = self._running.get(key, 0) + 1
                    return True
                # An abort does not notify this condition: a short wait bounds its delay.
                self._changed.wait(0.1)
        return False

    def leave(self, key: str) -> None:
        with self._changed:
            left = self._running[key] - 1
            if left:
                self._running[key] = left
            else:
                del self._running[key]
            self._changed.notify_all()

    @contextmanager
    def use(self, key: str, abort: Abort) -> Iterator[bool]:
        """``with gate.use(key, abort) as entered``: False when the call was aborted first."""
        entered = self.enter(key, abort)
        try:
            yield entered
        finally:
            if entered:
                self.leave(key)
