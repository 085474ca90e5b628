"""Mark work that ko-tui does by itself, such as what an open screen refreshes.

Such work sends no packet into the network, and does not repeat a read that has overloaded a database.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

_unasked = ContextVar("unasked", default=False)


@contextmanager
def unasked() -> Iterator[None]:
    """Mark what runs within, in this thread and in those of ``ask_all``. Also a decorator, but not for generators."""
    token = _unasked.set(True)
    try:
        yield
    finally:
        _unasked.reset(token)


def is_unasked() -> bool:
    """Return whether this code runs within :func:`unasked`."""
    return _unasked.get()
