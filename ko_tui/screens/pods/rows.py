"""The lines of the Pods table, and the sentence below it."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from itertools import accumulate, takewhile
from typing import TYPE_CHECKING

from rich.cells import cell_len

from ko_tui.backend.commands.pod_states.row_state import CELL_TITLES
from ko_tui.render.cells import CellWriter
from ko_tui.render.endpoint import state_piece
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line, Piece, Tone, cut, cut_line, padded, plain
from ko_tui.screens.pods.columns import cell_of
from ko_tui.screens.pods.groups import PodGroup
from ko_tui.texts.i18n import tr

if TYPE_CHECKING:
    from ko_tui.backend.access.cluster.endpoints import Endpoint
    from ko_tui.backend.commands.pod_states.cells import PodCells

MARGIN = 2  # cells for the sign of a row
MIN_CAUSE = 12  # cells
MIN_LABEL = 20
_CELL_NAMES = {title: name for name, title in CELL_TITLES.items()}


class RowWriter:
    """``widths`` has those of the visible columns with their gaps, by title."""

    def __init__(self, writer: CellWriter[Endpoint], widths: Mapping[str, int]) -> None:
        self._writer = writer
        self._widths = widths
        self.cell_names = [_CELL_NAMES[title] for title in widths if title in _CELL_NAMES]
        self._leading = list(takewhile(lambda title: title not in _CELL_NAMES, widths))
        self._trailing = list(widths)[len(self._leading) :]
        self._span = list(takewhile(_CELL_NAMES.__contains__, self._trailing))

    def cell_at(self, x: int) -> str:
        """Return the key of the cell at a position; "" for another column."""
        ends = zip(self._widths, accumulate(self._widths.values()), strict=True)
        return next((_CELL_NAMES.get(title, "") for title, end in ends if x < MARGIN + end), "")

    def header(self, titles: Mapping[str, str], selected: str) -> Line:
        """Return the headings, with that of the selected cell marked."""
        line: list[Piece] = [(" " * MARGIN, "")]
        for title, width in self._widths.items():
            tone: Tone = "match" if _CELL_NAMES.get(title) == selected else "head"
            indent = " " if title in _CELL_NAMES and titles[title] == titles[title].lstrip("^v") else ""
            line += _filled([(indent, ""), (titles[title], tone)], width)
        return line

    def row(self, end: Endpoint, state: PodCells | None, selected: str) -> Line:
        """Return a row. Without cells, it has a note in their place."""
        columns = dict(zip(self._widths, self._writer.columns(end), strict=True))
        for name in self.cell_names:
            width = self._widths[CELL_TITLES[name]]
            text, tone = cell_of(state, name)
            piece = (cut(text, width - 2, middle=True), tone)  # the end has the number of policies
            columns[CELL_TITLES[name]] = _cell(piece, width, is_selected=name == selected)
        if self._span and not (state and state.cells):
            width = sum(self._widths[title] for title in self._span)
            columns |= dict.fromkeys(self._span, ())
            columns[self._span[0]] = _cell(self._note(end, state), width, is_selected=bool(selected))
        text, tone = state_piece(state.state) if state and state.is_marked else ("", "")
        return [(padded(text[:1], MARGIN), tone), *(piece for pieces in columns.values() for piece in pieces)]

    def _note(self, end: Endpoint, state: PodCells | None) -> Piece:
        if state and state.state.severity not in ("ok", "skipped"):
            return state_piece(state.state)
        if end.kind == "service":
            address = () if "IP" in self._widths else end.ips[:1]
            return " ".join([*address, *(port.partition(" ")[0] for port in end.ports)]), "dim"
        if end.phase not in ("Running", "Ready", ""):
            return end.phase, "dim"
        return tr("host network") if end.host_network else "", "dim"

    def group(self, group: PodGroup) -> Line:
        """Return the line of a group: its name, facts and cause, and the sum of each cell."""
        width = MARGIN + sum(self._widths[title] for title in self._leading)
        if width < MIN_LABEL:
            return _label(group, sum(self._widths.values()))
        line = _filled(_label(group, width), width)
        for title in self._trailing:
            line += _filled(
                [(" ", ""), group.sums.get(_CELL_NAMES.get(title, ""), ("", ""))], self._widths[title]
            )
        return line


def _filled(line: Line, width: int) -> list[Piece]:
    shown = cut_line(line, width)
    return [*shown, (" " * (width - cell_len(plain(shown))), "")]


def _cell(piece: Piece, width: int, *, is_selected: bool) -> Line:
    left, right = "[]" if is_selected else "  "
    return _filled([(left, ""), (cut(piece[0], width - 2), piece[1]), (right, "")], width)


def _label(group: PodGroup, width: int) -> Line:
    sign = glyphs().open if group.is_open else glyphs().closed
    indent = " " if group.kind == "Subnet" and group.key[0] else ""
    line: list[Piece] = [
        (f"{indent}{sign if group.members else ' '} ", "dim"),
        (group.title, "head" if group.children else "strong"),
    ]
    cause, tone = group.cause
    for text, fact_tone in group.facts(brief=True):
        if cell_len(f"{plain(line)}  {text}") <= width:
            line.append((f"  {text}", fact_tone))
    room = width - cell_len(plain(line)) - 2
    if cause and room > 0:
        line.append((f"  {cut(cause, room) if room >= MIN_CAUSE else cause[0]}", tone))
    return line


def cell_sentence(state: PodCells, cell: str) -> Line:
    """Return the title of a cell, and the reason for its outcome."""
    from ko_tui.render import pod_cells  # not before the first paint

    return [(f"{tr(CELL_TITLES[cell])}  ", "dim"), *pod_cells.cell_sentence(state.cells[cell])]


def group_sentence(group: PodGroup, cell: str) -> Line:
    """Return the counts of the selected cell, or else the facts and the cause of a group."""
    from ko_tui.render.pod_cells import sum_sentence  # as above

    return sum_sentence(group.cells[cell]) if cell else _spaced([*group.facts(brief=False), group.cause])


def _spaced(pieces: Sequence[Piece]) -> Line:
    return [(f"{text}  ", tone) for text, tone in pieces if text]
