"""Recover a tool's output from a text that was copied out of a terminal, a ticket or a chat.

Copying adds colours, margins, line numbers and spaces, and wraps long lines.
"""

import html
import json
import re
from textwrap import dedent

from ko_tui.ovn.output.ofproto_indent import with_indentation
from ko_tui.ovn.output.sections import FORMS, LINE_END
from ko_tui.ovn.output.wrapped_lines import unwrap
from ko_tui.util.input_text import without_colours
from ko_tui.util.regex import regex

# ECMA-48: SGR, and the EL that grep adds. Other sequences stay visible.
_TYPOGRAPHY = str.maketrans({"\u00a0": " ", "\u201c": '"', "\u201d": '"', "\u2014": "--", "\ufeff": ""})
_ENTITIES = regex(r"&(?:quot|amp|lt|gt|nbsp|apos|#\d{2,4}|#x[0-9a-fA-F]{2,4});")
_STRING = regex(r'"(?:[^"\\\n]|\\.)*"')  # of JSON, as Ansible shows the output of a command
_TAGS = regex(r"</?(?:pre|code|span|div|p|br)\b[^<>\n]*>")
_TIMED = regex(r"^\[?(?:\d{4}-\d\d-\d\d[T ])?\d\d:\d\d:\d\d(?:[.,]\d+)?(?:Z|[+-]\d\d:?\d\d)?\]?(?: (.*)|$)")
_PANE_EDGE = regex(r"(?m)\u2502\u00b7+$")  # tmux
_DATED = regex(r"^\w{3} \w{3} +\d+ [\d:]{8} \w+ \d{4}:? ?(.*)")  # date(1)
_QUOTED = regex(r"^\s*[>|\u2502] ?(.*?)(?:\s*\u2502)?$")
_FULL_ROW = regex(r"\u2502 .{40,}(?:\S.|.\S) \u2502$")  # its text reaches the right edge of a pane
_NUMBERED = regex(r"^\s*(\d+)(?:[:|\t]| |$)(.*)$")
_BROKEN = regex(r", *\n\s*(?=(?:priority|match|actions?)=)")  # a flow in several lines, as people write it
_SPLIT_WARNING = regex(r"(\|(?:WARN|ERR)\|.{1,500}:)\n +(?=[A-Z][a-z]+ )")
# Lines that the tools never indent.
_AT_MARGIN = regex(r"[0-9a-f]{4}$|Name: |Datapath: |[A-Z][A-Za-z]+ |switch |router ")


def as_printed(text: str) -> str:
    """Return a text as the tool printed it. An unchanged output is returned as it is."""
    text = without_colours(text)
    if "</" in text:
        text = _TAGS.sub("", text)
    if "&" in text:
        text = _ENTITIES.sub(lambda entity: html.unescape(entity[0]), text)
    text = _BROKEN.sub(", ", LINE_END.sub("\n", text) if "\r" in text else text)
    text = _SPLIT_WARNING.sub(r"\1 ", _PANE_EDGE.sub("", text))
    if "\\n" in text and '"headings"' not in text:
        text = _STRING.sub(_lines_within, text)
    lines = _without_margin(_join_framed(text.translate(_TYPOGRAPHY).split("\n")))
    lines = _without_gaps([line.expandtabs(4).rstrip() for line in lines])
    return "\n".join(unwrap(with_indentation(_without_indent(lines))))


def _lines_within(string: re.Match[str]) -> str:
    """Return the content of a JSON string if it has several lines, and otherwise the string itself."""
    if string[0].count("\\n") < 2:
        return string[0]
    try:
        return f"\n{json.loads(string[0])}\n"
    except ValueError:
        return string[0]


def _join_framed(lines: list[str]) -> list[str]:
    """Join the events and log lines that a framed pane, such as that of k9s, wrapped at its edge."""
    rows: list[list[str]] = []
    is_message = False
    for line in lines:
        is_framed = line.startswith("\u2502 ")
        form = FORMS.match(line[2:]) if is_framed else None
        if is_message and is_framed and not form and _FULL_ROW.match(rows[-1][-1]):
            rows[-1].append(line)
        else:
            rows.append([line])
            is_message = form is not None and form.lastgroup in ("events", "log")
    return ["\n".join(row).replace(" \u2502\n\u2502 ", "") for row in rows]


def _without_margin(lines: list[str]) -> list[str]:
    """Remove what every line begins with: quotation marks, the frame of a pane, times, or line numbers."""
    for margin in (_QUOTED, _TIMED, _DATED):
        while _all_match(margin, lines):
            lines = [margin.sub(r"\1", line) for line in lines]
    if _is_numbered(lines):
        return [_NUMBERED.sub(r"\2", line) for line in lines]
    return lines


def _all_match(pattern: re.Pattern[str], lines: list[str]) -> bool:
    """Return whether there is text, and every line with text matches."""
    written = [line for line in lines if line.strip()]
    return bool(written) and all(map(pattern.match, written))


def _is_numbered(lines: list[str]) -> bool:
    if not _all_match(_NUMBERED, lines):
        return False
    numbers = [int(match[1]) for match in map(_NUMBERED.match, lines) if match]
    return len(numbers) > 1 and numbers == sorted(set(numbers))


def _without_indent(lines: list[str]) -> list[str]:
    """Remove the indent of a block in Markdown or YAML."""
    first = next((line for line in lines if line.strip()), "")
    if not first.startswith("  ") or not _AT_MARGIN.match(first.lstrip()):
        return lines
    return dedent("\n".join(lines)).split("\n")


def _without_gaps(lines: list[str]) -> list[str]:
    """Remove the blank line that some editors put after each line."""
    return lines[::2] if len(lines) > 4 and not any(lines[1::2]) else lines
