"""Replay a traced packet in the simulator, to find the flows that came closest to passing it."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from msgspec import Struct

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.flows.owners import NorthboundRows
from ko_tui.backend.source import Cancel
from ko_tui.backend.trace.local import _packet
from ko_tui.backend.trace.model import TracePlan, TraceResult
from ko_tui.backend.trace.simulator_cache import lock_simulator
from ko_tui.ovn.explain.model import fields_of
from ko_tui.ovn.explain.verdict import main_outcome
from ko_tui.ovn.output.trace_model import NOT_IN_TEXT, Verdict
from ko_tui.ovn.simulate.clauses import clause_json
from ko_tui.ovn.simulate.drop_reason import Drop, FlowNames, Lost, explain_drop, lost
from ko_tui.ovn.simulate.simulator import Simulation, Simulator, closest, in_network


def _again(simulator: Simulator, plan: TracePlan, text: str) -> tuple[Simulation, Simulation | None]:
    """Simulate a plan with the random choices of its trace, and as the network treats it, None if that is the same."""
    plain = closest(simulator, *_packet(plan), text, flow_line=False)
    return plain, in_network(simulator, plain, begins=not plan.request.ct)


FRESH = 30.0  # seconds: an explanation after a change must use the contents of now


class Replay(Struct, frozen=True):
    """A traced packet in the simulator. ``dropped`` is whether the trace itself ended in a drop, ``by_flow`` whether a
    flow did that, and ``cause`` what it named as the cause, in Kubernetes terms."""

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
    """Simulate the packet of a trace on the cluster's flows, with the random choices that ``ovn-trace`` made."""
    explained = result.explained
    with lock_simulator(cluster, cancel=cancel, max_age=max_age) as simulator:
        plain, corrected = _again(simulator, result.plan, explained.trace.text)
        names = FlowNames(NorthboundRows(cluster))
        dropped = explained.verdict is Verdict.DROPPED
        outcome = main_outcome(explained.trace)
        end = explained.end
        by_flow = (outcome is None or outcome.reason not in NOT_IN_TEXT) and (
            end is None or end.verdict is None
        )
        simulation = corrected or plain
        yield Replay(simulator, simulation, names, dropped, by_flow, explained.headline, explained.cause)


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
