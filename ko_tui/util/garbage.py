"""Decide when the garbage collector runs."""

import gc
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager

_gc_lock = threading.Lock()
_gc_pauses = 0
_live_blocks = 0  # after the last call of collect_if_grown that collected


@contextmanager
def gc_paused() -> Iterator[None]:
    """Suspend garbage collection, until the last of all threads has left its block."""
    global _gc_pauses
    with _gc_lock:
        _gc_pauses += 1
        gc.disable()
    try:
        yield
    finally:
        with _gc_lock:
            _gc_pauses -= 1
            if not _gc_pauses:
                gc.enable()


def collect_if_grown() -> None:
    """Run a full collection if the heap has grown by a twentieth.

    With pauses and high thresholds, Python rarely does, and resident memory stays at the peak of the garbage.
    """
    global _live_blocks
    if 20 * sys.getallocatedblocks() > 21 * _live_blocks:
        if _live_blocks:
            gc.collect()
        _live_blocks = sys.getallocatedblocks()
