"""A whole trace explained: each stage in words, the packet as it is after it, the way and the verdict."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Sequence
from itertools import islice

from msgspec import Struct, field

from ko_tui.catalog import text_for
from ko_tui.i18n import tr
from ko_tui.ovn.explain import symbolic_packet, verdict
from ko_tui.ovn.explain.actions import action_sentences, parsed_actions
from ko_tui.ovn.explain.branches import BranchStep, following, steps
from ko_tui.ovn.explain.catalogue import meaning_of, purpose_text, section_text
from ko_tui.ovn.explain.dataflow import registers_read
from ko_tui.ovn.explain.effect import add_effects
from ko_tui.ovn.explain.labels import address_label, port_label
from ko_tui.ovn.explain.match import MatchContext, match_objects, match_sentence
from ko_tui.ovn.explain.model import (
    EndpointRemark,
    ExplainedStage,
    ExplainedTrace,
    Hop,
    RegisterValue,
    Sentence,
)
from ko_tui.ovn.explain.objects import ObjectNames
from ko_tui.ovn.explain.releases import infer_version
from ko_tui.ovn.explain.values import describe_value
from ko_tui.ovn.language.actions import Action, Call, Next, Result
from ko_tui.ovn.language.match import ChassisResident, Expression, Required, parsed, required, walk
from ko_tui.ovn.output.trace_model import (
    GATEWAY_SNAT,
    IMPOSSIBLE_STATE,
    REMOTE,
    UNFINISHED,
    Block,
    Outcome,
    Stage,
    Trace,
    TraceLine,
    Verdict,
    states_for_answer,
)
from ko_tui.ovn.packet import read_flow
from ko_tui.ovn.versions import DEFAULT, OvnVersion
from ko_tui.util.regex import regex

# -- Assumptions of ovn-trace (ovn-trace(8)) --

_COMMENTS = (
    ("default (use --ct", "default_ct"),
    ("not implemented", "not_implemented"),
    ('Replacing type "chassisredirect"', "chassisredirect"),
    ("/* No MAC binding", "no_mac_binding"),
    ("Randomly selected", "random_choice"),
)


def action_assumptions(action: Action) -> list[str]:
    """What a trace leaves out or guesses for one action; empty for what it really does."""
    if not isinstance(action, Call):
        return []
    keys = [action.name.removesuffix("_in_czone")]
    if len(action.arguments.get("backends", ())) > 1:
        keys.insert(0, "random_backend")
    elif keys[0] in ("ct_dnat", "ct_snat") and action.arguments:
        return []
    return [text for key in keys if (text := section_text("assumptions", key))]


def line_assumption(text: str) -> list[str]:
    """What a comment, an error or a header says was assumed."""
    return [said for part, key in _COMMENTS if part in text and (said := section_text("assumptions", key))]


def match_assumption(match: Expression) -> str | None:
    """A match that depends on the node: a trace takes every port as resident."""
    if any(isinstance(term, ChassisResident) for term in walk(match)):
        return section_text("assumptions", "chassis")
    return None


# -- Warnings about a whole trace --


def notes(trace: Trace, stages: list[ExplainedStage], names: ObjectNames) -> list[str]:
    """What a reader should know before he trusts the verdict, the weightiest first."""
    found: list[str] = []
    if trace.verdict is not Verdict.UNKNOWN:
        found += [text_for("note.error", message=error) for error in trace.errors[:3]]
    found += skipped_flows(trace)
    if missing := [step.stage.name for step in stages if _has_no_openflow(step.stage)]:
        all_missing = len(missing) == len(stages)
        listed = text_for("join.list").join(dict.fromkeys(missing))
        found.append(
            tr(
                "This node has no OpenFlow flows for this path: none of its pods use it, or "
                "ovn-controller does not run."
                if all_missing
                else "This node has no OpenFlow flow for {stages}: it drops the packet there. Check "
                "ovn-controller on the node.",
                stages=listed,
            )
        )
    if answered := states_for_answer(trace):
        options = " ".join(f"--ct={state}" for state in answered)
        found.append(
            tr(
                "OVN's own reply was dropped because the trace treats it as a new connection. It belongs "
                "to the connection of the request, which the rules allow: trace with {options}.",
                options=options,
            )
        )
    ends = {end.reason for end in trace.outcomes}
    found += [
        text_for(f"note.{reason}") for reason in (GATEWAY_SNAT, IMPOSSIBLE_STATE, REMOTE) if reason in ends
    ]
    if trace.verdict is not Verdict.UNKNOWN and any(end.reason == UNFINISHED for end in trace.outcomes):
        found.append(text_for("note.partial"))
    if cut := sum(not made.stage.no_match and made.stage.priority is None for made in stages):
        found.append(
            tr(
                "{count} lines are cut off at the right, so matches are incomplete: copy the output from "
                "a file or a wider window.",
                count=cut,
            )
        )
    if _begins_late(trace):
        found.append(tr("The beginning of the trace is missing, so the original packet is unknown."))
    drops = [outcome for outcome in trace.outcomes if outcome.verdict is Verdict.DROPPED]
    if trace.verdict is not Verdict.DROPPED and drops:
        found.append(text_for("note.drops", reasons=_reasons(drops, stages, names)))
    for stage in stages:
        found += _of_stage(stage)
    unknown = dict.fromkeys(stage.stage.name for stage in stages if not stage.known)
    if unknown:
        found.append(
            tr(
                "Unknown tables ({names}): they are of an older, newer or patched OVN.",
                names=text_for("join.list").join(unknown),
            )
        )
    return list(dict.fromkeys(found))


def _has_no_openflow(stage: Stage) -> bool:
    """What ``ovn-trace --ovs`` says of a flow that the switch of the node does not have."""
    return any(line.kind == "openflow" and line.text.startswith("***") for line in stage.lines)


_PORT_IN_MATCH = regex(r"\b(tcp|udp|sctp)\.dst == (\d+|\{[^{}]*\})")


def skipped_flows(trace: Trace) -> list[str]:
    """What follows from flows that ovn-trace left out: of no effect, or about this packet."""
    if not trace.skipped:
        return []
    found = [text_for("note.skipped", count=len(trace.skipped))]
    protocol, fields = read_flow(trace.flow)
    port = fields.get(f"{protocol.removesuffix('6')}_dst", "")
    about = [
        text
        for text, _ in trace.skipped
        if any(
            kind == protocol.removesuffix("6") and port in re.findall(r"\d+", ports)
            for kind, ports in _PORT_IN_MATCH.findall(text)
        )
    ]
    if about and port:
        found.append(
            tr(
                "A skipped flow is for this packet's port ({protocol} {port}), so the result may be "
                "wrong: {match}",
                protocol=protocol,
                port=port,
                match=about[0],
            )
        )
    elif template := next((text for text, _ in trace.skipped if "^" in text), ""):
        found.append(
            tr("Nodes fill in template variables (^...) and do use such a flow: {match}", match=template)
        )
    if unknown_set := next((text for text, why in trace.skipped if "expecting address set name" in why), ""):
        found.append(
            tr("A rule has no effect, because its address set does not exist: {match}", match=unknown_set)
        )
    return found


def _begins_late(trace: Trace) -> bool:
    """ovn-trace prints the packet first, and then the pipeline where it enters."""
    block, _ = next(trace.stages(), (None, None))
    return not trace.flow and any(True for _ in trace.stages()) and (block is None or block.kind != "ingress")


def _reasons(drops: list[Outcome], stages: list[ExplainedStage], names: ObjectNames) -> str:
    """``2 in ls_out_acl (an access rule (ACL) refused it), 1 in ...``: the same ends counted together."""
    counts = Counter(
        (drop.stage.name if drop.stage else drop.datapath, verdict.reason_text(drop, stages, names))
        for drop in drops
    )
    return text_for("join.list").join(
        tr("{count} in {stage} ({reason})", count=count, stage=stage, reason=reason)
        for (stage, reason), count in counts.most_common()
    )


_LIMIT = regex(r"set_meter\((\d+)")  # in kbit/s (ovn-sb(5))


def _of_stage(stage: ExplainedStage) -> list[str]:
    made: list[str] = []
    actions = stage.stage.actions
    if section_text("assumptions", "random_backend") in stage.assumptions:
        text = next((text for text in actions if "backends=" in text), "")
        count = text.partition("backends=")[2].partition(";")[0].count(",") + 1
        backend = verdict.known_value(stage.packet, ("ip4.dst", "ip6.dst"))
        key = "note.random_backend" if backend else "note.random_backend_unknown"
        made.append(EndpointRemark(text_for(key, count=count, backend=backend)))
    made += [text_for("note.limit", rate=limit[1]) for text in actions if (limit := _LIMIT.match(text))]
    notes = {
        "random_choice": "note.random_choice",
        "default_ct": "note.default_ct",
        "chassisredirect": "note.gateway",
    }
    return made + [
        text_for(note) for key, note in notes.items() if section_text("assumptions", key) in stage.assumptions
    ]


_VERDICT_TABLES = ("acl_action", "acl_after_lb_action")  # they only clear a verdict, unless they drop
# An address in which people hid numbers before they posted it: x.x.0.12, XX:XX:XX:XX:XX:XX.
_REDACTED = regex(r"([\w.]+) = ((?:[\da-fA-F]*[.:])*[xX*]+(?:[.:][\da-fA-FxX*]+)+);$")
COLUMNS = 4
"""Columns by which ovn-trace indents a branch."""
_SUMMARY_ENDS = ("};", "}", ";")  # of the summary form, which --all prints too
LOOK_AHEAD = 80
"""Stages that are looked at ahead for what a look-up answered."""


class _Work(Struct):
    """What explaining needs at every stage."""

    version: OvnVersion
    names: ObjectNames
    backend: str = ""
    words: bool = True
    steps: list[BranchStep] = field(default_factory=list)
    made: list[ExplainedStage] = field(default_factory=list)


def explain_trace(
    trace: Trace,
    *,
    version: OvnVersion | None = None,
    names: ObjectNames | None = None,
    backend: str = "",
    words: bool = True,
) -> ExplainedTrace:
    """Explain ``trace``; ``backend`` is the ``--lb-dst`` that it was made with. The release is taken from its table
    names when it is not given. Without ``words`` its stages have the packet alone. Never raises for odd text."""
    if version is None:
        version = infer_version((stage.name, stage.table) for _, stage in trace.stages()) or DEFAULT
    work = _Work(version, names or ObjectNames(), backend, words)
    work.steps = list(steps(trace, symbolic_packet.packet_from_flow(trace.flow)))
    last: dict[int, ExplainedStage] = {}  # column of a branch -> its last stage
    outcome = verdict.main_outcome(trace)
    trail: list[Hop] = []  # up to where the packet ended
    for at, step in enumerate(work.steps):
        node = step.node
        step.branch.begin()
        if isinstance(node, Stage):
            explained = _stage(step, node, at, work)
            explained.distance = len(work.made) - step.branch.last_stage
            step.branch.last_stage = len(work.made)
            work.made.append(explained)
            last[step.branch.indent] = explained
            if outcome is not None and node is outcome.stage:
                trail = [Hop(hop.kind, hop.name, hop.note) for hop in step.branch.hops]
        elif isinstance(node, Block):
            _block(step, node, last.get(step.branch.indent) or last.get(0), work)
        else:
            _line(step, node, last.get(step.branch.indent), work)
    if outcome is not None and outcome.stage is None and work.steps:  # a summary has no tables
        trail = work.steps[-1].branch.hops
    decided = outcome.decided if outcome is not None else None
    reason = ""
    if outcome is not None:
        reason = verdict.reason_text(outcome, work.made, work.names)
    explained_trace = ExplainedTrace(
        trace=trace,
        verdict=trace.verdict,
        headline=verdict.headline(trace, outcome, decided, reason, work.names),
        reason=reason,
        decided=verdict.deciding_flow(outcome, decided),
        stages=work.made,
        hops=verdict.leave_trail(trail, outcome, decided, reason, others=max(0, len(set(trace.outputs)) - 1)),
        outcomes=list(trace.outcomes),
        notes=notes(trace, work.made, work.names),
        version=version,
    )
    _add_names(explained_trace, outcome, work)
    return explained_trace


def _add_names(explained: ExplainedTrace, outcome: Outcome | None, work: _Work) -> None:
    """Add the Kubernetes names of the ports and of the receiver, and the effect of each stage."""
    for hop in explained.hops:
        if hop.kind in ("port", "reply"):
            hop.label = port_label(hop.name, work.names)
    if outcome is not None:
        packet = verdict.packet_at(outcome, explained.stages) or explained.last_packet
        address = verdict.known_value(packet, ("ip4.dst", "ip6.dst", "arp.tpa"))
        explained.target = address_label(address, work.names)
    if work.words:
        add_effects(explained.stages, explained.outcomes, work.names)


def _stage(step: BranchStep, stage: Stage, at: int, work: _Work) -> ExplainedStage:
    packet = step.branch.packet
    context = MatchContext(work.version, stage.name, work.names.for_match(stage.match))
    text = meaning_of("stages", stage.name)
    block = step.block
    explained = ExplainedStage(
        stage=stage,
        block=block,
        depth=step.branch.indent // COLUMNS,
        datapath=block.datapath if block else "",
        pipeline=block.pipeline if block else "",
        title=text.title if text else tr("unknown table"),
        purpose=""
        if not work.words
        else purpose_text(text)
        if text
        else tr("Unknown table: its flow is shown as it is."),
        known=text is not None,
    )
    if stage.no_match:
        explained.match = Sentence(tr("No flow matched: the packet is dropped here."), "")
        explained.packet = packet.view()
        explained.packet_before = packet.view()
        return explained
    if work.words:
        explained.match = match_sentence(stage.match, context)
        explained.use = verdict.purpose_of(stage)
    tree = parsed(stage.match, work.version)
    state = packet.fields.get("ct_state")
    if tree is not None:
        symbolic_packet.learn(packet, required(stage.match, work.version))
        explained.objects = match_objects(tree, context.names)
        if note := match_assumption(tree):
            explained.assumptions.append(note)
    before = packet.copy()
    explained.packet_before = before.view()
    later, beyond = _required_after(work, at)
    written: list[str] = []
    learned = ["ct_state"] if packet.fields.get("ct_state") != state else []
    quiet = True
    for line in stage.lines:
        if line.text in _SUMMARY_ENDS:
            continue
        if line.kind == "action":
            actions = list(parsed_actions(line.text, work.version))
            sentences = action_sentences(actions, context) if work.words else []
            explained.actions.extend(sentences)
            if hidden := _REDACTED.match(line.text):
                packet.write(hidden[1], hidden[2])
                written.append(hidden[1])
                continue
            for number, action in enumerate(actions):
                quiet = quiet and isinstance(action, Next)
                written.extend(symbolic_packet.apply_action(packet, action, later, beyond))
                if (
                    work.backend
                    and isinstance(action, Call)
                    and action.name.startswith("ct_lb")
                    and not action.arguments.get("backends")
                ):
                    written.extend(symbolic_packet.translate(packet, work.backend))
                if isinstance(action, Result) and len(sentences) == len(actions):
                    _answer(sentences[number], packet.read(str(action.field)))
                _assume(explained, action_assumptions(action))
        elif line.kind in ("comment", "error"):
            quiet = False
            written.extend(symbolic_packet.apply_text(packet, line.text))
            _assume(explained, line_assumption(line.text))
    if key := _passes_acls(stage):
        explained.actions.insert(0, Sentence(text_for(key), ""))
    explained.packet = packet.view()
    explained.changed = learned + [n for n in dict.fromkeys(written) if before.read(n) != packet.read(n)]
    if work.words:
        explained.registers = _values(learned + written, packet, context)
        explained.reads = _values(registers_read(stage.match, tuple(stage.actions)), before, context)
    passes = stage.name.endswith(_VERDICT_TABLES) and any(text.startswith("next") for text in stage.actions)
    explained.quiet = (quiet and bool(stage.actions)) or passes
    verdict.note_change(step.branch.hops, before, packet, stage)
    return explained


def _answer(sentence: Sentence, value: str) -> None:
    """Add to a question what the packet's further way tells of its answer."""
    if value in ("0", "1"):
        sentence.text = tr("{text}: yes" if value == "1" else "{text}: no", text=sentence.text)


