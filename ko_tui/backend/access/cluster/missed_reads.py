"""Keep track of the reads that code went on without, so that its result never counts as complete.

The cache and the model keep these errors with each value, and note them again for each of its readers.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Self

from ko_tui.backend.access.source import ExecCancelledError, ProgramStartError, is_inconclusive
from ko_tui.errors import KoError, PolicyRefusal

_current: ContextVar[MissedReads | None] = ContextVar("missed reads", default=None)


class MissedReads(dict[tuple[str, str], KoError]):
    """Collects the distinct errors that are noted within its ``with`` block. An outer block does not get them."""

    def __enter__(self) -> Self:
        self._token = _current.set(self)
        return self

    def __exit__(self, *_: object) -> None:
        _current.reset(self._token)


def note_missed(*errors: KoError) -> None:
    """Note the reads that were refused, have failed or are not saved. An error such as "not found" is a result."""
    missed = _current.get()
    if missed is None:
        return
    for error in errors:
        if _hides_result(getattr(error, "cause", error)):
            missed.setdefault((error.what, getattr(error, "source", "")), error.detached())


def _hides_result(error: KoError | None) -> bool:
    if error is None or isinstance(error, (ProgramStartError, ExecCancelledError)):
        return False
    return isinstance(error, PolicyRefusal) or is_inconclusive(error)


@contextmanager
def noting_missed(*types: type[KoError]) -> Iterator[None]:
    """End the block at one of these errors, and note it."""
    try:
        yield
    except types as error:
        note_missed(error)


@contextmanager
def before_fallback(*types: type[KoError]) -> Iterator[None]:
    """End the block at one of these errors, and forget its missed reads. Use it only if another source follows."""
    try:
        with MissedReads() as missed:
            yield
    except types:
        return
    note_missed(*missed.values())
