"""Wrap long lines to a width, at spaces and between Chinese characters."""

import re
from collections.abc import Iterable, Iterator, Sequence
from functools import cache

from rich.cells import cell_len, chop_cells

from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line, Piece, plain
from ko_tui.util.regex import regex

# A row can end after any Chinese character, but its punctuation stays with it.
_FIRST_CHINESE = "\u3400"
_LAST_CHINESE = "\u9fff"
_OPENING = "（“《【"
_CLOSING = "，。、；：！？）”》】…"
_TOKEN = regex(r" +|[^ ]+")
_COLUMN = regex(r"\S {2,}(?=\S)")
_AFTER_COMMA = regex(r"(?<=,)")
_TABLE_GAPS = 3
_TABLE_SAMPLE = 50  # lines
FRAME = 4  # cells of a line that a panel and its scroll bar take
MIN_TEXT_WIDTH = 20  # cells that a folded line must have beside its indent


def folded(lines: Iterable[Line], width: int) -> list[Line]:
    """Return the lines wrapped to ``width`` cells; 0 leaves them as they are."""
    return [row for line in lines for row in (fold(line, width) if width > 0 else (line,))]


def fold(line: Line, width: int, *, hanging: int | None = None) -> Sequence[Line]:
    """Return one line wrapped to ``width`` cells. A word that is longer than a row is split, preferably at a comma.

    ``hanging`` is the indent of the later rows; by default it follows the columns of the line. If it is given, a word
    that must be split starts on the current row.
    """
    text = plain(line)
    if cell_len(text) <= width:
        return (line,)
    indent = _hanging_indent(text, width) if hanging is None else hanging
    rows: list[list[Piece]] = [[]]
    used = 0
    for word in _split_lists(_words(line), width - indent):
        size = sum(cell_len(token) for token, _ in word)
        fits_none = hanging is not None and size > width - indent
        if used + size > width and used > (indent if len(rows) > 1 else 0) and not fits_none:
            rows.append([(" " * indent, "")])
            used = indent
            if word[0][0].isspace():
                continue
        for token, tone in word:
            for number, part in enumerate(_chop(token, width - used, width - indent)):
                if number:
                    rows.append([(" " * indent, "")])
                    used = indent
                rows[-1].append((part, tone))
                used += cell_len(part)
    return rows


def with_ellipsis(row: Line, width: int) -> Line:
    """Return a row that ends in an ellipsis, without the last pieces if they leave it no room in ``width`` cells."""
    mark = f" {glyphs().ellipsis}"
    pieces = list(row)
    while pieces and cell_len(plain(pieces) + mark) > width:
        pieces.pop()
    return [*pieces, (mark, "dim")]


class WrappedRow(str):
    """One of several rows of the text ``whole``."""

    __slots__ = ("whole",)
    whole: str


def wrapped(text: str, width: int) -> list[str]:
    """Return a plain text wrapped without an indent. Its line breaks are kept."""
    return [row for part in text.split("\n") for row in _wrapped_rows(part, width)]


def _wrapped_rows(text: str, width: int) -> Sequence[str]:
    rows = [WrappedRow(plain(row).rstrip()) for row in fold([(text, "")], width, hanging=0)]
    for row in rows:
        row.whole = text
    return rows if len(rows) > 1 else [str(rows[0])]


def unwrapped(line: Line) -> str:
    """Return the text of a line; if it has a row of a wrapped text, all of that text."""
    return next((text.whole for text, _ in line if isinstance(text, WrappedRow)), plain(line))


def is_paragraph(line: Line) -> bool:
    """Return whether a line is prose: it has no indent and no columns."""
    text = plain(line)
    return not text.startswith(" ") and _COLUMN.search(text) is None


def is_table(lines: Sequence[Line]) -> bool:
    """Return whether a text begins with rows of many columns, which wrapping would make unreadable."""
    rows = [len(_COLUMN.findall(plain(line))) >= _TABLE_GAPS for line in lines[:_TABLE_SAMPLE]]
    return sum(rows) > len(rows) * 3 / 4


def _chop(text: str, first: int, rest: int) -> list[str]:
    """Split a text into parts: one of at most ``first`` cells, and others of at most ``rest``."""
    if cell_len(text) <= first:
        return [text]
    head = chop_cells(text, first)[0] if first > 1 else ""
    return [head, *chop_cells(text[len(head) :], max(2, rest))]


def _hanging_indent(text: str, width: int) -> int:
    """Return the indent of the later rows: that of the last column in the left half, else two more cells."""
    indent = len(text) - len(text.lstrip(" "))
    limit = min(width // 2, width - MIN_TEXT_WIDTH)
    starts = (column.end() for column in _COLUMN.finditer(text, indent))
    return max((start for start in starts if start <= limit), default=min(indent + 2, width // 2))


@cache
def _chinese_token() -> re.Pattern[str]:
    """Return the pattern for Chinese text. It takes 10 ms to compile, so that is done on first use."""
    character = f"{_FIRST_CHINESE}-{_LAST_CHINESE}"
    return re.compile(
        rf" +|[{_OPENING}]*[{character}][{_CLOSING}]*|(?:[^ {character}{_OPENING}]|[{_OPENING}](?![{character}]))+"
    )


def _is_chinese(character: str) -> bool:
    return _FIRST_CHINESE <= character <= _LAST_CHINESE


def _words(line: Line) -> list[list[Piece]]:
    """Split a line into runs of spaces, Chinese characters, and words. A word can have several tones."""
    words: list[list[Piece]] = []
    for text, tone in line:
        pattern = _TOKEN if max(text, default="") < _FIRST_CHINESE else _chinese_token()
        for token in pattern.findall(text):
            if words and not _can_break_between(words[-1][-1][0], token):
                words[-1].append((token, tone))
            else:
                words.append([(token, tone)])
    return words


def _split_lists(words: Iterable[list[Piece]], cells: int) -> Iterator[list[Piece]]:
    """Yield the words. One that is wider than ``cells`` is split after its commas."""
    for word in words:
        if cell_len(plain(word)) <= cells:
            yield word
            continue
        parts: list[list[Piece]] = [[]]
        for token, tone in word:
            for part in filter(None, _AFTER_COMMA.split(token)):
                parts[-1].append((part, tone))
                if part.endswith(","):
                    parts.append([])
        yield from filter(None, parts)


def _can_break_between(before: str, token: str) -> bool:
    """Return whether a row can end between two tokens."""
    if " " in (before[-1], token[0]):
        return True
    if token[0] in _CLOSING:
        return False
    return _is_chinese(before[-1]) or before[-1] in _CLOSING or _is_chinese(token.lstrip(_OPENING)[:1])


def packed(parts: Iterable[Line], width: int, gap: str = "  ") -> list[Line]:
    """Return parts side by side, in as few rows as possible. Only one that is wider than a row is wrapped."""
    rows: list[Line] = []
    for part in parts:
        if rows and cell_len(plain([*rows[-1], *part])) + len(gap) <= width:
            rows[-1] = [*rows[-1], (gap, ""), *part]
        else:
            rows += fold(part, width)
    return rows
