"""The tables of the pipeline browser, and what it needs to know about their flows."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import starmap
from typing import Any, Protocol

from msgspec.structs import replace
from rich.cells import cell_len

from ko_tui.backend.model.flows.owners import FlowOwners
from ko_tui.backend.model.flows.pipeline import RuleTable
from ko_tui.ovn.explain.catalogue import meaning_of, purpose_parts, section_text
from ko_tui.ovn.output.dump_flows import Traffic
from ko_tui.render.flows.rows import RuleRow
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line, Piece, cut, padded, plain, short_count, text_lines
from ko_tui.render.trace.rail import table_name
from ko_tui.render.trace.stage_card import CardEntry, joined_rows, squeezed
from ko_tui.texts.i18n import tr

Card = dict[str, Sequence[Line]]  # the items beside each label

NAME_CELLS = 15
MIN_STAGE_CELLS = 12  # from which OVN's name of a table is shown beside ours


class RuleRenderer[R](Protocol):
    """Describes the rules of one language: logical flows or OpenFlow."""

    owners: FlowOwners

    @property
    def is_counted(self) -> bool:
        """Whether the counters of the flows were read."""

    def traffic(self, rules: Sequence[R], /) -> Traffic | None:
        """Return the packets of some rules together; None if they have no counter."""

    def uuids(self, rules: Sequence[R], /) -> list[str]:
        """Return the first digits of the UUIDs of their logical flows."""

    def row(self, rule: R, /) -> RuleRow:
        """Return the row of a rule."""

    def heading(self, rule: R, /) -> str:
        """Return the title of its card."""

    def card(self, rule: R, /) -> Card:
        """Return its details, the flow first."""

    def drops(self, rule: R, /) -> bool:
        """Return whether it drops or rejects its packets, itself or by its verdict."""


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
        (f"{table.number:>2}", "dim"),
        (glyphs().filled if table.taken else " ", "accent"),
        (padded(cut(name, room), room), "dim" if table.is_idle else ""),
        (stage, "dim"),
        *counts,
    ]


def _counter(table: RuleTable[Any], name: str) -> Piece:
    count = getattr(table, name)
    text = short_count(count) if count or (count == 0 and name == "packets") else ""
    if name == "drops":
        return f"{text:>6}", "drop"
    return f"{text:>5}", "" if count else "dim"


def counter_headings(counters: Sequence[str], width: int) -> Line:
    """Return the line above tables that show "packets", "drops" or both."""
    titles = " ".join(tr("DROPS") if name == "drops" else tr("PACKETS") for name in counters)
    return [(" " * (width - cell_len(titles)) + titles, "dim")]


def table_card(stage: str, *, with_pitfall: bool = True) -> Card:
    """Return the purpose of a table, then the notes on it."""
    meaning = meaning_of("stages", stage)
    if meaning is None:
        return {tr("Table"): text_lines(section_text("oftables", stage) or "")}
    parts = purpose_parts(meaning if with_pitfall else replace(meaning, trouble=""))
    notes = [f"{label}{text}" for label, text in parts]
    return {
        tr("Table"): text_lines(meaning.summary),
        "": text_lines(*notes, tone="dim"),
    }


def card_lines(card: Card, width: int, height: int) -> list[Line]:
    """Return a card in the given size. An ellipsis marks that there is more."""
    return squeezed([joined_rows(starmap(CardEntry, card.items()), width)], width, height)


def dotted(*parts: str) -> str:
    """Return the distinct parts of a title with a dot between them."""
    return f" {glyphs().dot} ".join(tr(part) for part in dict.fromkeys(parts) if part)
