"""Lay out the list of problems on the Status screen: every title, and as many details as there is room for."""

from __future__ import annotations

from collections.abc import Sequence

from rich.cells import cell_len

from ko_tui.backend.model.finding import Finding, is_consequence
from ko_tui.render.finding import finding_parts
from ko_tui.render.folding import wrapped
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import BLANK, Line, Piece, padded
from ko_tui.render.status.problems import ListedProblem
from ko_tui.render.status.signs import fitted, is_problem, sign
from ko_tui.render.status.times import clock_time
from ko_tui.util.escaping import one_line


def entry_blocks(entries: Sequence[ListedProblem], width: int, height: int) -> list[list[Line]]:
    """Return the lines of each entry. The first entries get the spare rows of ``height`` for their details."""
    spare = max(height - len(entries), int(height > 1))  # the worst problem always shows its cause
    details = [_detail_rows(entry.check, width) for entry in entries[: max(0, height)]]
    detail_height = sum(len(rows) for parts in details for rows in parts)
    has_room_for_gaps = detail_height + len(entries) - 1 <= spare
    blocks = [[_title(entry, width)] for entry in entries]
    for block, parts in zip(blocks, details, strict=False):
        shown = _shortened(parts, max(0, spare), width)
        spare -= len(shown)
        block += shown
        if has_room_for_gaps and block is not blocks[-1]:
            block.append(BLANK)
    return blocks


def _title(entry: ListedProblem, width: int) -> Line:
    onset: Piece = (f" {clock_time(entry.since)}  " if entry.since else " ", "dim")
    title: Piece = (one_line(entry.check.title), "strong" if is_problem(entry.check.severity) else "")
    branch: Piece = (f"{glyphs().corner} " if is_consequence(entry.check) else "", "dim")
    return fitted([branch, sign(entry.check.severity), onset, title], width)


def _detail_rows(finding: Finding, width: int) -> list[list[Line]]:
    """Return the rows of each part of a finding."""
    parts: list[list[Line]] = []
    for name, text in finding_parts(finding):
        label = f"  {padded(name, 8)}"
        indent = " " * cell_len(label)
        rows = wrapped(text, max(10, width - len(indent)))
        parts.append([[(indent if index else label, "dim"), (row, "")] for index, row in enumerate(rows)])
    return parts


def _shortened(parts: Sequence[Sequence[Line]], height: int, width: int) -> list[Line]:
    """Return at most ``height`` rows: one of each part, then more of the last parts, since the next step is last."""
    shown = parts[:height]
    if 1 < height < len(parts):
        shown = [*parts[: height - 1], parts[-1]]
    spare = height - len(shown)
    lines: list[Line] = []
    for rows in reversed(shown):
        kept = list(rows[: 1 + spare])
        spare -= len(kept) - 1
        if len(kept) < len(rows):
            # Overfill the last row with the start of the next, so that it ends with the mark for a cut.
            next_text, _ = rows[len(kept)][-1]
            kept[-1] = fitted([*kept[-1], (f" {next_text}".ljust(width), "")], width)
        lines = kept + lines
    return lines
