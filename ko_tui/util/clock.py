"""The one clock for all that decides an answer: ages, pauses, and waits for other threads.

Only the limits of sockets and processes, and what is displayed while a command runs, use ``time`` directly.
"""

import threading
import time

_STEADY = getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC)  # BOOTTIME also runs during suspend


class Clock:
    """The machine's time. The functions of this module describe the methods."""

    def __init__(self) -> None:
        self._epoch = time.time() - time.clock_gettime(_STEADY)

    def now(self) -> float:
        return self._epoch + time.clock_gettime(_STEADY)

    def system_time(self) -> float:
        return time.time()

    def pause(self, seconds: float, stop: threading.Event) -> bool:
        return stop.wait(seconds)

    def time_limit(self, seconds: float) -> float | None:
        return max(0.0, seconds)


current = Clock()  # tests replace it with one that they stop and move


def now() -> float:
    """Return seconds since the epoch, based on the system clock at the start of ko-tui. It does not jump."""
    return current.now()


def system_time() -> float:
    """Return seconds since the epoch by the system clock, for a file or a report."""
    return current.system_time()


def pause(seconds: float, stop: threading.Event | None = None) -> bool:
    """Let time pass. Return True at once if ``stop`` is set."""
    return current.pause(seconds, stop or threading.Event())


def time_limit(seconds: float) -> float | None:
    """Return the timeout with which to wait ``seconds`` for another thread; None while the clock is stopped."""
    return current.time_limit(seconds)


def from_recorded(seconds: float) -> float:
    """Convert a time of the system clock, from a file or a server, to the clock of :func:`now`."""
    return seconds + now() - system_time()


def to_record(seconds: float) -> float:
    """Convert a value of :func:`now` to the system clock, for a file."""
    return seconds - now() + system_time()
