"""The selected stage of a trace on a card of a given size: its table, its match, and what it reads and sets."""

from collections.abc import Iterable, Iterator, Sequence
from itertools import chain, repeat
from typing import NamedTuple

from rich.cells import cell_len

from ko_tui.ovn.explain.catalogue import meaning_of
from ko_tui.ovn.explain.dataflow import OUTPORT, find_setter, replaces_outport, values_first, values_set
from ko_tui.ovn.explain.labels import object_label, port_label
from ko_tui.ovn.explain.model import Weight
from ko_tui.ovn.explain.objects import ObjectNames, owner_label
from ko_tui.ovn.explain.rules import rule_match
from ko_tui.render.flows.logical import priority_label
from ko_tui.render.folding import fold, packed, with_ellipsis
from ko_tui.render.glyphs import adapt_glyphs, glyphs
from ko_tui.render.highlight import highlight
from ko_tui.render.lines import Line, Piece, padded, plain, text_lines
from ko_tui.render.trace.packet import changed_fields
from ko_tui.texts.i18n import tr
from ko_tui.util.escaping import one_line
from ko_tui.util.regex import regex
lazy from ko_tui.ovn.explain.model import ExplainedStage, RegisterValue

LABEL_CELLS = 9
_AFTER_OPERATOR = regex(r"(?<=&&|\|\|) ")


class CardEntry(NamedTuple):
    """A label of a card, with the items beside it."""

    label: str
    items: Sequence[Line]
    is_sentence: bool = False  # its items are the parts of one text, and only a space separates them


class StageEntries(NamedTuple):
    """The entries of a traced stage, by what they are about. ``notes`` are on the table in general."""

    table: CardEntry
    flow: Sequence[CardEntry]
    reads: CardEntry
    writes: Sequence[CardEntry]
    notes: Sequence[CardEntry]


class _Columns(NamedTuple):
    """Labels beside their items, in rows of ``width`` cells."""

    width: int

    def listed(self, entry: CardEntry) -> list[Line]:
        """Return an entry with each item on a row of its own."""
        labels = chain([entry.label], repeat(""))
        items = packed(entry.items, self.width - LABEL_CELLS, " ") if entry.is_sentence else entry.items
        return [row for label, item in zip(labels, items, strict=False) for row in self._rows(label, item)]

    def joined(self, entry: CardEntry) -> list[Line]:
        """Return an entry with as many whole items on each row as fit."""
        if entry.is_sentence:
            return self.listed(entry)
        separator: Piece = (f" {glyphs().dot} ", "dim")
        rows: list[Line] = []
        for item in entry.items:
            if rows and cell_len(plain(both := [*rows[-1], separator, *item])) <= self.width - LABEL_CELLS:
                rows[-1] = both
            else:
                rows.append(item)
        return self.listed(CardEntry(entry.label, rows))

    def _rows(self, label: str, item: Line) -> Sequence[Line]:
        pieces: list[Piece] = [(adapt_glyphs(text), tone) for text, tone in item]
        return fold([(padded(label, LABEL_CELLS), "dim"), *pieces], self.width, hanging=LABEL_CELLS)


def joined_rows(entries: Iterable[CardEntry], width: int) -> list[Line]:
    """Return each entry with as many whole items on a row as fit."""
    return [row for entry in entries for row in _Columns(width).joined(entry)]


def listed_rows(entries: Iterable[CardEntry], width: int) -> list[Line]:
    """Return each entry with each item on a row of its own."""
    return [row for entry in entries for row in _Columns(width).listed(entry)]


def stage_title(stage: ExplainedStage) -> str:
    """Return ``ls_out_acl · receiver's ACLs · table 4``."""
    flow = stage.stage
    meaning = meaning_of("stages", flow.name)
    parts = (flow.name, meaning.title if meaning else "", tr("table {table}", table=flow.table))
    return f" {glyphs().dot} ".join(filter(None, parts))


