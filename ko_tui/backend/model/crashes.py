"""Turn the unexpected exception of a check into one finding, so that the other checks still run."""

import threading
import traceback
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import CancelledError
from contextlib import contextmanager
from contextvars import ContextVar

from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.severity import Severity
from ko_tui.errors import KoError
from ko_tui.texts.i18n import N_
from ko_tui.util.crash_log import append_traceback, crash_log_path

_collectors: ContextVar[tuple[list[Crash], ...]] = ContextVar("crash collectors", default=())
_lock = threading.Lock()
_reports: dict[tuple[str, str], str] = {}  # the path, by the type and the place of the exception


class Crashed(Fault, frozen=True):
    """A check raised. Only the ``report`` has the message of the exception, which may contain secrets."""

    key = "check.crashed"
    severity = Severity.UNKNOWN
    title = N_("A check crashed; see {report}")
    evidence = N_("{error} in {place}")
    impact = N_("Its result is unknown.")
    advice = N_("This is a bug in ko-tui. Please report it with that file.")
    error: str
    place: str
    report: str


class CrashedWithoutReport(Crashed, frozen=True):
    title = N_("A check crashed, and its report could not be written")
    advice = N_("This is a bug in ko-tui. Please report it with this message.")


class Crash(Finding, frozen=True):
    """The finding for a check that raised. It is equal for all that failed in the same line."""

    __hash__ = Finding.__hash__


def run_check[**P, T](check: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> T | Crash:
    """Return the result of a check, or a Crash. Its report is written once for each process.

    Raises what is not a defect: KoError, a cancellation, and errors of this machine such as a full disk.
    """
    try:
        return check(*args, **kwargs)
    except KoError, CancelledError, OSError, MemoryError:
        raise
    except Exception as error:
        return _record(error)


def findings_of[**P](
    check: Callable[P, Iterable[Finding]], /, *args: P.args, **kwargs: P.kwargs
) -> list[Finding]:
    """Return the findings that a check yields, followed by its Crash if it raises. See :func:`run_check`."""
    findings: list[Finding] = []
    crash = run_check(lambda: findings.extend(check(*args, **kwargs)))
    return [*findings, crash] if crash else findings


def without_repeated_crashes(findings: Iterable[Finding]) -> list[Finding]:
    """Return the findings with only the first of equal crashes."""
    kept: list[Finding] = []
    for finding in findings:
        if not isinstance(finding, Crash) or finding not in kept:
            kept.append(finding)
    return kept


@contextmanager
def collecting_crashes() -> Iterator[list[Crash]]:
    """Provide a list that gets the distinct crashes within the block, at any depth and also from its threads."""
    crashes: list[Crash] = []
    token = _collectors.set((*_collectors.get(), crashes))
    try:
        yield crashes
    finally:
        _collectors.reset(token)


def _record(error: Exception) -> Crash:
    name = type(error).__name__
    place = place_of(error)
    with _lock:
        if (name, place) not in _reports:
            _reports[name, place] = _write_report(error)
        report = _reports[name, place]
    crash = Crash.of(Crashed(name, place, report) if report else CrashedWithoutReport(name, place, report))
    report_crashes([crash])
    return crash


def report_crashes(crashes: Iterable[Crash]) -> None:
    """Add crashes to the lists of :func:`collecting_crashes`. Call it when a result with crashes is used again."""
    for crash in crashes:
        with _lock:
            for collected in _collectors.get():
                if crash not in collected:
                    collected.append(crash)


def place_of(error: BaseException) -> str:
    """Return the innermost line of ko-tui in the traceback of an exception, as ``MODULE:LINE``."""
    place = ""
    for frame, line in traceback.walk_tb(error.__traceback__):
        module = frame.f_globals.get("__name__", "")
        if module.startswith("ko_tui."):
            place = f"{module}:{line}"
    return place


def _write_report(error: Exception) -> str:
    path = crash_log_path()
    try:
        append_traceback(path, error)
    except OSError:
        return ""
    return str(path)
