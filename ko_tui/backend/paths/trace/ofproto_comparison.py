"""Compare the OpenFlow trace of a packet with its logical trace, stage by stage.

Both come from the same rows, since an OpenFlow cookie is the start of a Logical_Flow's UUID. Some differences are
harmless: ovn-trace keeps the conntrack state after a commit, whereas the switch clears it.
"""

from collections.abc import Collection, Hashable, Mapping, Sequence

from msgspec.structs import replace

from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.paths.trace.ofproto_model import DatapathTrace, Fit, NodePass, OpenFlowFault, TableLookup
from ko_tui.ovn.explain.model import ExplainedStage, without_idle_tiers
from ko_tui.ovn.verdict import Verdict
from ko_tui.texts.i18n import N_, join, tr

_CT_STATES = frozenset({"trk", "new", "est", "rel", "rpl", "inv"})


class _Differs(OpenFlowFault, frozen=True):
    title = N_("The node's OpenFlow differs from the SB database")
    advice = N_(
        "Run ko-tui status to see whether ovn-controller is connected and up to date there, and read its log. The "
        "exact flows: ko-tui ofctl {node} dump-flows br-int table={table}"
    )
    table: int
    evidence: str


class Diverges(_Differs, frozen=True):
    key = "openflow.diverges"


class OtherFlow(_Differs, frozen=True):
    key = "openflow.other_flow"


class OtherEnd(_Differs, frozen=True):
    key = "openflow.other_end"


class NoTunnelNeighbour(OpenFlowFault, frozen=True):
    key = "openflow.no_neighbour"
    title = N_("The tunnel's next hop does not respond")
    evidence = N_(
        "Node {node} has no MAC address for the tunnel's next hop {no_neighbour}: its ARP requests are unanswered."
    )
    advice = N_(
        "Check the other node and the network between the nodes. On the node: ovs-appctl tnl/neigh/show, and ping "
        "the address."
    )
    no_neighbour: str

    def facts(self) -> dict[str, object]:
        return {"stage": self.stage, "next_hop": self.no_neighbour}


def compare_with_logical(
    trace: DatapathTrace,
    stages: Sequence[ExplainedStage],
    verdict: Verdict,
    *,
    unbound: bool = False,
    tied_stages: Collection[str] = (),
) -> DatapathTrace:
    """Return the trace with the ``fit`` of each lookup, its differences from the logical ``stages``, and a summary.

    ``verdict`` is that of the logical trace. ``unbound`` means that no node hosts the destination port, so that no node
    has flows for the last stages. In the ``tied_stages``, a node may take any of several flows.
    """
    comparable = _before_flooding(stages)
    is_flooded = len(comparable) < len(stages)
    walk = _Walk(comparable, _first_tables(trace.passes, stages), tied_stages)
    passes = [
        replace(node_pass, lookups=[walk.compare(node_pass, lookup) for lookup in node_pass.lookups])
        for node_pass in trace.passes
    ]
    end = _compare_ends(walk, passes[-1], verdict, is_flooded=is_flooded, unbound=unbound)
    findings = [Finding.of(fault) for fault in (*walk.faults, end) if fault]
    notes = list(trace.notes)
    if walk.lost_after_choice:
        notes.append(tr("The OpenFlow path could not be followed after backend selection."))
    agrees = not findings if walk.position else None
    if agrees and is_flooded:
        notes.append(tr("It is flooded: the copies come in any order and are not compared."))
    compared = replace(
        trace,
        passes=passes,
        agrees=agrees,
        compared=walk.matched,
        stages=len(without_idle_tiers(stages)),
        findings=findings,
        notes=notes,
    )
    return replace(
        compared, summary=_summary(compared, is_flooded=is_flooded, is_partial=bool(walk.remaining))
    )


