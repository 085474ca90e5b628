"""A trace as lines: its verdict, the way of the packet, and each stage in brief or in full."""

from __future__ import annotations

import shlex
import time
from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.catalog import text_for
from ko_tui.errors import KoError
from ko_tui.i18n import N_, tr
from ko_tui.ovn.explain.comparison import compare, rows
from ko_tui.ovn.explain.model import EndpointRemark, Remark
from ko_tui.ovn.explain.rail import make_rail
from ko_tui.ovn.explain.symbolic_packet import UNKNOWN, register_bits
from ko_tui.ovn.explain.verdict import main_outcome
from ko_tui.ovn.packet import DEFAULT_TTL, TCP_SYN, Protocol
from ko_tui.render.flow import behind_lines, clause_lines, purpose_lines, rule_lines, sentence_lines
from ko_tui.render.highlight import code_line, highlight
from ko_tui.render.history import moment_text
from ko_tui.render.lines import (
    BLANK,
    Line,
    Piece,
    Tone,
    glyphs,
    padded,
    points,
    section,
    spaced,
    text_lines,
    warnings,
)
from ko_tui.render.packet import state_lines
from ko_tui.render.path import picture
from ko_tui.render.rail import verbose_rail_lines
from ko_tui.render.stage_card import read_items
from ko_tui.util.escaping import one_line, visible
from ko_tui.util.regex import regex

if TYPE_CHECKING:
    from ko_tui.backend.trace.model import TracePlan, TraceResult, WayBack
    from ko_tui.backend.trace.plan import Proposal
    from ko_tui.backend.trace.request import Engine
    from ko_tui.ovn.explain.comparison import Comparison
    from ko_tui.ovn.explain.model import ExplainedStage, ExplainedTrace, Hop

STATE_CELLS = 72


# -- The whole trace, for a terminal or a text file --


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


def note_lines(explained: ExplainedTrace) -> list[Line]:
    """The flow that dropped the packet, and what to know about the trace."""
    cause = text_lines(*explained.cause.splitlines(), tone="strong")
    decided = text_lines(f"{explained.decided} {flow_age(explained)}".strip(), tone="dim")
    return (
        cause + decided + [line for note in dict.fromkeys(explained.notes) for line in _note(note, explained)]
    )


def _note(note: str, explained: ExplainedTrace) -> list[Line]:
    """Return a doubt as a warning and a remark in grey. A random endpoint is a doubt if no other was traced."""
    is_doubt = not isinstance(note, Remark) or (isinstance(note, EndpointRemark) and not explained.endpoints)
    return warnings([note], "") if is_doubt else text_lines(note, tone="dim")


def flow_age(explained: ExplainedTrace) -> str:
    """Return since when the deciding flow exists; "" when that is not known."""
    text = (
        N_("This flow exists since before {time}.")
        if explained.decided_earlier
        else N_("This flow exists since {time}.")
    )
    known = explained.decided and explained.decided_since
    return tr(text, time=moment_text(explained.decided_since, time.time())) if known else ""


def way_in_lines(result: TraceResult) -> list[Line]:
    """Where a packet entered from outside or from a NAT gateway, and who translated it before."""
    reasons = (reason for part in result.parts for reason in part.plan.reasons)
    return text_lines(*(reason.why for reason in reasons if reason.field == "way in"))


def command_lines(result: TraceResult, *, next_steps: bool = True, commands: bool = True) -> list[Line]:
    """The ``commands`` that ran, and where to look now. To be pasted: never fold them.

    Without ``next_steps`` those that advise ``--why-not`` are left out. Where only the
    reply is lost, they are about it.
    """
    back = result.way_back
    decided = back.result if back is not None and back.why else result
    steps = [step for step in decided.whole.next_steps if next_steps or "--why-not" not in step]
    return [
        line
        for title, told in (("ui.commands", commands_of(result) if commands else []), ("ui.next", steps))
        for line in section(text_for(title), ([(f"  {visible(command)}", "")] for command in told))
    ]


_KO_TRACE = (Protocol.ICMP, Protocol.TCP, Protocol.UDP)  # what kubectl ko traces


def commands_of(result: TraceResult) -> list[str]:
    """Return lines for a shell: one that traces the same packet, then every command that ran."""
    back = result.way_back.result.parts if result.way_back is not None else ()
    runs = [run for part in (*result.parts, *back) for run in part.commands]
    runs += result.datapath.commands if result.datapath is not None else ()
    simulated = [shlex.join(part.plan.ovn_trace) for part in result.parts]
    same = [] if result.cluster else [trace_command(result.plan)]
    return [*same, *([run.kubectl() for run in runs] or simulated)]


