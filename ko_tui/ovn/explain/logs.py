"""What the logs of OVN, Open vSwitch, Kube-OVN and the kernel say, grouped by message: ``catalogue/logs.toml``."""

from __future__ import annotations

import re
import tarfile
from collections.abc import Iterable, Iterator
from functools import cache
from pathlib import Path

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.catalog import has_text, text_for
from ko_tui.i18n import tr
from ko_tui.ovn.explain.model import ExplainedState
from ko_tui.ovn.output.sections import LOG_LINE
from ko_tui.util.data_files import load_toml
from ko_tui.util.regex import regex

NAMED = 3  # objects of one kind of message that are named
LONGEST = 2000  # characters of a message that are read
MAX_QUOTED = 200  # and that are shown
_LEVELS = {"EMER": "bad", "ERR": "bad", "E": "bad", "F": "bad", "WARN": "warn", "W": "warn"}
_WEIGHTS = ("bad", "warn", "info")
_BLANK = regex(r"\\{(\w+)\\}")
_VALUES = {"what": ".+?", "why": ".+"}
_WORD = r"""[^\s,'"\\]+"""
_catalogue = cache(lambda: load_toml(Path(__file__).parent / "data" / "logs.toml"))
_VARIES = regex(r"""(?<!\S)[^\s\d/.'"-]*+[\d/.'"-]\S*""")  # a word that may be a value


class LogMessage(Struct):
    """The last of ``count`` lines with one meaning. ``key`` is that of the catalogue, "" when it has no entry."""

    key: str
    weight: str
    module: str
    text: str
    values: dict[str, str]
    source: str  # releases and source file
    first: str
    last: str
    count: int = 1
    objects: dict[str, None] = {}  # the first value of each line

    def words(self) -> tuple[str, str]:
        """Return what it means and what to do; the second is "" when there is nothing to do."""
        facts = {name: value[:MAX_QUOTED] for name, value in (self.values | {"text": self.text}).items()}
        key = f"logs.{self.key}"
        step = text_for(f"{key}.next", **facts) if has_text(f"{key}.next") else ""
        return text_for(f"{key}.means" if self.key else "logs.unknown", **facts), step

    def explained(self) -> list[str]:
        """Return a line each for weight and meaning, other objects, next step and source, where there are any."""
        means, step = map(tr, self.words())
        others = _some([one for one in self.objects if one not in self.values.values()])
        below = {"also": others, "step": step, "source": self.source}
        head = text_for(f"logs.{'weight' if self.key else 'plain'}.{self.weight}", means=means)
        return [head, *(text_for(f"logs.{part}", text=text) for part, text in below.items() if text)]


def parse_messages(texts: Iterable[str]) -> Iterator[LogMessage]:
    """Yield the message of each log line in the texts."""
    year = ""  # klog has none
    for line in (line for text in texts for line in LOG_LINE.finditer(text)):
        module = line["module"] or ("kube-ovn" if line["file"] else "kernel")
        words = (line["text"] or line["klog"] or line["kernel"] or "")[:LONGEST].rstrip()
        time = (line["time"] or "").replace("T", " ")
        year = time[:5] or year
        if klog := line["klog_time"]:
            time = f"{year}{klog[:2]}-{klog[2:]}"
        level = _LEVELS.get(line["level"] or line["klog_level"], "info")
        place = line["file"] or module
        for _, fixed, form, key, weight, source in _forms(module):
            if fixed in words and (found := form.match(words)):
                yield LogMessage(key, weight, place, words, found.groupdict(), source, time, time)
                break
        else:
            yield LogMessage("", level, place, words, {}, "", time, time)


