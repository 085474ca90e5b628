"""The path of a trace, and each of its stages in brief or in full."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ko_tui.ovn.explain.model import ExplainedStage, ExplainedTrace
from ko_tui.ovn.explain.trace.rail import make_rail
from ko_tui.ovn.explain.trace.verdict import ending_label
from ko_tui.ovn.output.trace_model import Outcome
from ko_tui.render.flows.logical import (
    clause_lines,
    owner_lines,
    priority_label,
    purpose_lines,
    sentence_lines,
)
from ko_tui.render.highlight import code_line
from ko_tui.render.lines import BLANK, Line, points, section, spaced, text_lines
from ko_tui.render.outcome import outcome_sign
from ko_tui.render.trace.packet import state_lines
from ko_tui.render.trace.path import whole_path_lines
from ko_tui.render.trace.rail import verbose_rail_lines
from ko_tui.render.trace.stage_card import read_items
from ko_tui.render.trace.verdict import note_lines, packet_outcome, verdict_line
from ko_tui.texts.i18n import tr
from ko_tui.util.escaping import one_line, visible

STATE_CELLS = 72
MAX_REGISTER_CELLS = 18


def explained_trace_lines(explained: ExplainedTrace, width: int, *, everything: bool = False) -> list[Line]:
    """Return the verdict, notes, path and stages of a trace that was read from a text."""
    return [
        verdict_line(explained),
        *note_lines(explained),
        *trace_lines(explained, width, everything=everything),
    ]


def trace_lines(trace: ExplainedTrace, width: int, *, everything: bool = False) -> list[Line]:
    """Return the rail with a card for each stage, in ``width`` cells; with ``everything``, the stages in full."""
    if not everything:
        return section(tr("Stages"), verbose_rail_lines(make_rail(trace), width))
    return [
        *section(tr("Path"), whole_path_lines(trace, width)),
        *section(tr("Stages"), _full_stage_list(trace)),
    ]


def _full_stage_list(trace: ExplainedTrace) -> Iterator[Line]:
    for title, index in sections(trace):
        if title:
            yield BLANK
            yield [(f"=== {title}", "accent")]
        yield BLANK
        yield from stage_lines(trace, index)


def sections(trace: ExplainedTrace) -> list[tuple[str, int]]:
    """Return the index of each stage, after the title of the pipeline that it starts, or after ""."""
    titled = []
    previous = None
    for index, stage in enumerate(trace.stages):
        titled.append((group_title(stage) if _group_key(stage) != previous else "", index))
        previous = _group_key(stage)
    return titled


def _group_key(stage: ExplainedStage) -> tuple[str, str, int]:
    return stage.datapath, stage.pipeline, stage.depth


def group_title(stage: ExplainedStage) -> str:
    """Return ``ovn-default  ingress``, and for a branch also its kind and ports."""
    title = f"{one_line(stage.datapath)}  {stage.pipeline}".strip()
    if not stage.depth or stage.block is None:
        return title
    kind = "" if stage.block.kind in ("ingress", "egress") else stage.block.kind
    ports = tr(" to ").join(filter(None, (stage.block.inport, stage.block.outport)))
    return f"{title}  {tr('branch')} {kind} {one_line(ports)}".rstrip()


def stage_lines(trace: ExplainedTrace, index: int) -> list[Line]:
    """Return everything about the stage with this index."""
    stage = trace.stages[index]
    flow = stage.stage
    identity = "  ".join(filter(None, (priority_label(flow.priority), flow.uuid, flow.source)))
    return [
        *_heading_lines(stage, trace.outcomes),
        *section(tr("About this table"), purpose_lines(flow.name) if stage.purpose else []),
        *_match_lines(stage),
        *section(tr("Reads"), ([(" ", ""), *item] for item in read_items(trace.stages, index))),
        *section(tr("Then"), sentence_lines(stage.actions)),
        *section(tr("Set here"), _register_lines(stage)),
        *section(tr("The packet after this stage"), state_lines(trace.stages, index, STATE_CELLS)),
        *owner_lines(stage.objects),
        *section(tr("Assumed by the trace"), points(stage.assumptions)),
        BLANK,
        [(tr("The flow"), "head"), (f"  {one_line(identity)}", "dim")],
        *text_lines(stage.use),
    ]


def _heading_lines(stage: ExplainedStage, outcomes: Sequence[Outcome]) -> list[Line]:
    flow = stage.stage
    location = tr(
        "table {table}, {pipeline} of {datapath}",
        table=flow.table,
        pipeline=stage.pipeline or "pipeline",
        datapath=stage.datapath,
    )
    lines: list[Line] = [
        [(visible(stage.title) or one_line(flow.name), "head")],
        [(one_line(flow.name), "name"), (f"  {one_line(location)}", "dim")],
        *(_outcome_line(outcome) for outcome in outcomes if outcome.stage is flow),
    ]
    if not stage.known:
        lines += spaced(text_lines(tr("Unknown stage: its flow is shown as is."), tone="warn"))
    return lines


def _outcome_line(outcome: Outcome) -> Line:
    sign, tone = outcome_sign(packet_outcome(outcome.verdict.effect))
    port = tr(" to {port}", port=one_line(outcome.port)) if outcome.port else ""
    cause = tr(" because no flow matched") if outcome.reason == "implicit" else ""
    return [(f"{sign} {ending_label(outcome)}{port}{cause}", tone)]


def _match_lines(stage: ExplainedStage) -> list[Line]:
    if stage.stage.no_match:
        return section(tr("No flow of this table matched"), text_lines(tr("so the packet is dropped.")))
    lines = clause_lines([stage.match], " ") if stage.match is not None else []
    if stage.stage.match:
        lines.append(code_line(stage.stage.match, "match"))
    return section(tr("When"), lines)


def _register_lines(stage: ExplainedStage) -> Iterator[Line]:
    width = min(MAX_REGISTER_CELLS, max((len(register.name) for register in stage.registers), default=0))
    for register in stage.registers:
        meaning = f"  {visible(register.meaning)}" if register.meaning and register.value != "0" else ""
        yield [
            (f" {one_line(register.name):<{width}} ", "name"),
            (f"= {one_line(register.shown or register.value)}  ", "strong"),
            (visible(register.fact or register.title), ""),
            (meaning, "dim"),
        ]
