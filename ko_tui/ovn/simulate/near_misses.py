"""Find the flows of a table that a packet nearly matched, and the clauses that failed."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import Struct

from ko_tui.catalog import text_for
from ko_tui.i18n import tr
from ko_tui.ovn.language.match_parser import parse
from ko_tui.ovn.simulate.clauses import Clause, View, clauses
from ko_tui.ovn.simulate.flow_index import CompiledFlow, FlowTable, Step
from ko_tui.ovn.simulate.prerequisites import prerequisites
from ko_tui.ovn.simulate.simulator import Simulator
from ko_tui.util.regex import regex

LOOKED_AT = 300
"""Flows of a stage that are judged in full; of more, those that come nearest by their fixed bits."""
# How far off a failed clause puts a flow: one for another port is about somebody else.
_WEIGHTS = (
    (regex(r"(?:in|out)port\b"), 6.0),
    (regex(r"(?:eth\.type|ip4|ip6|ip|arp|nd\w*|icmp[46]?|tcp|udp|sctp|ip\.proto)(?![\w.])"), 2.0),
    (regex(r"eth\."), 1.5),
    (regex(r"ct[._]|x*reg\d|flags"), 1.2),
    (regex(r"(?:tcp|udp|sctp)\."), 0.8),
)
_HINT = regex(r"reg0\[\d+\] == 1")
OF_THIS_PORT = 0.7
"""A flow that speaks of this very port or of a group that holds it comes nearer by this."""


class NearMiss(Struct, frozen=True):
    """A flow that was not hit. ``outranked`` is True when it matches too, but another flow won: one of higher priority,
    or with ``same_priority`` one that OVN may take as well."""

    flow: CompiledFlow
    clauses: tuple[Clause, ...]
    distance: float
    outranked: bool = False
    same_priority: bool = False

    @property
    def failed(self) -> list[Clause]:
        """Return the clauses that do not match."""
        return [c for c in self.clauses if c.value is False]

    def sentence(self) -> str:
        """Return what the packet would need to match, in one sentence without its full stop."""
        if self.outranked:
            return tr(
                "it also matches, with the same priority: a node may use either flow"
                if self.same_priority
                else "it also matches, but has lower priority"
            )
        # What northd noted of the connection speaks only where nothing else does.
        failed = [c for c in self.failed if not _HINT.fullmatch(c.text)]
        if not failed and self.failed:
            return tr("it is for connections in another state")
        required: dict[str, list[str]] = {}  # what the packet is or has -> what is asked for instead
        for clause in failed:
            required.setdefault(clause.sentence(), []).extend([] if clause.note else [clause.text])
        parts = [
            tr("it requires {text}; {packet}", text=tr(" and ").join(texts), packet=packet)
            if texts
            else packet
            for packet, texts in required.items()
        ]
        return text_for("miss.join").join(parts) or tr("it requires a value that is unknown")


def view_of(stage: FlowTable, step: Step) -> View:
    """Return the packet of a step, ready to judge matches of its stage."""
    datapath = step.datapath

    def port_name(key: int) -> str:
        port = datapath.ports.get(key & 0xFFFF)
        group = next((g for g in datapath.groups if g.tunnel_key == key), None)
        return port.friendly if port else group.name if group else "" if not key else f"port {key}"

    return View(step.state, stage.scope, port_name)


def near_misses(simulator: Simulator, step: Step, *, limit: int) -> list[NearMiss]:
    """Return the other flows of the step's stage, nearest first, at most ``limit``."""
    stage = simulator.index.stage(step.datapath, step.pipeline, step.table)
    view = view_of(stage, step)
    misses = [m for f in _likely(stage, step) if f is not step.flow and (m := evaluate_flow(f, step, view))]
    misses.sort(key=lambda m: (m.outranked, m.distance, m.flow.rank))
    return misses[:limit]


def evaluate_flow(flow: CompiledFlow, step: Step, view: View) -> NearMiss | None:
    """Judge one flow; None when its match cannot be parsed."""
    flow.ready()
    if flow.broken:
        return None
    version = view.scope.version
    judged = clauses(parse(flow.match, version=version), view)
    newer = not flow.stage.index.southbound.before("25.03")
    for needed in prerequisites(flow.actions, view.scope.symbols, any_family=newer):
        written = {c.text for c in judged}
        extra = clauses(parse(needed, version=version), view)
        judged += [c for c in extra if c.value is not True and c.text not in written]
    distance = sum(_weight(c) for c in judged if c.value is not True)
    if any(c.value and _WEIGHTS[0][0].match(c.text) for c in judged):
        distance -= OF_THIS_PORT
    hit = step.flow
    outranked = (
        hit is not None and hit.priority >= flow.priority and all(c.value is not False for c in judged)
    )
    same_priority = hit is not None and hit.priority == flow.priority
    return NearMiss(flow, tuple(judged), distance, outranked, same_priority)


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


def _likely(stage: FlowTable, step: Step) -> Sequence[CompiledFlow]:
    """Return all flows of a small stage; of a large one those with the fewest differing fixed bits."""
    flows = sorted(stage.all_flows(), key=lambda f: f.rank)
    if len(flows) <= LOOKED_AT:
        return flows
    from ko_tui.ovn.simulate.signature import signature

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
    return [flow for _, _, flow in ranked[:LOOKED_AT]]
