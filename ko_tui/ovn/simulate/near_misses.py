"""Find the flows of a table that a packet nearly matched, and the clauses that failed."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import Struct

from ko_tui.i18n import tr
from ko_tui.ovn.language.match_parser import parse
from ko_tui.ovn.simulate.clauses import Clause, View, clauses
from ko_tui.ovn.simulate.flow_index import CompiledFlow, FlowTable, Step
from ko_tui.ovn.simulate.prerequisites import prerequisites
from ko_tui.ovn.simulate.signature import signature
from ko_tui.ovn.simulate.simulator import Simulator
from ko_tui.util.regex import regex

MAX_EVALUATED = 300
"""How many flows of a table are evaluated in full. In a larger table they are preselected by signature."""
_PORT_CLAUSE = regex(r"(?:in|out)port\b")
# The distance that a failed clause adds. A flow for another port is the least relevant.
_WEIGHTS = (
    (_PORT_CLAUSE, 6.0),
    (regex(r"(?:eth\.type|ip4|ip6|ip|arp|nd\w*|icmp[46]?|tcp|udp|sctp|ip\.proto)(?![\w.])"), 2.0),
    (regex(r"eth\."), 1.5),
    (regex(r"ct[._]|x*reg\d|flags"), 1.2),
    (regex(r"(?:tcp|udp|sctp)\."), 0.8),
)
CONNTRACK_HINT = regex(r"reg0\[\d+\] == 1")
SAME_PORT_BONUS = 0.7
"""Subtracted from the distance of a flow that names the packet's port, or a group that contains it."""


class NearMiss(Struct, frozen=True):
    """A flow that the packet did not hit.

    ``outranked`` means that it matches too, but another flow won: one of higher priority or, with ``same_priority``,
    one of the same priority, in which case OVN may use either.
    """

    flow: CompiledFlow
    clauses: tuple[Clause, ...]
    distance: float
    outranked: bool = False
    same_priority: bool = False

    @property
    def failed(self) -> list[Clause]:
        """Return the clauses that do not match."""
        return [clause for clause in self.clauses if clause.value is False]

    def sentence(self) -> str:
        """Return what the packet would need in order to match, as a sentence without a full stop."""
        if self.outranked and self.same_priority:
            return tr("it also matches, with the same priority: a node may use either flow")
        if self.outranked:
            return tr("it also matches, but has lower priority")
        # northd's conntrack hints are mentioned only if no other clause failed.
        failed = [clause for clause in self.failed if not CONNTRACK_HINT.fullmatch(clause.text)]
        if not failed and self.failed:
            return tr("it is for connections in another state")
        return _describe_failures(failed) or tr("it requires a value that is unknown")


def _describe_failures(failed: list[Clause]) -> str:
    """Return what the clauses require, grouped by what the packet has instead."""
    required: dict[str, list[str]] = {}
    for clause in failed:
        texts = required.setdefault(clause.sentence(), [])
        if not clause.note:
            texts.append(clause.text)
    parts = [
        tr("it requires {text}; {packet}", text=tr(" and ").join(texts), packet=packet) if texts else packet
        for packet, texts in required.items()
    ]
    return tr("; ").join(parts)


def view_of(stage: FlowTable, step: Step) -> View:
    """Return the packet of a step, with the names that are in scope in its table."""
    datapath = step.datapath

    def port_name(key: int) -> str:
        if port := datapath.ports.get(key & 0xFFFF):
            return port.friendly
        if group := datapath.multicast_group(key):
            return group.name
        return f"port {key}" if key else ""

    return View(step.state, stage.scope, port_name)


def near_misses(simulator: Simulator, step: Step, *, limit: int) -> list[NearMiss]:
    """Return the other flows of the step's stage, nearest first, at most ``limit``."""
    stage = simulator.index.stage(step.datapath, step.pipeline, step.table)
    view = view_of(stage, step)
    misses = [
        miss
        for flow in _candidates(stage, step)
        if flow is not step.flow and (miss := evaluate_flow(flow, step, view))
    ]
    misses.sort(key=lambda miss: (miss.outranked, miss.distance, miss.flow.rank))
    return misses[:limit]


def evaluate_flow(flow: CompiledFlow, step: Step, view: View) -> NearMiss | None:
    """Evaluate one flow for the packet of a step; None if the flow cannot be compiled."""
    flow.ready()
    if flow.broken:
        return None
    evaluated = _flow_clauses(flow, view)
    hit = step.flow
    may_match = all(clause.value is not False for clause in evaluated)
    outranked = hit is not None and hit.priority >= flow.priority and may_match
    same_priority = hit is not None and hit.priority == flow.priority
    return NearMiss(flow, tuple(evaluated), _distance(evaluated), outranked, same_priority)


def _flow_clauses(flow: CompiledFlow, view: View) -> list[Clause]:
    """Return the clauses of a flow's match, and the prerequisites of its actions that do not hold."""
    version = view.scope.version
    evaluated = clauses(parse(flow.match, version=version), view)
    any_family = not flow.stage.index.southbound.before("25.03")
    for prerequisite in prerequisites(flow.actions, view.scope.symbols, any_family=any_family):
        listed = {clause.text for clause in evaluated}
        implied = clauses(parse(prerequisite, version=version), view)
        evaluated += [clause for clause in implied if clause.value is not True and clause.text not in listed]
    return evaluated


def _distance(evaluated: list[Clause]) -> float:
    distance = sum(_weight(clause) for clause in evaluated if clause.value is not True)
    if any(clause.value and _PORT_CLAUSE.match(clause.text) for clause in evaluated):
        distance -= SAME_PORT_BONUS
    return distance


def _weight(clause: Clause) -> float:
    if clause.value is None:
        return 0.3
    if clause.alternatives:
        return min(_weight(part) for part in clause.alternatives)
    text = clause.text.lstrip("!(")
    for names, weight in _WEIGHTS:
        if names.match(text):
            return weight
    return 1.0


def _candidates(stage: FlowTable, step: Step) -> Sequence[CompiledFlow]:
    """Return all flows of a small stage; of a large one those with the fewest differing fixed bits."""
    flows = sorted(stage.all_flows(), key=lambda flow: flow.rank)
    if len(flows) <= MAX_EVALUATED:
        return flows
    members = stage.index.groups_of(step.datapath)
    ranked: list[tuple[int, int, CompiledFlow]] = []
    for number, flow in enumerate(flows):
        bits = signature(flow.match, stage.scope)
        if bits is None:
            continue
        wrong = 0
        for (key, mask), expected in zip(*bits, strict=True):
            if mask:
                wrong += step.state[key] & mask != expected
            else:
                wrong += expected not in members.get(step.state[key], ())
        ranked.append((wrong, number, flow))
    ranked.sort(key=lambda item: item[:2])
    return [flow for _, _, flow in ranked[:MAX_EVALUATED]]
