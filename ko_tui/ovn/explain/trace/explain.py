"""Explain a whole trace: each stage, the packet after it, the path and the verdict."""

from collections.abc import Sequence
from itertools import islice

from msgspec.structs import replace

from ko_tui.ovn.effects import Effect
from ko_tui.ovn.explain.actions import parsed_actions
from ko_tui.ovn.explain.labels import address_label, port_label
from ko_tui.ovn.explain.match import MatchContext
from ko_tui.ovn.explain.model import ExplainedStage, ExplainedTrace, Waypoint
from ko_tui.ovn.explain.objects import ObjectNames
from ko_tui.ovn.explain.trace import symbolic_packet, verdict
from ko_tui.ovn.explain.trace.assumptions import printed_assumptions
from ko_tui.ovn.explain.trace.branches import Branch, following, steps
from ko_tui.ovn.explain.trace.conntrack_state import Lookups, is_lookup
from ko_tui.ovn.explain.trace.effect import add_effects
from ko_tui.ovn.explain.trace.notes import skipped_template, trace_notes
from ko_tui.ovn.explain.trace.reasons import reason_text
from ko_tui.ovn.explain.trace.stage import StageContext, changed_names, explain_stage, register_values
from ko_tui.ovn.explain.trace.trail import final_hop
from ko_tui.ovn.language.match_parser import required_values
from ko_tui.ovn.layout.register_layout import register_layout
from ko_tui.ovn.layout.releases import infer_version
from ko_tui.ovn.output.trace_model import Block, Outcome, Stage, Trace, TraceLine
from ko_tui.ovn.versions import DEFAULT, OvnVersion
from ko_tui.texts.i18n import tr

LOOK_AHEAD = 80
"""The number of later stages whose matches may reveal the result of a lookup."""


def explain_trace(
    trace: Trace,
    *,
    version: OvnVersion | None = None,
    names: ObjectNames | None = None,
    backend: str = "",
    states: Sequence[str] = (),
    with_texts: bool = True,
) -> ExplainedTrace:
    """Explain a trace. Malformed text does not raise an error.

    Without ``version``, the release is inferred from the table numbers. ``backend`` and ``states`` are the ``--lb-dst``
    and the ``--ct`` that the trace was made with. If ``with_texts`` is False, the stages get no sentences, registers or
    effects: that is faster.
    """
    version = version or _release_of(trace)
    names = names or ObjectNames()
    outcome = verdict.main_outcome(trace)
    walk = _Walk(trace, version, names, backend, states, with_texts=with_texts)
    hops = walk.run(outcome)
    stages = walk.stages
    reason = reason_text(outcome, stages, names) if outcome else ""
    explained = ExplainedTrace(
        trace=trace,
        verdict=trace.verdict,
        headline=verdict.headline(trace, outcome, outcome.decided if outcome else None, reason, names),
        reason=reason,
        decided=verdict.deciding_flow(outcome),
        stages=stages,
        hops=hops,
        outcomes=list(trace.outcomes),
        notes=trace_notes(trace, stages, names),
        version=version,
    )
    if outcome is not None:
        explained = _with_ending(explained, outcome, names)
    if skipped_template(trace):
        headline = tr(
            "No verdict: ovn-trace skipped a flow with template variables that may match this packet."
        )
        explained = replace(explained, diagnosed=Effect.MAY_STOP, headline=headline, decided="")
    if with_texts:
        add_effects(stages, explained.outcomes, names)
    return explained


def _release_of(trace: Trace) -> OvnVersion:
    """Return the release that has the tables of a trace, unless the trace is known to have other registers."""
    stages = [stage for _, stage in trace.stages()]
    inferred = infer_version((stage.name, stage.table) for stage in stages) or DEFAULT
    return stages[0].version if stages and stages[0].layout != register_layout(inferred) else inferred


def _with_ending(explained: ExplainedTrace, outcome: Outcome, names: ObjectNames) -> ExplainedTrace:
    """Return a trace with its last hop, and with the Kubernetes names of the ports and of the receiver."""
    if last_hop := final_hop(outcome, explained.reason, other_ports=len(set(explained.trace.outputs)) - 1):
        explained.hops.append(last_hop)
    for hop in explained.hops:
        if hop.kind in ("port", "reply"):
            hop.label = port_label(hop.name, names)
    packet = verdict.packet_at(outcome, explained.stages) or explained.last_packet
    address = verdict.known_value(packet, ("ip4.dst", "ip6.dst", "arp.tpa"))
    return replace(explained, target=address_label(address, names))


