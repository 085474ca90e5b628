"""Pasted text split into the outputs that it holds: one trace, then another, then the switch's own, without prompts.

``kubectl ko trace`` prints an ovn-trace and then an ofproto/trace, and people paste several commands at once.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from msgspec import Struct

from ko_tui.ovn.output.forms import form, forms
from ko_tui.util.regex import regex

Kind = str
"""``trace``, ``ofproto``, ``flows``, ``openflow``, one of ``STATES``, or "" for any other text."""

_PROMPT = regex(rf"{form('prompt')}(?P<command>\S.*)$")
LOOKUP = regex(f"^{form('lookup')}", re.MULTILINE)
_MARK = regex(f"^(?:{'|'.join(forms('marks').values())})", re.MULTILINE)
NOISE = regex(f"^ *{form('noise')}$", re.MULTILINE)
_WORDS_BELOW = regex(form("words_below"))
_ANOTHER = regex(form("another"))
# The end of the first packet or its last copy; what is further in ends another copy.
_ENDED = regex(r'^ {4}(?:drop;|/\* output to ".*", type "(?!patch|l3gateway)\w*" \*/)$')
LONGEST_LINE = 10_000  # characters that are looked at above a header
_DASHES = regex(r"^-+$")

_LISTS = forms("lists")
_DAEMON = r"\b(?!ovntrace)\w++(?:\([^|)]*\))?\|(?:EMER|ERR|WARN|INFO|DBG)\|"
_KLOG = r"[IWEF]\d{4} \d\d:\d\d:\d\d\.\d+ +\d+ [\w.:-]+\] "
_KERNEL = r"(?:nf_conntrack|openvswitch|neighbour): "
LOG_LINE = regex(
    r"^.{0,160}?\b(?:(?:(?P<time>\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)(?:\.\d+)?Z?\|\d+\|)?"
    r"(?P<module>\w++)(?:\([^|)]*\))?\|(?P<level>EMER|ERR|WARN|INFO|DBG)\|(?P<text>.*)"
    r"|(?P<klog_level>[IWEF])(?P<klog_time>\d{4} \d\d:\d\d:\d\d)\.\d+ +\d+ (?P<file>[\w.:-]+)\] (?P<klog>.*)"
    rf"|(?P<kernel>{_KERNEL}.*))$",
    re.MULTILINE,
)
"""A line of ovn-controller, ovn-northd, ovs-vswitchd or ovsdb-server, of Kube-OVN (klog), or of the kernel."""
_TREES = {  # the first line of an object in them; others follow
    "log": rf".{{0,160}}?(?:{_DAEMON}|{_KLOG}|\] {_KERNEL}|kernel: {_KERNEL}).*"
}
STATES = frozenset((*_LISTS, *_TREES, *forms("trees"))) - {"records", "datapath"}
"""Kinds that the form alone decides; records may be logical flows."""
_ALL = (
    *_LISTS.values(),
    rf"(?=[^|\]\n]*+[|\]]|.*kernel: )(?P<log>{_TREES['log']})",
    *forms("trees").values(),
)
FORMS = regex(f"^ *+(?:{'|'.join(_ALL)})$", re.MULTILINE)


class Section(Struct, frozen=True):
    """One output. ``kind`` is "" for text that has no mark of a trace or flows; ``command`` printed it, where shown."""

    kind: Kind
    text: str
    command: str = ""


LINE_END = regex(r"\r*\n|\r")  # most terminals paste CR
# A line such as "94d16" alone may be the rest of a broken line.
_HUNK = regex(r"^(?:\d+(?:,\d+)?[acd]\d+(?:,\d+)?[\r\n]+[<>]|@@ -\d.* @@)", re.MULTILINE)
_OF_DIFF = regex(r"[-+<> @\\]|[\d,acd]*$")


def diff_sides(text: str) -> tuple[str, str] | None:
    """Return a text with the left side of its diff(1) alone, and the right side; None when it has no diff."""
    if (hunk := _HUNK.search(text)) is None:
        return None
    left, right = ("-", "+") if hunk[0].startswith("@@") else ("<", ">")
    lines = LINE_END.split(text[hunk.start() :])
    end = next((at for at, line in enumerate(lines) if not _OF_DIFF.match(line)), len(lines))
    changed = [line for line in lines[:end] if not line.startswith(("--- ", "+++ ", "@@")) and line != "---"]
    width = 1 if left == "-" else 2  # "< " and "> " have a space of their own
    sides = [[line[width:] for line in changed if line[:1] in (side, " ")] for side in (left, right)]
    above = re.sub(r"(?m)^(?:---|\+\+\+) .*", "", text[: hunk.start()])
    return "\n".join([above, *sides[0]]), "\n".join([*sides[1], "", *lines[end:]])


def sections(text: str) -> list[Section]:
    """Return the outputs within ``text`` in order; blank ones, shell prompts and the commands are left out."""
    return [part for section in _split(text) for part in _by_form(section) if part.text.strip()]


def whole_log(text: str) -> Section | None:
    """Return a text as one section when most of a sample of its first lines are log lines."""
    lines = text[:1_000_000].split("\n")[::47]
    return Section("log", text) if sum(1 for _ in filter(LOG_LINE.match, lines)) > 0.7 * len(lines) else None


def _by_form(section: Section) -> Iterator[Section]:
    """Split off the lists and trees, also from below a trace. A list ends where a line has another form."""
    text = section.text
    kind = section.kind
    start = 0
    end = 0
    for found in FORMS.finditer(text):
        now = found.lastgroup or ""
        if kind in _LISTS and NOISE.sub("", text[end : found.start()]).strip():
            yield Section(kind, text[start:end], section.command)
            start = end
            kind = ""
        if now != kind or _ANOTHER.match(found[0]):
            yield from _ended(kind, text[start : found.start()], end - start, section.command)
            start = found.start()
            kind = now
        end = found.end()
    yield from _ended(kind, text[start:], end - start, section.command)


def _ended(kind: Kind, text: str, end: int, command: str) -> Iterator[Section]:
    """Yield an output, and the text below it: behind the ``end`` of a list, else a paragraph of people's words."""
    if kind not in _LISTS:
        end = text.rstrip().rfind("\n\n")
        if end < 0 or kind in ("", "log", "ofproto") or not _WORDS_BELOW.fullmatch(text[end:].strip()):
            end = len(text)
    yield Section(kind, text[:end], command)
    yield Section("", text[end:], command)


