"""Find the line that shows why a container of Kube-OVN ended or is not ready, or why a daemon fails at its job.

That is often not the last line: the start scripts clean up when they exit, and Go programs print their stacks.
Source: kube-ovn 1.14 to 1.16, dist/images/start-*.sh and pkg/util/klog.go.
"""

from collections.abc import Sequence
from itertools import takewhile
from typing import Literal

from msgspec import Struct

from ko_tui.ovn.explain.catalogue import read_data
from ko_tui.ovn.explain.logs.context import Entry, last_failure, open_entries
from ko_tui.ovn.explain.logs.messages import LogMessage
from ko_tui.ovn.explain.logs.other_lines import OtherLines
from ko_tui.util.regex import regex

SEARCHED_LINES = 60  # before the end
SEARCHED_SECONDS = 120  # an older error did not end the container
_EXIT_TRAP = regex(r"\++ kubectl .*\.metadata\.generateName")  # the first command of that in start-ovs.sh
_STOPPING = regex(r"(?: \* )?(?:(?:Exiting|Killing) \S+ \(\d+\).*|\S+ is not running\.?|\+ exit \d+)$")
# LogFatalAndExit always logs from klog.go.
_FATAL = regex(r"F\d{4} |E\d{4} \S+ +\d+ klog\.go:\d+\] |panic: |fatal error: ")
_NO_DETAILS = ("no_caches",)  # fatal messages whose cause is in the lines before them
_HAS_REASON = regex(r": |err=")
# Errors of the node that any step can get. The usual cause of that step does not apply then.
_NODE_ERROR = regex(
    r"(?i)structure needs cleaning|input/output error|stale (?:NFS )?file handle|text file busy|too many open files"
    r"|cannot allocate memory|no buffer space|(?:is|not) a directory|too many levels of symbolic|disk quota exceeded"
)
_STARTED = "|00001|vlog|INFO|opened log file"
_STACK = regex(r"(?m)^goroutine \d+ ")

Failure = Literal["connection", "process", "work"]
"""A daemon lacks its ``connection``, its ``process`` has ended or hangs, or its ``work`` is not done."""


class LogEnding(Struct, frozen=True):
    """The decisive line of a log. ``message`` is None if the catalogue has no cause for it.

    ``needs`` has the components whose failure leads to this message. ``unreached`` has the addresses of ovn-central
    that a database which did not come up had tried. If the line ``is_last``, the program printed nothing after it.
    ``context`` has further lines of the last failure, and ``crash`` is a sentence with the place of a panic.
    """

    line: str
    message: LogMessage | None = None
    needs: tuple[str, ...] = ()
    unreached: tuple[str, ...] = ()
    is_last: bool = True
    context: tuple[str, ...] = ()
    crash: str = ""
    has_error: bool = True


def log_ending(log: str) -> LogEnding | None:
    """Return the decisive line of a container's log; None if the log is empty."""
    entries = open_entries(_until_exit(log)[-SEARCHED_LINES:])
    if not entries:
        return None
    last = entries[-1]
    recent = _near_end(entries)
    chain = last_failure(recent)
    cause = _known_cause(recent)
    if cause and _has_other_reason(cause, chain):
        cause = None
    decisive = cause or _unknown_cause(chain, last)
    return LogEnding(
        decisive.line,
        cause.message if cause else None,
        needs=tuple(read_data("startup")["waits"].get(decisive.key, ())) if cause else (),
        unreached=_unreached(recent) if decisive.key == "database_not_up" else (),
        is_last=decisive is last,
        has_error=bool(cause or chain),
        context=_context(
            decisive, [*chain[:1], *chain[-1:], *([] if cause else _commands(recent, decisive))]
        ),
        crash=_crash_place(log) if decisive.key == "panic" else "",
    )


def daemon_error(lines: Sequence[str], recent: int, failures: Sequence[Failure]) -> LogEnding | None:
    """Return the line that explains one of the ``failures``, else the last error that has no known cause, else None.

    Only the ``recent`` last lines count, except for a lost connection: OVN soon stops logging its attempts.
    """
    start = max((index for index, line in enumerate(lines) if _STARTED in line), default=0)
    entries = open_entries(lines[start:])
    new = set(lines[len(lines) - recent :])
    rules = read_data("startup")["failures"]
    keys = [key for failure in failures for key in rules[failure]]
    known = [entry for entry in entries if entry.key in keys and (entry.line in new or _is_attempt(entry))]
    if known:
        cause = min(reversed(_near_end(known)), key=lambda entry: keys.index(entry.key))
        return LogEnding(cause.line, None if _has_other_reason(cause, ()) else cause.message)
    chain = last_failure([entry for entry in entries if entry.line in new])
    if chain and all(map(_is_general, chain)):
        return LogEnding(chain[-1].line, is_last=False, context=_context(chain[-1], chain[:1]))
    return None


