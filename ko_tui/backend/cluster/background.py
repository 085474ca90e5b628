"""Background."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

_background = ContextVar("unasked", default=False)


@contextmanager
def background_work() -> Iterator[None]:
    """Mark what runs within, in this thread and in those of ``ask_all``. Also a decorator, but not for generators."""
    token = _background.set(True)
    try:
        yield
    finally:
        _background.reset(token)


def is_background_work() -> bool:
    """Return whether this code runs within :func:`unasked`."""
    return _background.get()
