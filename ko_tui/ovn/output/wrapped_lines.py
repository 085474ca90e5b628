"""Join the lines of a tool's output that a window or an editor has wrapped."""

from __future__ import annotations

import math
import re
from collections import deque
from collections.abc import Iterable, Sequence
from functools import lru_cache
from textwrap import dedent

from ko_tui.ovn.output.sections import FORMS, NOISE, shell_command
from ko_tui.util.regex import any_of, named_groups, regex

# How lines begin that can be longer than a window is wide.
_LONG_STARTS = {
    # of ovn-trace
    "table": any_of(r" *\d+\. \w+(?: \(|:(?: |$))"),
    # of lflow-list
    "flow": any_of(r" *(?:uuid=0x[0-9a-f]+, )?table=\d+ *\("),
    # above a trace
    "packet": any_of(r" *#(?: \w+,|$)"),
    # of ofproto/trace and dump-flows
    "switch": any_of(
        r" *(?:Flow|Final flow|Megaflow|Datapath actions):(?: |$)",
        r" *(?:cookie=0x|table_id=\d+, |ufid:|(?:recirc_id|tunnel|ct_state|skb_priority)\()",
    ),
    # of lflow-list
    "heading": any_of(r" *Datapath: "),
    # of acl-list and qos-list
    "acl": any_of(r" *(?:from|to)-lport +\d+ \("),
    "header": any_of(r" *(?:(?:ingress|egress|multicast)\(dp=|ct_\w+\()"),
    # of ovs-vsctl show
    "options": any_of(r" {8,}(?:options|bfd_status): \{"),
    "action": any_of(r" {4,}(?:/\*|(?!cookie=|duration=)[a-z][^ ({]*[ ({])"),
}

# How they end, with all spaces removed. The kinds "packet" and "switch" have no recognisable end.
_LONG_ENDS = {
    "table": any_of(
        r",priority\d+,uuid[0-9a-f]{8}$",
        r":nomatch\(implicitdrop\)$",
    ),
    "flow": any_of(r"[;}]\)$"),
    "heading": any_of(r"Pipeline:(?:in|e)gress$"),
    "acl": any_of(
        r"\)(?:allow|allow-related|allow-stateless|drop|reject|pass)(?:log\([^()]*\))?(?:label=\w+)?"
        r"(?:\[[^\]]*\])*$",
        r"\)(?:(?:dscp|rate|burst|mark)=\w+)+$",
    ),
    "header": any_of(r"[);/{]$"),
    "options": any_of(r"\}$"),
    "action": any_of(r"[;/]$"),
}
_LONG = regex("|".join(named_groups(_LONG_STARTS)))
_ENDS = {kind: regex(pattern) for kind, pattern in _LONG_ENDS.items()}
# Other lines that are never the rest of a wrapped one.
_NEW_LINE = regex(
    any_of(
        r" *-{4,}$",
        r' *bridge\("',
        r" *This flow is handled",
        r" *Translation failed",
    )
)

_PROSE = regex(r"\w \w+ \w+ \w")  # Columns have more spaces between them.
# Lists that are wider than most windows: the start of the heading, its last word, and the start of a row.
_WIDE_LISTS = (
    (regex(r"^UUID +LB +PROTO"), "IPs", regex(r"^(?:[0-9a-f]{8}-[0-9a-f-]{27} | {50,}\w+ )")),
    (regex(r"^TYPE +(?:GATEWAY_PORT|EXTERNAL_IP) "), "LOGICAL_PORT", regex(r"^(?:snat|dnat\w*) ")),
)
_TABLE_END = regex(r", priority \d+, uuid [0-9a-f]{8}$")
_TIGHT_OPERATOR = regex(r"(?:==|&&|\|\|)[^ =&|]|[^ =&|!<>](?:==|&&|\|\|)")  # OVN puts spaces around them.
_UNDERLINE = regex(r"^ *-{4,}$")
NEAR_EDGE = 0.7  # An editor wraps after at least this share of the width.
MAX_WIDTH = 400  # columns of a window
_TAIL = 80  # characters that are searched for the end of a line


def unwrap(lines: list[str]) -> list[str]:
    """Return the lines as the tool printed them. Lines that were not wrapped stay as they are."""
    lines = _join_list_lines(lines)
    for heading, last_word, row in _WIDE_LISTS:
        lines = _join_wide_rows(lines, heading, last_word, row)
    return _join_long_lines(lines)


def _join_list_lines(lines: list[str]) -> list[str]:
    """Join connections, rules and routes that were wrapped at the edge of a window."""
    lengths = [len(line) for line in lines]
    width = max(lengths)
    if lengths.count(width) < 2:
        return lines
    joined = lines[:1]
    for previous_length, line in zip(lengths, lines[1:], strict=False):
        may_continue = previous_length >= width - 1 and line and not _is_complete(line)
        form = FORMS.match(joined[-1]) if may_continue else None
        if form is not None and form.lastgroup in ("connections", "iptables", "host_routes", "policies"):
            joined[-1] += " " * (width - previous_length) + line
        else:
            joined.append(line)
    return joined


def _is_complete(line: str) -> bool:
    """Return whether a line makes sense by itself: a row of a list, a command, or a remark."""
    return bool(FORMS.match(line) or NOISE.match(line) or shell_command(line))


