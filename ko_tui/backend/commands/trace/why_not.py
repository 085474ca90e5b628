"""The result of ``--why-not``: the rivals of each flow that drops a packet, or else of the deciding one."""

from collections.abc import Mapping, Sequence
from typing import Any, ClassVar

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.paths.debugger.rivals import ListedFlow, TableFlows, list_rivals, name_owners, visit_in
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.explain.model import ExplainedTrace
from ko_tui.ovn.explain.northbound import NbRows
from ko_tui.ovn.explain.objects import ObjectNames, owner_label
from ko_tui.ovn.explain.trace.rail import make_rail
from ko_tui.ovn.explain.trace.reasons import reason_text
from ko_tui.ovn.explain.trace.verdict import headline
from ko_tui.ovn.reason import NOT_IN_TEXT, Reason
from ko_tui.ovn.simulate.clauses import clause_json, evaluate_clause
from ko_tui.ovn.simulate.rivals import conditions
from ko_tui.ovn.simulate.simulator import Simulation

MAX_LISTED = 8  # rivals of a flow


class NearestFlow(Struct, frozen=True):
    """A flow that lost. ``object`` names its owner. ``outranked`` is True if it matches too."""

    uuid: str
    priority: int
    match: str
    actions: str
    object: str
    outranked: bool
    clauses: Sequence[Mapping[str, Any]]


class ExplainedDrop(Struct, frozen=True):
    """Where one copy of a packet is dropped, and the other flows of that stage, the closest first."""

    reason: str
    sentence: str
    datapath: str
    pipeline: str
    table: int
    stage: str
    nearest: Sequence[NearestFlow]


class WhyNot(Struct, frozen=True):
    """The drops of a packet."""

    drops: Sequence[ExplainedDrop]
    tables: Sequence[TableFlows]
    not_in_json: ClassVar[tuple[str, ...]] = ("tables",)


def explain_drops(
    simulation: Simulation, flows: ExplainedTrace, names: ObjectNames, northbound: NbRows
) -> WhyNot:
    """Return the rivals for the explained ``flows`` of a simulation."""
    drops = {
        id(end.decided): end
        for end in flows.outcomes
        if end.verdict.effect is Effect.STOPS
        and end.reason not in NOT_IN_TEXT
        and (end.reason is not Reason.LOOPBACK or len(flows.outcomes) == 1)
    }
    deciding = make_rail(flows).deciding_stage()
    stages = [each for each in flows.stages if id(each.stage) in drops] or flows.stages[
        deciding : deciding + 1
    ]
    tables = []
    explained = []
    for visit in filter(None, (visit_in(simulation, flows.stages, each.stage) for each in stages)):
        table = list_rivals(visit, names)[0]
        tables.append(table := replace(table, flows=table.flows[: MAX_LISTED + 1]))
        name_owners([table], northbound)
        step = visit.step
        if end := drops.get(id(step.visited)):
            nearest = [_nearest(listed) for listed in table.flows if listed.reasons]
            sentence = headline(flows.trace, end, end.decided, reason_text(end, flows.stages, names), names)
            explained.append(
                ExplainedDrop(
                    end.reason,
                    sentence,
                    step.datapath.friendly,
                    step.pipeline,
                    step.table,
                    table.name,
                    nearest,
                )
            )
    return WhyNot(explained, tables)


def _nearest(listed: ListedFlow) -> NearestFlow:
    rival = listed.rival
    flow = rival.flow
    return NearestFlow(
        uuid=flow.uuid,
        priority=flow.priority,
        match=flow.match,
        actions=flow.actions_text,
        object=next(map(owner_label, listed.stage.objects), ""),
        outranked=rival.standing in ("ties", "outranked"),
        clauses=[clause_json(evaluate_clause(term, rival.view)) for term in conditions(flow)],
    )
