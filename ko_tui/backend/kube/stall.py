"""Stall."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import ClassVar

from ko_tui.i18n import tr


class StallDetector:
    """Measures how long a server has sent nothing while requests wait. Safe for several threads.

    A server that responds to other requests meanwhile, or sends a long response in pieces, is slow and not silent.
    """

    on_stall: ClassVar[Callable[[str], None] | None] = None
    """Called with a message, once per server; set by the command line. Screens read :attr:`seconds`."""
    REPORT_AFTER_S = 8.0

    def __init__(self, server: str) -> None:
        self._server = server
        self._lock = threading.Lock()
        self._waiting = 0
        self._since = 0.0  # when the first waiting request began, or the last data arrived
        self._closed = threading.Event()
        self._watcher: threading.Thread | None = None

    @contextmanager
    def waiting(self) -> Iterator[None]:
        """Mark a request as under way, until the end of its response."""
        with self._lock:
            if not self._waiting:
                self._since = time.monotonic()
            self._waiting += 1
            if StallDetector.on_stall is not None and self._watcher is None:
                self._watcher = threading.Thread(target=self._watch, name="ko-silence", daemon=True)
                self._watcher.start()
        try:
            yield
        finally:
            with self._lock:
                self._waiting -= 1

    def heard(self) -> None:
        """Record that data arrived from the server."""
        self._since = time.monotonic()

    def close(self) -> None:
        self._closed.set()

    @property
    def seconds(self) -> float:
        """How long nothing has arrived while a request waits; 0 when none does."""
        return time.monotonic() - self._since if self._waiting else 0.0

    def _watch(self) -> None:
        while not self._closed.wait(0.2):
            if self.seconds >= self.REPORT_AFTER_S and StallDetector.on_stall is not None:
                StallDetector.on_stall(
                    tr(
                        "{server} has not answered for {seconds:.0f} s. Still waiting; Ctrl-C stops.",
                        server=self._server,
                        seconds=self.REPORT_AFTER_S,
                    )
                )
                return
