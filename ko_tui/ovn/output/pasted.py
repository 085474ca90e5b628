"""Text as a tool printed it, from what was copied out of a terminal, a ticket or a chat.

Copying adds colours, margins, line numbers and blanks, and breaks long lines at the edge of the window. The parsers
want what the tool printed; what needs no mending comes back as it is.
"""

from __future__ import annotations

import html
import json
import re
from collections.abc import Iterator, Sequence
from functools import lru_cache
from textwrap import dedent

from ko_tui.ovn.output.forms import form, forms
from ko_tui.ovn.output.sections import FORMS, LINE_END, NOISE, shell_command
from ko_tui.util.regex import regex

# ECMA-48: SGR, and EL as grep puts it behind; others stay to be seen.
_COLOURS = regex(r"\x1b\[[0-9;:]*[mK]")
_TYPOGRAPHY = str.maketrans({"\u00a0": " ", "\u201c": '"', "\u201d": '"', "\u2014": "--", "\ufeff": ""})
_ENTITIES = regex(r"&(?:quot|amp|lt|gt|nbsp|apos|#\d{2,4}|#x[0-9a-fA-F]{2,4});")
_STRING = regex(r'"(?:[^"\\\n]|\\.)*"')  # of JSON, as Ansible shows the output of a command
_TAGS = regex(r"</?(?:pre|code|span|div|p|br)\b[^<>\n]*>")
_TIMED = regex(r"^\[?(?:\d{4}-\d\d-\d\d[T ])?\d\d:\d\d:\d\d(?:[.,]\d+)?(?:Z|[+-]\d\d:?\d\d)?\]?(?: (.*)|$)")
_QUOTED = regex(r"^\s*[>|\u2502] ?(.*?)(?:\s*\u2502)?$")
_NUMBERED = regex(r"^\s*(\d+)(?:[:|\t]| |$)(.*)$")
_BROKEN = regex(r", *\n\s*(?=(?:priority|match|actions?)=)")  # a flow in several lines, as people write it
# Lists in columns, wider than most windows: the end of the heading, and how a row begins.
_PROSE = regex(r"\w \w+ \w+ \w")  # columns have more blanks between them
_COLUMNS = (
    (regex(r"^UUID +LB +PROTO"), "IPs", regex(r"^(?:[0-9a-f]{8}-[0-9a-f-]{27} | {50,}\w+ )")),
    (regex(r"^TYPE +(?:GATEWAY_PORT|EXTERNAL_IP) "), "LOGICAL_PORT", regex(r"^(?:snat|dnat\w*) ")),
)
_LONG = regex("|".join(forms("long").values()))
_ENDS = {kind: regex(form(kind, "ends")) for kind in forms("long")}
_BLANK = _ENDS["packet"]
_EDGE = _ENDS["switch"]
_BEGINS = regex(form("begins"))
_TABLE_END = regex(r", priority \d+, uuid [0-9a-f]{8}$")
_TIGHT = regex(r"(?:==|&&|\|\|)[^ =&|]|[^ =&|!<>](?:==|&&|\|\|)")  # OVN puts blanks around them
# Such a line has no indent.
_AT_MARGIN = regex(r"[0-9a-f]{4}$|Name: |Datapath: |[A-Z][A-Za-z]+ |switch |router ")
_DASHES = regex(r"^ *-{4,}$")
NEAR_EDGE = 0.7  # of a window's width: an editor breaks there or behind it
WIDEST = 400  # columns of a window
_TAIL = 80  # characters in which an end is looked for


def as_printed(text: str) -> str:
    """``text`` without what copying did to it."""
    if "\x1b" in text:
        text = _COLOURS.sub("", text)
    if "</" in text:
        text = _TAGS.sub("", text)
    if "&" in text:
        text = _ENTITIES.sub(lambda entity: html.unescape(entity[0]), text)
    text = _BROKEN.sub(", ", LINE_END.sub("\n", text) if "\r" in text else text)
    if "\\n" in text and '"headings"' not in text:
        text = _STRING.sub(_lines_within, text)
    lines = _without_margin(text.translate(_TYPOGRAPHY).split("\n"))
    lines = _without_gaps([line.expandtabs(4).rstrip() for line in lines])
    return "\n".join(_unwrapped(_with_whole_rows(_with_whole_lines(_without_indent(lines)))))


def _lines_within(string: re.Match[str]) -> str:
    """The text in a JSON string of several lines; other strings stay as they are."""
    if string[0].count("\\n") < 2:
        return string[0]
    try:
        return f"\n{json.loads(string[0])}\n"
    except ValueError:
        return string[0]


def _without_margin(lines: list[str]) -> list[str]:
    """Without the marks of a quotation, the frame of a pane, or the times or numbers of the lines."""
    written = [line for line in lines if line.strip()]
    for margin in (_QUOTED, _TIMED):
        while written and all(margin.match(line) for line in written):
            lines = [(found[1] or "") if (found := margin.match(line)) else line for line in lines]
            written = [line for line in lines if line.strip()]
    numbered = [_NUMBERED.match(line) for line in written]
    numbers = [int(found[1]) for found in numbered if found is not None]
    if len(numbers) > 1 and len(numbers) == len(written) and numbers == sorted(set(numbers)):
        return [found[2] if (found := _NUMBERED.match(line)) else line for line in lines]
    return lines


