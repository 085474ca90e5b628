"""A trace as lines: its verdict, the way of the packet, and each stage in brief or in full."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.catalog import text_for
from ko_tui.i18n import tr
from ko_tui.ovn.explain.rail import make_rail
from ko_tui.ovn.explain.symbolic_packet import UNKNOWN, register_bits
from ko_tui.render.flows.logical import clause_lines, owner_lines, purpose_lines, rule_lines, sentence_lines
from ko_tui.render.highlight import code_line
from ko_tui.render.lines import (
    BLANK,
    Line,
    Piece,
    Tone,
    glyphs,
    points,
    section,
    spaced,
    text_lines,
)
from ko_tui.render.trace.packet import state_lines
from ko_tui.render.trace.path import picture
from ko_tui.render.trace.rail import verbose_rail_lines
from ko_tui.render.trace.stage_card import read_items
from ko_tui.util.escaping import one_line, visible

if TYPE_CHECKING:
    from ko_tui.ovn.explain.model import ExplainedStage, ExplainedTrace, Hop
from ko_tui.render.trace.verdict import note_lines, verdict_line

STATE_CELLS = 72


def path_lines(trace: ExplainedTrace, width: int, *, verbose: bool) -> list[Line]:
    """Return the path of the packet for ``width`` cells: as a chain of names, or ``verbose`` as its whole rail."""
    if verbose:
        return section(tr("Stages"), verbose_rail_lines(make_rail(trace), width))
    ending = trace.resumed or trace
    return picture(_untold(replace(ending, headline=trace.headline)), width, boxes=False, nodes=ending.nodes)


def trace_lines(trace: ExplainedTrace, width: int, *, everything: bool = False) -> list[Line]:
    """Return the path of the packet for ``width`` cells, then its flows: in brief, or with ``everything`` in full.

    In brief, stages that only go on to the next one are counted.
    """
    lines = list(section(tr("Path"), picture(_untold(trace), width, nodes=trace.nodes)))
    if trace.stages:
        lines += [BLANK, [(tr("Stages"), "head")]]
    quiet = 0
    for title, number in sections(trace):
        stage = trace.stages[number]
        hidden = stage.quiet and not everything
        if quiet and (title or not hidden):
            lines.append([(f"     {tr('{count} more table(s) without effect', count=quiet)}", "dim")])
            quiet = 0
        if title:
            lines += [BLANK, [(f"=== {title}", "accent")]] if everything else [[(title, "accent")]]
        if hidden:
            quiet += 1
        else:
            lines += [BLANK, *stage_lines(trace, number)] if everything else brief_lines(stage)
    if quiet:
        lines.append([(f"     {tr('{count} more table(s) without effect', count=quiet)}", "dim")])
    return lines


def _untold(trace: ExplainedTrace) -> list[Hop]:
    """Return the hops without the notes that the verdict has told already."""
    return [
        replace(hop, note="")
        if hop.kind == "drop" or (hop.note and hop.note in f"{trace.headline} {hop.name}")
        else hop
        for hop in trace.hops
    ]


def sections(trace: ExplainedTrace) -> list[tuple[str, int]]:
    """(title of a new group or "", number of the stage) for every stage in order."""
    found = []
    group: tuple[object, ...] = ()
    for number, stage in enumerate(trace.stages):
        key = (stage.datapath, stage.pipeline, stage.depth)
        found.append((group_title(stage) if key != group else "", number))
        group = key
    return found


def brief_lines(stage: ExplainedStage) -> list[Line]:
    """A stage in a few lines: when its flow matches, what it does, what that changed, and whose it is."""
    fields = (name for name in stage.changed if not register_bits(name) and name not in ("outport", "inport"))
    changed = [f"{n} = {stage.packet[n]}" for n in fields if stage.packet.get(n, UNKNOWN) != UNKNOWN]
    notes: list[tuple[str, str, Tone]] = [("ui.now", ", ".join(changed), "change")] if changed else []
    notes += [("ui.object", f"{thing.kind} {thing.path}", "name") for thing in stage.objects]
    notes += [("ui.assumed", text, "dim") for text in stage.assumptions]
    return [
        [
            (f"{stage.stage.table:>4} ", "dim"),
            (one_line(stage.stage.name), "name"),
            (f"  {visible(stage.title)}", "strong" if stage.known else "warn"),
        ],
        *rule_lines(stage),
        *([(f"     {text_for(label)} ", "dim"), (visible(text), tone)] for label, text, tone in notes),
    ]


def stage_lines(trace: ExplainedTrace, number: int) -> list[Line]:
    """Return all that is known of stage ``number`` of a trace."""
    stage = trace.stages[number]
    flow = stage.stage
    pipeline = stage.pipeline or "pipeline"
    place = tr(
        "table {table}, {pipeline} of {datapath}",
        table=flow.table,
        pipeline=pipeline,
        datapath=datapath_label(stage),
    )
    priority = tr("priority {priority}", priority=flow.priority) if flow.priority is not None else ""
    facts = "  ".join(filter(None, (priority, flow.uuid, flow.source)))
    when = [] if stage.match is None else clause_lines([stage.match], " ")
    when += [code_line(flow.match, "match")] if flow.match else []
    if flow.no_match:
        when = text_lines(tr("so the packet is dropped."))
    return [
        [(visible(stage.title) or one_line(flow.name), "head")],
        [(one_line(flow.name), "name"), (f"  {one_line(place)}", "dim")],
        *_ending(trace, stage),
        *spaced(
            text_lines("" if stage.known else tr("Unknown stage: its flow is shown as it is."), tone="warn")
        ),
        *section(tr("About this table"), purpose_lines(flow.name) if stage.purpose else []),
        *section(tr("No flow of this table matched" if flow.no_match else "When"), when),
        *section(tr("Reads"), ([(" ", ""), *item] for item in read_items(trace.stages, number))),
        *section(tr("Then"), sentence_lines(stage.actions)),
        *section(tr("Set here"), _registers(stage)),
        *section(tr("The packet after this stage"), state_lines(trace.stages, number, STATE_CELLS)),
        *owner_lines(stage.objects),
        *section(tr("Assumed by the trace"), points(stage.assumptions)),
        BLANK,
        [(tr("The flow"), "head"), (f"  {one_line(facts)}", "dim")],
        *text_lines(stage.use),
    ]


def _ending(trace: ExplainedTrace, stage: ExplainedStage) -> Iterator[Line]:
    g = glyphs()
    signs: dict[str, Piece] = {
        "dropped": (g.bad, "bad"),
        "delivered": (g.ok, "good"),
        "replied": (g.ok, "good"),
    }
    for outcome in trace.outcomes:
        if outcome.stage is stage.stage:
            sign, tone = signs.get(str(outcome.verdict), (g.unknown, "warn"))
            where = tr(" to {port}", port=one_line(outcome.port)) if outcome.port else ""
            how = tr(" because no flow matched") if outcome.reason == "implicit" else ""
            yield [(f"{sign} {text_for(f'pane.ended.{outcome.verdict}')}{where}{how}", tone)]


def _registers(stage: ExplainedStage) -> Iterator[Line]:
    width = min(18, max((len(register.name) for register in stage.registers), default=0))
    for register in stage.registers:
        meaning = f"  {visible(register.meaning)}" if register.meaning and register.value != "0" else ""
        yield [
            (f" {one_line(register.name):<{width}} ", "name"),
            (f"= {one_line(register.shown or register.value)}  ", "strong"),
            (visible(register.fact or register.title), ""),
            (meaning, "dim"),
        ]


# A change of these is the packet's own, which a person cares about; registers are OVN's notes to itself.
_HEADERS = ("eth.", "ip4.", "ip6.", "ip.", "tcp.", "udp.", "sctp.", "icmp", "arp.", "nd.", "vlan.")


class StageFacts(Struct):
    """What the list marks about a stage."""

    ends: str = ""  # "dropped", "delivered", ... where a branch ends
    header_changed: bool = False


def datapath_label(stage: ExplainedStage) -> str:
    """``ovn-default``, and with its cluster where that is another one: ``az2: ovn-default``."""
    return f"{stage.cluster}: {stage.datapath}" if stage.cluster else stage.datapath


def group_title(stage: ExplainedStage) -> str:
    """``ovn-default  ingress`` and, in a branch, how it began."""
    words = f"{one_line(datapath_label(stage))}  {stage.pipeline}".strip()
    if stage.depth and stage.block is not None:
        began = stage.block.kind if stage.block.kind not in ("ingress", "egress") else ""
        ports = tr(" to ").join(p for p in (stage.block.inport, stage.block.outport) if p)
        words = f"{words}  {tr('branch')} {began} {one_line(ports)}".rstrip()
    return words


def stage_facts(trace: ExplainedTrace) -> list[StageFacts]:
    """Marks for every stage: where branches end, and where the packet itself is changed."""
    ends = {id(o.stage): str(o.verdict) for o in trace.outcomes if o.stage is not None}
    return [
        StageFacts(ends.get(id(stage.stage), ""), any(name.startswith(_HEADERS) for name in stage.changed))
        for stage in trace.stages
    ]


def explained_trace_lines(explained: ExplainedTrace, width: int, *, everything: bool = False) -> list[Line]:
    """Return the lines of a trace that was not run here: its verdict, its notes and its stages."""
    stages = trace_lines(explained, width, everything=everything)
    return [verdict_line(explained), *note_lines(explained), *stages]
