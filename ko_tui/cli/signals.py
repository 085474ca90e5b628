"""Signals as a cancel: what a command has begun in the cluster is ended in order, however it was told to stop."""

from __future__ import annotations

import contextlib
import os
import signal
import sys
import threading
from _thread import start_new_thread
from collections.abc import Iterator
from types import FrameType
from typing import TYPE_CHECKING

from ko_tui.backend.source import Cancel, ExecCancelledError, RequestCancelledError
from ko_tui.cli.messages import note, progress
from ko_tui.i18n import tr

if TYPE_CHECKING:
    from ko_tui.backend.finding import Finding, OnFindings
    from ko_tui.backend.session import Session


SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
CLEAN_UP_SECONDS = 10  # after which a signal counts as a second Ctrl-C
AT_ONCE_SECONDS = 2  # after a second Ctrl-C
AGAIN_SECONDS = 0.01  # after which a signal that came at a bad moment is handled

_received: list[int] = []
_cancels: list[tuple[str, Cancel]] = []
_sessions: list[tuple[Session, Cancel]] = []


class ToldToEnd(KeyboardInterrupt):
    """Ctrl-C, SIGTERM, or SIGHUP of a closed terminal."""

    def __init__(self, number: int) -> None:
        super().__init__(number)
        self.number = number


def _handle(number: int, frame: FrameType | None) -> None:
    """Cancel what runs, or raise ToldToEnd where it cannot be cancelled. A second Ctrl-C raises it in any case."""
    if _imports(frame):
        _later(number)
        return
    _received.append(number)
    first = len(_received) == 1
    if not first and number != signal.SIGINT:  # of a closed terminal several come
        return
    # In threads, since the interrupted code may hold locks that these need; that of threading.Thread is one.
    for session, reading in _sessions:
        start_new_thread(reading.cancel if first else session.source.close, ())
    if first and _cancels:
        word, cancel = _cancels[-1]
        with contextlib.suppress(OSError, RuntimeError):
            note(word)
        start_new_thread(cancel.cancel, ())
        return
    if first:
        signal.signal(signal.SIGALRM, lambda _, frame: _handle(signal.SIGINT, frame))
        signal.alarm(CLEAN_UP_SECONDS)
    else:
        signal.signal(signal.SIGALRM, lambda *_: os._exit(128 + _received[0]))
        signal.alarm(AT_ONCE_SECONDS)
    raise ToldToEnd(_received[0])


def _imports(frame: FrameType | None) -> bool:
    """Return whether a module is being imported: an exception would be lost there, or crash a module written in C."""
    while frame is not None and not frame.f_code.co_filename.startswith("<frozen importlib"):
        frame = frame.f_back
    return frame is not None


def _later(number: int) -> None:
    signal.signal(signal.SIGALRM, lambda _, frame: _handle(number, frame))
    signal.setitimer(signal.ITIMER_REAL, AGAIN_SECONDS)


@contextlib.contextmanager
def unwinding() -> Iterator[None]:
    """Let Ctrl-C, SIGTERM and SIGHUP cancel what runs here, or raise ToldToEnd, so that files are cleaned up.

    Signals that are ignored (nohup) or handled already are left alone, and all of them outside of the main thread.
    """
    defaults = (signal.SIG_DFL, signal.default_int_handler)
    old = {number: signal.getsignal(number) for number in SIGNALS}
    wanted = [number for number, handler in old.items() if handler in defaults]
    if threading.current_thread() is not threading.main_thread():
        wanted = []
    shown = sys.unraisablehook

    def ignored(what: sys.UnraisableHookArgs) -> None:
        """Repeat a signal whose exception Python ignores, as it does in ``__del__``."""
        if isinstance(what.exc_value, ToldToEnd):
            _received.clear()
            _later(what.exc_value.number)
        else:
            shown(what)

    _received.clear()
    sys.unraisablehook = ignored
    for number in wanted:
        signal.signal(number, _handle)
    try:
        yield
    finally:
        signal.alarm(0)
        for number in wanted:
            signal.signal(number, old[number])
        sys.unraisablehook = shown


@contextlib.contextmanager
def interruptible(session: Session) -> Iterator[None]:
    """Let a signal end the session's calls to the cluster, except those that clean up; a second Ctrl-C ends all."""
    from ko_tui.backend.kube.cancel import Abort

    entry = session, Cancel()
    _sessions.append(entry)
    if session.options.mode != "allow-write":  # else a call may belong to a clean-up
        Abort.default_cancel = entry[1]
    try:
        yield
    finally:
        _sessions.remove(entry)
        Abort.default_cancel = None


@contextlib.contextmanager
def cancelled_by_signals(word: str, cancel: Cancel | None = None) -> Iterator[Cancel]:
    """Yield a Cancel that Ctrl-C, SIGTERM and a closed terminal set; ``word`` is printed then.

    A line of progress goes at the end."""
    entry = word, cancel or Cancel()
    _cancels.append(entry)
    try:
        yield entry[1]
    except (ExecCancelledError, RequestCancelledError) as error:
        if _received:
            error.exit_code = 128 + _received[0]
        raise
    finally:
        _cancels.remove(entry)
        progress()


# -- Progress of checks on many nodes; Ctrl-C ends them with the results so far --


@contextlib.contextmanager
def looking() -> Iterator[tuple[OnFindings, Cancel]]:
    """``on_checks`` for an operation, and the cancel that signals set. The line of progress goes at the end."""
    from ko_tui.backend.finding import PASSED

    places: set[str] = set()
    count = 0
    ill = 0
    lock = threading.Lock()

    def take(checks: list[Finding]) -> None:
        nonlocal count, ill
        with lock:
            count += len(checks)
            ill += sum(check.severity not in PASSED for check in checks)
            places.update(check.object for check in checks if check.object)
            progress(
                f"{count:,} checks, {len(places):,} places, {ill:,} not well (Ctrl-C shows what there is)"
            )

    with cancelled_by_signals(tr("stopping; results so far:")) as cancel:
        yield take, cancel
