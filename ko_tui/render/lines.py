"""Tones: what a piece of text is, as a name; themes give them colours. Never the only sign of a meaning."""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Mapping, Sequence
from functools import cache
from itertools import chain, repeat
from typing import Literal, NamedTuple

from rich.cells import cell_len, chop_cells, set_cell_size

from ko_tui.i18n import tr
from ko_tui.util.escaping import one_line, visible
from ko_tui.util.regex import regex

Tone = Literal[
    "", "dim", "name", "good", "bad", "warn", "accent", "head", "strong", "match", "code", "change", "marked"
]
Piece = tuple[str, Tone]
Line = Sequence[Piece]


def with_unknown(text: str, unknown: int, count: int) -> str:
    """Return a result such as ``3 of 9 can connect`` with what is not known of the ``count``: ``, 2 unknown``."""
    if unknown and unknown == count:
        return tr("unknown for all {count:,}", count=count)
    return tr("{text}, {unknown:,} unknown", text=text, unknown=unknown) if unknown else text


def plain(line: Line) -> str:
    """The text of a line alone."""
    return "".join(text for text, _ in line)


# -- Parts that many views have --


BLANK: Line = [("", "")]


def text_lines(*texts: str, tone: Tone = "", indent: str = "") -> list[Line]:
    """A line for each text that is not empty."""
    return [[(f"{indent}{visible(tr(text))}", tone)] for text in texts if text]


def spaced(lines: Iterable[Line], *heading: Piece) -> list[Line]:
    """Lines after an empty one and their ``heading``; nothing when there are none."""
    below = list(lines)
    return [BLANK, *([heading] if heading else ()), *below] if below else []


def section(title: str, lines: Iterable[Line], *more: Piece) -> list[Line]:
    """Lines below a title (and ``more`` beside it), after an empty line; nothing when there are none."""
    return spaced(lines, (title, "head"), *more)


def warnings(texts: Iterable[str], indent: str = " ") -> list[Line]:
    """Each text after the sign of a warning."""
    return [[(f"{indent}{glyphs().warn} {visible(tr(text))}", "warn")] for text in texts]


def points(texts: Iterable[str], indent: str = " ") -> list[Line]:
    """A list with a point before each text."""
    return [[(f"{indent}{glyphs().bullet} ", "dim"), (visible(tr(text)), "")] for text in texts]


# -- Columns on a terminal: a Chinese character takes two cells --


def padded(text: str, width: int) -> str:
    """A text with spaces behind it up to ``width`` cells."""
    return text + " " * (width - cell_len(text))


def table_lines(
    headings: Sequence[str],
    rows: Iterable[Sequence[str]],
    *,
    right: int = 0,
    gap: int = 2,
    tones: Iterable[Tone] = repeat(""),
) -> list[Line]:
    """Cells in columns as wide as their widest, below their headings.

    ``right`` aligns them at the right, or the first so many; ``tones`` are those of the rows.
    """
    table = [list(headings), *(list(map(one_line, row)) for row in rows)]
    widths = [max(map(cell_len, column)) for column in zip(*table, strict=True)]

    def joined(cells: Sequence[str]) -> str:
        shown = []
        for number, (cell, width) in enumerate(zip(cells, widths, strict=True)):
            room = " " * (width - cell_len(cell))
            shown.append(room + cell if right is True or number < right else cell + room)
        return (" " * gap).join(shown).rstrip()

    return [[(joined(row), tone)] for row, tone in zip(table, chain(["head"], tones), strict=False)]  # type: ignore[list-item]


def named(names: Sequence[str], most: int) -> str:
    """Return the first names, and how many more there are."""
    shown = visible(", ".join(names[:most]))
    more = len(names) - most
    return tr("{names} and {count:,} more", names=shown, count=more) if more > 0 else shown


# -- Long lines folded to a width: at spaces and between Chinese characters --


