"""The error for a fact that the model does not have."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager

from ko_tui.backend.access.cluster.missed_reads import MissedReads, note_missed
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.access.source import (
    ExecCancelledError,
    ForbiddenError,
    NotInSnapshotError,
    RequestCancelledError,
)
from ko_tui.errors import ClusterError, KoError, PolicyRefusal
from ko_tui.texts.i18n import N_, tr


class UnreadError(ClusterError):
    """A fact could not be read or predicted. ``reason`` is a sentence.

    With ``is_error``, a read has failed that normally works. Otherwise it is not in a snapshot, or is a command
    that the mode or the role leaves out.
    ``source`` names what was read, ``node`` where, and ``cause`` is the error of that read.
    """

    title = N_("Cannot be checked")

    def __init__(
        self,
        reason: str,
        *,
        is_error: bool = False,
        source: str = "",
        node: str = "",
        cause: KoError | None = None,
    ) -> None:
        super().__init__(reason, cause.next_step if cause else "")
        self.reason = reason
        self.is_error = is_error
        self.source = source
        self.node = node
        self.cause = cause

    @classmethod
    def of(cls, error: KoError, source: str, node: str = "") -> UnreadError:
        """Return the error for a failed read of ``source``, without a traceback. Raises a cancellation itself."""
        if isinstance(error, (RequestCancelledError, ExecCancelledError)):
            raise error
        if isinstance(error, UnreadError):
            return error.detached()
        is_error = not isinstance(error, (ForbiddenError, PolicyRefusal, NotInSnapshotError))
        is_error |= isinstance(error, ForbiddenError) and source in KINDS
        return cls(error.what, is_error=is_error, source=source, node=node, cause=error.detached())

    @property
    def advice(self) -> str:
        return self.cause.next_step if self.cause else ""

    @property
    def withholds_verdict(self) -> bool:
        """Whether a packet whose path needs the fact is unknown: the read has failed, or the cluster refused it."""
        return self.is_error or isinstance(self.cause, ForbiddenError)

    @property
    def is_not_saved(self) -> bool:
        return isinstance(self.cause, NotInSnapshotError)


class SkippedError(UnreadError):
    """A fact is outside of the model's budget. The code that set the budget reports what it left out."""

    what = next_step = source = node = ""
    is_error = False
    cause = None

    def __init__(self) -> None:
        """Prepare no texts: a large cluster raises this for most of its pods."""


def omitted_by_strict_mode() -> PolicyRefusal:
    """Return the error for a read that is not even tried, since the guard would refuse it."""
    return PolicyRefusal(tr("Not read in strict mode."))


def noted(error: UnreadError) -> UnreadError:
    """Return a copy of an error to raise. The current check is incomplete, even if it catches that."""
    if error.cause is not None:
        note_missed(error)
    return error.detached()


@contextmanager
def reading(source: str, node: str = "") -> Iterator[None]:
    """Turn each error of the block, raised or only noted, into an UnreadError. One that has no source gets this one."""
    missed = MissedReads()
    try:
        with missed:
            yield
    except KoError as error:
        raise UnreadError.of(error, source, node) from None
    note_missed(*(UnreadError.of(error, source, node) for error in missed.values()))


def read_or[D, **P, T](default: D, read: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> T | D:
    """Return the result of a read, or ``default`` if it fails. Raises only when cancelled.

    A check that finds nothing without that read has not passed: see ``missed_reads.py``.
    """
    try:
        return read(*args, **kwargs)
    except RequestCancelledError, ExecCancelledError:
        raise
    except KoError as error:
        note_missed(error)
        return default


def read_if_available[D, **P, T](
    default: D, read: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs
) -> T | D:
    """Return a fact of the model, or ``default`` if a snapshot, a budget or the mode leaves it out.

    ``status`` lists what a check lacks for that reason. Raises UnreadError if the read fails or is refused.
    """
    try:
        return read(*args, **kwargs)
    except UnreadError as error:
        if error.withholds_verdict:
            raise
        note_missed(error)
        return default
