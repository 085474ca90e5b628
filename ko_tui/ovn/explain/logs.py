"""Explain the logs of OVN, Open vSwitch, Kube-OVN and the kernel, grouped by message.

``data/logs.toml`` has the known messages, and ``texts/logs.toml`` has their meanings.
"""

from __future__ import annotations

import re
import tarfile
from collections.abc import Iterable, Iterator, Sequence
from functools import cache
from pathlib import Path

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.catalog import has_text, text_for
from ko_tui.i18n import N_, join, tr
from ko_tui.ovn.explain.log_catalogue import PLAIN, WEIGHTS, find_message
from ko_tui.ovn.explain.state.model import ExplainedState
from ko_tui.ovn.output.sections import LOG_LINE
from ko_tui.util.regex import regex

MAX_NAMED = 3  # objects that are named for one kind of message
MAX_READ = 2000  # characters of a message
MAX_QUOTED = 200  # characters of a message or value that are shown
LASTING_SECONDS = 600  # a message that repeats for so long is not about a passing state
LASTING_LINES = 3
MAX_PAUSE_SECONDS = 1020  # a work queue of client-go waits up to 1,000 s before it retries
MAX_STREAKS = 10_000  # objects whose repeated messages are followed
_LEVEL_WEIGHTS = {"EMER": "bad", "ERR": "bad", "E": "bad", "F": "bad", "WARN": "warn", "W": "warn"}
_HEADINGS = {
    "bad": N_("critical: {means}"),
    "warn": N_("warning: {means}"),
    "info": N_("harmless: {means}"),
}
_NUMBER = regex(r"\d+")
_VARIABLE_WORD = regex(r"""(?<!\S)[^\s\d/.'"-]*+[\d/.'"-]\S*""")  # it looks like a name, number or address
_WRAPPER = regex(r'^"Unhandled Error" err="|, requeuing" logger="UnhandledError"$')  # of client-go
_CLOCK_LENGTH = len("00:00:00")


class LogMessage(Struct):
    """A log line, or the last of ``count`` lines with the same meaning."""

    key: str  # in data/logs.toml; "" for an unknown message
    weight: str  # bad, warn or info
    module: str
    text: str
    values: dict[str, str]  # of the placeholders of a known message
    source: str  # the releases and the source file that log it
    first: str  # time of the first line; "" if the log has no times
    last: str
    count: int = 1
    objects: dict[str, None] = {}  # an ordered set of the first value of each line
    lasting_minutes: int = 0  # for which a message that is normally temporary was repeated about one object

    @property
    def meaning(self) -> str:
        """What the message means, and whether it can be temporary."""
        if not self.key:
            return tr("no entry for this message: {text}", text=self.text[:MAX_QUOTED])
        note = self._text("passing")
        if self.lasting_minutes:
            repeated = tr(
                "It has repeated for {minutes} min, so it is not temporary.", minutes=self.lasting_minutes
            )
            note = join(" ", filter(None, (repeated, self._text("lasting"))))
        return join(" ", (self.cause, note)) if note else self.cause

    @property
    def cause(self) -> str:
        """What a known message means, without the cases in which it is harmless."""
        return self._text("means")

    @property
    def next_step(self) -> str:
        """What to do about the message; "" if nothing."""
        return self._text("next")

    def explained(self) -> list[str]:
        """Return lines with the meaning and, where they exist, the other objects, the next step and the source."""
        lines = [self._heading()]
        if others := [name for name in self.objects if name not in self.values.values()]:
            lines.append(tr("Also: {text}", text=_first_names(others)))
        if self.next_step:
            lines.append(tr("Next: {text}", text=self.next_step))
        if self.source:
            lines.append(tr("Source: {text}", text=self.source))
        return lines

    def _text(self, part: str) -> str:
        key = f"logs.{self.key}.{part}"
        return text_for(key, **self._quoted_values()) if has_text(key) else ""

    def _heading(self) -> str:
        if self.key:
            return tr(_HEADINGS[self.weight], means=self.meaning)
        return tr("Informational message without an entry.") if self.weight == "info" else self.meaning

    def _quoted_values(self) -> dict[str, str]:
        values = self.values | {"text": _WRAPPER.sub("", self.text)}
        return {name: value.replace('\\"', '"')[:MAX_QUOTED] for name, value in values.items()}


class _Streak(Struct):
    """Lines about one object, with no longer pause between them than a retry takes. Times are in seconds."""

    first: int
    last: int
    count: int = 1

    @property
    def is_lasting(self) -> bool:
        return self.count >= LASTING_LINES and self.last - self.first >= LASTING_SECONDS