# a row may end after each of them, but for the punctuation that belongs to it
_FIRST = "\u3400"
_LAST = "\u9fff"
_OPENING = "（“《【"
_CLOSING = "，。、；：！？）”》】…"
_TOKEN = regex(r" +|[^ ]+")
_COLUMN = regex(r"\S {2,}(?=\S)")
FRAME = 4  # cells of a line that a panel and its scroll bar take
LEAST = 20  # cells that a folded line must have beside its indent


def folded(lines: Iterable[Line], width: int) -> list[Line]:
    """Every line in rows of at most ``width`` cells; 0 leaves them as they are."""
    return [row for line in lines for row in (fold(line, width) if width > 0 else (line,))]


def fold(line: Line, width: int, *, hanging: int | None = None) -> Sequence[Line]:
    """One line in rows. Tones stay with their words; a word that is longer than a row is cut hard.

    The rows that follow are set in by ``hanging``, or by what the line looks like; with it a word that no row has
    room for begins where it stands.
    """
    text = plain(line)
    if cell_len(text) <= width:
        return (line,)
    indent = _hanging(text, width) if hanging is None else hanging
    rows: list[list[Piece]] = [[]]
    used = 0
    for word in _words(line):
        size = sum(cell_len(t) for t, _ in word)
        fits_none = hanging is not None and size > width - indent
        if used + size > width and used > (indent if len(rows) > 1 else 0) and not fits_none:
            rows.append([(" " * indent, "")])
            used = indent
            if word[0][0].isspace():
                continue
        for t, tone in word:
            for number, part in enumerate(_chopped(t, width - used, width - indent)):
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


def wrapped(text: str, width: int) -> list[str]:
    """A text in rows, every one from the edge on; what is between its line ends is folded by itself."""
    return [plain(row).rstrip() for part in text.split("\n") for row in fold([(part, "")], width, hanging=0)]


def is_paragraph(line: Line) -> bool:
    """Whether a line is a text from the edge on: no point of a list, and without columns."""
    text = plain(line)
    return not text.startswith(" ") and _COLUMN.search(text) is None


def _chopped(text: str, first: int, rest: int) -> list[str]:
    """The text itself when it has room, else parts: the first may be shorter than the others."""
    if cell_len(text) <= first:
        return [text]
    head = chop_cells(text, first)[0] if first > 1 else ""
    return [head, *chop_cells(text[len(head) :], max(2, rest))]