class _Walk:
    """Visits the nodes of a trace in printed order, and collects the explained ``stages``."""

    def __init__(
        self,
        trace: Trace,
        version: OvnVersion,
        names: ObjectNames,
        backend: str,
        states: Sequence[str],
        *,
        with_texts: bool,
    ) -> None:
        self.stages: list[ExplainedStage] = []
        self._evaluated = ("chassis", "ct_lb_mark_local") if trace.uses_bindings else ()
        self._version = version
        self._names = names
        self._backend = backend
        self._with_texts = with_texts
        self._steps = list(steps(trace, symbolic_packet.packet_from_flow(trace.flow)))
        self._models_nodes = trace.models_nodes
        given = () if trace.models_nodes else states
        self._lookups = Lookups(self._steps, version, given, crosses_patch_ports=not trace.models_nodes)
        self._last_at_indent: dict[int, ExplainedStage] = {}

    def run(self, outcome: Outcome | None) -> list[Waypoint]:
        """Explain all stages, and return the hops of the packet up to ``outcome``."""
        hops: list[Waypoint] = []
        for index, step in enumerate(self._steps):
            step.branch.begin()
            if isinstance(step.node, Stage):
                self._visit_stage(step.node, index)
                if outcome is not None and step.node is outcome.stage:
                    hops = step.branch.trail.hops()
            elif isinstance(step.node, Block):
                self._visit_block(step.node, index)
            else:
                self._visit_line(step.node, step.branch)
        if outcome is not None and outcome.stage is None and self._steps:  # the summary form has no stages
            return self._steps[-1].branch.trail.hops()
        return hops

    def _visit_stage(self, stage: Stage, index: int) -> None:
        step = self._steps[index]
        explained = explain_stage(stage, step, self._stage_context(stage, index))
        explained.assumption_keys = [key for key in explained.assumption_keys if key not in self._evaluated]
        explained.distance = len(self.stages) - step.branch.last_stage
        step.branch.last_stage = len(self.stages)
        self.stages.append(explained)
        self._last_at_indent[step.branch.indent] = explained

    def _stage_context(self, stage: Stage, index: int) -> StageContext:
        later = []
        beyond = []
        for next_stage, in_same_pipeline in islice(following(self._steps, index), LOOK_AHEAD):
            beyond.append(required_values(next_stage.match, self._version))
            if in_same_pipeline:
                later.append(beyond[-1])
        match_context = MatchContext(
            self._version, stage.name, self._names.for_match(stage.match, self._version)
        )
        return StageContext(match_context, later, beyond, self._backend, self._with_texts, self._models_nodes)

    def _visit_block(self, block: Block, index: int) -> None:
        """Apply the header of a block. Unless it starts a pipeline, its changes belong to the previous stage."""
        branch = self._steps[index].branch
        packet = branch.packet
        is_pipeline = block.kind in ("ingress", "egress")
        if is_pipeline:
            self._enter_pipeline(block, self._steps[index].block, packet)
        before = packet.copy()
        written = symbolic_packet.apply_text(packet, block.header)
        if is_lookup(block):
            self._lookups.apply(index, block, packet, was_tracked="ct_state" in before.fields)
            written.append("ct_state")
        branch.trail.enter(block)
        previous = self._last_at_indent.get(branch.indent) or self._last_at_indent.get(0)
        if previous is not None and not is_pipeline:
            previous.assume(printed_assumptions(block.header))
            self._add_changes(previous, changed_names(written, before, packet), packet)
            branch.trail.record(previous.stage, before, packet)

    def _enter_pipeline(
        self, block: Block, left: Block | None, packet: symbolic_packet.RunningPacket
    ) -> None:
        """Prepare a packet for the pipeline ``block``, after it has ``left`` another."""
        packet.clear_registers(is_egress=block.kind == "egress")
        packet.fields["inport"] = block.inport or packet.fields.get("inport", "")
        packet.fields["outport"] = block.outport
        if left is None or left.datapath == block.datapath:
            return
        if self._models_nodes:
            packet.clear_state()
        packet.has_carried_state = "ct_state" in packet.fields

    def _add_changes(
        self, stage: ExplainedStage, names: list[str], packet: symbolic_packet.RunningPacket
    ) -> None:
        stage.registers += register_values(
            names, packet, MatchContext(self._version, stage.stage.name, self._names)
        )
        stage.packet.update({name: packet.read(name) for name in names})
        stage.changed += [name for name in names if name not in stage.changed]

    def _visit_line(self, line: TraceLine, branch: Branch) -> None:
        """Apply a line outside of a stage: a comment, or an action within a block such as ``arp { }``."""
        if line.kind == "action":
            for action in parsed_actions(line.text, self._version):
                symbolic_packet.apply_action(branch.packet, action, register_layout(self._version))
        elif line.kind in ("comment", "error"):
            symbolic_packet.apply_text(branch.packet, line.text)
            if previous := self._last_at_indent.get(branch.indent):
                previous.assume(printed_assumptions(line.text))
