"""Lay out the list of problems on the Status screen: every title, and as many details as fit."""

from __future__ import annotations

from collections.abc import Sequence

from rich.cells import cell_len

from ko_tui.backend.model.finding import NEW_SINCE, is_consequence
from ko_tui.render.finding import detail_lines
from ko_tui.render.folding import wrapped
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line, Piece, Tone, plain
from ko_tui.render.status.problems import ListedProblem
from ko_tui.render.status.signs import is_problem, sign
from ko_tui.render.status.times import clock_time
from ko_tui.texts.i18n import tr
from ko_tui.util.escaping import one_line

MIN_ROWS_BELOW = 4


def entry_blocks(
    entries: Sequence[ListedProblem], width: int, height: int, selected: int, rows_below: int
) -> list[list[Line]]:
    """Return the lines of each entry. The ``selected`` one has its details, and so have those that fit ``height``.

    The details of a problem leave room for the first of the ``rows_below``, and those of a note for all.
    """
    blocks = [_title_rows(entry, width) for entry in entries]
    room = height - sum(map(len, blocks))
    for index, entry in enumerate(entries):
        reserved = min(rows_below, MIN_ROWS_BELOW) if is_problem(entry.check.severity) else rows_below
        details = detail_lines(entry.check, width, indent=2) if room > reserved or index == selected else []
        if len(details) <= room - reserved or index == selected:
            blocks[index] += details
        room -= len(details)
    return blocks


def _title_rows(entry: ListedProblem, width: int) -> list[Line]:
    prefix = _prefix(entry)
    indent = " " * cell_len(plain(prefix))
    tone: Tone = "strong" if is_problem(entry.check.severity) else "dim"
    rows = wrapped(one_line(entry.check.title), max(10, width - len(indent)))
    return [[*([(indent, tone)] if index else prefix), (row, tone)] for index, row in enumerate(rows)]


def _prefix(entry: ListedProblem) -> Line:
    branch: Piece = (f"{glyphs().corner} " if is_consequence(entry.check) else "", "dim")
    onset: Piece = (f" {clock_time(entry.since)}  " if entry.since else " ", "dim")
    is_new = NEW_SINCE in entry.check.facts and not is_consequence(entry.check)
    return [branch, sign(entry.check.severity), (f" {tr('new')}" if is_new else "", "warn"), onset]