class _Walk:
    """Steps through the lookups of the nodes and the stages of the logical trace together."""

    def __init__(
        self, stages: Sequence[ExplainedStage], first_tables: Mapping[str, int], tied_stages: Collection[str]
    ) -> None:
        self.position = 0  # the index of the next stage
        self.faults: list[Fault] = []
        self.diverged = False
        self.overran = False  # the nodes have more lookups than the logical trace has stages
        self.lost_after_choice = False
        self._stages = stages
        self._tied_stages = tied_stages
        self._first_tables = first_tables
        self._choice_pipeline: Hashable = None  # in which the logical trace's choice of a backend is assumed
        self._excused_pipeline: Hashable = (
            None  # in which other flows may match, because the conntrack state differs
        )

    @property
    def remaining(self) -> Sequence[ExplainedStage]:
        """The stages that no lookup has reached."""
        return self._stages[self.position :]

    @property
    def matched(self) -> int:
        """The number of stages that were reached, as a trace counts them."""
        return len(without_idle_tiers(self._stages[: self.position]))

    @property
    def stage_index(self) -> int:
        """The stage that a finding refers to: the next one, or else the last."""
        return min(self.position, len(self._stages) - 1)

    def compare(self, node_pass: NodePass, lookup: TableLookup) -> TableLookup:
        """Compare the next lookup, and return it with its ``fit``."""
        if self.diverged or self.overran or not _is_in_logical_table(lookup):
            return lookup
        if self.position == len(self._stages):
            self.overran = not _only_continues(lookup)
            return lookup
        expected = self._stages[self.position]
        if node_pass.assumed and self._choice_pipeline is None:
            self._choice_pipeline = self._excused_pipeline = _pipeline_of(expected)
        if _is_same_flow(lookup, expected):
            return self._advance(replace(lookup, fit="same"))
        if lookup.logical and lookup.stage == expected.stage.name:
            return self._advance(self._other_flow(node_pass.node, lookup, expected, is_printed=True))
        return self._other_stage(node_pass.node, lookup, expected)

    def _advance(self, lookup: TableLookup) -> TableLookup:
        self.position += 1
        return replace(lookup, stage_index=self.position - 1)

    def _other_stage(self, node: str, lookup: TableLookup, expected: ExplainedStage) -> TableLookup:
        """Compare a lookup in a stage that the logical trace does not print here."""
        if _only_continues(lookup):
            return replace(lookup, fit="quiet")
        if lookup.logical and lookup.uses_group:
            return replace(lookup, fit="follows", fit_reason=tr("The logical trace was given this choice."))
        if lookup.logical and self._is_in_skipped_stage(lookup, expected):
            return self._other_flow(node, lookup, expected, is_printed=False)
        self.diverged = True
        if lookup.logical and _pipeline_of(expected) == self._choice_pipeline:
            self.lost_after_choice = (
                True  # a load-balanced packet takes another path than one sent to the backend
            )
            return lookup
        evidence = _describe_divergence(node, lookup, expected, self.matched)
        self.faults.append(Diverges(node, self.stage_index, lookup.rule.table, evidence))
        why = tr("The logical trace is in {name} here.", name=expected.stage.name)
        return replace(lookup, fit="parts", stage_index=self.position, fit_reason=why)

    def _is_in_skipped_stage(self, lookup: TableLookup, expected: ExplainedStage) -> bool:
        """Return whether a lookup is in an earlier stage of the same pipeline, which ovn-trace passed silently."""
        first_table = self._first_tables.get(_direction(lookup.stage))
        is_same_pipeline = lookup.stage[:6] == expected.stage.name[:6]  # "ls_in_", "lr_out"
        return (
            is_same_pipeline
            and first_table is not None
            and lookup.rule.table < first_table + expected.stage.table
        )

    def _other_flow(
        self, node: str, lookup: TableLookup, expected: ExplainedStage, *, is_printed: bool
    ) -> TableLookup:
        """Compare a lookup that matches another flow than the logical trace, which may not have printed its flow."""
        if excuse := self._excuse(lookup, expected):
            fit, why = excuse
            return replace(lookup, fit=fit, fit_reason=why)
        logical = expected.stage
        if is_printed and logical.name in self._tied_stages and lookup.rule.priority == logical.priority:
            return replace(lookup, fit="other-flow", fit_reason=tr("Several flows of this priority match."))
        takes = tr("one that only continues to the next table")
        if is_printed:
            takes = tr(
                "{uuid} ({match}, priority {priority})",
                uuid=logical.uuid,
                match=logical.match,
                priority=logical.priority,
            )
        evidence = tr(
            "In {stage}, node {node} matches the flow {uuid} ({match}, priority {priority}), but the "
            "logical trace matches {takes}.",
            stage=lookup.stage,
            node=node,
            uuid=lookup.uuid or tr("with no SB row"),
            match=lookup.rule.match,
            priority=lookup.rule.priority,
            takes=takes,
        )
        self.faults.append(OtherFlow(node, self.stage_index, lookup.rule.table, evidence))
        return replace(
            lookup,
            fit="other-flow",
            fit_reason=tr("The logical trace matches the flow {takes}.", takes=takes),
        )

    def _excuse(self, lookup: TableLookup, expected: ExplainedStage) -> tuple[Fit, str] | None:
        """Return the fit of a harmless difference, and why it is harmless. It excuses the rest of its pipeline."""
        pipeline = _pipeline_of(expected)
        is_excused = pipeline == self._excused_pipeline
        state = self._stages[self.position - 1].packet.get("ct_state", "") if self.position else ""
        if lookup.tracking != frozenset(state.replace(",", "|").split("|")) & _CT_STATES:
            self._excused_pipeline = pipeline
            why = tr("The conntrack state differs: the switch clears it on commit, but ovn-trace keeps it.")
            return "follows" if is_excused else "other-flow", why
        if not is_excused:
            return None
        if pipeline == self._choice_pipeline:
            return "follows", tr(
                "The trace follows the backend that the logical trace chose, not the switch's choice."
            )
        return "follows", tr("Caused by the earlier difference in conntrack state.")


