"""Find the line that shows why a container of Kube-OVN ended, or does not become ready.

That is often not the last line: the start scripts clean up when they exit, and Go programs print their stacks.
Source: kube-ovn 1.14 to 1.16, dist/images/start-*.sh and pkg/util/klog.go.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import takewhile

from msgspec import Struct

from ko_tui.ovn.explain.catalogue import read_data
from ko_tui.ovn.explain.logs.messages import LogMessage, parse_line, seconds_of
from ko_tui.util.regex import regex

SEARCHED_LINES = 60  # before the end
SEARCHED_SECONDS = 120  # an older error did not end the container
_EXIT_TRAP = regex(r"\++ kubectl .*\.metadata\.generateName")  # the first command of that in start-ovs.sh
_STOPPING = regex(r"(?: \* )?(?:(?:Exiting|Killing) \S+ \(\d+\).*|\S+ is not running\.?|\+ exit \d+)$")
# LogFatalAndExit always logs from klog.go.
_FATAL = regex(r"F\d{4} |E\d{4} \S+ +\d+ klog\.go:\d+\] |panic: |fatal error: ")
_NO_DETAILS = ("no_caches",)  # fatal messages whose cause is in the lines before them


class LogEnding(Struct, frozen=True):
    """The decisive line of a log. ``message`` is None if the catalogue has no cause for it.

    ``needs`` has the components whose failure leads to this message. ``unreached`` has the addresses of ovn-central
    that a database which did not come up had tried. If the line ``is_last``, the program printed nothing after it.
    """

    line: str
    message: LogMessage | None = None
    needs: tuple[str, ...] = ()
    unreached: tuple[str, ...] = ()
    is_last: bool = True


def log_ending(log: str) -> LogEnding | None:
    """Return the decisive line of a container's log; None if the log is empty."""
    lines = _until_exit(log)[-SEARCHED_LINES:]
    if not lines:
        return None
    messages = [parse_line(line, before) for before, line in zip(("", *lines), lines, strict=False)]
    rules = read_data("startup")
    waits = {key: tuple(components) for key, components in rules["waits"].items()}
    searched = _searched(lines, messages)
    for keys in (rules["causes"], waits):
        for line, message in reversed(searched):
            if message.key in keys:
                unreached = _unreached(searched) if message.key == "database_not_up" else ()
                return LogEnding(line, message, waits.get(message.key, ()), unreached, line == lines[-1])
    last = messages[-1]
    is_cause = last is not None and last.key and last.weight == "bad" and _FATAL.match(lines[-1])
    return LogEnding(lines[-1], last if is_cause else None)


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


def _searched(lines: Sequence[str], messages: Sequence[LogMessage | None]) -> list[tuple[str, LogMessage]]:
    """Return the lines that may have the cause, with their messages."""
    parsed = [(line, message) for line, message in zip(lines, messages, strict=True) if message]
    last = messages[-1]
    if last and _FATAL.match(lines[-1]) and last.key not in _NO_DETAILS:
        return parsed[-1:]
    end = max((seconds_of(message.last) for _, message in parsed if message.last), default=0)
    return [
        (line, message)
        for line, message in parsed
        if not message.last or end - seconds_of(message.last) <= SEARCHED_SECONDS
    ]


def _unreached(searched: Sequence[tuple[str, LogMessage]]) -> tuple[str, ...]:
    addresses = (message.values["address"] for _, message in searched if message.key == "member_unreached")
    return tuple(dict.fromkeys(addresses))
