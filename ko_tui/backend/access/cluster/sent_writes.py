"""The writes that a session has sent, and the report on them when a command stops."""

import os
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import Literal

from msgspec import Struct, field

from ko_tui.backend.access.source import (
    ApiUnavailableError,
    ContainerNotFoundError,
    ExecError,
    ProgramStartError,
    RequestCancelledError,
)
from ko_tui.errors import KoError
from ko_tui.texts.i18n import plural, tr

WriteResult = Literal["done", "failed", "unknown"]
_TIMED_OUT = 124  # the exit status of timeout(1)
_SIGNALLED = 128  # plus the signal; the tools of OVN end by SIGALRM at their own time limit


class SentWrite(Struct):
    """A change that was sent to the cluster. Its lines in the audit log have the same ``id``."""

    description: str
    result: WriteResult = "unknown"
    id: str = field(default_factory=lambda: os.urandom(4).hex())


def result_of_exit(exit_code: int | None) -> WriteResult:
    """Return the result of a command. A server may still apply the request of one that was killed."""
    if exit_code is None or exit_code == _TIMED_OUT or exit_code > _SIGNALLED:
        return "unknown"
    return "failed" if exit_code else "done"


def result_of_error(error: BaseException) -> WriteResult:
    """Return the result of a request that has raised an error. Only a refusal proves that it had no effect."""
    if isinstance(error, ProgramStartError | ContainerNotFoundError):
        return "failed"
    is_lost = isinstance(error, ExecError | ApiUnavailableError | RequestCancelledError)
    return "unknown" if is_lost or not isinstance(error, KoError) else "failed"


@contextmanager
def reporting_writes(sent: Sequence[SentWrite], note: Callable[[str], None]) -> Iterator[None]:
    """Name each write of a block whose result is unknown. If the block raises, also count those that were made."""
    start = len(sent)
    try:
        yield
    except BaseException as error:
        if done := [write for write in sent[start:] if write.result == "done"]:
            note(_describe_done(done))
        elif isinstance(error, KeyboardInterrupt) and not sent[start:]:
            note(tr("No changes were made."))
        raise
    finally:
        for write in sent[start:]:
            if write.result == "unknown":
                note(tr("This change was sent, and may have been made: {change}", change=write.description))


def _describe_done(done: Sequence[SentWrite]) -> str:
    return plural(
        len(done),
        "This change was made: {change}",
        "{count:,} changes were made; the audit log lists them. The last was: {change}",
        change=done[-1].description,
    )
