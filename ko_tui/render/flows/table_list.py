"""The list of the tables of a datapath or a node, in groups by what they do."""

from collections.abc import Callable, Iterator, Sequence
from itertools import groupby
from typing import Any, NamedTuple

from rich.cells import cell_len

from ko_tui.backend.model.flows.pipeline import RuleTable
from ko_tui.ovn.explain.catalogue import meaning_of
from ko_tui.render.flows.tables import dotted
from ko_tui.render.glyphs import adapt_glyphs, glyphs
from ko_tui.render.lines import Line, Piece, cut, padded, short_count
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.escaping import one_line

_NUMBER_CELLS = 3
_SECTIONS = {
    "ingress": N_("INGRESS"),
    "egress": N_("EGRESS"),
    "node": N_("NODE"),
    "ls_in": N_("SWITCH INGRESS"),
    "ls_out": N_("SWITCH EGRESS"),
    "lr_in": N_("ROUTER INGRESS"),
    "lr_out": N_("ROUTER EGRESS"),
    "output": N_("OUTPUT AND LOOKUPS"),
}


class TableGroup(NamedTuple):
    """The heading above some tables: their pipeline, and what they do if that is known."""

    section: str
    purpose: str

    def line(self, width: int) -> Line:
        section = tr(_SECTIONS[self.section])
        text = adapt_glyphs(f"{dotted(section, self.purpose)} ")
        return [(text, "head"), (glyphs().line * (width - cell_len(text)), "dim")]


def grouped_tables(
    tables: Sequence[RuleTable[Any]], *, by_purpose: bool
) -> Iterator[TableGroup | RuleTable[Any]]:
    """Yield the tables in their order, with a heading before each pipeline, or before each purpose in it."""
    for section, of_section in groupby(tables, key=lambda table: table.pipeline):
        for purpose, group in groupby(of_section, key=lambda table: _purpose(table) if by_purpose else ""):
            yield TableGroup(section, purpose)
            yield from group


def _purpose(table: RuleTable[Any]) -> str:
    meaning = meaning_of("stages", table.stage)
    return meaning.group if meaning else ""


class _Column(NamedTuple):
    title: str
    cell: Callable[[RuleTable[Any]], Piece]
    is_count: bool = True


def _name(table: RuleTable[Any]) -> Piece:
    return one_line(table.stage), "dim" if table.is_idle else "name"


def _title(table: RuleTable[Any]) -> Piece:
    meaning = meaning_of("stages", table.stage)
    return meaning.title if meaning else "", "dim" if table.is_idle else ""


def _packets(table: RuleTable[Any]) -> Piece:
    return "" if table.packets is None else short_count(table.packets), "" if table.packets else "dim"


_NAME = _Column(N_("TABLE"), _name, is_count=False)
_TITLE = _Column(N_("PURPOSE"), _title, is_count=False)
_FLOWS = _Column(N_("FLOWS"), lambda table: (f"{table.count:,}", "dim"))
_PACKETS = _Column(N_("PACKETS"), _packets)
_DROPS = _Column(N_("DROPS"), lambda table: (short_count(table.drops) if table.drops else "", "drop"))


class TableColumns:
    """The columns of some tables that fit in ``width`` cells. One without room is left out, and none is cut."""

    def __init__(self, tables: Sequence[RuleTable[Any]], width: int) -> None:
        needs = {
            column: max(cell_len(tr(column.title)), longest) + 1
            for column in (_NAME, _TITLE, _FLOWS, _PACKETS, _DROPS)
            if (longest := max((cell_len(column.cell(table)[0]) for table in tables), default=0))
        }
        room = width - _NUMBER_CELLS - 1
        optional = (_FLOWS, _TITLE) if _PACKETS in needs else (_TITLE, _FLOWS)
        for column in optional:
            if sum(needs.values()) > room:
                needs.pop(column, None)
        spare = room - sum(needs.values())
        gap = min(2, spare // len(needs)) if spare > 0 and needs else 0
        self._widths = {column: need + gap for column, need in needs.items()}
        if needs:
            last_text = _TITLE if _TITLE in needs else _NAME
            self._widths[last_text] = max(1, self._widths[last_text] + spare - gap * len(needs))

    def heading(self) -> Line:
        titles = (self._fitted(column, tr(column.title)) for column in self._widths)
        return [(" " * (_NUMBER_CELLS + 1) + "".join(titles), "dim")]

    def row(self, table: RuleTable[Any]) -> Line:
        """Return the row of a table. A dot marks one that the traced packet passed."""
        cells = ((column, *column.cell(table)) for column in self._widths)
        return [
            (f"{table.number:>{_NUMBER_CELLS}}", "dim"),
            (glyphs().filled if table.taken else " ", "accent"),
            *((self._fitted(column, text), tone) for column, text, tone in cells),
        ]

    def _fitted(self, column: _Column, text: str) -> str:
        width = self._widths[column]
        return " " * (width - cell_len(text)) + text if column.is_count else padded(cut(text, width), width)
