"""Split a pasted text into the outputs that it holds, and remove the shell prompts.

``kubectl ko trace`` prints an ovn-trace and then an ofproto/trace, and people paste several commands at once.
"""

import re
from collections.abc import Iterator

from msgspec import Struct

from ko_tui.ovn.output import section_patterns as patterns
from ko_tui.util.regex import named_groups, regex

SectionKind = str
"""``trace``, ``ofproto``, ``flows``, ``openflow``, one of ``STATES`` or ``UNSUPPORTED``, or "" for any other text."""

_PROMPT = regex(rf"{patterns.PROMPT}(?P<command>\S.*)$")
LOOKUP = regex(f"^{patterns.LOOKUP}", re.MULTILINE)
_MARK = regex(f"^(?:{'|'.join(named_groups(patterns.MARKS))})", re.MULTILINE)
NOISE = regex(f"^ *{patterns.NOISE}$", re.MULTILINE)
_WORDS_BELOW = regex(patterns.WORDS_BELOW)
_ANOTHER = regex(patterns.ANOTHER)
# The end of the first packet or its last copy; a deeper indent ends another copy.
_ENDED = regex(r'^ {4}(?:drop;|/\* output to ".*", type "(?!patch|l3gateway)\w*" \*/)$')
LONGEST_LINE = 10_000  # characters that are searched above a header
_DASHES = regex(r"^-+$")

_LISTS = patterns.LISTS
_DAEMON = r"\b(?!ovntrace)\w++(?:\([^|)]*\))?\|(?:EMER|ERR|WARN|INFO|DBG)\|"
_KLOG = r"[IWEF]\d{4} \d\d:\d\d:\d\d\.\d+ +\d+ [\w.:-]+\]"
_KERNEL = (
    r"(?:(?:nf_conntrack|openvswitch|neighbour): |Dead loop on virtual device "
    r"|[\w.-]{1,15}+>?: (?:dropped over-mtu packet|hw csum failure|caps=\(0x))"
)
LOG_LINE = regex(
    r"^.{0,160}?\b(?:(?:(?P<time>\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)(?:\.\d+)?Z?\|\d+\|)?"
    r"(?P<module>\w++)(?:\([^|)]*\))?\|(?P<level>EMER|ERR|WARN|INFO|DBG)\|(?P<text>.*)"
    r"|(?P<klog_level>[IWEF])(?P<klog_time>\d{4} \d\d:\d\d:\d\d)\.\d+ +\d+ (?P<file>[\w.:-]+)\] ?(?P<klog>.*)"
    rf"|(?P<kernel>{_KERNEL}.*))$",
    re.MULTILINE,
)
"""A line of ovn-controller, ovn-northd, ovs-vswitchd or ovsdb-server, of Kube-OVN (klog), or of the kernel."""
_TREES = {  # the first line of an object in them; others follow
    "log": rf".{{0,160}}?(?:{_DAEMON}|{_KLOG}|\] {_KERNEL}|kernel: {_KERNEL}).*"
}
STATES = frozenset({"log", "events"})
"""Kinds that are explained, and are certain from the form of their lines."""
UNSUPPORTED = frozenset((*_LISTS, *patterns.TREES)) - STATES - {"datapath"}
"""Listings, which are not explained. They are recognized so that they do not pass as part of the output above them."""
_ALL = (
    *named_groups(_LISTS),
    rf"(?=[^|\]\n]*+[|\]]|.*kernel: )(?P<log>{_TREES['log']})",
    *named_groups(patterns.TREES),
)
FORMS = regex(f"^ *+(?:{'|'.join(_ALL)})$", re.MULTILINE)


class Section(Struct, frozen=True):
    """One output. ``kind`` is "" for text that has no mark of a trace or flows; ``command`` printed it, where shown."""

    kind: SectionKind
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
    is_unified = hunk[0].startswith("@@")
    lines = LINE_END.split(text[hunk.start() :])
    end = next((index for index, line in enumerate(lines) if not _OF_DIFF.match(line)), len(lines))
    left = _diff_side(lines[:end], "-" if is_unified else "<")
    right = _diff_side(lines[:end], "+" if is_unified else ">")
    above = re.sub(r"(?m)^(?:---|\+\+\+) .*", "", text[: hunk.start()])
    return "\n".join([above, *left]), "\n".join([*right, "", *lines[end:]])


def _diff_side(lines: list[str], marker: str) -> list[str]:
    """Return the context lines of a diff and those with a marker, without their prefix."""
    width = 2 if marker in "<>" else 1  # "< " and "> " include a space.
    content = (line for line in lines if not line.startswith(("--- ", "+++ ", "@@")) and line != "---")
    return [line[width:] for line in content if line[:1] in (marker, " ")]


