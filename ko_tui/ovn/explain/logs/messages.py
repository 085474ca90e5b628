"""Read the logs of OVN, Open vSwitch, Kube-OVN and the kernel, grouped by message.

``data/logs.toml`` has the known messages, and ``texts/logs.toml`` has their meanings.
"""

import re
from collections.abc import Iterable, Iterator
from functools import cache
from typing import NamedTuple

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.ovn.explain.clues import error_type, system_cause, topic_of
from ko_tui.ovn.explain.logs.catalogue import PLAIN, QUOTED, WEIGHTS, find_message, wrapped_error
from ko_tui.ovn.explain.logs.other_lines import OtherLines, looks_like_error
from ko_tui.ovn.explain.wording import MAX_NAMED, first_names
from ko_tui.ovn.output.log_prefixes import split_prefix
from ko_tui.ovn.output.sections import LOG_LINE
from ko_tui.texts.catalog import has_text, text_for
from ko_tui.texts.i18n import N_, join, tr
from ko_tui.util.regex import regex

MAX_READ = 2000  # characters of a message
MAX_QUOTED = 200  # characters of a message or value that are shown
LASTING_SECONDS = 600  # a message that repeats for so long is not about a passing state
LASTING_LINES = 3
MAX_PAUSE_SECONDS = 1020  # a work queue of client-go waits up to 1,000 s before it retries
MAX_STREAKS = 10_000  # objects whose repeated messages are followed
MAX_GROUPS = 1000  # beyond that, messages with the same key are one group whatever their cause
MAX_LINKS = 12  # at the end of an error chain that are looked up
MIN_FIXED = 14  # characters by which a message of Kube-OVN is recognized in any text
# Messages that name a failed step, and whose cause follows in the same line.
_STEPS = ("add_to_switch", "command_failed", "iptables", "no_node_gateway", "transact_failed")
# Messages whose next step fits any error.
_GENERIC = ("", "failed", "failed_only", "step_failed", "syncing", "warning_event")
_ANY_CAUSE = (*_GENERIC, "admission_denied", "sandbox_failed")
_OPERATION = regex(r'(?:error syncing|failed to) .{1,120}?(?=[:,] |" err=)')
_API_SERVER = regex(r"443/(?:api|version)|apiserver|:6443|\.0\.1:443")
_LINK = regex(r'[:,] +[\\"]*|="|\|')
_SYSTEM_ERROR = regex(r"[( ]([A-Z][a-z/ ]+)\)?$")  # as strerror(3) writes it
_LEVEL_WEIGHTS = {"EMER": "bad", "ERR": "bad", "E": "bad", "F": "bad", "WARN": "warn", "W": "warn"}
_HEADINGS = {
    "bad": N_("critical: {means}"),
    "warn": N_("warning: {means}"),
    "info": N_("harmless: {means}"),
}
_EMPTY_ARGUMENT = regex(r'command "(?:[^" ]+ )+?([^" ]+)  ')
_NUMBER = regex(r"\d+")
_VARIABLE_WORD = regex(r"""(?<!\S)[^\s\d/.'"-]*+[\d/.'"-]\S*""")  # it looks like a name, number or address
_WRAPPER = regex(r'^"Unhandled Error" err="|, requeuing" logger="UnhandledError"$')  # of client-go
# Source: k8s.io/apiserver, pkg/endpoints/handlers/responsewriters/errors.go.
_DENIAL = regex(r'forbidden: User "([^"]+)" cannot (\w+) resource "([^"]+)" in API group "([^"]*)"')


class Denial(NamedTuple):
    """A request that the API server has not authorized."""

    user: str
    verb: str
    resource: str
    api_group: str


