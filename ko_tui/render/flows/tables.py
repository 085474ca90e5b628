"""The tables of the pipeline browser, and what it needs to know about their flows."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Protocol, TypeVar

from rich.cells import cell_len

from ko_tui.backend.model.flows.owners import FlowOwners
from ko_tui.backend.model.flows.pipeline import RuleTable
from ko_tui.ovn.explain.catalogue import meaning_of, section_text
from ko_tui.ovn.output.dump_flows import Traffic
from ko_tui.render.flows.logical import purpose_lines
from ko_tui.render.flows.rows import RuleRow, TableRows
from ko_tui.render.folding import fold
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line, Piece, cut, padded, plain, short_count
from ko_tui.render.trace.rail import table_name
from ko_tui.texts.i18n import tr

R = TypeVar("R")

NAME_CELLS = 15
MIN_STAGE_CELLS = 12  # from which OVN's name of a table is shown beside ours
WHOLE_PURPOSE_FROM = 100  # cells


class RuleRenderer(Protocol[R]):
    """Describes the rules of one language: logical flows or OpenFlow."""

    owners: FlowOwners

    @property
    def is_counted(self) -> bool:
        """Whether the counters of the flows were read."""

    def traffic(self, rules: Sequence[R], /) -> Traffic | None:
        """Return the packets of some rules together; None if they have no counter."""

    def uuids(self, rules: Sequence[R], /) -> list[str]:
        """Return the first digits of the UUIDs of their logical flows."""

    def rows(self, table: RuleTable[R]) -> TableRows[R]:
        """Return the rows of a table."""

    def row(self, rule: R, /) -> RuleRow:
        """Return the row of a rule."""

    def heading(self, rule: R, /) -> str:
        """Return the title of its card."""

    def card(self, rule: R, width: int, height: int, marked: str, /) -> list[Line]:
        """Return its details in the given size. ``marked`` is one of its references."""

    def references(self, rule: R, /) -> Sequence[str]:
        """Return the registers, port groups and address sets that it uses."""


def table_row(table: RuleTable[Any], width: int, *, count_width: int, counters: Sequence[str] = ()) -> Line:
    """Return the number and name of a table, and its flows or ``counters``. A dot marks one that the packet passed."""
    counts: Line = [_counter(table, name) for name in counters] or [
        (f" {table.count:>{count_width},}", "dim")
    ]
    room = max(1, width - 3 - len(plain(counts)))
    name = table_name(table.stage)
    stage = ""
    if room > NAME_CELLS + MIN_STAGE_CELLS and name != table.stage:
        stage = padded(cut(f" {table.stage}", room - NAME_CELLS, middle=True), room - NAME_CELLS)
        room = NAME_CELLS
    return [
        (f"{'' if table.number is None else table.number:>2}", "dim"),
        (glyphs().filled if table.taken else " ", "accent"),
        (padded(cut(name, room), room), "dim" if table.is_idle else ""),
        (stage, "dim"),
        *counts,
    ]


def _counter(table: RuleTable[Any], name: str) -> Piece:
    count = getattr(table, name)
    text = short_count(count) if count or (count == 0 and name == "packets") else ""
    return (f"{text:>6}", "warn") if name == "drops" else (f"{text:>5}", "" if count else "dim")


def counter_headings(counters: Sequence[str], width: int) -> Line:
    """Return the line above tables that show "packets", "drops" or both."""
    titles = " ".join(tr("DROPS") if name == "drops" else tr("PACKETS") for name in counters)
    return [(" " * (width - cell_len(titles)) + titles, "dim")]


def table_details(stage: str, width: int, _height: int) -> list[Line]:
    """Return the explanation of a table in rows of at most ``width`` cells: all of it if they are wide."""
    meaning = meaning_of("stages", stage)
    parts = purpose_lines(stage)
    if purpose := section_text("oftables", stage):
        parts = [[(purpose, "")]]
    elif meaning is not None and width < WHOLE_PURPOSE_FROM:
        parts = [[(meaning.summary, "")], [(tr("Kube-OVN: "), "dim"), (meaning.kube_ovn, "")]]
    lines = [[(text.lstrip(" "), tone) for text, tone in part] for part in parts]
    return [row for line in lines for row in fold(line, width, hanging=0)]


def dotted(*parts: str) -> str:
    """Return the distinct parts of a title with a dot between them."""
    return f" {glyphs().dot} ".join(tr(part) for part in dict.fromkeys(parts) if part)
