"""Print what ``render/`` made on the terminal."""

from __future__ import annotations

import os
import sys
from collections.abc import Callable, Iterable
from itertools import groupby
from typing import TYPE_CHECKING, cast

from ko_tui.cli.messages import detail, note
from ko_tui.i18n import tr
from ko_tui.render.page import Block, Note, Unfolded, Verbatim
from ko_tui.util.escaping import json_text, visible

if TYPE_CHECKING:
    from ko_tui.ovn.explain.model import ExplainedTrace
    from ko_tui.render.lines import Line, Tone


STYLES: dict[Tone, str] = {
    "dim": "2", "name": "36", "good": "32", "bad": "1;31", "warn": "33", "accent": "35", "head": "1;34", "strong": "1",
    "match": "7", "change": "36",
}  # fmt: skip
"""Tone -> parameters of SGR (ECMA-48), which every terminal with colours has."""
WIDE = 160  # columns to lay out for where standard output is no terminal
UNFOLDED = 1000  # columns of sentences there: another program searches them line by line


def terminal_size() -> tuple[int, int]:
    """Columns and rows of the terminal; 0, 0 where another program reads the output.

    The terminal itself is asked: COLUMNS and LINES may be those that a shell has exported.
    """
    return tuple(os.get_terminal_size(sys.stdout.fileno())) if sys.stdout.isatty() else (0, 0)  # type: ignore[return-value]


def layout_width() -> int:
    """Columns that tables and pictures may take."""
    return terminal_size()[0] or WIDE


def print_blocks(blocks: Iterable[Block], *, max_rows: int = 0) -> None:
    """Print what a renderer returns. ``max_rows`` limits each run of plain lines; 0 for no limit."""
    for is_special, run in groupby(blocks, lambda block: isinstance(block, Unfolded | Verbatim | Note)):
        if not is_special:
            print_lines(cast("Iterable[Line]", run), rows=max_rows)
            continue
        for block in run:
            match block:
                case Unfolded(lines):
                    print_lines(lines, fold=False)
                case Verbatim(text):
                    print_tool_output(text)
                case Note(text, bare):
                    sys.stdout.flush()
                    (detail if bare else note)(text)


def print_lines(lines: Iterable[Line], *, fold: bool = True, rows: int = 0) -> None:
    """Print lines folded to the terminal; whole where another program reads them, or without ``fold``.

    ``rows`` is the most to print, 0 for all; a last row then counts the others.
    """
    from ko_tui.render.lines import (  # loads rich, which JSON does without
        folded,
        in_ascii,
        plain,
        plain_terminal,
    )

    terminal = sys.stdout.isatty()
    if "utf" not in (sys.stdout.encoding or "").lower() or (terminal and plain_terminal(os.environ)):
        lines = map(in_ascii, lines)
    shown = folded(lines, terminal_size()[0] if fold else 0)
    if 0 < rows < len(shown):
        more = tr(
            "{count} more lines. Enlarge the terminal, or run ko-tui status.", count=len(shown) - rows + 1
        )
        shown[rows - 1 :] = [[(f"... {more}", "dim")]]
    coloured = (terminal or os.environ.get("FORCE_COLOR")) and not os.environ.get("NO_COLOR")
    as_text = _coloured if coloured and os.environ.get("TERM") != "dumb" else plain
    sys.stdout.write("".join(f"{as_text(row).rstrip()}\n" for row in shown))


def _coloured(row: Line) -> str:
    return "".join(
        f"\x1b[{STYLES[tone]}m{piece}\x1b[0m" if piece.strip() and tone in STYLES else piece
        for piece, tone in row
    )


def exit_status(answers: Iterable[bool | None]) -> int:
    """Return 0 when every answer is yes, 1 when one is no, else 3: one is not known."""
    states = set(answers)
    return 1 if False in states else 3 if None in states else 0


def print_result(as_json: bool, value: Callable[[], object], lines: Callable[[], Iterable[Line]]) -> None:
    """Print a result as JSON or as lines, whichever was asked for."""
    if as_json:
        print_json(value())
    else:
        print_lines(lines())


def print_json(value: object) -> None:
    """Print a value as indented JSON."""
    sys.stdout.write(json_text(value, indent=2) + "\n")


def print_tool_output(text: str) -> None:
    """Print what a tool printed: to a terminal with control characters shown, else as it is."""
    sys.stdout.write(visible(text) if sys.stdout.isatty() else text)


def print_comparison(packets: tuple[str, str], a: ExplainedTrace, b: ExplainedTrace, *, as_json: bool) -> int:
    """Print where two traces diverge. Return the exit status: 0 the same path, 1 different paths."""
    from ko_tui.backend.query import to_json
    from ko_tui.ovn.explain.comparison import compare
    from ko_tui.render.trace.comparison import comparison_lines

    compared = compare(a, b)
    print_result(
        as_json,
        lambda: {"a": packets[0], "b": packets[1], **to_json(compared)},
        lambda: comparison_lines(compared, packets),
    )
    return 0 if compared.same else 1
