"""Keep the C library from holding on to memory that was freed."""

import sys
from contextlib import suppress
lazy import ctypes

_M_MMAP_THRESHOLD = -3
_M_ARENA_MAX = -8
_LARGE_BYTES = 256 * 1024


def limit_heap() -> None:
    """Have glibc use one heap for all threads, and return large blocks at once (mallopt(3)). Elsewhere do nothing.

    By default it has up to eight heaps for each core, and each keeps the most that its threads have ever used.
    """
    _call_libc("mallopt", _M_ARENA_MAX, 1)
    _call_libc("mallopt", _M_MMAP_THRESHOLD, _LARGE_BYTES)


def trim_heap() -> None:
    """Have glibc return the free pages within its heap (malloc_trim(3)). Elsewhere do nothing."""
    _call_libc("malloc_trim", 0)


def _call_libc(function: str, *arguments: int) -> None:
    if sys.platform == "linux":
        with suppress(ImportError, OSError, AttributeError):  # not every build of Python has ctypes
            ctypes.CDLL(None)[function](*arguments)