def _passes_acls(stage: Stage) -> str:
    """The phrase for northd's own flows beside the ACLs (build_acls), or ""; with default_acl_drop the lowest one sets
    nothing."""
    if "_acl" not in stage.name or any("drop" in text for text in stage.actions):
        return ""
    if stage.priority == 1 and stage.match == "ip && !ct.est" and "reg0[1] = 1;" in stage.actions:
        return "do.acl_default"
    answers = (
        stage.match.startswith("ct.est && ") and "ct.rpl" in stage.match and ".blocked == 0" in stage.match
    )
    return "do.acl_answer" if stage.priority == 65532 and answers else ""


def _required_after(work: _Work, at: int) -> tuple[list[Required], list[Required]]:
    """Return what the following stages require of the packet: those of the same pipeline, and all."""
    after = [
        (required(stage.match, work.version), same)
        for stage, same in islice(following(work.steps, at), LOOK_AHEAD)
    ]
    return [match for match, same in after if same], [match for match, _ in after]


def _block(step: BranchStep, block: Block, before: ExplainedStage | None, work: _Work) -> None:
    """What a header does to the packet of its branch; what it assumes belongs to the stage before it."""
    packet = step.branch.packet
    pipeline = block.kind in ("ingress", "egress")
    if pipeline:
        packet.clear_registers()
        packet.fields["inport"] = block.inport or packet.fields.get("inport", "")
        packet.fields["outport"] = block.outport
    was = packet.copy()
    changed = symbolic_packet.apply_text(packet, block.header)
    verdict.enter_block(step.branch.hops, block)
    if before is None or pipeline:
        return
    _assume(before, line_assumption(block.header))
    if changed:
        context = MatchContext(work.version, before.stage.name, work.names)
        for name in changed:
            if was.read(name) != packet.read(name):
                before.registers.append(_value(name, packet, context))
                before.packet[name] = packet.read(name)
                if name not in before.changed:
                    before.changed.append(name)
    verdict.note_change(step.branch.hops, was, packet, before.stage)