def parse_messages(texts: Iterable[str]) -> Iterator[LogMessage]:
    """Yield the message of each log line in the texts, and of each other line that the catalogue has."""
    year = ""  # klog prints none, so that of the previous line is used: "2026-"
    for text in texts:
        end = 0
        last_line = ""
        for line in LOG_LINE.finditer(text):
            if line.start() > end + 1:
                yield from plain_messages(text[end : line.start()], last_line)
            end = line.end()
            last_line = line[0]
            year = (line["time"] or year)[:5]
            yield _parse_message(line, year)
        yield from plain_messages(text[end:], last_line)


def plain_messages(text: str, line_before: str = "") -> Iterator[LogMessage]:
    """Yield the known messages among lines that have no time and source."""
    for line in filter(None, map(str.strip, text.splitlines())):
        if message := _plain_message(line, line_before):
            yield message
        line_before = line


def parse_line(line: str, line_before: str = "") -> LogMessage | None:
    """Return the message of one line; None if it is neither a log line nor in the catalogue."""
    match = LOG_LINE.match(line)
    return _parse_message(match, "") if match else _plain_message(line.strip(), line_before)


def kube_ovn_message(text: str) -> LogMessage | None:
    """Return the message of an error of Kube-OVN that another program quotes; None if the catalogue lacks it."""
    message = _message("kube-ovn", text)
    return message if message.key else None


def _plain_message(line: str, line_before: str) -> LogMessage | None:
    message = _message(PLAIN, line, line_before[-MAX_READ:])
    return message if message.key else None


def _parse_message(line: re.Match[str], year: str) -> LogMessage:
    module = line["module"] or ("kube-ovn" if line["file"] else "kernel")
    message = _message(module, line["text"] or line["klog"] or line["kernel"] or "")
    message.module = line["file"] or module
    message.weight = message.weight or _weight_of_level(line)
    time = (line["time"] or "").replace("T", " ")
    if klog_time := line["klog_time"]:
        time = f"{year}{klog_time[:2]}-{klog_time[2:]}"
    message.first = message.last = time
    return message


def _message(module: str, text: str, line_before: str = "") -> LogMessage:
    """Return a message without its origin and time. An unknown one has no weight either."""
    text = text[:MAX_READ].rstrip()
    if entry := find_message(module, text, line_before):
        known, values = entry
        return LogMessage(known.key, known.weight, "", text, values, known.source, "", "")
    return LogMessage("", "", "", text, {}, "", "", "")


def seconds_of(time: str) -> int:
    """Return a time of a LogMessage as seconds. Only differences within one month are exact."""
    month, day, hours, minutes, seconds = map(int, _NUMBER.findall(time)[-5:])
    return (((month * 31 + day) * 24 + hours) * 60 + minutes) * 60 + seconds


def _weight_of_level(line: re.Match[str]) -> str:
    return _LEVEL_WEIGHTS.get(line["level"] or line["klog_level"], "info")


def group_messages(messages: Iterable[LogMessage]) -> list[LogMessage]:
    """Return one message for each meaning and cause, the most serious first.

    All unknown informational lines form one group. The first message of each group is changed in place.
    """
    groups: dict[tuple[str, str], LogMessage] = {}
    streaks: dict[tuple[str, ...], _Streak] = {}
    for message in messages:
        if message.last and _is_passing(message.key):
            _extend_streak(streaks, message)
        group = groups.setdefault((message.key or message.weight, _cause(message)), message)
        if group is not message:
            _merge(group, message)
        placeholder = next(iter(message.values), "why")
        if placeholder not in ("why", "ms") and len(group.objects) < MAX_NAMED + 2:
            group.objects[message.values[placeholder][:MAX_QUOTED]] = None
    return sorted(groups.values(), key=lambda group: (WEIGHTS.index(group.weight), not group.key))


@cache
def _is_passing(key: str) -> bool:
    """Return whether a known message is harmless only if it stops."""
    return has_text(f"logs.{key}.passing")