def denial_in(text: str) -> Denial | None:
    """Return the denied request that an error quotes, or None."""
    match = _DENIAL.search(text.replace("\\", ""))
    return Denial(*match.groups()) if match else None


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
    is_fatal: bool = False  # the program exits after it
    lasting_minutes: int = 0  # for which a message that is normally temporary was repeated about one object
    bursts: int = 1  # the lines of one second count once
    joined: int = 0  # further lines of its failures
    later: tuple[str, ...] = ()  # the texts of those of the last failure

    @property
    def meaning(self) -> str:
        """What the message means, and whether it can be temporary."""
        if not self.key:
            return tr("no entry for this message: {text}", text=_shorten(self.text, MAX_QUOTED))
        note = "" if self.is_fatal else self._text("passing")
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

    @property
    def is_general(self) -> bool:
        """Whether the catalogue has at most the step that failed, and not its cause."""
        return not self.key or bool(self.values.keys() & {"why", "rest"}) or self.key in _STEPS

    @property
    def root_cause(self) -> str:
        """The meaning of the innermost error; "" if there is none, or if the message is that error."""
        if inner := self._inner:
            return inner.cause
        if system_cause(self._chain):
            return system_cause(self.text)  # the whole text can have a more exact one
        return error_type(self.text) if self.key in _ANY_CAUSE and self._is_go_error else ""

    @property
    def _is_go_error(self) -> bool:
        return ".go" in self.module if self.module else not self.source.startswith(("OVN", "Open vSwitch"))

    @property
    def _chain(self) -> str:
        """The part of the text that can have a cause."""
        if self.is_general:
            return self.text
        if self._is_go_error:
            return wrapped_error(self.text)
        error = _SYSTEM_ERROR.search(wrapped_error(self.text, self.module or QUOTED))
        return error[1] if error else ""

    @property
    def _inner(self) -> LogMessage | None:
        inner = _inner_message(self._chain)
        return inner if inner and inner.key != self.key else None

    @property
    def group_key(self) -> tuple[str, str]:
        """What is equal for lines with the same meaning and cause."""
        return self.key or self.weight, _cause(self)

    def explained(self) -> list[str]:
        """Return lines with the meaning and, where they exist, the other objects, the next step and the source."""
        lines = [self._heading()]
        if self.key in _STEPS and (text := self._quoted_values()["text"]) not in lines[0]:
            lines.append(tr("Error: {text}", text=text))
        lines += (tr("Then: {text}", text=_shorten(text, MAX_QUOTED)) for text in self.later)
        if empty := _EMPTY_ARGUMENT.search("\n".join((self.text, *self.later))):
            lines.append(tr('The command has an empty argument after "{word}".', word=empty[1]))
        if operation := self._operation():
            lines.append(tr("Operation: {text}", text=operation))
        if self.weight != "info" and (root_cause := self.root_cause):
            lines.append(tr("Cause: {text}", text=root_cause))
        if self.is_fatal:
            lines.append(tr("The program exits after this error."))
        if others := [name for name in self.objects if name not in self.values.values()]:
            lines.append(tr("Also: {text}", text=first_names(others)))
        lines += self._advice()
        if self.source and self.key not in _GENERIC and ".go" not in self.module:  # klog has the exact file
            lines.append(tr("Message known from: {text}", text=self.source))
        return lines

    def _operation(self) -> str:
        """Return the outermost operation that failed, with its object; "" if the texts already have it."""
        quotes_operation = self.is_general and self.key != "admission_denied"
        if quotes_operation or self.weight == "info" or not self._is_go_error:
            return ""
        match = _OPERATION.search(self.text.replace('\\"', '"'))
        return match[0] if match and match[0] not in self.cause + self.next_step else ""

    def _advice(self) -> Iterator[str]:
        if self.weight != "info" and (inner := self._inner):
            yield tr("Next: {text}", text=inner.next_step)
        elif self.key in _GENERIC and (topic := topic_of(self.module, self.text)):
            yield tr("Topic: {text}", text=topic)
        elif self.next_step and not (self.key in _GENERIC and self.root_cause):
            yield tr("Next: {text}", text=self.next_step)

    def _text(self, part: str) -> str:
        key = f"logs.{self.key}.{part}"
        return text_for(key, **self._quoted_values()) if has_text(key) else ""

    def _heading(self) -> str:
        if self.key and self.weight == "info" and self.next_step:
            return tr("usually harmless: {means}", means=self.meaning)
        if self.key:
            return tr(_HEADINGS[self.weight], means=self.meaning)
        if self.weight != "info" and self.root_cause:
            heading = N_("error: {means}") if self.weight == "bad" else _HEADINGS[self.weight]
            return tr(heading, means=self._quoted_values()["text"])
        return (
            tr("An informational message, with no further explanation.")
            if self.weight == "info"
            else self.meaning
        )

    def _quoted_values(self) -> dict[str, str]:
        values = self.values | {"text": _WRAPPER.sub("", self.text)}
        return {name: _shorten(value.replace('\\"', '"'), MAX_QUOTED) for name, value in values.items()}


class _Streak(Struct):
    """Lines about one object, with no longer pause between them than a retry takes. Times are in seconds."""

    first: int
    last: int
    count: int = 1

    @property
    def is_lasting(self) -> bool:
        return self.count >= LASTING_LINES and self.last - self.first >= LASTING_SECONDS


def parse_messages(texts: Iterable[str], others: OtherLines | None = None) -> Iterator[LogMessage]:
    """Yield the message of each log line in the texts, and of each other line that the catalogue has.

    With ``others``, every line that looks like an error is a message, and ``others`` gets the remaining lines.
    """
    year = ""  # klog prints none, so that of the previous line is used: "2026-"
    for text in texts:
        end = 0
        last_line = ""
        for line in LOG_LINE.finditer(text):
            if line.start() > end + 1:
                yield from plain_messages(text[end : line.start()], last_line, others)
            end = line.end()
            year = (line["time"] or year)[:5]
            message = _after(last_line, _parse_message(line, year))
            last_line = line[0]
            if others and not message.key and message.weight == "info":
                others.read_routine(message.module, message.text)
            yield message
        yield from plain_messages(text[end:], last_line, others)


