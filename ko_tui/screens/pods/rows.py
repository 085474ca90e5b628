"""The lines of the Pods table, and the facts of a group."""

from collections.abc import Mapping, Sequence
from itertools import takewhile

from rich.cells import cell_len

from ko_tui.backend.commands.pod_states.cell_titles import CELL_TITLES
from ko_tui.render.cells import CellWriter
from ko_tui.render.endpoint import labelled, state_piece
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line, Piece, cut, cut_line, padded, plain
from ko_tui.screens.pods.columns import cell_of, phase_of
from ko_tui.screens.pods.groups import PodGroup
from ko_tui.texts.i18n import tr
lazy from ko_tui.backend.access.cluster.endpoints import Endpoint
lazy from ko_tui.backend.commands.pod_states.cells import PodCells
lazy from ko_tui.render.pod_cells import brief_state, sum_sentence

MARGIN = 2  # cells for the sign of a row
MIN_CAUSE = 12  # cells
MIN_LABEL = 20
_CELL_NAMES = {title: name for name, title in CELL_TITLES.items()}


class RowWriter:
    """``widths`` has those of the visible columns with their gaps, by title."""

    def __init__(self, writer: CellWriter[Endpoint], widths: Mapping[str, int]) -> None:
        self._writer = writer
        self._widths = widths
        self._cell_names = [_CELL_NAMES[title] for title in widths if title in _CELL_NAMES]
        self._leading = list(takewhile(lambda title: title not in _CELL_NAMES, widths))
        self._trailing = list(widths)[len(self._leading) :]

    @property
    def has_cells(self) -> bool:
        return bool(self._cell_names)

    def header(self, titles: Mapping[str, str]) -> Line:
        """Return the headings."""
        line: list[Piece] = [(" " * MARGIN, "")]
        for title, width in self._widths.items():
            line += _filled([(titles[title], "head")], width)
        return line

    def row(self, end: Endpoint, state: PodCells | None) -> Line:
        """Return a row, with the sign of its problem in the margin."""
        columns = dict(zip(self._widths, self._writer.columns(end), strict=True))
        for name in self._cell_names:
            width = self._widths[CELL_TITLES[name]]
            text, tone = cell_of(state, name)  # the end has the number of policies
            columns[CELL_TITLES[name]] = _filled([(cut(text, width - 1, middle=True), tone)], width)
        if width := self._widths.get("STATE", 0):
            columns["STATE"] = [*_filled([_state_in_words(end, state, width - 1)], width - 1), (" ", "")]
        text, tone = state_piece(state.state) if state and state.is_marked else ("", "")
        return [(padded(text[:1], MARGIN), tone), *(piece for pieces in columns.values() for piece in pieces)]

    def group(self, group: PodGroup) -> Line:
        """Return the line of a group: its name, facts and cause, and the sum of each cell."""
        width = MARGIN + sum(self._widths[title] for title in self._leading)
        if width < MIN_LABEL:
            return _label(group, sum(self._widths.values()))
        line = _filled(_label(group, width), width)
        for title in self._trailing:
            line += _filled([group.sums.get(_CELL_NAMES.get(title, ""), ("", ""))], self._widths[title])
        return line


def _filled(line: Line, width: int) -> list[Piece]:
    shown = cut_line(line, width)
    return [*shown, (" " * (width - cell_len(plain(shown))), "")]


def _state_in_words(end: Endpoint, state: PodCells | None, width: int) -> Piece:
    """Return what was found for an endpoint. Without a problem or a port to check, return what it is instead."""
    if state and (state.cells or state.state.severity not in ("ok", "skipped")):
        return brief_state(state, width, is_pod=end.kind not in ("service", "node"))
    if end.kind == "service":
        return " ".join(port.partition(" ")[0] for port in end.ports), "dim"
    if phase_of(end) not in ("Running", "Ready", ""):
        return phase_of(end), "dim"
    return tr("host network") if end.host_network else "", "dim"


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


def group_lines(group: PodGroup) -> list[Line]:
    """Return the facts and the cause of a group, and how many members have each outcome in each cell."""
    sums = ((CELL_TITLES[name], sum_sentence(cells)) for name, cells in group.cells.items())
    return [
        _spaced([*group.facts(brief=False), group.cause]),
        *(line for title, text in sums if text for line in labelled(tr(title), [text])),
    ]


def _spaced(pieces: Sequence[Piece]) -> Line:
    return [(f"{text}  ", tone) for text, tone in pieces if text]