def _without_indent(lines: list[str]) -> list[str]:
    """Without the indent of a block in Markdown or YAML, which is that of the first line."""
    first = next((line for line in lines if line.strip()), "")
    if not first.startswith("  ") or not _AT_MARGIN.match(first.lstrip()):
        return lines
    return dedent("\n".join(lines)).split("\n")


def _without_gaps(lines: list[str]) -> list[str]:
    """Without the blank line that some editors put behind each line."""
    return lines[::2] if len(lines) > 4 and not any(lines[1::2]) else lines


def _with_whole_lines(lines: list[str]) -> list[str]:
    """With connections, and the rules and routes of a node, put together again where a window's edge broke them."""
    width = max(lengths := [len(line) for line in lines])
    if lengths.count(width) < 2:
        return lines
    made = lines[:1]
    for before, line in zip(lengths, lines[1:], strict=False):
        form = FORMS.match(made[-1]) if before >= width - 1 and line and not _is_whole(line) else None
        if form is not None and form.lastgroup in ("connections", "iptables", "host_routes", "policies"):
            made[-1] += " " * (width - before) + line
        else:
            made.append(line)
    return made


def _is_whole(line: str) -> bool:
    """Whether a line stands for itself: a row of a list, a command, or a remark."""
    return bool(FORMS.match(line) or NOISE.match(line) or shell_command(line))


def _with_whole_rows(lines: list[str]) -> list[str]:
    """With the rows of a list in columns put together again, where a window broke them."""
    for heading, last, row in _COLUMNS:
        start = next((at for at, line in enumerate(lines) if heading.match(line)), None)
        if start is None:
            continue
        end = next((at for at in range(start, len(lines)) if not lines[at].strip("`~ ")), len(lines))
        width = max(map(len, lines[start:end]))
        is_whole = lines[start].endswith(last)
        if is_whole and width == len(lines[start]):
            continue
        made = [lines[start]]
        for line in lines[start + 1 : end]:
            is_prose = _PROSE.search(line) is not None
            if row.match(line) or is_prose or (is_whole and len(made[-1]) < NEAR_EDGE * width):
                made.append(line)
            else:
                made[-1] = made[-1].ljust(-(-len(made[-1]) // width) * width) + line
        lines = [*lines[:start], *made, *lines[end:]]
    return lines


def _unwrapped(lines: Sequence[str]) -> list[str]:
    """Lines that were broken at the edge of a window, put together again."""
    if not any(_begun(lines)):
        return list(lines)
    lines = dedent("\n".join(lines)).split("\n")
    lengths = [len(line) for line in _begun(lines)] or [0]
    width = max(lengths)
    # A window breaks at its edge, maybe before a blank that copying left out; an editor breaks between words.
    near = [length for length in lengths if length >= NEAR_EDGE * width]
    at_edge = near.count(width) > len(near) / 2
    made: list[str] = []
    at = 0
    while at < len(lines):
        line = lines[at]
        end = _end_of(lines[at])
        at += 1
        if _DASHES.match(line) and made and made[-1].strip():
            while at < len(lines) and _DASHES.match(lines[at]):
                at += 1  # the rest of a broken underline
            indent = len(made[-1]) - len(made[-1].lstrip())
            line = " " * indent + "-" * (len(made[-1]) - indent)
        elif end is not None and not _ends(line, end):
            pieces = [line]
            tail = line
            while at + len(pieces) - 1 < len(lines) and not _ends(tail, end):
                following = lines[at + len(pieces) - 1]
                if not _goes_on(following) or (end is _BLANK and following.endswith((";", "{"))):
                    break
                broken = NEAR_EDGE * width <= len(pieces[-1]) <= WIDEST or pieces[-1].endswith(":")
                if end is _EDGE and (not broken or _is_whole(following) or _PROSE.search(following)):
                    break
                pieces.append(following)
                tail = tail[-_TAIL:] + following
            if _ends(tail, end) or end in (_BLANK, _EDGE):  # else it was cut off, and what follows is whole
                line = _joined(pieces, width, at_edge)
                at += len(pieces) - 1
        made.append(line)
    return made


def _begun(lines: Sequence[str]) -> Iterator[str]:
    """The lines whose end is missing."""
    return (line for line in lines if (end := _end_of(line)) is not None and not _ends(line, end))


def _joined(pieces: list[str], width: int, at_edge: bool) -> str:
    filled = "".join([piece.ljust(width) for piece in pieces[:-1]] + pieces[-1:])
    spaced = " ".join([pieces[0], *(piece.strip() for piece in pieces[1:])])
    if pieces[0].strip() == "#" or _TIGHT.search(filled):
        return spaced
    return filled if at_edge and (_TABLE_END.search(filled) or not _TABLE_END.search(spaced)) else spaced


@lru_cache(16384)
def _end_of(line: str) -> re.Pattern[str] | None:
    """How a line ends that begins like this one; None for lines that are short anyway."""
    return _ENDS[found.lastgroup or ""] if (found := _LONG.match(line)) else None


def _ends(line: str, end: re.Pattern[str]) -> bool:
    return end.search("".join(line[-_TAIL:].split())) is not None


def _goes_on(line: str) -> bool:
    """Can this be the rest of the line before? That is neither indented nor the beginning of another."""
    return bool(line) and not line.startswith("  ") and not _LONG.match(line) and not _BEGINS.match(line)
