"""The path of a trace for the shell and for files: the rows of the screen, with nothing cut."""

from collections.abc import Callable, Iterator, Sequence
from functools import partial

from ko_tui.backend.paths.connection.rows import WholePath
from ko_tui.ovn.explain.model import ExplainedStage, ExplainedTrace, Weight
from ko_tui.ovn.explain.trace.rail import RailRow, make_rail
from ko_tui.render.folding import fold
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line, plain, section
from ko_tui.render.trace.rail import CARD_INDENT, UNCUT, indented, row_line, text_column
from ko_tui.render.trace.stage_card import printed_card
from ko_tui.render.trace.steps import step_lines
from ko_tui.render.trace.verdict import note_lines, verdict_line
from ko_tui.render.trace.whole_path import path_line, path_title
from ko_tui.texts.i18n import tr
lazy from ko_tui.backend.paths.connection.model import Connection

MAX_CELLS = 120  # of a row that is not cut
_GAP = " " * 30  # before the right part of an uncut row; no column is as wide


def path_lines(result: Connection, width: int, *, is_verbose: bool = False) -> list[Line]:
    """Return the stages that decide, each with its registers; if ``is_verbose``, all of them with their cards."""
    path = WholePath(result)
    if not path.stages:
        return list(step_lines(result.explained.steps))
    if is_verbose:
        rows = path.rows(Weight.IDLE, is_unfolded=True)
    else:
        rows = path.rows(Weight.MAJOR, {path.deciding_stage()}, merges_checks=False)
    draw = partial(path_line, path, keys={}, registers=not is_verbose)
    return section(path_title(path, rows), _lines(rows, draw, width, path.stages if is_verbose else ()))


def explained_trace_lines(explained: ExplainedTrace, width: int) -> list[Line]:
    """Return the verdict, notes and stages of a trace that was read from a text."""
    rail = make_rail(explained)
    stages = _lines(rail.rows(Weight.IDLE), partial(row_line, rail, registers=False), width, rail.stages)
    return [verdict_line(explained), *note_lines(explained), *section(tr("Stages"), stages)]


def _lines(
    rows: Sequence[RailRow],
    draw: Callable[[RailRow, int], Line],
    width: int,
    stages: Sequence[ExplainedStage],
) -> Iterator[Line]:
    """Yield each row, in several lines if one would cut it. If ``stages`` are given, their cards follow them."""
    cells = min(width, MAX_CELLS)
    for row in rows:
        line = draw(row, cells)
        whole = draw(row, UNCUT)
        if plain(line).split() == plain(whole).split():
            yield line
        else:
            yield from _uncut_lines(whole, text_column(width) if row.kind in ("stage", "step") else 2, width)
        if stages and row.kind == "stage":
            yield from indented(printed_card(stages[row.stage], cells - CARD_INDENT))


def _uncut_lines(row: Line, indent: int, width: int) -> Iterator[Line]:
    """Yield a row that is folded to ``width`` cells. Its registers or its place follow on a line of their own."""
    gap = next((index + 1 for index, (text, _) in enumerate(row) if text.endswith(_GAP)), len(row))
    first, *others = fold(
        [*row[: gap - 1], (row[gap - 1][0].rstrip(), row[gap - 1][1])], width, hanging=indent
    )
    if right := " ".join(plain(row[gap:]).split()):
        others += fold([(" " * indent, ""), (right, "dim")], width, hanging=indent)
    yield first
    yield from ([(glyphs().down.ljust(indent), "dim"), *other[1:]] for other in others)
