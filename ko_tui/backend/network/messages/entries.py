"""Join the lines of a log that belong to one failure, and count the entries that repeat.

In Kube-OVN, each function that passes an error on logs it again. Only the last lines name the object, and often only
the first has the cause.
"""

from collections.abc import Iterable
from math import nan

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.model.facts.daemon_logs import LogLine
from ko_tui.backend.model.facts.manifests import without_passwords
from ko_tui.util.regex import regex

CHAIN_SECONDS = 0.1  # between two lines of one failure
MAX_CHAIN = 12  # lines
MAX_TEXT = 8000  # characters after which no further lines of output are added
_CAUSE_LENGTH = 80
_DAY = 86400
_KLOG = regex(r"([IWEF])\d{4} (\d\d):(\d\d):(\d\d\.\d+) +\d+ [^\]]*\] ?(.*)")
_POD = regex(r"pod \"?([\w-]+/[\w.-]+)")
_OVS_LOG = regex(r"\S+\|(EMER|ERR|WARN|INFO|DBG)\|(.*)")
_WRAPPER = regex(
    r'^"Unhandled Error" err="|(?:, requeuing)?" logger="UnhandledError"$|\\+(?=")'
)  # of client-go
_VARYING = regex(
    r"\b[\da-f-]{12,}\b|(?<=:)\d{5}\b|\b[\d.]+ ?[nµm]?s\b|\bu\d{6,}|0x[\da-f]+"
)  # IDs, ports, durations


class LogEntry(Struct, frozen=True):
    """A line, or all ``texts`` of a failure. It occurred ``count`` times in ``span`` seconds, up to ``last``."""

    texts: tuple[str, ...]
    is_error: bool
    last: str  # RFC 3339
    clock: float  # the seconds since midnight in its last line; NaN except for klog
    count: int = 1
    span: float = 0.0

    @property
    def text(self) -> str:
        return "\n".join(self.texts)

    @property
    def distinct(self) -> list[str]:
        """The texts that no other one contains. Of those that end with the same cause, the last is kept."""
        texts = {text[-_CAUSE_LENGTH:]: text for text in self.texts}.values()
        return [text for text in texts if not any(text in other for other in texts if other != text)]


def log_entries(lines: Iterable[LogLine]) -> list[LogEntry]:
    """Return the entries of one log, oldest first."""
    entries: list[LogEntry] = []
    latest = -1  # the index of the last error
    for entry in _single_entries(lines):
        if entry.is_error and latest >= 0 and _is_continued(entries[latest], entry):
            entries[latest] = replace(entry, texts=entries[latest].texts + entry.texts)
        else:
            latest = len(entries) if entry.is_error else latest
            entries.append(entry)
    return entries


def _single_entries(lines: Iterable[LogLine]) -> list[LogEntry]:
    """A line without a level after an error, such as the output of a command, is part of that error."""
    entries: list[LogEntry] = []
    for line in lines:
        level, clock, text = _parse(without_passwords(line.text))
        if level is None and entries and entries[-1].is_error and len(entries[-1].text) < MAX_TEXT:
            entries[-1] = replace(entries[-1], texts=(f"{entries[-1].text} {text}".strip(),))
        elif text:
            entries.append(LogEntry((text,), level in ("E", "F", "W"), line.time, clock))
    return entries


def _is_continued(failure: LogEntry, error: LogEntry) -> bool:
    """After a work queue has ended an attempt, further errors are about other objects."""
    is_complete = failure.texts[-1].startswith("error syncing") or len(failure.texts) >= MAX_CHAIN
    pods = set(_POD.findall(failure.text))
    is_other_pod = pods and pods.isdisjoint(_POD.findall(error.text) or pods)
    return not (is_complete or is_other_pod) and 0 <= error.clock - failure.clock <= CHAIN_SECONDS


def _parse(line: str) -> tuple[str | None, float, str]:
    """Return the first letter of the level, the seconds since midnight (NaN except for klog), and the text."""
    if klog := _KLOG.match(line):
        return klog[1], int(klog[2]) * 3600 + int(klog[3]) * 60 + float(klog[4]), _WRAPPER.sub("", klog[5])
    if ovs := _OVS_LOG.match(line):
        return ovs[1][0], nan, ovs[2]
    return None, nan, line.strip()


def count_repeats(entries: Iterable[LogEntry]) -> list[LogEntry]:
    """Return the last of each kind of entry, with its count and span."""
    alike: dict[str, list[LogEntry]] = {}
    for entry in entries:
        alike.setdefault(_VARYING.sub("", entry.texts[-1]), []).append(entry)
    return [
        replace(same[-1], count=len(same), span=(same[-1].clock - same[0].clock) % _DAY)
        for same in alike.values()
    ]
