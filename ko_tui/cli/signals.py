"""Turn signals into cancellation, so that a command ends what it has started in the cluster."""

import contextlib
import os
import signal
import sys
import threading
from _thread import start_new_thread
from collections.abc import Iterator
from types import FrameType

from ko_tui.backend.access.kube.cancel import Abort
from ko_tui.backend.access.source import Cancel, ExecCancelledError, RequestCancelledError
from ko_tui.cli.messages import note
from ko_tui.errors import ClusterError, KoError
from ko_tui.texts.i18n import N_, tr
lazy from ko_tui.backend.access.cluster.connection import Cluster

SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
CLEAN_UP_SECONDS = 10  # after which a signal counts as a second Ctrl-C
FORCED_EXIT_SECONDS = 2  # after a second Ctrl-C
RETRY_SECONDS = 0.01  # after which a signal that came at a bad moment is handled

_received: list[int] = []
_cancels: list[tuple[str, Cancel]] = []
_clusters: list[tuple[Cluster, Cancel]] = []


class Terminated(KeyboardInterrupt):
    """The process got SIGINT, SIGTERM, or the SIGHUP of a closed terminal."""

    def __init__(self, number: int) -> None:
        super().__init__(number)
        self.number = number


class TimeLimitError(ClusterError):
    """A command has reached the limit of ``--timeout``."""

    title = N_("No response in time")


def _handle(number: int, frame: FrameType | None) -> None:
    """Cancel what runs, or raise Terminated where it cannot be cancelled. A second Ctrl-C raises it in any case."""
    if _is_importing(frame):
        _handle_later(number)
        return
    _received.append(number)
    is_first = len(_received) == 1
    if not is_first and number != signal.SIGINT:  # a closed terminal sends several
        return
    # These run in raw threads: the interrupted code may hold a lock that they or threading.Thread need.
    for cluster, requests in _clusters:
        start_new_thread(requests.cancel if is_first else cluster.source.close, ())
    if is_first and _cancels:
        message, cancel = _cancels[-1]
        with contextlib.suppress(OSError, RuntimeError):
            note(message)
        start_new_thread(cancel.cancel, ())
        return
    if is_first:
        signal.signal(signal.SIGALRM, lambda _, frame: _handle(signal.SIGINT, frame))
        signal.alarm(CLEAN_UP_SECONDS)
    else:
        signal.signal(signal.SIGALRM, lambda *_: os._exit(128 + _received[0]))
        signal.alarm(FORCED_EXIT_SECONDS)
    raise Terminated(_received[0])


def _is_importing(frame: FrameType | None) -> bool:
    """Return whether a module is being imported: an exception would be lost there, or crash a module written in C."""
    while frame is not None and not frame.f_code.co_filename.startswith("<frozen importlib"):
        frame = frame.f_back
    return frame is not None


def _handle_later(number: int) -> None:
    signal.signal(signal.SIGALRM, lambda _, frame: _handle(number, frame))
    signal.setitimer(signal.ITIMER_REAL, RETRY_SECONDS)


@contextlib.contextmanager
def handle_signals() -> Iterator[None]:
    """Let Ctrl-C, SIGTERM and SIGHUP cancel what runs here, or raise Terminated, so that files are cleaned up.

    Signals that are ignored (nohup) or handled already are left alone, and all of them outside of the main thread.
    """
    defaults = (signal.SIG_DFL, signal.default_int_handler)
    previous = {number: signal.getsignal(number) for number in SIGNALS}
    handled = [number for number, handler in previous.items() if handler in defaults]
    if threading.current_thread() is not threading.main_thread():
        handled = []
    default_hook = sys.unraisablehook

    def repeat_signal(unraisable: sys.UnraisableHookArgs) -> None:
        """Repeat a signal whose exception Python ignores, as it does in ``__del__``."""
        if isinstance(unraisable.exc_value, Terminated):
            _received.clear()
            _handle_later(unraisable.exc_value.number)
        else:
            default_hook(unraisable)

    _received.clear()
    sys.unraisablehook = repeat_signal
    for number in handled:
        signal.signal(number, _handle)
    try:
        yield
    finally:
        signal.alarm(0)
        for number in handled:
            signal.signal(number, previous[number])
        sys.unraisablehook = default_hook


@contextlib.contextmanager
def time_limit(seconds: float) -> Iterator[None]:
    """Stop the block as SIGTERM does after ``seconds``, and then raise TimeLimitError. 0 means no limit."""
    expired = threading.Event()

    def expire() -> None:
        expired.set()
        os.kill(os.getpid(), signal.SIGTERM)

    timer = threading.Timer(seconds, expire)
    timer.daemon = True
    if seconds:
        timer.start()
    try:
        yield
    except Terminated, KoError:
        if not expired.is_set():
            raise
    finally:
        timer.cancel()
    if expired.is_set():
        raise TimeLimitError(
            tr("Stopped after {seconds:g} s.", seconds=seconds), tr("Raise --timeout, or omit it.")
        )


@contextlib.contextmanager
def cancel_requests_on_signal(cluster: Cluster) -> Iterator[None]:
    """Let a signal end the requests to a cluster, except those that clean up; a second Ctrl-C ends all."""
    entry = cluster, Cancel()
    _clusters.append(entry)
    if cluster.options.mode != "allow-write":  # otherwise a request may belong to a clean-up
        Abort.default_cancel = entry[1]
    try:
        yield
    finally:
        _clusters.remove(entry)
        Abort.default_cancel = None


@contextlib.contextmanager
def cancel_on_signal(cancel: Cancel, message: str) -> Iterator[None]:
    """Let Ctrl-C, SIGTERM and SIGHUP print a message and set ``cancel``."""
    entry = message, cancel
    _cancels.append(entry)
    try:
        yield
    except (ExecCancelledError, RequestCancelledError) as error:
        if _received:
            error.exit_code = 128 + _received[0]
        raise
    finally:
        _cancels.remove(entry)