def _extend_streak(streaks: dict[tuple[str, ...], _Streak], message: LogMessage) -> None:
    """Count a line for its object. If that has been logged for long, mark the message, and raise its weight."""
    subject = (message.key, *(message.values.values() or (message.text,)))
    now = seconds_of(message.last)
    streak = streaks.pop(subject, None)
    if streak is None or abs(now - streak.last) > MAX_PAUSE_SECONDS:
        streak = _Streak(now, now)
    else:
        streak.last = now
        streak.count += 1
    streaks[subject] = streak
    if len(streaks) > MAX_STREAKS:
        del streaks[next(iter(streaks))]
    if streak.is_lasting:
        message.lasting_minutes = (streak.last - streak.first) // 60
        message.weight = "warn" if message.weight == "info" else message.weight


def _cause(message: LogMessage) -> str:
    """Return what distinguishes messages with the same key, without names and numbers."""
    is_unknown_problem = not message.key and message.weight != "info"
    cause = message.text if is_unknown_problem else message.values.get("why", "")
    return _VARIABLE_WORD.sub("*", cause[:MAX_QUOTED])[:80] if cause else ""


def _merge(group: LogMessage, message: LogMessage) -> None:
    """Add a line to its group, which quotes the last line, or else the one that was repeated the longest."""
    if message.lasting_minutes >= group.lasting_minutes:
        group.text = message.text
        group.values = message.values
        group.source = message.source
        group.module = message.module
        group.weight = message.weight
        group.lasting_minutes = message.lasting_minutes
    group.first = min(group.first or message.first, message.first or group.first)
    group.last = max(group.last, message.last)
    group.count += 1


def explain_log(text: str | Iterable[str]) -> ExplainedState:
    """Explain a log, given whole or in parts of whole lines. Unknown informational lines are only counted."""
    port_events: dict[str, str] = {}
    messages = parse_messages([text] if isinstance(text, str) else text)
    groups = group_messages(_record_port_events(messages, port_events))
    first, last = _time_span(groups)
    is_one_day = first[:-_CLOCK_LENGTH] == last[:-_CLOCK_LENGTH]
    problems = []
    rows = []
    for group in groups:
        if group.weight != "info":
            problems.append(_entry(group, with_date=not is_one_day))
        elif group.key:
            rows.append(_entry(group, with_date=not is_one_day))
    if released := [port for port, event in reversed(port_events.items()) if event == "released"]:
        problems.append(
            tr(
                "Released and not bound again: {ports}. Normal for a deleted or migrated pod. A pod "
                "that still runs here has no network: its interface was removed, or another one had "
                "the same iface-id.",
                ports=_first_names(released),
            )
        )
    return ExplainedState(_summary(groups, first, last), problems, rows, kind="log")


def _record_port_events(messages: Iterable[LogMessage], events: dict[str, str]) -> Iterator[LogMessage]:
    """Yield the messages, and record in ``events`` whether each port was last claimed or released."""
    for message in messages:
        if message.key in ("claimed", "released"):
            events[message.values["port"]] = message.key
        yield message


def _time_span(groups: Sequence[LogMessage]) -> tuple[str, str]:
    times = [time for group in groups for time in (group.first, group.last) if time]
    return min(times, default=""), max(times, default="")


def _summary(groups: Sequence[LogMessage], first: str, last: str) -> str:
    count = sum(group.count for group in groups)
    if first:
        return tr(
            "Log lines: {count}, from {first} to {last}; kinds of messages: {kinds}.",
            count=count,
            first=first,
            last=last,
            kinds=len(groups),
        )
    return tr("Log lines: {count}; kinds of messages: {kinds}.", count=count, kinds=len(groups))


def _entry(group: LogMessage, *, with_date: bool) -> str:
    times = [time if with_date else time[-_CLOCK_LENGTH:] for time in (group.first, group.last)]
    where = f"{'-'.join(dict.fromkeys(times))} {group.module}".strip()
    text = "\n".join(group.explained())
    if not where:
        return tr("{count}x {text}", count=group.count, text=text)
    return tr("{count}x {where}, {text}", count=group.count, where=where, text=text)


def explain_archive(path: Path) -> Iterator[tuple[str, ExplainedState]]:
    """Yield the name and the problems of each log that has any, in an archive of ``ko-tui log``.

    Raises TarError or OSError if the archive cannot be read.
    """
    with tarfile.open(path) as archive:
        for member in archive:
            if member.isfile() and member.name.endswith(".log"):
                lines = archive.extractfile(member) or ()
                explained = explain_log(line.decode("utf-8", "replace") for line in lines)
                if explained.problems:
                    yield member.name, replace(explained, rows=[])


def _first_names(names: list[str]) -> str:
    text = ", ".join(names[:MAX_NAMED])
    return f"{text} ..." if len(names) > MAX_NAMED else text
