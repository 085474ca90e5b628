"""Explain the logs of OVN, Open vSwitch, Kube-OVN and the kernel, grouped by message.

``data/logs.toml`` has the known messages, and ``texts/logs.toml`` has their meanings.
"""

from __future__ import annotations

import re
import tarfile
from collections.abc import Iterable, Iterator, Sequence
from functools import cache
from pathlib import Path
from typing import NamedTuple

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.catalog import has_text, text_for
from ko_tui.i18n import N_, tr
from ko_tui.ovn.explain.catalogue import read_data
from ko_tui.ovn.explain.state.model import ExplainedState
from ko_tui.ovn.output.sections import LOG_LINE
from ko_tui.util.regex import regex

MAX_NAMED = 3  # objects that are named for one kind of message
MAX_READ = 2000  # characters of a message
MAX_QUOTED = 200  # characters of a message or value that are shown
_WEIGHTS = ("bad", "warn", "info")
_LEVEL_WEIGHTS = {"EMER": "bad", "ERR": "bad", "E": "bad", "F": "bad", "WARN": "warn", "W": "warn"}
_HEADINGS = {
    "bad": N_("critical: {means}"),
    "warn": N_("warning: {means}"),
    "info": N_("harmless: {means}"),
}
_ESCAPED_PLACEHOLDER = regex(r"\\{(\w+)\\}")
_PLACEHOLDER_PATTERNS = {"what": ".+?", "why": ".+"}
_WORD_PATTERN = r"""[^\s,'"\\]+"""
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

    @property
    def meaning(self) -> str:
        """What the message means."""
        if not self.key:
            return tr("no entry for this message: {text}", text=self.text[:MAX_QUOTED])
        return text_for(f"logs.{self.key}.means", **self._quoted_values())

    @property
    def next_step(self) -> str:
        """What to do about the message; "" if nothing."""
        key = f"logs.{self.key}.next"
        return text_for(key, **self._quoted_values()) if has_text(key) else ""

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

    def _heading(self) -> str:
        if self.key:
            return tr(_HEADINGS[self.weight], means=self.meaning)
        return tr("Informational message without an entry.") if self.weight == "info" else self.meaning

    def _quoted_values(self) -> dict[str, str]:
        values = self.values | {"text": _WRAPPER.sub("", self.text)}
        return {name: value.replace('\\"', '"')[:MAX_QUOTED] for name, value in values.items()}


class _KnownMessage(NamedTuple):
    rank: int  # the lowest is tried first
    fixed_text: str  # its longest literal part, which is cheaper to search for than the pattern
    pattern: re.Pattern[str]
    key: str
    weight: str
    source: str


def parse_messages(texts: Iterable[str]) -> Iterator[LogMessage]:
    """Yield the message of each log line in the texts."""
    year = ""  # klog prints none, so that of the previous line is used: "2026-"
    for text in texts:
        for line in LOG_LINE.finditer(text):
            time = (line["time"] or "").replace("T", " ")
            year = time[:5] or year
            if klog_time := line["klog_time"]:
                time = f"{year}{klog_time[:2]}-{klog_time[2:]}"
            yield _parse_message(line, time)


def _parse_message(line: re.Match[str], time: str) -> LogMessage:
    module = line["module"] or ("kube-ovn" if line["file"] else "kernel")
    origin = line["file"] or module
    text = (line["text"] or line["klog"] or line["kernel"] or "")[:MAX_READ].rstrip()
    for known in _known_messages(module):
        if known.fixed_text in text and (match := known.pattern.match(text)):
            return LogMessage(
                known.key, known.weight, origin, text, match.groupdict(), known.source, time, time
            )
    return LogMessage("", _weight_of_level(line), origin, text, {}, "", time, time)


def _weight_of_level(line: re.Match[str]) -> str:
    return _LEVEL_WEIGHTS.get(line["level"] or line["klog_level"], "info")


def group_messages(messages: Iterable[LogMessage]) -> list[LogMessage]:
    """Return one message for each meaning and cause, the most serious first.

    All unknown informational lines form one group. The first message of each group is changed in place.
    """
    groups: dict[tuple[str, str], LogMessage] = {}
    for message in messages:
        group = groups.setdefault((message.key or message.weight, _cause(message)), message)
        if group is not message:
            _merge(group, message)
        placeholder = next(iter(message.values), "why")
        if placeholder not in ("why", "ms") and len(group.objects) < MAX_NAMED + 2:
            group.objects[message.values[placeholder][:MAX_QUOTED]] = None
    return sorted(groups.values(), key=lambda group: (_WEIGHTS.index(group.weight), not group.key))


def _cause(message: LogMessage) -> str:
    """Return what distinguishes messages with the same key, without names and numbers."""
    is_unknown_problem = not message.key and message.weight != "info"
    cause = message.text if is_unknown_problem else message.values.get("why", "")
    return _VARIABLE_WORD.sub("*", cause[:MAX_QUOTED])[:80] if cause else ""


def _merge(group: LogMessage, message: LogMessage) -> None:
    group.text = message.text
    group.values = message.values
    group.source = message.source
    group.module = message.module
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
    where = f"{'-'.join(dict.fromkeys(times))} {group.module}".lstrip()
    return tr("{count}x {where}, {text}", count=group.count, where=where, text="\n".join(group.explained()))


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


@cache
def _known_messages(module: str) -> list[_KnownMessage]:
    """Return the known messages of a module, in the order in which they are tried."""
    known = []
    for weight in _WEIGHTS:
        for key, forms in read_data("logs")[weight].items():
            for form, source in forms.items():
                modules, _, template = form.partition(": ")
                if modules == "*" or module in modules.split("|"):
                    literals = re.split(r"\*|\{\w+\}", template)
                    rank = 0 if "{why}" in template else -len("".join(literals))
                    known.append(
                        _KnownMessage(rank, max(literals, key=len), _compile(template), key, weight, source)
                    )
    return sorted(known, key=lambda message: message.rank)


def _compile(template: str) -> re.Pattern[str]:
    """Return the pattern of a message in which ``*`` is any text and ``{name}`` is a value."""

    def named_group(placeholder: re.Match[str]) -> str:
        return f"(?P<{placeholder[1]}>{_PLACEHOLDER_PATTERNS.get(placeholder[1], _WORD_PATTERN)})"

    start, *rest = _ESCAPED_PLACEHOLDER.sub(named_group, re.escape(template)).split(r"\*")
    return regex(start + "".join(f"(?>.*?{part})" for part in rest))  # atomic groups prevent backtracking