def _line(step: BranchStep, line: TraceLine, before: ExplainedStage | None, work: _Work) -> None:
    """A line outside of a stage: an action inside of ``arp { }`` and the like, or a comment."""
    if line.kind == "action":
        for action in parsed_actions(line.text, work.version):
            symbolic_packet.apply_action(step.branch.packet, action, (), ())
    elif line.kind in ("comment", "error"):
        symbolic_packet.apply_text(step.branch.packet, line.text)
        if before is not None:
            _assume(before, line_assumption(line.text))


def _values(
    names: Sequence[str], packet: symbolic_packet.RunningPacket, context: MatchContext
) -> list[RegisterValue]:
    return [_value(name, packet, context) for name in dict.fromkeys(names)]


def _value(name: str, packet: symbolic_packet.RunningPacket, context: MatchContext) -> RegisterValue:
    value = packet.read(name)
    register = context.register(name)
    text = meaning_of("registers", register.key) if register else None
    known = meaning_of("fields", name)
    meaning = text.meaning if text else known.meaning if known else ""
    fact = context.fact(name, value == "1") if value in ("0", "1") else ""
    return RegisterValue(
        name, context.short_title(name), meaning, value, describe_value(context.kind(name), value), fact
    )


def _assume(explained: ExplainedStage, texts: list[str]) -> None:
    for text in texts:
        if text not in explained.assumptions:
            explained.assumptions.append(text)