def _before_flooding(stages: Sequence[ExplainedStage]) -> Sequence[ExplainedStage]:
    """Return the stages up to where the packet is flooded, since its copies come in any order."""
    for index, stage in enumerate(stages):
        if stage.block is not None and stage.block.kind == "multicast":
            return stages[:index]
        if "_MC_" in " ".join(stage.stage.actions):
            return stages[: index + 1]
    return stages


def _first_tables(passes: Sequence[NodePass], stages: Sequence[ExplainedStage]) -> dict[str, int]:
    """Return the OpenFlow table of logical table 0, for "in" and "out", from the flows that both traces have."""
    tables = {stage.stage.uuid: stage.stage.table for stage in stages if stage.stage.uuid}
    lookups = (
        lookup
        for node_pass in passes
        for lookup in node_pass.lookups
        if lookup.logical and lookup.uuid in tables
    )
    return {_direction(lookup.stage): lookup.rule.table - tables[lookup.uuid] for lookup in lookups}


def _is_in_logical_table(lookup: TableLookup) -> bool:
    """Return whether a lookup is in a logical stage, whatever flow it found there."""
    return lookup.logical or lookup.stage.startswith(("ls_", "lr_"))


def _is_same_flow(lookup: TableLookup, expected: ExplainedStage) -> bool:
    return (lookup.logical and lookup.uuid == expected.stage.uuid) or (
        lookup.rule.no_match and expected.stage.no_match
    )


def _only_continues(lookup: TableLookup) -> bool:
    """Return whether a flow only continues to the next table. ovn-trace does not print such flows."""
    return lookup.rule.actions == [f"resubmit(,{lookup.rule.table + 1})"]


def _direction(stage: str) -> str:
    return stage[3:].partition("_")[0]  # ls_in_acl -> in


def _pipeline_of(stage: ExplainedStage) -> Hashable:
    """Return a value that identifies one pass through one pipeline of a datapath."""
    return stage.datapath, stage.pipeline, id(stage.block)


def _describe_divergence(node: str, lookup: TableLookup, expected: ExplainedStage, matched: int) -> str:
    return tr(
        "Paths diverge after {matched} stages: node {node} {here} where the logical trace is in "
        "{name} of {datapath} (flow {uuid}).",
        matched=matched,
        node=node,
        here=_describe_lookup(lookup),
        name=expected.stage.name,
        datapath=expected.datapath,
        uuid=expected.stage.uuid or tr("none"),
    )


