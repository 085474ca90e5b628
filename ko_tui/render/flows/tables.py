"""The cards of a rule and of a table, and what the pipeline browser needs to know about their flows."""

from collections.abc import Sequence
from typing import Protocol

from rich.cells import cell_len

from ko_tui.backend.model.flows.owners import FlowOwners
from ko_tui.backend.model.flows.pipeline import RuleTable
from ko_tui.ovn.explain.catalogue import meaning_of, section_text
from ko_tui.ovn.output.dump_flows import Traffic
from ko_tui.render.flows.clauses import ClauseLines, Clauses
from ko_tui.render.flows.rows import FlowSource, RuleRow
from ko_tui.render.folding import MIN_TEXT_WIDTH
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line, padded, text_lines
from ko_tui.render.trace.stage_card import LABEL_CELLS, CardEntry, joined_rows
from ko_tui.texts.i18n import tr

Card = dict[str, Sequence[Line]]  # the items beside each label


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

    def source(self, rule: R, /) -> FlowSource:
        """Return the text of the flow that the card of a rule shows."""

    def example(self, table: RuleTable[R], /) -> R | None:
        """Return the rule that shows best what a table does; None if it only passes packets on."""

    def heading(self, rule: R, /) -> Sequence[str]:
        """Return the parts of the title of its card, its priority first."""

    def card(self, rule: R, /) -> Card:
        """Return its details, the flow first."""

    def drops(self, rule: R, /) -> bool:
        """Return whether it drops or rejects its packets, itself or by its verdict."""


def _meaning(row: RuleRow) -> Clauses:
    return Clauses(f"{row.when} → {row.action}")


def rule_card[R](renderer: RuleRenderer[R], rule: R, stage: str) -> Card:
    """Return all that is known about a rule, and about its table."""
    return {
        tr("Rule"): _meaning(renderer.row(rule)),
        **renderer.card(rule),
        **table_card(stage),
        tr("Flows"): text_lines(*renderer.heading(rule)[1:], tone="dim"),
    }


def table_card(stage: str, example: RuleRow | None = None, *, with_pitfall: bool = True) -> Card:
    """Return what a table does, why it exists, an ``example`` of its rules, and the notes on it."""
    shown: Card = {tr("Example"): _meaning(example)} if example else {}
    meaning = meaning_of("stages", stage)
    if meaning is None:
        return {tr("Table"): text_lines(section_text("oftables", stage) or ""), **shown}
    return {
        tr("Table"): text_lines(meaning.summary),
        tr("Why"): text_lines(meaning.why),
        **shown,
        "Kube-OVN": text_lines(meaning.kube_ovn),
        tr("Pitfall"): text_lines(meaning.trouble if with_pitfall else ""),
    }


def card_lines(card: Card, width: int) -> list[Line]:
    """Return all entries of a card."""
    return [line for label, items in card.items() for line in _entry_lines(label, items, width)]


def _entry_lines(label: str, items: Sequence[Line], width: int) -> list[Line]:
    if not isinstance(items, Clauses):
        return joined_rows([CardEntry(label, items)], width)
    text = ClauseLines(max(MIN_TEXT_WIDTH, width - LABEL_CELLS), indent=0)
    text.add(items)
    return [
        [(padded("" if index else label, LABEL_CELLS), "dim"), *line] for index, line in enumerate(text.lines)
    ]


def whole_entries(card: Card, width: int, height: int) -> tuple[list[Line], list[str]]:
    """Return the whole items of a card that fit in this size, and the labels of the entries that lack any."""
    lines: list[Line] = []
    omitted = []
    for label, items in card.items():
        room = height - len(lines)
        rows = _entry_lines(label, items, width) if room else items
        if len(rows) > room:
            omitted.append(label)
            rows = _first_items(label, items, width, room)
        lines += rows
    return lines, omitted


def _first_items(label: str, items: Sequence[Line], width: int, height: int) -> list[Line]:
    """Return the first items of an entry in ``height`` lines. A part of a match or of its actions would mislead."""
    lines: list[Line] = []
    for count in range(1, len(items) if height and not isinstance(items, Clauses) else 0):
        more = _entry_lines(label, items[:count], width)
        if len(more) > height:
            break
        lines = more
    return lines


def fitted_title(parts: Sequence[str], width: int) -> str:
    """Return the first part of a title, and as many of the next as fit in ``width`` cells."""
    titles = (dotted(*parts[:count]) for count in range(len(parts), 1, -1))
    return next((title for title in titles if cell_len(title) <= width), dotted(*parts[:1]))


def dotted(*parts: str) -> str:
    """Return the distinct parts of a title with a dot between them."""
    return f" {glyphs().dot} ".join(tr(part) for part in dict.fromkeys(parts) if part)