def _hanging(text: str, width: int) -> int:
    """Where the following rows begin: below the second column when there is one, else a little further in."""
    indent = len(text) - len(text.lstrip(" "))
    column = _COLUMN.search(text, indent)
    if column is not None and column.end() <= width // 2 and width - column.end() >= LEAST:
        return column.end()
    return min(indent + 2, width // 2)


@cache
def _chinese_token() -> re.Pattern[str]:
    """Compile what takes 10 ms, for so large a set of characters, only where a Chinese text is folded."""
    character = f"{_FIRST}-{_LAST}"
    return re.compile(
        rf" +|[{_OPENING}]*[{character}][{_CLOSING}]*|(?:[^ {character}{_OPENING}]|[{_OPENING}](?![{character}]))+"
    )


def _is_chinese(character: str) -> bool:
    return _FIRST <= character <= _LAST


def _words(line: Line) -> list[list[Piece]]:
    """Runs of spaces, Chinese characters, and words whose pieces may differ in tone."""
    words: list[list[Piece]] = []
    for text, tone in line:
        pattern = _TOKEN if max(text, default="") < _FIRST else _chinese_token()
        for token in pattern.findall(text):
            if words and not _parted(words[-1][-1][0], token):
                words[-1].append((token, tone))
            else:
                words.append([(token, tone)])
    return words


def _parted(before: str, token: str) -> bool:
    """Whether a row may end between the two."""
    if " " in (before[-1], token[0]):
        return True
    if token[0] in _CLOSING:
        return False
    return _is_chinese(before[-1]) or before[-1] in _CLOSING or _is_chinese(token.lstrip(_OPENING)[:1])


# -- Signs and lines drawn on the screen, with an ASCII form for terminals that have no others --


class Glyphs(NamedTuple):
    """One-cell signs (``arrow`` and ``ellipsis`` may be wider in ASCII)."""

    ok: str = "✔"
    bad: str = "✖"
    warn: str = "▲"
    unknown: str = "?"
    changed: str = "∆"
    dot: str = "·"
    arrow: str = "→"
    left: str = "←"
    filled: str = "●"
    hollow: str = "○"
    dashed: str = "╎"
    crumb: str = "›"
    open: str = "▾"
    closed: str = "▸"
    bullet: str = "•"
    square: str = "■"
    diamond: str = "◆"
    line: str = "─"
    down: str = "│"
    joint: str = "┬"
    corner: str = "└"
    tee: str = "├"
    tee_left: str = "┥"
    box_tl: str = "┌"
    box_tr: str = "┐"
    box_bl: str = "└"
    box_br: str = "┘"
    heavy: str = "━"
    head: str = "▶"
    ellipsis: str = "…"
    spark: str = "▁▂▃▄▅▆▇█"


UNICODE = Glyphs()
ASCII = Glyphs(
    square="o", diamond="#",
    ok="+", bad="X", warn="!", unknown="?", changed="*", dot="-", arrow="->", crumb=">", open="v", closed=">",
    bullet="*", line="-", down="|", joint="+", corner="`", tee="|", tee_left="|", box_tl="+", box_tr="+", box_bl="+",
    left="<-", filled="@", hollow="o", dashed=":",
    box_br="+", heavy="=", head=">", ellipsis="..", spark="_.-=+*#@",
)  # fmt: skip
_ASCII_SIGNS = str.maketrans(
    {
        sign: plain_sign
        for signs, plain_signs in zip(UNICODE, ASCII, strict=True)
        for sign, plain_sign in (
            zip(signs, plain_signs, strict=True) if len(signs) > 1 else [(signs, plain_signs)]
        )
    }
    | {"↑": "Up", "↓": "Down"}
)
_in_use = UNICODE


def glyphs() -> Glyphs:
    """The set in use."""
    return _in_use


def use_glyphs(wanted: str, environment: Mapping[str, str] | None = None) -> Glyphs:
    """Choose ``unicode``, ``ascii`` or ``auto``: by TERM and the locale."""
    global _in_use
    env = os.environ if environment is None else environment
    if wanted == "auto":
        wanted = "ascii" if plain_terminal(env) else "unicode"
    _in_use = ASCII if wanted == "ascii" else UNICODE
    return _in_use


def in_use(text: str) -> str:
    """Return the text with the signs of the set in use."""
    return text if _in_use is UNICODE or text.isascii() else text.translate(_ASCII_SIGNS)


def in_ascii(line: Line) -> Line:
    """The same line with the ASCII form of each sign."""
    return [(text.translate(_ASCII_SIGNS), tone) for text, tone in line]


def shows_signs(terminal: str) -> bool:
    """Whether the fonts of a terminal (its TERM) have the signs."""
    return terminal not in ("linux", "vt100", "vt102", "vt220", "dumb", "ansi")


def plain_terminal(env: Mapping[str, str]) -> bool:
    """Return whether a terminal shows ASCII only, by its TERM and the locale."""
    if not shows_signs(env.get("TERM", "")):
        return True
    locale = env.get("LC_ALL") or env.get("LC_CTYPE") or env.get("LANG") or ""
    return "utf" not in locale.lower()


def cut(text: str, width: int, *, middle: bool = False) -> str:
    """At most ``width`` cells of one line, with a mark where something was left out."""
    if cell_len(text) <= width:
        return text
    mark = glyphs().ellipsis
    room = max(0, width - len(mark))
    if not middle:
        return set_cell_size(text, room) + mark if room else set_cell_size(text, width)
    tail = room // 2
    end = text[-tail:] if tail else ""
    while cell_len(end) > tail:
        end = end[1:]
    return set_cell_size(text, room - cell_len(end)) + mark + end
