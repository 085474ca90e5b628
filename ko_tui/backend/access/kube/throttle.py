"""Slow down when the API server responds with 429 (Too Many Requests; RFC 6585, and Kubernetes' flow control)."""

import threading
from math import inf

from urllib3 import BaseHTTPResponse

from ko_tui.util.clock import now

TOO_MANY_REQUESTS = 429
RETRIES = 2  # of one request
MAX_RETRY_SECONDS = 5.0  # a request that would have to wait longer fails instead
FIRST_PAUSE_SECONDS = 15.0
MAX_PAUSE_SECONDS = 240.0
MAX_RETRY_AFTER_SECONDS = 3600.0


def retry_after(response: BaseHTTPResponse) -> float:
    """Return the seconds in a response's ``Retry-After``; 1 if it has no number."""
    seconds = response.headers.get("Retry-After", "")
    return min(MAX_RETRY_AFTER_SECONDS, float(seconds)) if seconds.isdecimal() else 1.0


def retry_delay(response: BaseHTTPResponse, retries: int) -> float | None:
    """Return after how many seconds to repeat a request that was already repeated ``retries`` times; None for never."""
    if response.status != TOO_MANY_REQUESTS or retries >= RETRIES:
        return None
    seconds = retry_after(response)
    return seconds if seconds <= MAX_RETRY_SECONDS else None


class Throttle:
    """The pause of automatic refreshes. It doubles if the server is still busy after it. Thread-safe."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._pause = 0.0
        self._until = -inf

    @property
    def seconds(self) -> float:
        """What is left of the pause."""
        return max(0.0, self._until - now())

    def observe(self, response: BaseHTTPResponse) -> None:
        """Begin or extend the pause if a response is a 429. It lasts at least until its ``Retry-After``."""
        if response.status != TOO_MANY_REQUESTS:
            return
        with self._lock:
            if now() >= self._until:
                is_still_busy = now() < self._until + self._pause
                self._pause = (
                    min(2 * self._pause, MAX_PAUSE_SECONDS) if is_still_busy else FIRST_PAUSE_SECONDS
                )
                self._until = now() + self._pause
            self._until = max(self._until, now() + retry_after(response))
