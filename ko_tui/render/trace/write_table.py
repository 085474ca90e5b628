"""What a traced stage writes, as a table: each value before and after, and the stage that reads it next."""

from collections.abc import Iterator, Sequence
from math import inf

from rich.cells import cell_len

from ko_tui.ovn.explain.dataflow import is_register
from ko_tui.ovn.explain.flow_names import FlowName, value_name
from ko_tui.ovn.explain.objects import ObjectNames
from ko_tui.ovn.explain.table_use import TableRef
from ko_tui.ovn.explain.trace.symbolic_packet import UNKNOWN
from ko_tui.ovn.explain.trace.writes import Write, is_read_by_output
from ko_tui.ovn.layout.releases import pipeline_of
from ko_tui.render.explain.registers import table_label
from ko_tui.render.folding import packed
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line, Piece, Tone, plain
from ko_tui.render.trace.flow_code import SELECTED, shown_value, value_pieces
from ko_tui.render.trace.stage_card import LABEL_CELLS
from ko_tui.texts.i18n import N_, join, tr
from ko_tui.util.escaping import one_line
from ko_tui.util.regex import regex
lazy from ko_tui.backend.paths.debugger.flow_facts import FlowFacts
lazy from ko_tui.ovn.explain.model import ExplainedStage

_GAP = 2
_AFTER_COMMA = regex(r"(?<=[,.]) |(?<=[，、。])(?=.)")
_NO_NAMES = ObjectNames()


def write_rows(
    stages: Sequence[ExplainedStage],
    index: int,
    writes: Sequence[Write],
    facts: FlowFacts,
    width: int,
    selected: FlowName | None = None,
) -> list[Line]:
    """Return a heading and the writes of a stage. Below them are the tables whose other flows read the unread ones."""
    if not writes:
        return []
    arrow = f"{tr('BEFORE')} {glyphs().arrow} {tr('AFTER')}"
    table: list[tuple[Piece, Sequence[Line], Piece]] = [
        ((tr("Sets"), "dim"), [[(arrow, "dim")]], (tr("READ NEXT BY"), "dim"))
    ]
    readers = (stages[write.reader] for write in writes if write.reader is not None)
    is_near = all(reader.block is stages[index].block for reader in readers)
    for write in writes:
        name = write.after.name
        label: Piece = (one_line(name), SELECTED if value_name(name) == selected else "name")
        parts = change_parts(write, _NO_NAMES, is_selected=selected == FlowName("port", write.after.value))
        table.append((label, parts, _reader(stages, index, write, is_near=is_near)))
    left = max(LABEL_CELLS, *(cell_len(label[0]) + _GAP for label, _, _ in table))
    right = max(cell_len(reader[0]) for _, _, reader in table)
    rows: list[Line] = []
    for label, change, reader in table:
        first, *others = _values(change, reader, width - left, width - left - right)
        rows.append([label, (" " * (left - cell_len(label[0])), ""), *first])
        rows += ([(" " * left, ""), *row] for row in others)
    notes = other_readers(stages, index, writes, facts)
    return [*rows, *(row for note in notes for row in packed(list_parts(note, "dim"), width, " "))]


def _values(parts: Sequence[Line], reader: Piece, width: int, column: int) -> list[Line]:
    """Return the parts of a change in ``width`` cells. The reader follows in its ``column``, or further right."""
    rows = packed(parts, width, " ")
    if not reader[0]:
        return rows
    used = cell_len(plain(rows[-1]))
    if used + _GAP + cell_len(reader[0]) > width:
        return [*rows, [(" " * column, ""), reader]]
    return [*rows[:-1], [*rows[-1], (" " * max(_GAP, column - used), ""), reader]]


def change_parts(write: Write, names: ObjectNames, *, is_selected: bool = False) -> list[Line]:
    """Return ``64 →``, ``63`` and the meaning, between which a row may end. ``is_selected`` is about the new value."""
    after = write.after
    is_same = write.before == after.value != UNKNOWN
    before = f"{shown_value(after.name, write.before, names)} {glyphs().arrow}"
    if write.overwrites:
        before = f"{tr('part of {register}', register=write.overwrites)} {glyphs().arrow}"
    (text, tone), (meaning, _) = value_pieces(after, names)
    if not is_same and after.value != UNKNOWN:
        tone = "change"
    parts: list[Line] = [
        [(tr("stays") if is_same else before, "dim")],
        [(text, SELECTED if is_selected else tone)],
    ]
    is_obvious = value_name(after.name).kind == "field" and meaning.strip().startswith(after.title)
    return parts if is_obvious or not meaning else [*parts, [(meaning[1:], "")]]


def _reader(stages: Sequence[ExplainedStage], index: int, write: Write, *, is_near: bool) -> Piece:
    """Return the stage that reads a write next. A header field without one needs no text: the receiver gets it.

    ``is_near`` shortens its name: all readers on the page are in the pipeline of stage ``index``.
    """
    if write.reader == index:
        return tr("this flow"), ""
    if write.reader is not None:
        reader = stages[write.reader]
        table = TableRef(reader.pipeline, reader.stage.table, reader.stage.name)
        if is_read_by_output(write.after.name, reader):
            return _output_label(reader, stages[index]), ""
        return table_label(table, pipeline_of(reader.stage.name)) if is_near else stage_label(reader), ""
    return (tr("no flow on this path") if is_register(write.after.name) else ""), "dim"


def _output_label(reader: ExplainedStage, writer: ExplainedStage) -> str:
    if reader.block is writer.block:
        return tr("output in table {table}", table=reader.stage.number)
    return tr("output in egress table {table}", table=reader.stage.number)


def reader_label(name: str, reader: ExplainedStage) -> str:
    """Return the stage that reads a register or field, with its action if the flow does not name what it reads."""
    label = stage_label(reader)
    return tr("the output action of {table}", table=label) if is_read_by_output(name, reader) else label


def stage_label(stage: ExplainedStage) -> str:
    """Return ``21 lr_in_arp_resolve``."""
    return f"{stage.stage.number} {one_line(stage.stage.name)}"


def table_labels(tables: Sequence[TableRef]) -> str:
    """Return ``8 ls_in_acl_eval, 18 ls_in_acl_after_lb_eval``."""
    return join(", ", (f"{table.number} {one_line(table.stage)}" for table in tables))


def list_parts(text: str, tone: Tone = "") -> list[Line]:
    """Return a text that lists tables in the parts between which a row may end: a number stays with its name."""
    return [[(part, tone)] for part in _AFTER_COMMA.split(text)]


def other_readers(
    stages: Sequence[ExplainedStage], index: int, writes: Sequence[Write], facts: FlowFacts
) -> Iterator[str]:
    """Yield where other flows read the registers that no flow on the path reads, or else what sets them again."""
    stage = stages[index]
    unread: dict[tuple[str, str], list[str]] = {}
    for write in writes:
        name = write.after.name
        if write.reader is not None or not is_register(name):
            continue
        use = facts.register_use(stage, name)
        last = inf if write.replacer is None else stages[write.replacer].stage.table
        tables = [table for table in (use.read_by if use else ()) if stage.stage.table < table.number <= last]
        if tables:
            unread.setdefault((N_("Other flows read {names} in {tables}."), table_labels(tables)), []).append(
                name
            )
        elif write.replacer is not None:
            unread.setdefault(
                (N_("{tables} sets {names} again."), stage_label(stages[write.replacer])), []
            ).append(name)
    for (template, labels), names in unread.items():
        yield tr(template, names=join(", ", names), tables=labels)