def _split(text: str) -> Iterator[Section]:
    start = 0
    kind = ""
    command = ""
    packet = tables = False  # of the present trace: printed already
    finished = False  # the switch's pass ended, and no other has begun
    for mark in _MARK.finditer(text):
        found = mark.lastgroup or ""
        line = mark[0]
        if found == "prompt":
            yield Section(kind, text[start : mark.start()], command)
            start = mark.end()
            kind = ""
            packet = False
            tables = False
            finished = False
            command = shell_command(line)
            continue
        if found == "trace":
            another = kind != "trace" or (tables and _begins_alone(text, mark.start(), line))
            now = "trace"
            packet = packet and not another
            tables = True
        elif found in ("warning", "packet"):
            another = kind != "trace" or packet or tables
            now = "trace"
            packet = found == "packet"
            tables = False
        elif found == "ofproto":
            another = kind != "ofproto" or (finished and line.startswith(("Flow: ", 'bridge("')))
            now = "ofproto"
            finished = line.startswith("Datapath actions: ")
        else:
            another = kind != found
            now = found
        if another:
            yield Section(kind, text[start : mark.start()], command)
            command = command if kind == "" else ""  # what was printed before it was no output of its own
            start = mark.start()
            kind = now
    yield Section(kind, text[start:], command)


def shell_command(line: str) -> str:
    """Return the command behind a shell's prompt; "" for a line without one."""
    found = _PROMPT.match(line)
    return found["command"].strip(" `") if found else ""


def _begins_alone(text: str, at: int, line: str) -> bool:
    """Whether a pipeline begins another trace: people's own words or the end of a packet stand above it."""
    if not line.startswith("ingress("):
        return False
    before = text[max(0, at - LONGEST_LINE) : at].rstrip().rpartition("\n")[2]
    if _ENDED.match(before):
        return True
    return (
        not before.startswith((" ", "#")) and not _DASHES.match(before) and not before.endswith((";", "*/"))
    )
