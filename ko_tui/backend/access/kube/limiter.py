"""A limit on the number of concurrent calls."""

import threading
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager

from ko_tui.backend.access.kube.cancel import Abort


class ConcurrencyLimiter:
    """Allows ``total`` calls at a time, and ``per_key`` of them for the same key.

    Both limits are checked under one lock, so that no caller holds one slot while it waits for the other.
    """

    def __init__(self, total: int, per_key: int) -> None:
        self._total = total
        self._per_key = per_key
        self._running: Counter[str] = Counter()
        self._changed = threading.Condition()

    def enter(self, key: str, abort: Abort) -> bool:
        """Wait for a slot. Return False if the call was aborted first."""
        with self._changed:
            while not abort.triggered:
                if self._running[key] < self._per_key and self._running.total() < self._total:
                    self._running[key] += 1
                    return True
                self._changed.wait(0.1)  # an abort does not notify this condition
        return False

    def leave(self, key: str) -> None:
        """Release a slot."""
        with self._changed:
            self._running -= Counter([key])
            self._changed.notify_all()

    @contextmanager
    def slot(self, key: str, abort: Abort) -> Iterator[bool]:
        """Hold a slot during the block. Yield False if the call was aborted before it got one."""
        entered = self.enter(key, abort)
        try:
            yield entered
        finally:
            if entered:
                self.leave(key)