def group_messages(lines: Iterable[LogMessage]) -> list[LogMessage]:
    """Return one message for each meaning and cause, the weightiest first. Routine lines without an entry are one."""
    kinds: dict[tuple[str, str], LogMessage] = {}
    for line in lines:
        cause = line.values.get("why", "" if line.key or line.weight == "info" else line.text)
        cause = cause and _VARIES.sub("*", cause[:MAX_QUOTED])[:80]
        kind = kinds.setdefault((line.key or line.weight, cause), line)
        kind.text = line.text
        kind.values = line.values
        kind.source = line.source
        kind.module = line.module
        kind.first = min(kind.first or line.first, line.first or kind.first)
        kind.last = max(kind.last, line.last)
        kind.count += kind is not line
        name = next(iter(line.values), "why")
        if name not in ("why", "ms") and len(kind.objects) < NAMED + 2:
            kind.objects[line.values[name][:MAX_QUOTED]] = None
    return sorted(kinds.values(), key=lambda kind: (_WEIGHTS.index(kind.weight), not kind.key))


def explain_log(text: str | Iterable[str]) -> ExplainedState:
    """Return the kinds of messages in a log or its lines, the weightiest first; routine is only counted."""
    ports: dict[str, str] = {}  # the last that happened to each

    def noted(line: LogMessage) -> LogMessage:
        if line.key in ("claimed", "released"):
            ports[line.values["port"]] = line.key
        return line

    kinds = group_messages(map(noted, parse_messages([text] if isinstance(text, str) else text)))
    first, *_, last = sorted(time for kind in kinds for time in (kind.first, kind.last) if time) or ("", "")
    facts = {"count": sum(kind.count for kind in kinds), "first": first, "last": last, "kinds": len(kinds)}
    state = ExplainedState("log", text_for("logs.summary" if first else "logs.untimed", **facts))
    for kind in (kind for kind in kinds if kind.key or kind.weight != "info"):
        span = dict.fromkeys(time[-8 if first[:-8] == last[:-8] else 0 :] for time in (kind.first, kind.last))
        where = f"{'-'.join(span)} {kind.module}".lstrip()
        entry = text_for("logs.entry", count=kind.count, where=where, text="\n".join(kind.explained()))
        (state.rows if kind.weight == "info" else state.problems).append(entry)
    if released := [port for port, key in reversed(ports.items()) if key == "released"]:
        state.problems.append(text_for("logs.released_last", ports=_some(released)))
    return state


def explain_archive(path: Path) -> Iterator[tuple[str, ExplainedState]]:
    """Yield name and problems of each log in an archive of ``ko-tui log``. Raises TarError, OSError."""
    with tarfile.open(path) as archive:
        for member in archive:
            if member.isfile() and member.name.endswith(".log"):
                lines = archive.extractfile(member) or ()
                found = explain_log(line.decode("utf-8", "replace") for line in lines)
                if found.problems:
                    yield member.name, replace(found, rows=[])


def _some(names: list[str]) -> str:
    return ", ".join(names[:NAMED]) + " ..." * (len(names) > NAMED)


@cache
def _forms(module: str) -> list[tuple[int, str, re.Pattern[str], str, str, str]]:
    """Return rank, longest fixed words, pattern, key, weight and source of a module's messages, by rank."""
    forms = []
    catalogue = _catalogue()
    for weight, key in ((one, key) for one in _WEIGHTS for key in catalogue[one]):
        for form, source in catalogue[weight][key].items():
            modules, _, words = form.partition(": ")
            if modules == "*" or module in modules.split("|"):
                fixed = re.split(r"\*|\{\w+\}", words)
                escaped = re.escape(words)
                whole = _BLANK.sub(lambda blank: f"(?P<{blank[1]}>{_VALUES.get(blank[1], _WORD)})", escaped)
                start, *rest = whole.split(r"\*")
                pattern = start + "".join(f"(?>.*?{part})" for part in rest)  # atomic: no backtracking
                rank = 0 if "{why}" in words else -len("".join(fixed))
                forms.append((rank, max(fixed, key=len), regex(pattern), key, weight, source))
    return sorted(forms, key=lambda form: form[0])