def stage_entries(stages: Sequence[ExplainedStage], index: int, selected: str = "") -> StageEntries:
    """Return what a card can show of stage ``index``. The ``selected`` register or field is marked."""
    stage = stages[index]
    priority: Line = [(f" {priority_label(stage.stage.priority)}", "dim")]
    return StageEntries(
        table=_table_entry(stage),
        flow=[
            CardEntry(tr("Match"), [*match_parts(stage), priority], is_sentence=True),
            *_flow_entries(stage),
        ],
        reads=CardEntry(tr("Reads"), read_items(stages, index, selected)),
        writes=[
            CardEntry(tr("Sets"), [register_pieces(register, selected) for register in values_first(stage)]),
            CardEntry(tr("Packet"), changed_fields(stage, selected)),
        ],
        notes=list(table_notes(stage)),
    )


def printed_card(stage: ExplainedStage, width: int) -> list[Line]:
    """Return the table of a stage and what it sets. A stage that decides something also has its match and owner."""
    [purpose] = _table_entry(stage).items
    entries = [CardEntry(tr("Table"), [[(f"{one_line(stage.title)}: ", "dim"), *purpose]])]
    if stage.effect.weight is Weight.MAJOR:
        priority = text_lines(priority_label(stage.stage.priority), tone="dim", indent=f"{glyphs().dot} ")
        entries.append(CardEntry(tr("Match"), [*match_parts(stage), *priority], is_sentence=True))
        entries.append(CardEntry(tr("Note"), text_lines(*stage.assumptions, tone="dim")))
    entries.append(CardEntry(tr("Sets"), [register_pieces(register, "") for register in values_first(stage)]))
    entries += [CardEntry(tr("Packet"), changed_fields(stage)), owner_entry(stage)]
    return joined_rows(entries, width)


def brief_card(stages: Sequence[ExplainedStage], index: int, selected: str, width: int) -> list[Line]:
    """Return what the table of a stage does and the registers that it sets, in few rows.

    Flags and cleared registers have no meaning, and MAC addresses are left out. A ``selected`` name adds all that.
    """
    stage = stages[index]
    table, _, reads, writes, _ = stage_entries(stages, index, selected)
    entries = [*writes, reads]
    if not selected:
        registers = values_first(stage)
        minor = [each for each in registers[1:] if each.value == "0" or each.name.startswith("flags")]
        items = [register_pieces(each, "")[: 2 if each in minor else 3] for each in registers]
        fields = [item for item in changed_fields(stage) if not plain(item).startswith("eth.")]
        entries = [CardEntry(tr("Sets"), [*items, *fields])]
    return [*fold(table.items[0], width, hanging=0), *joined_rows(entries, width)]


def fitted_card(
    entries: Sequence[CardEntry], extras: Sequence[CardEntry], width: int, height: int
) -> list[Line]:
    """Return the entries, cut if necessary, followed by the ``extras`` that have room."""
    columns = _Columns(width)
    rows = [row for entry in (*entries, *extras) for row in columns.listed(entry)]
    if len(rows) <= height:
        return rows
    rows = squeezed([columns.joined(entry) for entry in entries], width, height)
    return _filled(rows, map(columns.joined, extras), height)


def read_items(stages: Sequence[ExplainedStage], index: int, selected: str = "") -> list[Line]:
    """Return each register that a stage reads: its value, what that means, and where it was set."""
    return [
        [*register_pieces(register, selected), origin_note(stages, index, register.name)]
        for register in stages[index].reads
    ]


def origin_note(stages: Sequence[ExplainedStage], index: int, name: str) -> Piece:
    """Return in which table the register that a stage reads was set, in parentheses."""
    return tr(" ({text})", text=_origin_text(stages, index, name)), "dim"


def _origin_text(stages: Sequence[ExplainedStage], index: int, name: str) -> str:
    setter = find_setter(stages, index, name)
    if setter is None:
        return tr("not set")
    table = stages[setter].stage.number
    if stages[setter].block is stages[index].block:
        return tr("set in table {table}", table=table)
    if name == OUTPORT and replaces_outport(stages[setter]):
        return tr("set by output in ingress table {table}", table=table)
    is_cleared = name not in stages[index].packet_before and values_set(stages[setter], name).get(name) != "0"
    if is_cleared and "cleared_flags" in stages[index].assumption_keys:
        return tr("cleared by the trace")
    return tr("set in ingress table {table}", table=table)


