"""The columns of a table and their widths."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from rich.cells import cell_len

from ko_tui.render.lines import Tone
from ko_tui.texts.i18n import N_, tr
lazy from ko_tui.render.highlight import Syntax

OPTIONAL_RANK = 6  # columns of this rank or higher are hidden before a column of rank 0 is cut
ANSWER_SHARE = 0.38  # the share of the table width that an answer column gets before the others grow
MIN_WIDTH = 4
FEW_ROWS = 6  # up to this many rows have room to wrap on any screen


@dataclass(frozen=True, slots=True)
class Column[T]:
    """A column. ``text`` returns the cell of a row, and ``key`` its sort key (default: the text).

    ``least`` and ``most`` limit its width. When room is short, the column with the highest ``rank`` is hidden first."""

    title: str
    text: Callable[[T], str]
    tone: Callable[[T], Tone] | Tone = ""
    least: int = MIN_WIDTH
    most: int = 40
    rank: int = 0
    right: bool = False
    middle: bool = False  # cut in the middle, so that no two texts look the same
    key: Callable[[T], object] | None = None
    shown: Callable[[T], str] | None = None  # shorter than ``text``, which is what is searched and saved
    language: "Syntax" = "plain"  # whose syntax is highlighted
    is_id: bool = False  # random characters, which the filter ignores
    is_answer: bool = False  # the main content of the table: it takes the spare width, and may wrap
    is_host: bool = False  # names of nodes: what all of them share is left out first

    def cell(self, row: T) -> str:
        return (self.shown or self.text)(row)


def node_column[T](text: Callable[[T], str], rank: int) -> Column[T]:
    """Return the column with the name of each row's node."""
    return Column(N_("NODE"), text, "dim", 14, 40, rank=rank, middle=True, is_host=True)


class TableLayout(NamedTuple):
    """A width for each column, 0 for those without room, and the spaces after each."""

    widths: tuple[int, ...] = ()
    gap: int = 1


def lay_out[T](columns: Sequence[Column[T]], rows: Sequence[T], width: int) -> TableLayout:
    """Return the layout of these rows in ``width`` cells.

    Columns are hidden by rank until the answer column has its share. The rest are narrowed to fit, and the answer
    column takes the remaining width.
    """
    longest = [_longest(column, rows) for column in columns]
    needs = {n: _full_width(column, longest[n]) for n, column in enumerate(columns) if longest[n]}
    least = {n: min(need, _min_width(columns[n], width)) for n, need in needs.items()}
    widths = _columns_that_fit(columns, needs, least, width)
    _shrink(columns, widths, _shrink_limits(columns, least), width)
    for number in (n for n in widths if columns[n].is_answer):
        widths[number] += max(0, min(_free_cells(widths, width), longest[number] - widths[number]))
    gap = _widen_gaps(columns, widths, least, width, wraps=len(rows) <= FEW_ROWS)
    return TableLayout(tuple(widths.get(n, 0) for n in range(len(columns))), gap)


def _longest[T](column: Column[T], rows: Sequence[T]) -> int:
    """Return the width of the longest cell; 0 if all are empty."""
    if not rows:
        return column.least
    lengths = (cells(column.cell(row)) for row in rows)
    if column.least == column.most:  # one cell with content is enough to keep the column
        return next(filter(None, lengths), 0)
    return max(lengths)


def _full_width[T](column: Column[T], longest: int) -> int:
    """Return the width in which nothing is cut. An answer keeps room for rows outside the sample."""
    reserved = column.least if column.is_answer else 0
    return min(column.most, max(longest, reserved, cell_len(tr(column.title)) + 1))


def _min_width[T](column: Column[T], width: int) -> int:
    return max(column.least, int(width * ANSWER_SHARE)) if column.is_answer else column.least


def _free_cells(widths: dict[int, int], width: int) -> int:
    return width - sum(widths.values()) - len(widths)


def _columns_that_fit[T](
    columns: Sequence[Column[T]], needs: dict[int, int], least: dict[int, int], width: int
) -> dict[int, int]:
    """Return the full width of each column that is not hidden, by its index."""
    widths = dict(needs)
    for number in sorted(needs, key=lambda n: -columns[n].rank):
        rank = columns[number].rank
        wanted = {n: needs[n] if rank >= OPTIONAL_RANK and not columns[n].rank else least[n] for n in widths}
        if rank == 0 or _free_cells(wanted, width) >= 0:
            break
        del widths[number]
    return widths


def _shrink_limits[T](columns: Sequence[Column[T]], least: dict[int, int]) -> dict[int, int]:
    """Return how narrow each column gets before an answer loses its share: names give up a sixth more."""
    if not any(column.is_answer for column in columns):
        return least
    names = {n: columns[n].least * 5 // 6 for n in least if columns[n].middle and not columns[n].rank}
    return least | names


def _shrink[T](
    columns: Sequence[Column[T]], widths: dict[int, int], least: dict[int, int], width: int
) -> None:
    """Narrow the columns until they fit: the answer to its share, those that can be hidden, then the widest."""

    def order(number: int) -> tuple[bool, bool, int]:
        column = columns[number]
        room = widths[number] - least[number]
        if room > 0:
            return column.is_answer, column.rank > 0, room + width
        return False, False, widths[number] - column.least

    while _free_cells(widths, width) < 0 and (wide := [n for n, size in widths.items() if size > MIN_WIDTH]):
        widths[max(wide, key=order)] -= 1


def _widen_gaps[T](
    columns: Sequence[Column[T]], widths: dict[int, int], least: dict[int, int], width: int, *, wraps: bool
) -> int:
    """Return the spaces between columns: two where there is room, which an answer that ``wraps`` makes."""
    missing = len(widths) - _free_cells(widths, width)
    if missing <= 0:
        return 2
    for number in widths:
        if wraps and columns[number].is_answer and widths[number] - missing >= least[number]:
            widths[number] -= missing
            return 2
    return 1


def cells(text: str) -> int:
    """Return the width of a text; quickly for ASCII, as there are many cells."""
    return len(text) if text.isascii() else cell_len(text)