def trace_command(plan: TracePlan) -> str:
    """Return ``kubectl ko trace ...`` for a packet, or ``ko-tui trace ...`` where kubectl ko has no words for it."""
    request = plan.request
    packet = plan.packet
    usual = replace(request, ttl=DEFAULT_TTL, tcp_flags=TCP_SYN, ct=(), src_ip="", src_mac="", src_port=0)
    if usual != request or packet.protocol not in _KO_TRACE or plan.source.kind not in ("pod", "node"):
        words = [word for word in shlex.split(request.line()) if word != "->"]
        return shlex.join(["ko-tui", "trace", *words])
    source = f"node//{plan.source.name}" if plan.source.kind == "node" else plan.source.key
    port = [str(packet.dst_port)] if packet.dst_port else []
    mac = [request.dst_mac] if request.dst_mac else []
    return shlex.join(["kubectl", "ko", "trace", source, packet.ip_dst, *mac, str(packet.protocol), *port])


def sections(trace: ExplainedTrace) -> list[tuple[str, int]]:
    """(title of a new group or "", number of the stage) for every stage in order."""
    found = []
    group: tuple[object, ...] = ()
    for number, stage in enumerate(trace.stages):
        key = (stage.datapath, stage.pipeline, stage.depth)
        found.append((group_words(stage) if key != group else "", number))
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


# -- One stage in full --


