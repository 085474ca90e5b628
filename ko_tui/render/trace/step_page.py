"""All about one stage, for stepping: why its table exists, its flow, and what that does to the packet."""

from collections.abc import Iterable, Iterator, Sequence
from itertools import chain, repeat

from ko_tui.ovn.explain.catalogue import meaning_of
from ko_tui.ovn.explain.dataflow import omitted_tables, registers_in_use
from ko_tui.ovn.explain.flow_names import FlowName, value_name
from ko_tui.ovn.explain.trace.writes import stage_writes
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import BLANK, Line, padded, plain, text_lines
from ko_tui.render.trace.flow_code import action_rows, match_rows, stage_names
from ko_tui.render.trace.packet import layer_lines
from ko_tui.render.trace.rail import effect_tone, pipeline_title, spread, stage_sign, tier_note
from ko_tui.render.trace.stage_card import (
    LABEL_CELLS,
    CardEntry,
    applicable_notes,
    joined_rows,
    listed_rows,
    owner_entry,
    register_pieces,
    table_notes,
)
from ko_tui.render.trace.write_table import write_rows
from ko_tui.texts.i18n import plural, tr
from ko_tui.util.escaping import one_line
lazy from ko_tui.backend.paths.connection.rows import WholePath
lazy from ko_tui.backend.paths.debugger.flow_facts import FlowFacts
lazy from ko_tui.ovn.explain.model import ExplainedStage


def step_page(
    path: WholePath, index: int, facts: FlowFacts, size: tuple[int, int], selected: FlowName | None = None
) -> list[Line]:
    """Return the page of stage ``index``, with a cursor on the ``selected`` name.

    ``size`` is its room in cells and rows. Spare rows get notes and the packet. A page can be longer than its room.
    """
    width, height = size
    stages = path.stages
    stage = stages[index]
    inside = width - LABEL_CELLS
    assumed, *notes = applicable_notes(stage, table_notes(stage))
    purpose = joined_rows(_purpose(path, index), width)
    match = labelled(tr("Match"), match_rows(stages, index, facts, inside, selected))
    table = write_rows(
        stages, index, stage_writes(stages, index, facts.context(stage)), facts, width, selected
    )
    actions = action_rows(stage, facts.version, inside, selected, is_short=False)
    if len(actions) > max(1, height - len(purpose) - len(match) - len(table)):
        actions = min(actions, action_rows(stage, facts.version, inside, selected, is_short=True), key=len)
    sections = [purpose, [*match, *labelled(tr("Action"), actions)], table, listed_rows([assumed], width)]
    return _spaced([section for section in sections if section], _extras(stages, index, notes, width), height)


def _spaced(sections: list[list[Line]], extras: Iterable[list[Line]], height: int) -> list[Line]:
    """Return all sections, and the extras that fit in ``height`` rows. Blank rows separate them if there is room."""
    used = sum(map(len, sections)) + len(sections) - 1
    if used >= height:
        gap = [BLANK] if used == height else []
    else:
        gap = [BLANK]
        for extra in filter(None, extras):
            if used + 1 + len(extra) <= height:
                sections = [*sections, extra]
                used += 1 + len(extra)
    return [row for section in sections for row in (*gap, *section)][len(gap) :]


def _extras(
    stages: Sequence[ExplainedStage], index: int, notes: Sequence[CardEntry], width: int
) -> Iterator[list[Line]]:
    """Yield the rows that a page has only if they fit, the most useful first."""
    layers = [[(f"{name.strip()} ", tone), *fields] for (name, tone), *fields in layer_lines(stages[index])]
    yield joined_rows([CardEntry(tr("Packet"), layers)], width)
    yield joined_rows([_kept(stages, index)], width)
    yield listed_rows(notes, width)
    yield listed_rows([CardEntry(tr("Before"), text_lines(_skipped(stages, index), tone="dim"))], width)


def page_names(path: WholePath, index: int, facts: FlowFacts) -> list[FlowName]:
    """Return the names on the page of a stage, in its order."""
    stage = path.stages[index]
    written = (
        value_name(write.after.name) for write in stage_writes(path.stages, index, facts.context(stage))
    )
    return list(dict.fromkeys((*stage_names(stage), *written)))


def step_title(path: WholePath, index: int) -> str:
    """Return ``Stage 19 of 37 · router ovn-cluster ingress``."""
    stage = path.stages[index]
    number = sum(not each.is_idle_tier for each in path.stages[: index + 1])
    parts = [tr("Stage {number} of {count}", number=number, count=len(path.listed_stages))]
    rail, position = path.locate(index)
    if rail is path.reply:
        parts.append(tr("reply"))
    elif path.is_unreached:
        parts.append(tr("not reached"))
    elif position not in rail.path:
        parts.append(tr("another packet"))
    return f" {glyphs().dot} ".join([*parts, plain(pipeline_title(stage)).strip()])


def step_heading(path: WholePath, index: int, width: int) -> Line:
    """Return the row of the stage that has the page: its table, and the node that runs it."""
    stage = path.stages[index]
    title: Line = [
        stage_sign(*path.locate(index)),
        (f" {stage.stage.number:>2} ", "dim"),
        (one_line(stage.stage.name), "name"),
        (f" {glyphs().dot} {one_line(stage.title)}", ""),
    ]
    return spread(title, (tr("on {node}", node=stage.node) if stage.node else "", "dim"), width)


def labelled(label: str, rows: Sequence[Line]) -> list[Line]:
    """Return rows with a label beside the first."""
    labels = chain([label], repeat(""))
    return [[(padded(text, LABEL_CELLS), "dim"), *row] for text, row in zip(labels, rows, strict=False)]


def _purpose(path: WholePath, index: int) -> Iterator[CardEntry]:
    stage = path.stages[index]
    meaning = meaning_of("stages", stage.stage.name)
    yield CardEntry(
        tr("Why"), text_lines(meaning.why if meaning else tr("Unknown stage: its flow is shown as is."))
    )
    tone = effect_tone(stage)
    effect = one_line(stage.effect.text) + tier_note(*path.locate(index))
    here: Line = [(effect, "strong" if tone in ("", "dim") else tone)]
    yield CardEntry(tr("Here"), [here, *owner_entry(stage).items])


def _kept(stages: Sequence[ExplainedStage], index: int) -> CardEntry:
    """Return the registers that keep a value of an earlier stage."""
    kept = (each for each, setter in registers_in_use(stages, index) if setter != index and each.value != "0")
    return CardEntry(tr("Keeps"), [register_pieces(register, "") for register in kept])


def _skipped(stages: Sequence[ExplainedStage], index: int) -> str:
    """Return which tables just before a stage have no stage, because they only continue."""
    tables = omitted_tables(stages, index)
    if not tables:
        return ""
    return plural(
        len(tables),
        "Table {first} only passed the packet on.",
        "Tables {first} to {last} only passed the packet on.",
        first=tables[0],
        last=tables[-1],
    )
