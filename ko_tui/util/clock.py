"""A steady clock for ages and durations. It does not jump when the system clock is set."""

from __future__ import annotations

import time

_CLOCK = getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC)  # BOOTTIME also runs during suspend


def now() -> float:
    """Return seconds since the epoch, based on the system clock at the start of ko-tui."""
    return _EPOCH_OFFSET + time.clock_gettime(_CLOCK)


def from_recorded(seconds: float) -> float:
    """Convert a ``time.time()`` value, from a file or a server, to the clock of :func:`now`."""
    return seconds + now() - time.time()


def to_record(seconds: float) -> float:
    """Convert a value of :func:`now` to the system clock, for a file."""
    return seconds - now() + time.time()


_EPOCH_OFFSET = time.time() - time.clock_gettime(_CLOCK)
