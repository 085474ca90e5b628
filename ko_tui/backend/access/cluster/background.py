"""Mark work that the user did not request, such as the refresh of an open screen.

Background work sends no packets into the network, and does not repeat a read that has overloaded a database.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

_background = ContextVar("background", default=False)


@contextmanager
def background_work() -> Iterator[None]:
    """Mark a block, including its ``map_parallel`` threads. This also works as a decorator, except on generators."""
    token = _background.set(True)
    try:
        yield
    finally:
        _background.reset(token)


def is_background_work() -> bool:
    """Return whether the caller runs within :func:`background_work`."""
    return _background.get()
