"""Let the work that the user is waiting for have the processor first.

Python runs one thread at a time, so a check of the whole cluster halves the speed of a trace. While any work is in the
:func:`foreground`, all other work pauses in :func:`yield_to_foreground`, for as long as the process stays busy.

Paused work keeps its locks. That cannot deadlock: if the foreground waits, for a lock or for the network, the process
is idle, and the paused work gets a turn.
"""

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar

SAMPLE_SECONDS = 0.01  # of a pause, after which the load is measured
BUSY_SHARE = 0.1  # of a core; low, since other programs may take most of it
MAX_SAMPLES = 100  # of one pause, in case something else keeps the process busy
TURN_SECONDS = 0.05  # between two pauses

_Condition = Callable[[], bool]

_own: ContextVar[_Condition | None] = ContextVar("foreground", default=None)
_running: list[_Condition] = []
_turn_ends = 0.0  # for all paused threads, or each would pause for the others


@contextmanager
def foreground(is_awaited: _Condition = lambda: True) -> Iterator[None]:
    """Give a block and its ``map_parallel`` threads priority while it ``is_awaited``, which any thread may call."""
    token = _own.set(is_awaited)
    _running.append(is_awaited)
    try:
        yield
    finally:
        _running.remove(is_awaited)
        _own.reset(token)


def yield_to_foreground() -> None:
    """Pause while other work is in the foreground and uses the processor. ``check_cancelled`` calls this."""
    global _turn_ends
    if not _running:
        return
    for _ in range(MAX_SAMPLES):
        if time.monotonic() < _turn_ends or not _is_outranked():
            return
        if _load_during_sleep() < BUSY_SHARE:
            break
    _turn_ends = time.monotonic() + TURN_SECONDS


def _is_outranked() -> bool:
    awaited = [is_awaited for is_awaited in tuple(_running) if is_awaited()]
    return bool(awaited) and _own.get() not in awaited


def _load_during_sleep() -> float:
    """Sleep, and return the share of a core that the other threads have used meanwhile."""
    before = time.process_time()
    time.sleep(SAMPLE_SECONDS)
    return (time.process_time() - before) / SAMPLE_SECONDS