def _after(line: str, message: LogMessage) -> LogMessage:
    """Return a message as it is meant after a line: a client that leaves a server then logs a failed attempt."""
    if (
        message.key == "unreachable"
        and f"{message.values['peer']}: " in line
        and "trying another server" in line
    ):
        return replace(message, key="", weight="info", values={}, source="")
    return message


def plain_messages(
    text: str, line_before: str = "", others: OtherLines | None = None
) -> Iterator[LogMessage]:
    """Yield the known messages among lines that have no time and source."""
    for line in filter(None, map(str.strip, text.splitlines())):
        message = _plain_message(line, line_before)
        if message is None and others:
            message = _read_other_line(_shorten(line.strip("`"), MAX_READ), others)
        if message:
            yield message
        line_before = line


def _read_other_line(line: str, others: OtherLines) -> LogMessage | None:
    if line.startswith("command terminated with"):  # kubectl exec, after any failed command
        return None
    logged = split_prefix(line)
    message = replace(quoted_message(logged.text), module=logged.file)
    entry = find_message(QUOTED, message.text) if message.key else None
    if entry and len(entry[0].fixed_text) >= MIN_FIXED:
        return message
    if others.read_clue(line):
        return None
    if logged.is_problem or looks_like_error(logged.text):
        return message
    others.read(line)
    return None


def quoted_message(text: str) -> LogMessage:
    """Return the message of a text that is known to be an error, such as that of an event."""
    message = _quoted(text)
    message.weight = message.weight or "warn"
    return message if message.key else _inner_message(message.text) or message


def _quoted(text: str) -> LogMessage:
    """Look up a text of any program. Only in Kube-OVN's logs is port 443 always that of the API server."""
    message = _message(QUOTED, text)
    if message.key == "api_server" and "dial tcp" in text and not _API_SERVER.search(text):
        return replace(message, key="", weight="", source="")
    return message


def _inner_message(text: str) -> LogMessage | None:
    """Return the innermost error of a chain that the catalogue has a cause for."""
    for link in reversed(list(_LINK.finditer(text))[-MAX_LINKS:]):
        message = _quoted(text[link.end() :])
        if not message.is_general and message.weight != "info":
            return message
    return None


def _shorten(text: str, length: int) -> str:
    """Return a text without its middle if it is too long. The cause of an error is at its end."""
    return text if len(text) <= length else f"{text[: length // 2 - 5]} ... {text[-length // 2 :]}"


def parse_line(line: str, line_before: str = "") -> LogMessage | None:
    """Return the message of one line; None if it is neither a log line nor in the catalogue."""
    match = LOG_LINE.match(line)
    return (
        _after(line_before, _parse_message(match, "")) if match else _plain_message(line.strip(), line_before)
    )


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
    message.is_fatal = line["klog_level"] == "F" or (
        line["klog_level"] == "E" and message.module.startswith("klog.go:")
    )
    time = (line["time"] or "").replace("T", " ")
    if klog_time := line["klog_time"]:
        time = f"{year}{klog_time[:2]}-{klog_time[2:]}"
    message.first = message.last = time
    return message


def _message(module: str, text: str, line_before: str = "") -> LogMessage:
    """Return a message without its origin and time. An unknown one has no weight either."""
    text = _shorten(text.rstrip(), MAX_READ)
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
        if message.last and is_passing(message.key):
            _extend_streak(streaks, message)
        key = message.group_key
        group = groups.setdefault(key if len(groups) < MAX_GROUPS or key in groups else (key[0], ""), message)
        if group is not message:
            _merge(group, message)
        placeholder = next(iter(message.values), "why")
        if placeholder not in ("why", "rest", "ms") and len(group.objects) < MAX_NAMED + 2:
            group.objects[message.values[placeholder][:MAX_QUOTED]] = None
    return sorted(groups.values(), key=lambda group: (WEIGHTS.index(group.weight), not group.key))


@cache
def is_passing(key: str) -> bool:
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
    if message.key.endswith("forbidden") and (denial := denial_in(message.text)):
        return " ".join(denial)
    is_unknown_problem = message.key in ("", "command_failed") and message.weight != "info"
    cause = message.text if is_unknown_problem else message.values.get("why", message.values.get("rest", ""))
    return _VARIABLE_WORD.sub("*", cause[-MAX_QUOTED:])[-80:] if cause else ""


def _merge(group: LogMessage, message: LogMessage) -> None:
    """Add a line to its group, which quotes a fatal line, else the one repeated the longest, else the last."""
    if (message.is_fatal, message.lasting_minutes) >= (group.is_fatal, group.lasting_minutes):
        group.text = message.text
        group.later = message.later
        group.values = message.values
        group.source = message.source
        group.module = message.module
        group.weight = message.weight
        group.lasting_minutes = message.lasting_minutes
    group.first = min(group.first or message.first, message.first or group.first)
    group.bursts += message.last > group.last
    group.last = max(group.last, message.last)
    group.is_fatal |= message.is_fatal
    group.count += 1
    group.joined += message.joined
