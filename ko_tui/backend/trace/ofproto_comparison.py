"""Comparison."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from ko_tui.backend.trace.ofproto_model import DatapathTrace, NodeDifference, NodePass, TableLookup
from ko_tui.i18n import join, tr
from ko_tui.ovn.explain.model import ExplainedStage
from ko_tui.ovn.output.trace_model import Verdict

#
# Both come from the same rows: an OpenFlow cookie is the beginning of a Logical_Flow's UUID. Some differences are no
# fault: ovn-trace keeps the conntrack state after a commit, the switch does not.

_STATES = frozenset({"trk", "new", "est", "rel", "rpl", "inv"})
_DIFFERS = tr("The node's OpenFlow differs from the SB database")
_STALE = tr(
    "Check in Status whether ovn-controller is connected and up to date there, and read its "
    "log. The exact flows: kubectl ko ofctl {node} dump-flows br-int table={table}"
)


def compare(
    trace: DatapathTrace, stages: Sequence[ExplainedStage], verdict: Verdict, *, unbound: bool = False
) -> None:
    """Set ``fit`` of every step, and ``compared``, ``findings``, ``agrees`` and ``summary`` of the trace.

    ``unbound``: the packet is for a port that no node hosts, so the nodes have no flows for its last stages.
    """
    # A lookup is in a logical table, whatever flow it found there.
    lookups = [
        (part, step)
        for part in trace.passes
        for step in part.steps
        if step.logical or step.stage[:3] in ("ls_", "lr_")
    ]
    # The copies of a flooded packet come in any order.
    flood = next((n for n, s in enumerate(stages, 1) if "_MC_" in " ".join(s.stage.actions)), len(stages))
    copies = (n for n, s in enumerate(stages) if s.block is not None and s.block.kind == "multicast")
    trace.stages = len(stages)
    tables = {s.stage.uuid: s.stage.table for s in stages if s.stage.uuid}
    # The OpenFlow table of logical table 0, for ``in`` and ``out``, by the rows that both traces have.
    first = {
        _direction(step.stage): step.rule.table - tables[step.uuid]
        for _, step in lookups
        if step.uuid in tables
    }
    walk = _Walk(trace, stages[: min(flood, next(copies, flood))], first)
    for part, step in lookups:
        if not walk.take(part, step):
            break
    trace.compared = walk.at
    walk.judge(verdict, flooded=len(walk.stages) < len(stages), unbound=unbound)


class _Walk:
    """Goes along the lookups of the nodes and the stages of the logical trace; ``at`` is the next of these."""

    def __init__(
        self, trace: DatapathTrace, stages: Sequence[ExplainedStage], first: Mapping[str, int]
    ) -> None:
        self.trace = trace
        self.stages = stages
        self.at = 0
        self._first = first
        self._parted = self._beyond = self._lost = False
        self._assumed: NodePass | None = None
        self._choice: object = None  # the pipeline pass in which the logical trace's choice is followed
        self._excused: object = None  # the pipeline pass in which flows may differ since conntrack did

    def take(self, part: NodePass, step: TableLookup) -> bool:
        """Compare one lookup; False when there is nothing more to compare."""
        # A flow that only goes on to the next table is not printed by ovn-trace.
        quiet = step.rule.actions == [f"resubmit(,{step.rule.table + 1})"]
        if self.at >= len(self.stages):
            self._beyond = not quiet
            return quiet
        expected = self.stages[self.at]
        own = expected.stage
        here = step.logical and step.stage == expected.stage.name
        if part.assumed and self._assumed is not part:
            self._assumed = part
            self._choice = _pipeline_pass(expected)
            self._excused = self._choice
        if (step.logical and step.uuid == own.uuid) or (step.rule.no_match and own.no_match):
            step.fit = "same"
        elif here:
            self._other_flow(part, step, expected)
        elif quiet:
            step.fit = "quiet"
            return True
        elif step.logical and any("group:" in action for action in step.rule.actions):
            step.fit = "follows"
            step.why = tr("The logical trace was given this choice.")
            return True
        elif step.logical and self._is_before(step, expected):
            self._other_flow(part, step, expected, printed=False)
            return True
        else:
            self._part(part, step, expected)
            return False
        step.at = self.at
        self.at += 1
        return True

    def _is_before(self, step: TableLookup, expected: ExplainedStage) -> bool:
        """Return whether the lookup is in a stage before the expected one, which ovn-trace passed without printing."""
        first = self._first.get(_direction(step.stage))
        same = step.stage[:6] == expected.stage.name[:6]
        return same and first is not None and step.rule.table < first + expected.stage.table

    def _differ(self, what: str, node: str, table: int) -> None:
        at = min(self.at, len(self.stages) - 1)
        self.trace.findings.append(NodeDifference(_DIFFERS, what, tr(_STALE, node=node, table=table), at))

    def _other_flow(
        self, part: NodePass, step: TableLookup, expected: ExplainedStage, *, printed: bool = True
    ) -> None:
        block = _pipeline_pass(expected)
        logical = expected.stage
        state = self.stages[self.at - 1].packet.get("ct_state", "") if self.at else ""
        tracked = step.tracking != frozenset(state.replace(",", "|").split("|")) & _STATES
        if tracked or self._excused == block:
            step.fit = "follows" if self._excused == block else "other-flow"
            self._excused = block
            step.why = tr("It follows from the conntrack state before.")
            if tracked:
                step.why = tr(
                    "The conntrack state differs: the switch forgets it with a commit, ovn-trace keeps it."
                )
            elif block == self._choice:
                step.why = tr("The switch's choice of a backend was not followed, but the logical trace's.")
            return
        step.fit = "other-flow"
        takes = tr("one that only goes on")
        if printed:
            flow = {"uuid": logical.uuid, "match": logical.match, "priority": logical.priority}
            takes = tr("{uuid} ({match}, priority {priority})", **flow)
        step.why = tr("The logical trace takes the flow {takes}.", takes=takes)
        what = tr(
            "In {stage} node {node} takes the flow {uuid} ({match}, priority {priority}), the "
            "logical trace {takes}.",
            stage=step.stage,
            node=part.node,
            uuid=step.uuid or tr("of no row"),
            match=step.rule.match,
            priority=step.rule.priority,
            takes=takes,
        )
        self._differ(what, part.node, step.rule.table)

    def _part(self, part: NodePass, step: TableLookup, expected: ExplainedStage) -> None:
        self._parted = True
        if step.logical and _pipeline_pass(expected) == self._choice:
            self._lost = True  # the switch takes another way here than a packet to the backend itself
            return
        step.fit = "parts"
        step.at = self.at
        where = step.stage or tr("table {table}", table=step.rule.table)
        if step.rule.no_match:
            here = tr("finds no flow in {where}", where=where)
        elif step.logical:
            here = tr("is in {where} (flow {uuid})", where=where, uuid=step.uuid)
        else:
            match = step.rule.match or tr("any packet")
            flow = tr("{match}, priority {priority}", match=match, priority=step.rule.priority)
            gone: str = tr("that OVN did not make")
            if step.uuid:
                gone = tr("whose row {uuid} is not in the southbound database", uuid=step.uuid)
            here = tr("takes a flow of {where} {gone} ({flow})", where=where, gone=gone, flow=flow)
        step.why = tr("The logical trace is in {name} here.", name=expected.stage.name)
        what = tr(
            "Paths diverge after {matched} stages: node {node} {here} where the logical trace is in "
            "{name} of {datapath} (flow {uuid}).",
            matched=self.at,
            node=part.node,
            here=here,
            name=expected.stage.name,
            datapath=expected.datapath,
            uuid=expected.stage.uuid or tr("none"),
        )
        self._differ(what, part.node, step.rule.table)

    def judge(self, verdict: Verdict, *, flooded: bool, unbound: bool) -> None:
        """Compare how both traces end, and sum up."""
        trace = self.trace
        last = self.trace.passes[-1]
        left = self.stages[self.at :]
        what = ""
        drops = last.end == "dropped"
        sends = last.end == "delivered"
        if self._parted:
            pass
        elif self._beyond and not flooded:
            what = tr("the logical trace ends, node {node} goes on", node=last.node)
        elif last.no_neighbour:  # of a userspace switch
            silent = tr(
                "Node {node} has no MAC address for the tunnel's next hop {no_neighbour}: its ARP "
                "requests are unanswered.",
                node=last.node,
                no_neighbour=last.no_neighbour,
            )
            step = tr(
                "Check the other node and the network between the nodes. On the node: ovs-appctl "
                "tnl/neigh/show, and ping the address."
            )
            at = min(self.at, len(self.stages) - 1)
            trace.findings.append(
                NodeDifference(tr("The tunnel's next hop does not respond"), silent, step, at)
            )
        elif unbound and drops:
            pass
        elif (
            left
            and (drops or sends)
            and last.steps
            and (rule := last.steps[-1].rule).table == 0
            and rule.match
        ):
            # Behind table 0 the flows of OVN begin: none of them ends there.
            flow = {"match": rule.match, "actions": ",".join(rule.actions)}
            what = tr(
                "node {node} has a flow that OVN did not make: {match} actions={actions}",
                node=last.node,
                **flow,
            )
        elif left and (drops or sends):
            how = tr("drops it") if drops else tr("sends it out")
            there = left[0]
            on = tr(
                "the logical trace goes on in {name} of {datapath}",
                name=there.stage.name,
                datapath=there.datapath,
            )
            what = tr("node {node} {how}, {on}", node=last.node, how=how, on=on)
        elif not left and drops and verdict in (Verdict.DELIVERED, Verdict.REPLIED):
            what = tr(
                "the logical trace delivers it, node {node} drops it: {ends}", node=last.node, ends=last.ends
            )
        elif not left and sends and verdict is Verdict.DROPPED:
            what = tr(
                "the logical trace drops it, node {node} sends it out: {ends}", node=last.node, ends=last.ends
            )
        if what:
            what = tr("After {matched} stages {problem}.", matched=self.at, problem=what)
            self._differ(what, last.node, last.steps[-1].rule.table if last.steps else 0)
        if self._lost:
            trace.notes.append(tr("Behind the choice of a backend the switch's way could not be followed."))
        trace.agrees = not trace.findings if trace.compared else None
        trace.summary = self._summary(last, flooded=flooded)

    def _summary(self, last: NodePass, *, flooded: bool) -> str:
        trace = self.trace
        nodes = list(dict.fromkeys(part.node for part in self.trace.passes))
        if trace.findings:
            first = trace.findings[0]
            return tr("{heading}: {problem}", heading=first.title, problem=first.what)
        if not trace.compared:
            return tr("No stages could be compared.")
        summary = tr(
            "OpenFlow of {who} agrees: {compared} of {stages} stages met",
            who=tr("nodes {nodes}", nodes=join(" and ", nodes))
            if nodes[1:]
            else tr("node {node}", node=nodes[0]),
            compared=trace.compared,
            stages=trace.stages,
        )
        if flooded:
            summary = tr("{summary}, up to where it is flooded", summary=summary)
            trace.notes.append(tr("It is flooded: the copies come in any order and are not compared."))
        if self.at < len(self.stages):
            why = {
                "controller": tr("then ovn-controller answers"),
                "tunnel": tr("then it is in the tunnel"),
                "chosen": tr("then a bucket of a group is chosen"),
            }.get(last.end, tr("the rest could not be followed"))
            summary = tr("{summary}, {why}", summary=summary, why=why)
        return tr("{summary}.", summary=summary)


def _direction(stage: str) -> str:
    return stage[3:].partition("_")[0]  # ls_in_acl -> in


def _pipeline_pass(stage: ExplainedStage) -> object:
    """Return a value that identifies one pass through a pipeline of a datapath."""
    return stage.datapath, stage.pipeline, id(stage.block)
