"""The time of this process. Ages and durations are taken from it, since the machine's clock may be set meanwhile."""

from __future__ import annotations

import time

_CLOCK = getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC)  # Linux stops the other one while it sleeps


def now() -> float:
    """Return seconds since the epoch, by the machine's clock as it was when ko-tui started."""
    return _BEGAN + time.clock_gettime(_CLOCK)


def from_recorded(seconds: float) -> float:
    """Return a time of a file or a server (time.time() seconds) as :func:`now` has it."""
    return seconds + now() - time.time()


def to_record(seconds: float) -> float:
    """Return a time that :func:`now` gave as the machine's clock has it, for a file."""
    return seconds - now() + time.time()


_BEGAN = time.time() - time.clock_gettime(_CLOCK)
