"""Join the lines of a tool's output that a window or an editor has wrapped."""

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
    "header": any_of(r" *(?:(?:ingress|egress|multicast)\(dp=|ct_\w+\()"),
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
    "header": any_of(r"[);/{]$"),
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
_TABLE_END = regex(r", priority \d+, uuid [0-9a-f]{8}$")
_TIGHT_OPERATOR = regex(r"(?:==|&&|\|\|)[^ =&|]|[^ =&|!<>](?:==|&&|\|\|)")  # OVN puts spaces around them.
_UNDERLINE = regex(r"^ *-{4,}$")
NEAR_EDGE = 0.7  # An editor wraps after at least this share of the width.
MAX_WIDTH = 400  # columns of a window
_TAIL = 80  # characters that are searched for the end of a line


def _is_complete(line: str) -> bool:
    """Return whether a line makes sense by itself: a row of a list, a command, or a remark."""
    return bool(FORMS.match(line) or NOISE.match(line) or shell_command(line))


def unwrap(lines: list[str]) -> list[str]:
    """Return the lines of traces and flows as the tool printed them. Lines that were not wrapped stay as they are."""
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
