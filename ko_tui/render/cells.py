"""The rows of a table as lines: how a text that is too long for its column is cut or wrapped."""

from collections.abc import Collection, Iterator, Sequence
from itertools import count

from rich.cells import cell_len

from ko_tui.render.columns import Column, cells, lay_out
from ko_tui.render.folding import wrapped
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line, Piece, cut
from ko_tui.util.escaping import one_line
from ko_tui.util.prefixes import common_prefix
lazy from ko_tui.render.highlight import highlight


class CellWriter[T]:
    """Writes rows in the layout that a ``sample`` of them needs in ``width`` cells."""

    def __init__(
        self, columns: Sequence[Column[T]], sample: Sequence[T], width: int, *, max_gap: int = 2
    ) -> None:
        self.widths, gap = lay_out(columns, sample, width)
        self._gap = " " * min(gap, max_gap)
        self._shown = [(column, size) for column, size in zip(columns, self.widths, strict=True) if size]
        self._hosts = {
            column.title: short_hosts({column.cell(row) for row in sample}, size)
            for column, size in self._shown
            if column.is_host
        }
        self._cut_texts: dict[str, dict[str, str]] = {}  # column -> what is shown of a long text -> the text

    def header(self, titles: Sequence[str]) -> Line:
        """Return the line with the ``titles`` of all columns."""
        shown = (title for title, width in zip(titles, self.widths, strict=True) if width)
        return [
            (_fit(title, width, column.right) + self._gap, "head")
            for title, (column, width) in zip(shown, self._shown, strict=True)
        ]

    def height(self, row: T) -> int:
        """Return the number of lines that a row needs when its cells wrap."""
        return max(
            (len(_wrap(column, self._text(column, row), size)) for column, size in self._shown), default=1
        )

    def lines(self, row: T, height: int = 1) -> list[Line]:
        """Return a row in ``height`` lines."""
        lines: list[list[Piece]] = [[] for _ in range(height)]
        for column, width in self._shown:
            texts = self._texts(column, row, width, height)
            for line, text in zip(lines, texts, strict=True):
                line += self._pieces(column, row, text, width)
        return [*lines]

    def columns(self, row: T) -> list[Line]:
        """Return each visible column of a row in one line."""
        return [
            self._pieces(column, row, self._texts(column, row, size, 1)[0], size)
            for column, size in self._shown
        ]

    def _text(self, column: Column[T], row: T) -> str:
        text = column.cell(row)
        return one_line(self._hosts[column.title].get(text, text) if column.is_host else text)

    def _texts(self, column: Column[T], row: T, width: int, height: int) -> list[str]:
        """Return a text for each line of a cell; the last line gets the remainder."""
        text = self._text(column, row)
        texts = _wrap(column, text, width) if height > 1 else [text]
        texts[height - 1 :] = [" ".join(texts[height - 1 :])]
        if column.middle and cells(texts[-1]) > width:
            seen = self._cut_texts.setdefault(column.title, {})
            texts[-1] = next(
                short for short in _cuts(texts[-1], width) if seen.setdefault(short, text) == text
            )
        return texts + [""] * (height - len(texts))

    def _pieces(self, column: Column[T], row: T, text: str, width: int) -> list[Piece]:
        if column.language == "plain":
            cell = _fit(text, width, column.right) + self._gap
            if not callable(column.tone):
                return [(cell, column.tone)]
            words = cell.rstrip()  # a cursor in reverse video would show the colour of the spaces
            return [(words, column.tone(row)), (cell[len(words) :], "")]
        text = cut(text[: width + 1], width)
        return [*highlight(text, column.language), (" " * (width - cell_len(text)) + self._gap, "")]


def _fit(text: str, width: int, right: bool) -> str:
    text = cut(text, width)
    gap = " " * (width - cell_len(text))
    return gap + text if right else text + gap


def _cuts(text: str, width: int) -> Iterator[str]:
    """Yield different abbreviations of a long text: the usual one first, and numbered ones last."""
    sign = glyphs().ellipsis
    room = width - cell_len(sign)
    if text.startswith(sign) and "-" in text[-room - 1 : -1]:  # a host name without its common prefix
        yield sign + text[-room - 1 :].partition("-")[2]
    yield cut(text, width, middle=True)
    yield cut(text, width)
    for start in range(len(text) - room, 0, -1):
        yield sign + text[start : start + room]
    for number in count(2):
        yield f"{cut(text, width - len(str(number)) - 1)}~{number}"


def short_hosts(names: Collection[str], width: int) -> dict[str, str]:
    """Return a short form of each host name: first without the common domain, then without the common prefix.

    Shortening stops once the longest fits ``width``: ``kube-ovn-worker2`` -> ``…worker2``.
    """
    short = {name: name for name in names if name}
    domains = {name.partition(".")[2] for name in short}
    if max(map(cells, short), default=0) > width and len(domains) == 1:
        short = {name: name.partition(".")[0] for name in short}
    if max(map(cells, short.values()), default=0) <= width:
        return short
    start = common_prefix(short.values()).rfind("-") + 1
    return {name: glyphs().ellipsis + text[start:] if start else text for name, text in short.items()}


def _wrap[T](column: Column[T], text: str, width: int) -> list[str]:
    """Return the lines of a cell that may wrap. Only the answer is broken within a word: a name is cut instead."""
    if cells(text) <= width:
        return [text]
    if column.is_answer or all(cells(word) <= width for word in text.split()):
        return wrapped(text, width)
    return [text]


def share_rows(needs: Sequence[int], available: int) -> list[int]:
    """Return a height for each row: one line each, then the spare lines go round-robin to rows that need more."""
    heights = [1] * len(needs)
    requests = sorted(
        (line, row) for row, need in enumerate(needs) for line in range(1, min(need, available))
    )
    for _, row in requests[: max(0, available - len(needs))]:
        heights[row] += 1
    return heights
