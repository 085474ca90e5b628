"""Lay out the list of problems on the Status screen: every title, and the selected problem whole."""

from __future__ import annotations

from collections.abc import Sequence

from rich.cells import cell_len

from ko_tui.backend.model.finding import NEW_SINCE, Finding, is_consequence
from ko_tui.render.finding import finding_parts
from ko_tui.render.folding import wrapped
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import BLANK, Line, Piece, cut_line, padded, plain
from ko_tui.render.status.problems import ListedProblem
from ko_tui.render.status.signs import sign
from ko_tui.render.status.times import clock_time
from ko_tui.texts.i18n import tr
from ko_tui.util.escaping import one_line

MAX_MEASURED = 10  # problems, of which the longest decides the height of the list


def entry_blocks(
    entries: Sequence[ListedProblem], width: int, height: int, selected: int = 0
) -> list[list[Line]]:
    """Return the lines of each entry. All are whole if they fit into ``height``; otherwise the ``selected`` one is."""
    if len(entries) <= height:
        blocks = [[*whole_entry(entry, width), BLANK] for entry in entries]
        if blocks and sum(map(len, blocks)) <= height + 1:
            return [*blocks[:-1], blocks[-1][:-1]]
    return [
        whole_entry(entry, width)
        if index == selected
        else [cut_line([*_prefix(entry), _title(entry)], width)]
        for index, entry in enumerate(entries)
    ]


def wanted_height(entries: Sequence[ListedProblem], width: int, screen_height: int) -> int:
    """Return a height for the list that does not change as the cursor moves."""
    longest = max((len(whole_entry(entry, width)) for entry in entries[:MAX_MEASURED]), default=1)
    return longest + min(len(entries[1:]), screen_height // 7)


def whole_entry(entry: ListedProblem, width: int) -> list[Line]:
    """Return the title and all details of a problem."""
    prefix = _prefix(entry)
    indent = " " * cell_len(plain(prefix))
    title, tone = _title(entry)
    first, *rest = wrapped(title, max(10, width - len(indent))) or [""]
    titles: list[Line] = [[*prefix, (first, tone)], *([(indent + row, tone)] for row in rest)]
    return titles + _detail_rows(entry.check, width)


def _prefix(entry: ListedProblem) -> Line:
    branch: Piece = (f"{glyphs().corner} " if is_consequence(entry.check) else "", "dim")
    onset: Piece = (f" {clock_time(entry.since)}  " if entry.since else " ", "dim")
    is_new = NEW_SINCE in entry.check.facts and not is_consequence(entry.check)
    return [branch, sign(entry.check.severity), (f" {tr('new')}" if is_new else "", "warn"), onset]


def _title(entry: ListedProblem) -> Piece:
    return one_line(entry.check.title), "strong"


def _detail_rows(finding: Finding, width: int) -> list[Line]:
    lines: list[Line] = []
    for name, text in finding_parts(finding):
        label = f"  {padded(name, 8)}"
        indent = " " * cell_len(label)
        rows = wrapped(text, max(10, width - len(indent)))
        lines += ([(indent if index else label, "dim"), (row, "")] for index, row in enumerate(rows))
    return lines