def _describe_lookup(lookup: TableLookup) -> str:
    where = lookup.stage or tr("table {table}", table=lookup.rule.table)
    if lookup.rule.no_match:
        return tr("finds no flow in {where}", where=where)
    if lookup.logical:
        return tr("is in {where} (flow {uuid})", where=where, uuid=lookup.uuid)
    flow = tr(
        "{match}, priority {priority}",
        match=lookup.rule.match or tr("any packet"),
        priority=lookup.rule.priority,
    )
    origin = tr("that OVN did not create")
    if lookup.uuid:
        origin = tr("whose row {uuid} is not in the southbound database", uuid=lookup.uuid)
    return tr("matches a flow in {where} {gone} ({flow})", where=where, gone=origin, flow=flow)


def _compare_ends(
    walk: _Walk, last: NodePass, verdict: Verdict, *, is_flooded: bool, unbound: bool
) -> Fault | None:
    """Return a fault if the last pass ends differently from the logical trace."""
    if walk.diverged:
        return None
    if walk.overran and not is_flooded:
        problem = tr("the logical trace ends, but node {node} continues", node=last.node)
    elif last.no_neighbour:
        return NoTunnelNeighbour(last.node, walk.stage_index, last.no_neighbour)
    elif unbound and last.end == "dropped":
        return None
    elif walk.remaining:
        problem = _describe_early_end(last, walk.remaining[0])
    else:
        problem = _describe_other_verdict(last, verdict)
    if not problem:
        return None
    evidence = tr("After {matched} stages, {problem}.", matched=walk.matched, problem=problem)
    return OtherEnd(last.node, walk.stage_index, last.lookups[-1].rule.table if last.lookups else 0, evidence)


def _describe_early_end(last: NodePass, next_stage: ExplainedStage) -> str:
    """Return that a node is done with the packet before the logical trace is; "" if the node's trace is unfinished."""
    if last.end not in ("dropped", "delivered"):
        return ""
    rule = last.lookups[-1].rule if last.lookups else None
    if (
        rule is not None and rule.table == 0 and rule.match
    ):  # OVN's own flows there all continue to another table
        return tr(
            "node {node} has a flow that OVN did not create: {match} actions={actions}",
            node=last.node,
            match=rule.match,
            actions=",".join(rule.actions),
        )
    how = tr("drops it") if last.end == "dropped" else tr("sends it out")
    logical = tr(
        "the logical trace continues in {name} of {datapath}",
        name=next_stage.stage.name,
        datapath=next_stage.datapath,
    )
    return tr("node {node} {how}, but {on}", node=last.node, how=how, on=logical)


def _describe_other_verdict(last: NodePass, verdict: Verdict) -> str:
    if last.end == "dropped" and verdict in (Verdict.DELIVERED, Verdict.REPLIED):
        return tr(
            "the logical trace delivers it, but node {node} drops it: {ends}",
            node=last.node,
            ends=last.end_text,
        )
    if last.end == "delivered" and verdict is Verdict.DROPPED:
        return tr(
            "the logical trace drops it, but node {node} sends it out: {ends}",
            node=last.node,
            ends=last.end_text,
        )
    return ""


def _summary(trace: DatapathTrace, *, is_flooded: bool, is_partial: bool) -> str:
    if trace.findings:
        return tr("{heading}: {problem}", heading=trace.findings[0].title, problem=trace.findings[0].evidence)
    if not trace.compared:
        return tr("No stages could be compared.")
    if len(trace.nodes) > 1:
        nodes = tr("nodes {nodes}", nodes=join(" and ", trace.nodes))
    else:
        nodes = tr("node {node}", node=trace.nodes[0])
    summary = tr(
        "OpenFlow on {who} agrees: {compared} of {stages} stages compared",
        who=nodes,
        compared=trace.compared,
        stages=trace.stages,
    )
    if is_flooded:
        summary = tr("{summary}, up to where it is flooded", summary=summary)
    if is_partial:
        reasons = {
            "controller": tr("then ovn-controller replies"),
            "tunnel": tr("then it enters the tunnel"),
            "chosen": tr("then a bucket of a group is chosen"),
        }
        reason = reasons.get(trace.passes[-1].end, tr("the rest could not be followed"))
        summary = tr("{summary}, {why}", summary=summary, why=reason)
    return tr("{summary}.", summary=summary)