def is_only_stacks(log: str) -> bool:
    """Return whether the end of a log has the stacks of a Go program, and not the error above them."""
    return _STACK.search(log) is not None and not any(map(_FATAL.match, log.splitlines()))


def _is_attempt(entry: Entry) -> bool:
    return entry.key in ("refused", "unreachable")


def _near_end(entries: Sequence[Entry]) -> list[Entry]:
    return [entry for entry in entries if abs(entries[-1].seconds - entry.seconds) <= SEARCHED_SECONDS]


def _known_cause(entries: Sequence[Entry]) -> Entry | None:
    """A fault of the pod itself takes precedence over what it waits for."""
    last = entries[-1]
    is_fatal = _FATAL.match(last.line) is not None
    searched = [last] if is_fatal and last.key not in _NO_DETAILS else entries
    if _is_bare_exit(last):
        searched = last_failure(entries)
    rules = read_data("startup")
    for keys in (rules["causes"], *([key] for key in rules["failures"]["process"]), rules["waits"]):
        for entry in reversed(searched):
            if entry.key in keys:
                return entry
    if not (is_fatal and last.key and last.message):
        return None
    is_exact = last.message.weight == "warn" and not last.message.is_general
    return last if is_exact or last.message.weight == "bad" else None


def _is_bare_exit(entry: Entry) -> bool:
    """Return whether a fatal line leaves the reason to the errors before it."""
    return bool(_FATAL.match(entry.line)) and not entry.key and not _HAS_REASON.search(entry.text)


def _unknown_cause(chain: Sequence[Entry], last: Entry) -> Entry:
    if chain and _is_bare_exit(last):
        return chain[0]
    return chain[-1] if chain and not _FATAL.match(last.line) else last


def _has_other_reason(cause: Entry, chain: Sequence[Entry]) -> bool:
    """Return whether a known step failed with an error that its entry in the catalogue is not about."""
    if cause.key in read_data("startup")["failures"]["process"]:
        return False
    return any(_NODE_ERROR.search(entry.line) for entry in (chain if cause in chain else [cause]))


def _commands(entries: Sequence[Entry], error: Entry) -> list[Entry]:
    """Return the command of a traced script that printed an error, and the last line, at which it may have ended."""
    before = entries[: entries.index(error)][-1:]
    return [*(entry for entry in before if entry.line.startswith("+")), entries[-1]]


def _context(decisive: Entry, others: Sequence[Entry]) -> tuple[str, ...]:
    """Return the texts that add something to the decisive line."""
    shown = decisive.line.replace("\\", "")
    texts = (
        entry.text
        for entry in others
        if entry is not decisive and (not entry.key or entry.key != decisive.key or _is_general(entry))
    )
    return tuple(dict.fromkeys(text for text in texts if text.replace("\\", "") not in shown))


def _is_general(entry: Entry) -> bool:
    return entry.message is None or entry.message.is_general


def _crash_place(log: str) -> str:
    stack = OtherLines()
    for line in log.splitlines():
        stack.read(line.strip())
    return next(stack.problems(), "")


def _until_exit(log: str) -> list[str]:
    """Return the lines of a log up to its first fatal one, without blank lines and the cleanup of a script."""
    lines = []
    for line in takewhile(lambda line: not _EXIT_TRAP.match(line), log.splitlines()):
        if line.strip():
            lines.append(line.rstrip())
        if _FATAL.match(line):
            return lines
    end = len(lines)
    while end and _STOPPING.match(lines[end - 1]):
        end -= 1
    return lines[:end] or lines


def _unreached(entries: Sequence[Entry]) -> tuple[str, ...]:
    messages = (entry.message for entry in entries if entry.message and entry.key == "member_unreached")
    return tuple(dict.fromkeys(message.values["address"] for message in messages))
