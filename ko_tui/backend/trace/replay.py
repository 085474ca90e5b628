"""Replay a traced packet in the simulator, to find the flows that came closest to passing it."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from msgspec import Struct

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.flows.owners import NorthboundRows
from ko_tui.backend.source import Cancel
from ko_tui.backend.trace.local import simulator_options
from ko_tui.backend.trace.model import TraceResult
from ko_tui.backend.trace.simulator_cache import lock_simulator
from ko_tui.ovn.explain.to_json import fields_of
from ko_tui.ovn.output.trace_model import NOT_IN_TEXT, Verdict
from ko_tui.ovn.simulate.clauses import clause_json
from ko_tui.ovn.simulate.drop_reason import Drop, FlowNames, Lost, explain_drop, lost
from ko_tui.ovn.simulate.simulator import Simulation, Simulator, closest, in_network

FRESH = 30.0  # seconds: an explanation after a change must use a current copy


class Replay(Struct, frozen=True):
    """A traced packet in the simulator.

    ``dropped``, ``headline`` and ``cause`` are those of the trace. ``by_flow`` is whether a logical flow decided it.
    """

    simulator: Simulator
    simulation: Simulation
    names: FlowNames
    dropped: bool = False
    by_flow: bool = True
    headline: str = ""
    cause: str = ""

    def drops(self) -> Iterator[Drop]:
        """Explain each drop, in the order of the trace."""
        return map(self.explain, lost(self.simulation))

    def explain(self, end: Lost) -> Drop:
        """Explain one of the drops of the simulation."""
        return explain_drop(self.simulator, end, name_of=self.names)


@contextmanager
def replay_trace(
    cluster: Cluster, result: TraceResult, *, cancel: Cancel | None = None, max_age: float = FRESH
) -> Iterator[Replay]:
    """Simulate the packet of a trace with the same random choices. The simulator is locked inside of the context."""
    plan = result.plan
    diagnosis = result.diagnosis
    with lock_simulator(cluster, cancel=cancel, max_age=max_age) as simulator:
        microflow = plan.packet.microflow()
        options = simulator_options(plan)
        as_printed = closest(simulator, None, microflow, options, result.flows.trace.text, flow_line=False)
        yield Replay(
            simulator,
            in_network(simulator, as_printed, begins=not plan.request.ct) or as_printed,
            FlowNames(NorthboundRows(cluster)),
            dropped=diagnosis.verdict is Verdict.DROPPED,
            by_flow=diagnosis.is_by_flows and result.traced.reason not in NOT_IN_TEXT,
            headline=diagnosis.headline,
            cause=result.explained.cause,
        )


def why_not_json(replay: Replay) -> dict[str, Any]:
    """``{"drops": [...]}`` (docs/trace-json.md)."""
    return {"drops": [_drop_json(drop, replay.names) for drop in replay.drops()]}


def _drop_json(drop: Drop, names: FlowNames) -> dict[str, Any]:
    return {
        "reason": drop.reason,
        "sentence": drop.sentence,
        "datapath": drop.step.datapath.friendly,
        "pipeline": drop.step.pipeline,
        "table": drop.step.table,
        "nearest": [
            {
                **fields_of(miss.flow, "uuid priority match"),
                "actions": miss.flow.actions_text,
                "object": names(miss.flow),
                "outranked": miss.outranked,
                "clauses": [clause_json(c) for c in miss.clauses],
            }
            for miss in drop.nearest
        ],
    }
