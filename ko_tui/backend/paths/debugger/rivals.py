"""The flow that won a traced stage, among the nearest flows that lost."""

from collections.abc import Iterable, Sequence

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.model.flows.owners import belongs_to_one_datapath
from ko_tui.backend.model.outcome import is_rule_of_policy
from ko_tui.backend.model.simulator import SIMULATOR_LOCK
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.trace.model import Leg
from ko_tui.ovn.explain.dataflow import omitted_tables
from ko_tui.ovn.explain.flow_effect import flow_as_stage
from ko_tui.ovn.explain.match import MatchContext
from ko_tui.ovn.explain.model import ExplainedStage, StageEffect
from ko_tui.ovn.explain.northbound import NbRows
from ko_tui.ovn.explain.objects import ObjectNames
from ko_tui.ovn.explain.row_owners import find_owner
from ko_tui.ovn.explain.rules import FlowVerdict, verdict_of
from ko_tui.ovn.explain.trace.effect import mark_loss
from ko_tui.ovn.output.lflow_list import Flow
from ko_tui.ovn.output.trace_model import Stage
from ko_tui.ovn.simulate.flow_index import FlowIndex, FlowTable, Step
from ko_tui.ovn.simulate.rivals import UNRELATED, Rival, find_rivals
from ko_tui.ovn.simulate.simulator import Simulation

MAX_RIVALS = 20
MAX_OF_OMITTED_TABLE = 3


class ListedFlow(Struct, frozen=True):
    """A flow in a list of rivals. ``stage`` explains it, and ``reasons`` are why it lost."""

    rival: Rival
    stage: ExplainedStage
    verdict: FlowVerdict | None
    reasons: Sequence[str]


class TableFlows(Struct, frozen=True):
    """The nearest of the ``count`` flows that lost in a table. The winner precedes them, if the trace shows it."""

    name: str
    count: int
    flows: Sequence[ListedFlow]


class Visit(Struct, frozen=True):
    """A stage in its simulation. ``omitted`` are the tables just before it, which passed the packet by default."""

    index: FlowIndex
    step: Step
    omitted: Sequence[int] = ()
    effect: StageEffect = StageEffect()  # as the trace has it

    def at_table(self, number: int) -> tuple[FlowTable, Step]:
        """Return its own table or an omitted one, and the packet's step there."""
        step = self.step
        table = self.index.stage(step.datapath, step.pipeline, number)
        return table, step if number == step.table else replace(
            step, table=number, flow=table.lookup(step.state)
        )


def leg_of(connection: Connection, stage: ExplainedStage) -> Leg | None:
    """Return the leg that has a stage; None for one that is only assumed."""
    return next(
        (
            leg
            for leg in connection.path.all_legs
            if any(each.stage is stage.stage for each in leg.flows.stages)
        ),
        None,
    )


def find_visit(connection: Connection, stage: ExplainedStage) -> Visit | None:
    """Return the simulated visit of a stage; None if it is assumed, or only ovn-trace has traced it."""
    leg = leg_of(connection, stage)
    return visit_in(leg.simulation, leg.flows.stages, stage.stage) if leg and leg.simulation else None


def visit_in(simulation: Simulation, stages: Sequence[ExplainedStage], stage: Stage) -> Visit | None:
    """Return the visit of one of the explained ``stages`` of a simulation, or None."""
    step = next((step for step in simulation.steps if step.visited is stage), None)
    index = next((index for index, each in enumerate(stages) if each.stage is stage), None)
    if step is None or index is None or simulation.index is None:
        return None
    effect = stages[index].effect
    while (earlier := index - stages[index].distance) >= 0 and stages[earlier].is_idle_tier:
        index = earlier
    omitted = [table for table in omitted_tables(stages, index) if table < step.table]
    return Visit(simulation.index, step, omitted, effect)


def list_rivals(visit: Visit, names: ObjectNames) -> list[TableFlows]:
    """Return the stage's table, and then each omitted one that has flows which lost."""
    tables = []
    with SIMULATOR_LOCK:
        for table, step in map(visit.at_table, (visit.step.table, *reversed(visit.omitted))):
            losers = [flow for flow in table.all_flows() if flow is not step.flow]
            rivals = find_rivals(losers, step)[: MAX_RIVALS + 1]
            if step is not visit.step:
                rivals = [each for each in rivals[1 : MAX_OF_OMITTED_TABLE + 1] if each.distance < UNRELATED]
            if rivals or step is visit.step:
                listed = [_listed(rival, names) for rival in rivals]
                tables.append(TableFlows(table.name or "", len(losers), listed))
    winner = next((flow.stage for flow in tables[0].flows if not flow.reasons), None)
    if winner and visit.effect.loses and visit.effect.kind != winner.effect.kind:
        winner.effect = visit.effect  # the trace has read whether a policy blocks it
    return tables


def _listed(rival: Rival, names: ObjectNames) -> ListedFlow:
    flow = rival.flow
    step = rival.step
    version = flow.stage.scope.version
    row = Flow(
        step.datapath.friendly,
        step.pipeline,
        step.table,
        flow.name,
        flow.priority,
        flow.match,
        flow.actions_text,
        flow.uuid[:8],
    )
    stage = flow_as_stage(row, MatchContext(version, flow.name, names.for_match(flow.match, version)))
    return ListedFlow(rival, stage, verdict_of(flow.name, flow.actions_text, version), rival.reasons(names))


def name_owners(tables: Iterable[TableFlows], northbound: NbRows) -> None:
    """Replace the owners that the names in a match suggest with those of the northbound rows, which may be read."""
    for listed in (listed for table in tables for listed in table.flows):
        flow = listed.rival.flow
        hint = flow.external_ids.get("stage-hint")
        row = find_owner(hint, northbound, flow.match, flow.priority) if hint else None
        is_shared = not (flow.stage.index.rows.get(flow.uuid) or {}).get("logical_datapath")
        # Kube-OVN puts all Services into a few load balancers, so the address in the match is more exact.
        if row and row.kind != "Load_Balancer" and not (is_shared and belongs_to_one_datapath(row)):
            listed.stage.objects = [row]
            if listed.reasons and listed.stage.effect.kind == "drop" and row.owner and is_rule_of_policy(row):
                mark_loss(listed.stage, row.owner)
