"""Print what a renderer returns on standard output."""

import os
import sys
from collections.abc import Iterable

from ko_tui.cli.messages import detail, note
from ko_tui.render.page import Block, Note, Unfolded, Verbatim
from ko_tui.texts.i18n import tr
from ko_tui.util.escaping import visible
lazy from ko_tui.render.folding import folded
lazy from ko_tui.render.glyphs import plain_terminal
lazy from ko_tui.render.lines import Line, Tone, in_ascii, plain, without_line_breaks

STYLES: dict[Tone, str] = {
    "dim": "2",
    "name": "36",
    "good": "32",
    "bad": "1;31",
    "drop": "1;33",
    "warn": "33",
    "accent": "35",
    "head": "1;34",
    "strong": "1",
    "match": "7",
    "change": "36",
}
"""The SGR parameters (ECMA-48) of each tone. Every terminal with colours supports them."""
MIN_COLUMNS = 40  # no table fits in fewer


def terminal_size() -> tuple[int, int]:
    """Return the columns and rows of the terminal; 0 and 0 if another program reads the output.

    COLUMNS sets the width of such output. A terminal's own size wins, because a shell may have exported a stale value.
    """
    if not sys.stdout.isatty():
        columns = os.environ.get("COLUMNS", "")
        return int(columns) if columns.isdecimal() and int(columns) >= MIN_COLUMNS else 0, 0
    size = os.get_terminal_size(sys.stdout.fileno())
    return size.columns, size.lines


def print_blocks(blocks: Iterable[Block], *, fold: bool = True, max_rows: int = 0) -> None:
    """Print the blocks of a renderer. ``max_rows`` limits each run of plain lines; 0 for no limit."""
    lines: list[Line] = []
    for block in blocks:
        if isinstance(block, Unfolded | Verbatim | Note):
            print_lines(lines, fold=fold, max_rows=max_rows)
            lines = []
            _print_block(block)
        else:
            lines.append(block)
    print_lines(lines, fold=fold, max_rows=max_rows)


def _print_block(block: Unfolded | Verbatim | Note) -> None:
    match block:
        case Unfolded(lines):
            print_lines(list(lines), fold=False)
        case Verbatim(text):
            sys.stdout.write(visible(text) if sys.stdout.isatty() else text)
        case Note(text, bare):
            sys.stdout.flush()
            (detail if bare else note)(text)


def print_lines(lines: list[Line], *, fold: bool = True, max_rows: int = 0) -> None:
    """Print lines, folded if the output is a terminal. Beyond ``max_rows``, the last row counts the others."""
    if not lines:
        return
    is_utf = "utf" in (sys.stdout.encoding or "").lower()
    if not is_utf or (sys.stdout.isatty() and plain_terminal(os.environ)):
        lines = list(map(in_ascii, lines))
    lines = list(map(without_line_breaks, lines))
    rows = folded(lines, terminal_size()[0] if fold else 0)
    as_text = _with_colours if _uses_colours() else plain
    sys.stdout.write("".join(f"{as_text(row).rstrip()}\n" for row in _limited(rows, max_rows)))


def _limited(rows: list[Line], max_rows: int) -> list[Line]:
    if not 0 < max_rows < len(rows):
        return rows
    more = tr(
        "{count} more lines. Enlarge the terminal, or run ko-tui status.", count=len(rows) - max_rows + 1
    )
    return [*rows[: max_rows - 1], [(f"... {more}", "dim")]]


def _uses_colours() -> bool:
    if os.environ.get("NO_COLOR") or os.environ.get("TERM") == "dumb":
        return False
    return sys.stdout.isatty() or bool(os.environ.get("FORCE_COLOR"))


def _with_colours(row: Line) -> str:
    return "".join(
        f"\x1b[{STYLES[tone]}m{text}\x1b[0m" if text.strip() and tone in STYLES else text
        for text, tone in row
    )
