"""Render the cells of pods: the sign of each, its sentence, and their sum for a group."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence

from ko_tui.backend.commands.pod_states.cells import Cell, PodCells
from ko_tui.backend.model.outcome import Outcome
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line, Piece, short_count
from ko_tui.render.outcome import outcome_piece, outcome_sign
from ko_tui.texts.i18n import tr


def cell_piece(row: PodCells, name: str) -> Piece:
    """Return the sign of a cell. That of the policies has the name of the first."""
    cell = row.cells.get(name, Cell())
    sign, tone = outcome_sign(cell.outcome) if cell.outcome else (glyphs().dot, "dim")
    if cell.is_pending:
        return glyphs().ellipsis, "dim"
    if cell.outcome is Outcome.NOT_CHECKED and row.state.severity != "unknown":
        tone = "dim"  # no read has failed
    if name != "policy" or not cell.policies:
        return sign, tone
    more = f" +{len(cell.policies) - 1}" if cell.policies[1:] else ""
    first = cell.policies[0]
    label = first.kind if first.kind == "ACL" else first.name
    return (
        (f"{label}{more}", "") if cell.outcome in (None, Outcome.BLOCKED) else (f"{sign} {label}{more}", tone)
    )


def cell_rank(row: PodCells | None, name: str) -> int:
    """Return the sort key of a cell, the worst first."""
    outcome = row.cells[name].outcome if row and row.cells else None
    return outcome.rank if outcome else len(Outcome)


def cell_sentence(cell: Cell) -> Line:
    """Return the outcome of a cell with its reason."""
    if cell.is_pending:
        return [(f"{tr('checking connections')}{glyphs().ellipsis}", "dim")]
    if cell.outcome is None:
        return [(cell.text, "dim")]
    return [outcome_piece(cell.outcome), (f": {cell.text}" if cell.text else "", "")]


def legend(rows: Iterable[PodCells]) -> str:
    """Return the meaning of the signs that the rows have."""
    used = {cell.outcome for row in rows for cell in row.cells.values()}
    return "  ".join(outcome_piece(outcome)[0] for outcome in reversed(Outcome) if outcome in used)


def sum_piece(cells: Sequence[Cell]) -> Piece:
    """Return the worst outcome of some cells, and how many have it."""
    counts = _counts(cells)
    if any(cell.is_pending for cell in cells) and Outcome.FAILS not in counts:
        return glyphs().ellipsis, "dim"
    for outcome, count in counts.items():
        sign, tone = outcome_sign(outcome)
        if outcome.works:
            return sign, tone
        return f"{sign}{short_count(count)}" if count > 99 else f"{sign} {count}", tone
    return "", ""


def sum_sentence(cells: Sequence[Cell]) -> Line:
    """Return how many of some cells have each outcome."""
    named = ((outcome_piece(outcome), count) for outcome, count in _counts(cells).items())
    return [(f"{text}: {count:,}  ", tone) for (text, tone), count in named]


def _counts(cells: Sequence[Cell]) -> dict[Outcome, int]:
    counts = Counter(cell.outcome for cell in cells)
    return {outcome: counts[outcome] for outcome in Outcome if counts[outcome]}