def sections(text: str) -> list[Section]:
    """Return the outputs within ``text`` in order; blank ones, shell prompts and the commands are left out."""
    return [
        part for section in _split_at_marks(text) for part in _split_by_form(section) if part.text.strip()
    ]


def whole_log(text: str) -> Section | None:
    """Return a text as one section when most of a sample of its first lines are log lines."""
    lines = text[:1_000_000].split("\n")[::47]
    return Section("log", text) if sum(1 for _ in filter(LOG_LINE.match, lines)) > 0.7 * len(lines) else None


def _split_by_form(section: Section) -> Iterator[Section]:
    """Split off the lists and trees, also from below a trace. A list ends where a line has another form."""
    text = section.text
    kind = section.kind
    start = 0
    end = 0
    for match in FORMS.finditer(text):
        next_kind = match.lastgroup or ""
        if kind == "trace" and next_kind == "log" and _MARK.search(text, match.end()):
            continue  # ovn-trace has logged it before the rest of its output
        if kind in _LISTS and NOISE.sub("", text[end : match.start()]).strip():
            yield Section(kind, text[start:end], section.command)
            start = end
            kind = ""
        if next_kind != kind or _ANOTHER.match(match[0]):
            yield from _split_off_prose(kind, text[start : match.start()], end - start, section.command)
            start = match.start()
            kind = next_kind
        end = match.end()
    yield from _split_off_prose(kind, text[start:], end - start, section.command)


def _split_off_prose(kind: SectionKind, text: str, end: int, command: str) -> Iterator[Section]:
    """Yield an output and the text below it: all after the ``end`` of a list, or else a last paragraph of prose."""
    if kind not in _LISTS:
        end = text.rstrip().rfind("\n\n")
        if end < 0 or kind in ("", "log", "ofproto") or not _WORDS_BELOW.fullmatch(text[end:].strip()):
            end = len(text)
    yield Section(kind, text[:end], command)
    yield Section("", text[end:], command)


class _Splitter:
    """The state of the current output while a text is scanned for marks."""

    def __init__(self, text: str) -> None:
        self._text = text
        self.kind = ""
        self._has_packet = False  # The trace has its first line.
        self._has_tables = False
        self._pass_ended = False  # The last line of an ofproto/trace was "Datapath actions".

    def starts_section(self, mark: re.Match[str]) -> str:
        """Take a mark. Return the kind of the output that it starts, or "" if it continues the current one."""
        name = mark.lastgroup or ""
        if name in ("trace", "warning", "packet"):
            return "trace" if self._starts_trace(name, mark) else ""
        is_new = self.kind != name
        if name == "ofproto":
            is_new = is_new or (self._pass_ended and mark[0].startswith(("Flow: ", 'bridge("')))
            self._pass_ended = mark[0].startswith("Datapath actions: ")
        return name if is_new else ""

    def _starts_trace(self, name: str, mark: re.Match[str]) -> bool:
        if name == "trace":
            is_new = self.kind != "trace" or (
                self._has_tables and _begins_alone(self._text, mark.start(), mark[0])
            )
            self._has_packet = self._has_packet and not is_new
        else:
            is_new = self.kind != "trace" or self._has_packet or self._has_tables
            self._has_packet = name == "packet"
        self._has_tables = name == "trace"
        return is_new


def _split_at_marks(text: str) -> Iterator[Section]:
    """Yield the parts of a text between prompts and the first lines of traces and flow lists."""
    start = 0
    command = ""
    splitter = _Splitter(text)
    for mark in _MARK.finditer(text):
        if mark.lastgroup == "prompt":
            yield Section(splitter.kind, text[start : mark.start()], command)
            start = mark.end()
            command = shell_command(mark[0])
            splitter = _Splitter(text)
        elif kind := splitter.starts_section(mark):
            yield Section(splitter.kind, text[start : mark.start()], command)
            if splitter.kind:  # The command belongs to the first output after it.
                command = ""
            start = mark.start()
            splitter.kind = kind
    yield Section(splitter.kind, text[start:], command)


def shell_command(line: str) -> str:
    """Return the command after a shell prompt; "" for a line without one."""
    match = _PROMPT.match(line)
    return match["command"].strip(" `") if match else ""


def _begins_alone(text: str, at: int, line: str) -> bool:
    """Return whether a pipeline header starts another trace: prose or the end of a packet is above it."""
    if not line.startswith("ingress("):
        return False
    before = text[max(0, at - LONGEST_LINE) : at].rstrip().rpartition("\n")[2]
    if _ENDED.match(before):
        return True
    return (
        not before.startswith((" ", "#")) and not _DASHES.match(before) and not before.endswith((";", "*/"))
    )