def register_pieces(register: RegisterValue, selected: str) -> Line:
    """Return ``reg0[9]=1 an ACL may drop it``."""
    value = port_label(register.value, ObjectNames()) if register.name == OUTPORT else register.value
    meaning = register.fact or register.title
    if register.name in (OUTPORT, meaning):
        meaning = ""
    return [
        (one_line(register.name), "marked" if register.name == selected else "name"),
        (f"={one_line(value)}" if value else "", "code"),
        (f" {one_line(meaning)}" if meaning else "", ""),
    ]


def _table_entry(stage: ExplainedStage) -> CardEntry:
    meaning = meaning_of("stages", stage.stage.name)
    summary = meaning.summary if meaning else tr("Unknown stage: its flow is shown as is.")
    return CardEntry(tr("Table"), [[(summary, "")]])


def match_line(stage: ExplainedStage, *, is_short: bool = False) -> Line:
    """Return the match of a flow. A short one lacks the terms that ovn-northd adds to an ACL."""
    if stage.stage.no_match:
        return [(tr("No flow of this table matched"), "bad")]
    if stage.stage.match == "1":
        return [(tr("any packet"), "")]
    return highlight(
        one_line(rule_match(stage.stage.name, stage.stage.match) if is_short else stage.stage.match), "match"
    )


def match_parts(stage: ExplainedStage, *, is_short: bool = False) -> list[Line]:
    """Return the :func:`match_line` in the parts between which a row may end: each clause with its operator."""
    line = match_line(stage, is_short=is_short)
    clauses = _AFTER_OPERATOR.split(plain(line))
    return [highlight(clause, "match") for clause in clauses] if len(clauses) > 1 else [line]


def _flow_entries(stage: ExplainedStage) -> Iterator[CardEntry]:
    if stage.stage.actions:
        actions = [highlight(one_line(action), "actions") for action in stage.stage.actions]
        yield CardEntry(tr("Action"), actions, is_sentence=True)
    yield owner_entry(stage)


def owner_entry(stage: ExplainedStage) -> CardEntry:
    """Return the owner of a flow. An object that is known only from an address or a port need not own it."""
    is_only_named = all(not each.uuid and object_label(each) for each in stage.objects)
    owners = [*(owner_label(owner) for owner in stage.objects), stage.use]
    return CardEntry(
        tr("About") if is_only_named else tr("Owner"),
        [[(one_line(owner), "")] for owner in dict.fromkeys(owners) if owner],
    )


def table_notes(stage: ExplainedStage) -> Iterator[CardEntry]:
    """Yield what the trace assumes at a stage, and then the notes on its table."""
    yield CardEntry(tr("Assumed"), [[(one_line(text), "dim")] for text in stage.assumptions])
    if (meaning := meaning_of("stages", stage.stage.name)) is not None:
        yield CardEntry("Kube-OVN", text_lines(meaning.kube_ovn, tone="dim"))
        yield CardEntry(tr("Pitfall"), text_lines(meaning.trouble, tone="dim"))


def applicable_notes(stage: ExplainedStage, notes: Iterable[CardEntry]) -> list[CardEntry]:
    """Return the notes for a card that was not opened: the pitfall only if the stage loses the packet, or may."""
    applies = stage.effect.loses or stage.effect.kind == "doubt"
    return [note for note in notes if applies or note.label != tr("Pitfall")]


def _filled(rows: list[Line], extras: Iterable[list[Line]], height: int) -> list[Line]:
    """Return the rows with each of the extra entries that still fits."""
    for extra in extras:
        if len(rows) + len(extra) <= height:
            rows = [*rows, *extra]
    return rows


def squeezed(entries: list[list[Line]], width: int, height: int) -> list[Line]:
    """Return the entries in ``height`` rows: the longest lose their last rows, and end in an ellipsis."""
    counts = [len(rows) for rows in entries]
    while sum(counts) > height and max(counts) > 1:
        longest = max(reversed(range(len(counts))), key=counts.__getitem__)
        counts[longest] -= 1
    rows: list[Line] = []
    for entry, count in zip(entries, counts, strict=True):
        rows += entry[:count]
        if count < len(entry):
            rows[-1] = with_ellipsis(rows[-1], width)
    return rows[:height]
