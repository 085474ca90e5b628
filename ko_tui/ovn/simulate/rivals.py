"""The flows of a table that a packet did not take, the nearest first, and the clauses that it failed."""

import re
from collections.abc import Hashable, Sequence
from functools import partial
from heapq import nsmallest
from math import inf
from typing import Literal

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.ovn.explain.labels import address_label, port_label
from ko_tui.ovn.explain.objects import ObjectNames
from ko_tui.ovn.explain.priorities import ACL_OFFSET, NORTHD_PRIORITY
from ko_tui.ovn.explain.rules import holds_acls, rule_match
from ko_tui.ovn.language.match import Boolean, Expression, Or, terms
from ko_tui.ovn.language.match_parser import parse_or_none
from ko_tui.ovn.layout.register_layout import register_layout
from ko_tui.ovn.simulate.clauses import Clause, View, evaluate_clause
from ko_tui.ovn.simulate.conntrack import connection_view
from ko_tui.ovn.simulate.flow_index import CompiledFlow, Step
from ko_tui.ovn.simulate.matching import Scope, UnknownName, compile_match
from ko_tui.ovn.simulate.packet_state import NO_NODE, Eth, State
from ko_tui.ovn.simulate.prerequisites import prerequisites
from ko_tui.ovn.simulate.signature import signature
from ko_tui.texts.i18n import plural, tr
from ko_tui.util.regex import regex

Standing = Literal["wins", "ties", "outranked", "fails", "ignored"]
"""A flow that ``ties`` or is ``outranked`` matches too. OVN has ``ignored`` one that it cannot compile."""

MAX_EVALUATED = 300  # flows of a table; in a larger one they are preselected by signature
MAX_SPELLED = 4  # members of a set
_RANGE_OF_ONE = regex(r"\b(\d+) <= (\S+) <= \1\b")  # as Kube-OVN writes a single port
_NAMED = regex(r'"([^"]*)"|([$@])([\w.]+)')
_PORT_CLAUSE = regex(r"(?:in|out)port\b")
# The distance that a failed clause adds. A flow for another port is the least relevant.
_WEIGHTS = (
    (_PORT_CLAUSE, 6.0),
    (regex(r"(?:eth\.type|ip4|ip6|ip|arp|nd\w*|icmp[46]?|tcp|udp|sctp|ip\.proto)(?![\w.])"), 2.0),
    (regex(r"eth\."), 1.5),
    (regex(r"ct[._]|x*reg\d|flags"), 1.2),
    (regex(r"(?:tcp|udp|sctp)\."), 0.8),
)
_DISTANCES = {"ties": -5.0, "outranked": 1.9, "ignored": 1.0}
_SAME_PORT_BONUS = 2.5  # for a flow that names the packet's port, or a group that contains it
_LOWER_PRIORITY = 2.0  # a packet must also avoid the winner
_OTHER_FAMILY = 3.0
UNRELATED = 9.0  # for ovn-northd's own flows among the ACLs


class Rival(Struct, frozen=True):
    """A flow, and how it compares with the packet of a step. ``failed`` has the weightiest clause first."""

    flow: CompiledFlow
    step: Step
    standing: Standing
    failed: tuple[Expression, ...] = ()
    distance: float = 0.0
    uuids: tuple[str, ...] = ()  # of the flows that it stands for

    @property
    def view(self) -> View:
        """The packet as the flow sees it."""
        return View(_state_for(self.flow, self.step), self.flow.stage.scope, self._port_name)

    def _port_name(self, key: int) -> str:
        datapath = self.step.datapath
        if port := datapath.ports.get(key & 0xFFFF):
            return port.friendly
        group = datapath.multicast_group(key)
        return group.name if group else "none"

    def reasons(self, names: ObjectNames) -> list[str]:
        """Return why the flow lost: ``needs tcp.dst == 80, not 443``, with one text for each failed clause."""
        match self.standing:
            case "ignored":
                return [tr("OVN ignores it: cannot resolve {what}", what=self.flow.broken)]
            case "ties":
                return [tr("also matches, with the same priority")]
            case "outranked":
                is_same_tier = self.step.flow is None or rank(self.flow)[0] == rank(self.step.flow)[0]
                return [
                    tr("matches, but has a lower priority")
                    if is_same_tier
                    else tr("matches, but in another tier")
                ]
        view = self.view
        failed = (evaluate_clause(term, view) for term in self.failed)
        # One clause is enough to show that the flow is for another protocol.
        distinct = {clause.protocol or clause.text: clause for clause in reversed([*failed])}
        return [_describe_failure(clause, view, names) for clause in reversed(distinct.values())]


def find_rivals(losers: Sequence[CompiledFlow], step: Step) -> list[Rival]:
    """Return the winner of a step, and then the nearest losers. The nearer flow of an ACL stands for both."""
    rivals = [compare_flow(flow, step) for flow in filter(None, (step.flow, *_candidates(losers, step)))]
    by_rule: dict[Hashable, list[Rival]] = {}
    for rival in sorted(rivals, key=lambda rival: (rival.distance, rank(rival.flow), rival.flow.match)):
        by_rule.setdefault(_rule_of(rival.flow), []).append(rival)
    return [replace(twins[0], uuids=tuple(twin.flow.uuid for twin in twins)) for twins in by_rule.values()]


def rank(flow: CompiledFlow) -> tuple[int, int]:
    """Return the order in which OVN tries a flow: by the tier of its ACL, and then by priority."""
    tier = _tier_test(flow).match(flow.match) if holds_acls(flow.name) else None
    is_default = flow.priority < ACL_OFFSET and holds_acls(flow.name)
    untiered = 4 if is_default else 0
    return int(tier[1]) if tier else untiered, -flow.priority