def stage_lines(trace: ExplainedTrace, number: int) -> list[Line]:
    """Return all that is known of stage ``number`` of a trace."""
    stage = trace.stages[number]
    flow = stage.stage
    pipeline = stage.pipeline or "pipeline"
    place = tr(
        "table {table}, {pipeline} of {datapath}",
        table=flow.table,
        pipeline=pipeline,
        datapath=datapath_words(stage),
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
        *section(tr("About this table"), purpose_lines(stage.purpose) if stage.purpose else []),
        *section(tr("No flow of this table matched" if flow.no_match else "When"), when),
        *section(tr("Reads"), ([(" ", ""), *item] for item in read_items(trace.stages, number))),
        *section(tr("Then"), sentence_lines(stage.actions)),
        *section(tr("Set here"), _registers(stage)),
        *section(tr("The packet after this stage"), state_lines(trace.stages, number, STATE_CELLS)),
        *behind_lines(stage.objects),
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


# -- Notes name options of the command line; on the screen, the keys that do the same --


# Option -> the command whose key does it, and what is typed there.
_DOES = {
    "--backend": "trace.edit",
    "--ovs": "trace.openflow",
    "--reply": "trace.reply",
    "--why-not": "trace.why-not",
    "--ct": "",
}
_OPTION = regex("|".join(rf"{option}(?![\w-])" for option in _DOES))


def with_keys(text: str, keys: Mapping[str, str]) -> str:
    """``text`` with the keys of the commands (by their ids) in the place of options; one without a key stays."""
    known = {"": "ct=", **keys}
    return _OPTION.sub(lambda option: known.get(_DOES[option[0]], option[0]), text)


# A change of these is the packet's own, which a person cares about; registers are OVN's notes to itself.
_HEADERS = ("eth.", "ip4.", "ip6.", "ip.", "tcp.", "udp.", "sctp.", "icmp", "arp.", "nd.", "vlan.")


class StageFacts(Struct):
    """What the list marks about a stage."""

    ends: str = ""  # "dropped", "delivered", ... where a branch ends
    header_changed: bool = False


def datapath_words(stage: ExplainedStage) -> str:
    """``ovn-default``, and with its cluster where that is another one: ``az2: ovn-default``."""
    return f"{stage.cluster}: {stage.datapath}" if stage.cluster else stage.datapath


def group_words(stage: ExplainedStage) -> str:
    """``ovn-default  ingress`` and, in a branch, how it began."""
    words = f"{one_line(datapath_words(stage))}  {stage.pipeline}".strip()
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


# -- The verdict and the notes above a trace --


_TONES: dict[str, Tone] = {"delivered": "good", "replied": "good", "dropped": "bad", "left": "accent"}


def verdict_words(explained: ExplainedTrace, back: WayBack | None = None) -> Line:
    """The verdict as a sign and a sentence, and more about a drop where more is known. A lost reply is a warning."""
    g = glyphs()
    partly = explained.verdict == "partly" or bool(back and back.why)
    tone: Tone = "warn" if partly else _TONES.get(str(explained.verdict), "warn")
    sign = {"good": g.ok, "bad": g.bad, "accent": g.arrow}.get(tone, g.warn if partly else g.unknown)
    said, more = verdict_sentences(explained)
    words: list[Piece] = [(f"{sign} {said}", tone)]
    if more:
        words.append((f" {more}", "strong"))
    return words


def verdict_sentences(explained: ExplainedTrace) -> tuple[str, str]:
    """What became of the packet, beginning with the verdict; and why, where that is a sentence of its own."""
    headline = visible(explained.headline)
    outcome = main_outcome(explained.trace)
    stage = outcome.decided if outcome is not None else None
    by_ends = explained.headline == explained.reason  # sender and receiver decide, not the flow
    if explained.why and not explained.cause and not by_ends and outcome is not None and stage is not None:
        where = tr("Dropped on {datapath} in {stage}.", datapath=outcome.datapath, stage=stage.name)
        return visible(where), visible(explained.why)
    return headline, ""


def way_back_words(found: WayBack) -> Piece:
    """What became of the answer."""
    g = glyphs()
    if found.why:
        return (f"{g.bad} {visible(tr('Reply is lost: {reason}', reason=found.why))}", "bad")
    return (f"{g.ok} {tr('Return path OK.')}", "good")


BEFORE = "before"
_DIFFERENCES: dict[str, Tone] = {"sentence": "strong", "group": "head", "alike": "dim", "stage": "warn"}
_LEADS = {"group": "", "alike": "   ", "stage": " ", "a": "     A  ", "b": "     B  "}


def comparison_lines(comparison: Comparison, packets: tuple[str, str]) -> list[Line]:
    """Both packets with their verdicts, where they diverge, and each difference with both flows."""
    lines: list[Line] = []
    for letter, packet, trace in zip("AB", packets, (comparison.a, comparison.b), strict=True):
        lines.append([(f"{letter}  ", "head"), (f"{one_line(packet)}  ", "strong"), *verdict_words(trace)])
        lines += text_lines(trace.cause, tone="strong", indent="   ")
    lines.append(BLANK)
    for row in rows(comparison):
        if row.kind == "group":
            lines.append(BLANK)
        lines.append([(f"{_LEADS.get(row.kind, '')}{one_line(row.text)}", _DIFFERENCES.get(row.kind, ""))])
    return lines


def two_traces_lines(a: TraceResult, b: TraceResult, names: tuple[str, str] | None = None) -> list[Line]:
    """Both packets, or their ``names``, with their verdicts, and where they diverge."""
    return comparison_lines(
        compare(a.whole, b.whole), names or (a.plan.request.line(), b.plan.request.line())
    )


def renewed_words(before: TraceResult, after: TraceResult) -> tuple[str, Tone]:
    """Return whether a packet that was traced again still goes the same way, and the tone to say it in."""
    parts = compare(before.whole, after.whole).parts
    if parts is None:
        return N_("Traced again: same path."), "good"
    stage = one_line(parts.stage.stage.name)
    return f"Traced again: it goes another way now, in {stage}. :compare {BEFORE} shows both.", "warn"


def explained_trace_lines(explained: ExplainedTrace, width: int, *, everything: bool = False) -> list[Line]:
    """Return the lines of a trace that was not run here: its verdict, its notes and its stages."""
    stages = trace_lines(explained, width, everything=everything)
    return [verdict_words(explained), *note_lines(explained), *stages]


# -- The packet beside the form, before it is traced: what it is, why, and the exact command --


def plan_lines(plan: TracePlan, engine: Sequence[Line] = ()) -> list[Line]:
    """Ready to be traced; ``engine`` says by what."""
    lines: list[Line] = [
        [(tr("Enter traces this packet"), "head")],
        *packet_lines(plan),
        *engine,
    ]
    if plan.request.engine == "local":
        return lines
    lines += [[("", "")], [(tr("The command"), "dim")]]
    command, _, match = shlex.join(plan.ovn_trace).partition(" '")
    lines += [[(visible(command), "name")], [*highlight(visible(f"'{match}"), "match")]]
    return lines


def packet_lines(plan: TracePlan) -> list[Line]:
    """Each field of the packet with its reason; warnings first."""
    lines = warnings(plan.warnings, "")
    for reason in plan.reasons:
        value: Piece = (f"{one_line(reason.value)}  ", "strong")
        lines.append(
            [(f"{padded(tr(one_line(reason.field)), 11)} ", "dim"), value, (visible(tr(reason.why)), "dim")]
        )
    return lines


_ENGINES = {
    "ovn-trace": tr("ovn-trace, in the leader pod"),
    "local": tr("ko-tui, on a copy of the SB database"),
    "both": tr("ovn-trace and ko-tui, compared"),
}


def engine_lines(engine: Engine, proposal: Proposal | None, key: str, *, chosen: bool) -> list[Line]:
    """By what it will be traced, why, and the key that changes it."""
    line: list[Piece] = [(padded(tr("traced by"), 12), "dim"), (f"{tr(_ENGINES[engine])}  ", "strong")]
    if key:
        line += [(key, "head"), (tr(" changes it"), "dim")]
    why = tr("Chosen by you.") if chosen else proposal.why if proposal is not None else ""
    return [line, *text_lines(why, tone="dim", indent=" " * 12)]


def problem_lines(error: KoError) -> list[Line]:
    """What keeps it from being traced."""
    return warnings([error.what], "") + text_lines(error.next_step, tone="dim")


def waiting_lines(words: str) -> Sequence[Line]:
    return [[(tr(words), "dim")]]
