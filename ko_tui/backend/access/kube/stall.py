"""Detect an API server that accepts requests and sends no data."""

import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import ClassVar

from ko_tui.texts.i18n import tr


class StallDetector:
    """Measures how long a server has sent no data while requests are waiting. Thread-safe.

    A server that responds to other requests, or sends a long response slowly, is not stalled.
    """

    on_stall: ClassVar[Callable[[str], None] | None] = None
    """Gets a message once for each stalled server. The command line sets it; screens poll :attr:`seconds`."""
    REPORT_AFTER_S = 8.0

    def __init__(self, server: str) -> None:
        self._server = server
        self._lock = threading.Lock()
        self._waiting_requests = 0
        self._since = 0.0  # when the first waiting request began, or the last data arrived
        self._closed = threading.Event()
        self._reporter: threading.Thread | None = None

    @contextmanager
    def waiting(self) -> Iterator[None]:
        """Count a request as waiting during the block."""
        with self._lock:
            if not self._waiting_requests:
                self._since = time.monotonic()
            self._waiting_requests += 1
            if StallDetector.on_stall is not None and self._reporter is None:
                self._reporter = threading.Thread(target=self._report_stall, name="ko-silence", daemon=True)
                self._reporter.start()
        try:
            yield
        finally:
            with self._lock:
                self._waiting_requests -= 1

    def on_data(self) -> None:
        """Record that data arrived from the server."""
        self._since = time.monotonic()

    def close(self) -> None:
        self._closed.set()

    @property
    def seconds(self) -> float:
        """How long the server has been stalled; 0 if no request is waiting."""
        return time.monotonic() - self._since if self._waiting_requests else 0.0

    def _report_stall(self) -> None:
        while not self._closed.wait(0.2):
            if self.seconds >= self.REPORT_AFTER_S and StallDetector.on_stall is not None:
                StallDetector.on_stall(
                    tr(
                        "{server} has not responded for {seconds:.0f} s. Still waiting; press Ctrl-C to stop.",
                        server=self._server,
                        seconds=self.REPORT_AFTER_S,
                    )
                )
                return