def _tier_test(flow: CompiledFlow) -> re.Pattern[str]:
    return register_layout(flow.stage.scope.version).tests_tier


def _rule_of(flow: CompiledFlow) -> Hashable:
    if not holds_acls(flow.name):
        return flow.uuid
    return rank(flow), rule_match(flow.name, flow.match), flow.external_ids.get("stage-hint")


def conditions(flow: CompiledFlow) -> list[Expression]:
    """Return the clauses of a match and the prerequisites of its actions, but not the tier: OVN tries them all."""
    flow.ready()
    scope = flow.stage.scope
    any_family = not flow.stage.index.southbound.before("25.03")
    match = _tier_test(flow).sub("1", flow.match) if holds_acls(flow.name) else flow.match
    texts = (match, *prerequisites(flow.actions, scope.symbols, any_family=any_family))
    trees = (tree for text in texts if (tree := parse_or_none(text, scope.version)))
    return list(dict.fromkeys(term for tree in trees for term in terms(tree) if term != Boolean(True)))


def compare_flow(flow: CompiledFlow, step: Step) -> Rival:
    """Return how a flow of the step's table compares with its packet."""
    if step.flow is not None and flow.uuid == step.flow.uuid:
        return Rival(flow, step, "wins", distance=-inf)
    flow.ready()
    flow = (flow.filled or {}).get(max(step.state["chassis"], NO_NODE), flow)
    holds = {term: _holds(term, flow, step) for term in conditions(flow)}
    failed = tuple(sorted((term for term in holds if not holds[term]), key=_weight, reverse=True))
    rival = Rival(flow, step, _standing(flow, step, failed), failed)
    names_port = any(_PORT_CLAUSE.match(str(term)) for term in holds if holds[term])
    return replace(rival, distance=_distance(rival) - _SAME_PORT_BONUS * names_port)


def _state_for(flow: CompiledFlow, step: Step) -> State:
    return connection_view(step.state) if flow.compares_connection else step.state


def _holds(term: Expression, flow: CompiledFlow, step: Step) -> bool:
    try:
        return compile_match(term, flow.stage.scope)(_state_for(flow, step))
    except UnknownName:
        return False


def _standing(flow: CompiledFlow, step: Step, failed: Sequence[Expression]) -> Standing:
    if flow.broken and not flow.written:
        return "ignored"
    if failed:
        return "fails"
    return "ties" if step.flow is not None and rank(flow) == rank(step.flow) else "outranked"


def _distance(rival: Rival) -> float:
    flow = rival.flow
    winner = rival.step.flow
    other_family = "ip4" if rival.step.state["eth.type"] == Eth.IPV6 else "ip6"
    distance = _DISTANCES.get(rival.standing, 0.0) + sum(map(_weight, rival.failed))
    if rival.failed and winner is not None and rank(flow) > rank(winner):
        distance += _LOWER_PRIORITY
    if any(str(term).startswith(other_family) for term in rival.failed):
        distance += _OTHER_FAMILY
    if holds_acls(flow.name) and not ACL_OFFSET <= flow.priority < NORTHD_PRIORITY:
        distance += UNRELATED
    return distance


def _weight(term: Expression) -> float:
    if isinstance(term, Or):
        return min(map(_weight, term.terms))
    text = str(term).lstrip("!(")
    return next((weight for names, weight in _WEIGHTS if names.match(text)), 1.0)


def _candidates(flows: Sequence[CompiledFlow], step: Step) -> Sequence[CompiledFlow]:
    """Return all of a few flows; of many, those with the fewest differing fixed bits."""
    if len(flows) <= MAX_EVALUATED:
        return flows
    table = flows[0].stage
    members = table.index.groups_of(step.datapath)

    def differences(flow: CompiledFlow) -> tuple[float, int]:
        bits = signature(_tier_test(flow).sub("1", flow.match), table.scope)
        if bits is None:
            return inf, 0
        wrong = (
            step.state[key] & mask != expected if mask else expected not in members.get(step.state[key], ())
            for (key, mask), expected in zip(*bits, strict=True)
        )
        return sum(wrong), -flow.priority

    return nsmallest(MAX_EVALUATED, flows, key=differences)


def _describe_failure(clause: Clause, view: View, names: ObjectNames) -> str:
    needed = (
        _NAMED.sub(partial(_spell, view.scope, names), _RANGE_OF_ONE.sub(r"\2 == \1", clause.text))
        .replace(" == {", " in {")
        .replace(" != {", " not in {")
    )
    if clause.protocol:
        return tr("needs {clause} (the packet is {protocol})", clause=needed, protocol=clause.protocol)
    actual = clause.packet
    if _PORT_CLAUSE.match(clause.text):
        actual = port_label(actual, names)
    if "!" in clause.text or actual in ("", "0", "1") or " = " in actual:
        return tr("needs {clause}", clause=needed)
    return tr("needs {clause}, not {value}", clause=needed, value=actual)


def _spell(scope: Scope, names: ObjectNames, named: re.Match[str]) -> str:
    """Return the Kubernetes name of a port, the members of a small set, or the size of a large one."""
    port, sign, name = named.groups()
    if not sign:
        return port_label(port, names)
    members = (scope.address_set(name) if sign == "$" else scope.port_group(name)) or ()
    if not 0 < len(members) <= MAX_SPELLED:
        return plural(
            len(members), "{set} (1 member)", "{set} ({count:,} members)", none="{set} (empty)", set=named[0]
        )
    label = address_label if sign == "$" else port_label
    return "{" + ", ".join(sorted(label(member, names) for member in members)) + "}"
