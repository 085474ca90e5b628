"""Lines of text as (text, tone) pieces, and the parts that many views share.

A tone names the role of a text, and the theme gives it a colour. A tone is never the only sign of a meaning.
"""

from collections.abc import Iterable, Sequence
from itertools import chain, repeat
from typing import Literal

from rich.cells import cell_len, set_cell_size

from ko_tui.render.glyphs import ASCII_SIGNS, adapt_glyphs, glyphs
from ko_tui.texts.i18n import Phrase, abbreviate, tr
from ko_tui.util.escaping import one_line, visible

Tone = Literal[
    "",
    "dim",
    "name",
    "good",
    "bad",
    "drop",
    "warn",
    "accent",
    "head",
    "strong",
    "match",
    "code",
    "change",
    "marked",
    "cursor",
]
Piece = tuple[str, Tone]
Line = Sequence[Piece]


def with_unknown(text: str, unknown: int, count: int) -> str:
    """Return a result such as ``3 of 9 can connect`` with the number of unknown cases: ``, 2 not checked``."""
    if unknown and unknown == count:
        return tr("{count:,} not checked", count=count)
    return tr("{text}, {unknown:,} not checked", text=text, unknown=unknown) if unknown else text


def plain(line: Line) -> str:
    """Return the text of a line without its tones."""
    return "".join(text for text, _ in line)


def without_line_breaks(line: Line) -> Line:
    """Return a line with its line breaks escaped. They come from values, which must not start a line of their own."""
    return [(text.replace("\n", "\\n") if "\n" in text else text, tone) for text, tone in line]


def split_phrases(line: Line) -> list[Line]:
    """Split a line at the line breaks of its phrases. Those are from a template, and never from a value."""
    parts: list[list[Piece]] = [[]]
    for text, tone in line:
        first, *more = text_rows(text)
        parts[-1].append((first, tone))
        parts += [[(rest, tone)] for rest in more]
    return [*parts]


def text_rows(text: str) -> list[str]:
    """Return the lines of a phrase, or any other text as one line."""
    return text.split("\n") if "\n" in text and isinstance(text, Phrase) else [text]


BLANK: Line = [("", "")]


def text_lines(*texts: str, tone: Tone = "", indent: str = "") -> list[Line]:
    """Return a line for each text that is not empty."""
    return [[(f"{indent}{visible(tr(row))}", tone)] for text in texts if text for row in text_rows(text)]


def spaced(lines: Iterable[Line], *heading: Piece) -> list[Line]:
    """Return an empty line, the ``heading`` and the lines; nothing if there are no lines."""
    below = list(lines)
    return [BLANK, *([heading] if heading else ()), *below] if below else []


def section(title: str, lines: Iterable[Line], *more: Piece) -> list[Line]:
    """Return :func:`spaced` lines below a title, with ``more`` beside it."""
    return spaced(lines, (title, "head"), *more)


def warnings(texts: Iterable[str], indent: str = " ") -> list[Line]:
    """Return a line with a warning sign for each text."""
    return [[(f"{indent}{glyphs().warn} {visible(tr(text))}", "warn")] for text in texts]


def points(texts: Iterable[str], indent: str = " ") -> list[Line]:
    """Return a bulleted list."""
    return [[(f"{indent}{glyphs().bullet} ", "dim"), (visible(tr(text)), "")] for text in texts]


def padded(text: str, width: int) -> str:
    """Return a text padded with spaces to ``width`` cells. A Chinese character takes two cells."""
    return text + " " * (width - cell_len(text))


def table_lines(
    headings: Sequence[str],
    rows: Iterable[Sequence[str]],
    *,
    right: int = 0,
    gap: int = 2,
    tones: Iterable[Tone] = repeat(""),
) -> list[Line]:
    """Return a table whose columns are as wide as their widest cell.

    ``right`` is the number of leading columns that are right-aligned, or True for all. ``tones`` has one for each row.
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
    return abbreviate(list(map(visible, names)), most)


def in_ascii(line: Line) -> Line:
    """Return a line with the ASCII form of each sign."""
    return [(text.translate(ASCII_SIGNS), tone) for text, tone in line]


def cut(text: str, width: int, *, middle: bool = False) -> str:
    """Return at most ``width`` cells of a text, with an ellipsis at the end or in the ``middle``."""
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


def cut_line(line: Line, width: int) -> Line:
    """Return at most ``width`` cells of a line, with a mark where it was cut."""
    if cell_len(plain(line)) <= width:
        return line
    rest = cut(plain(line), max(0, width))
    pieces: list[Piece] = []
    for text, tone in line:
        if not rest.startswith(text):
            return [*pieces, (rest, tone)]
        pieces.append((text, tone))
        rest = rest.removeprefix(text)
    return pieces


def sized_line(line: Line, width: int) -> Line:
    """Return a line that is cut or padded to ``width`` cells."""
    line = cut_line([(adapt_glyphs(one_line(text)), tone) for text, tone in line], width)
    return [*line, (" " * (width - cell_len(plain(line))), "")]


def short_count(count: int) -> str:
    """Return a count in at most four cells, rounded down: ``999``, ``12k``, ``340M``."""
    steps = min((len(str(count)) - 1) // 3, 6)
    return f"{count // 1000**steps}{' kMGTPE'[steps]}".rstrip()