def _join_wide_rows(
    lines: list[str], heading: re.Pattern[str], last_word: str, row: re.Pattern[str]
) -> list[str]:
    """Join the wrapped rows of the list that has this heading."""
    start = next((index for index, line in enumerate(lines) if heading.match(line)), None)
    if start is None:
        return lines
    end = next(
        (index for index in range(start, len(lines)) if _ends_list(lines[start], lines[index])), len(lines)
    )
    return [*lines[:start], *_join_rows(lines[start:end], last_word, row), *lines[end:]]


def _ends_list(heading: str, line: str) -> bool:
    """Return whether a line is blank, a command, or part of another kind of output."""
    own = FORMS.match(heading)
    other = FORMS.match(line)
    is_other_kind = own and other and own.lastgroup != other.lastgroup
    return bool(not line.strip("`~ ") or shell_command(line) or is_other_kind)


def _join_rows(table: list[str], last_word: str, row: re.Pattern[str]) -> list[str]:
    width = max(map(len, table))
    heading_fits = table[0].endswith(last_word)
    if heading_fits and width == len(table[0]):
        return table
    joined = table[:1]
    for line in table[1:]:
        if (
            line == table[0]
            or row.match(line)
            or _PROSE.search(line)
            or (heading_fits and len(joined[-1]) < NEAR_EDGE * width)
        ):
            joined.append(line)
        else:
            joined[-1] = joined[-1].ljust(math.ceil(len(joined[-1]) / width) * width) + line
    return joined


def _join_long_lines(lines: list[str]) -> list[str]:
    """Join the lines of traces and flows whose end is on a later line."""
    if not any(map(_is_unfinished, lines)):
        return lines
    lines = dedent("\n".join(lines)).split("\n")
    width, wrapped_at_edge = _wrap_width(lines)
    joined: list[str] = []
    remaining = deque(lines)
    while remaining:
        line = remaining.popleft()
        if _UNDERLINE.match(line) and joined and joined[-1].strip():
            line = _take_underline(joined[-1], remaining)
        elif _is_unfinished(line) and (pieces := _continuation(line, remaining, width)):
            line = _join_pieces([line, *(remaining.popleft() for _ in pieces)], width, wrapped_at_edge)
        joined.append(line)
    return joined


def _wrap_width(lines: Sequence[str]) -> tuple[int, bool]:
    """Return the width at which lines were wrapped, and whether a window did it, as opposed to an editor.

    A window wraps exactly at its edge; an editor wraps between words.
    """
    lengths = [len(line) for line in lines if _is_unfinished(line)] or [0]
    width = max(lengths)
    near_edge = [length for length in lengths if length >= NEAR_EDGE * width]
    return width, near_edge.count(width) > len(near_edge) / 2


def _take_underline(header: str, remaining: deque[str]) -> str:
    """Remove the rest of a wrapped underline from ``remaining``, and return the whole underline of a header."""
    while remaining and _UNDERLINE.match(remaining[0]):
        remaining.popleft()
    indent = len(header) - len(header.lstrip())
    return " " * indent + "-" * (len(header) - indent)


def _continuation(first: str, following: Iterable[str], width: int) -> list[str]:
    """Return the lines that continue an unfinished one. There are none if it was cut off and not wrapped."""
    kind = _kind_of(first)
    pieces: list[str] = []
    tail = first
    for line in following:
        if _has_end(tail, kind) or not _continues(kind, pieces[-1] if pieces else first, line, width):
            break
        pieces.append(line)
        tail = tail[-_TAIL:] + line
    return pieces if kind not in _ENDS or _has_end(tail, kind) else []


def _continues(kind: str, previous: str, line: str, width: int) -> bool:
    """Return whether ``line`` can be the next piece of a line of this kind."""
    if not _can_be_rest(line):
        return False
    if kind == "packet":
        return not line.endswith((";", "{"))
    if kind == "switch":
        was_wrapped = NEAR_EDGE * width <= len(previous) <= MAX_WIDTH or previous.endswith(":")
        return was_wrapped and not _is_complete(line) and not _PROSE.search(line)
    return True


def _can_be_rest(line: str) -> bool:
    """Return whether a line is neither empty, nor indented, nor the start of a known line."""
    return bool(line) and not line.startswith("  ") and not _LONG.match(line) and not _NEW_LINE.match(line)


def _join_pieces(pieces: list[str], width: int, wrapped_at_edge: bool) -> str:
    """Join pieces as a window wrapped them, which can split a word, or else with a space between them."""
    padded = "".join([piece.ljust(width) for piece in pieces[:-1]] + pieces[-1:])
    spaced = " ".join([pieces[0], *(piece.strip() for piece in pieces[1:])])
    if not wrapped_at_edge or pieces[0].strip() == "#" or _TIGHT_OPERATOR.search(padded):
        return spaced
    return padded if _TABLE_END.search(padded) or not _TABLE_END.search(spaced) else spaced


@lru_cache(16384)
def _kind_of(line: str) -> str:
    """Return the key in _LONG_STARTS for a line, or ""."""
    start = _LONG.match(line)
    return (start and start.lastgroup) or ""


def _is_unfinished(line: str) -> bool:
    kind = _kind_of(line)
    return bool(kind) and not _has_end(line, kind)


def _has_end(line: str, kind: str) -> bool:
    return kind in _ENDS and _ENDS[kind].search("".join(line[-_TAIL:].split())) is not None
