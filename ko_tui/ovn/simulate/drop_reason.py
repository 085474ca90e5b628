"""Why a packet was dropped: the flows that nearly matched, and one sentence for people.

Facts: ovn-northd(8), what each stage is for; the numbers and names come from the database.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple

from msgspec import Struct

from ko_tui.catalog import find_text, text_for
from ko_tui.i18n import tr
from ko_tui.ovn.explain.model import ObjectRef
from ko_tui.ovn.explain.northbound import NbRows, find_owner
from ko_tui.ovn.explain.objects import owner_label
from ko_tui.ovn.explain.values import PROTOCOLS
from ko_tui.ovn.language.lexer import ip4, ip6, mac
from ko_tui.ovn.language.match_parser import parse
from ko_tui.ovn.output.trace_model import Verdict
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.simulate.clauses import Clause, View, clauses, fields_of, next_hop_of
from ko_tui.ovn.simulate.flow_index import Flow, Stage, Step
from ko_tui.ovn.simulate.matching import prerequisites
from ko_tui.ovn.simulate.packet_state import Eth, Proto, State
from ko_tui.ovn.simulate.simulator import Simulation, Simulator
from ko_tui.ovn.simulate.southbound import AllowedAddresses
from ko_tui.util.regex import regex

LOOKED_AT = 300
"""Flows of a stage that are judged in full; of more, those that come nearest by their fixed bits."""

NEAREST = 8  # flows that are told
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

    flow: Flow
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


def view_of(stage: Stage, step: Step) -> View:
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
    misses = [m for f in _likely(stage, step) if f is not step.flow and (m := miss(f, step, view))]
    misses.sort(key=lambda m: (m.outranked, m.distance, m.flow.rank))
    return misses[:limit]


def miss(flow: Flow, step: Step, view: View) -> NearMiss | None:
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


def _likely(stage: Stage, step: Step) -> Sequence[Flow]:
    """Return all flows of a small stage; of a large one those with the fewest differing fixed bits."""
    flows = sorted(stage.all_flows(), key=lambda f: f.rank)
    if len(flows) <= LOOKED_AT:
        return flows
    from ko_tui.ovn.simulate.flow_index import signature

    members = stage.index.groups_of(step.datapath)
    ranked: list[tuple[int, int, Flow]] = []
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


class Lost(NamedTuple):
    """A branch that ended in a drop: the step where it ended, the one that decided that, and why (reason_of)."""

    end: Step
    decided: Step
    reason: str


def lost(simulation: Simulation) -> list[Lost]:
    """Return how branches were dropped, in printed order.

    That a flood leaves out the port where the packet came in is no drop, unless there was nobody else.
    """
    trace = simulation.trace()
    steps = {id(step.visited): step for step in simulation.steps}
    drops = [o for o in trace.outcomes if o.verdict is Verdict.DROPPED and id(o.stage) in steps]
    if len(trace.outcomes) > 1:
        drops = [o for o in drops if o.reason != "loopback"]
    return [Lost(steps[id(o.stage)], steps[id(o.decided)], o.reason) for o in drops]


# -- The rule of a NetworkPolicy or security group behind an ACL --

KIND = "NetworkPolicy "
GROUP = "SecurityGroup "
GROUPS_DENY = "SecurityGroup kubeovn_deny_all"
_SET = regex(r"\$[\w.]+\.(ingress|egress)\.allow\.(?:[\w]+\.)?(\d+)\b")
_ONE = regex(r"\b(tcp|udp|sctp)\.dst == (\d+|\{[^{}]*\})")
_RANGE = regex(r"\b(\d+) <= (tcp|udp|sctp)\.dst <= (\d+)")
_WHOLE = regex(r"(?<![\w.])(tcp|udp|sctp)(?![\w.])")


def rule_words(match: str) -> str:
    """Return ``ingress rule 2, which allows TCP 80``; "" when the match is not a rule of a NetworkPolicy."""
    rule = _SET.search(match)
    if rule is None:
        return ""
    return text_for(f"rule.{rule[1]}", number=int(rule[2]) + 1, ports=_ports(match))


def _ports(match: str) -> str:
    ports = [f"{p.upper()} {_listed(n)}" for p, n in _ONE.findall(match)]
    ports += [
        text_for("rule.range", protocol=p.upper(), low=low, high=high)
        if low != high
        else f"{p.upper()} {low}"
        for low, p, high in _RANGE.findall(match)
    ]
    ports = ports or [p.upper() for p in dict.fromkeys(_WHOLE.findall(match))]
    return tr(" and ").join(dict.fromkeys(ports)) or tr("every port")


def _listed(numbers: str) -> str:
    return ", ".join(n.strip() for n in numbers.strip("{}").split(","))


_ACL = regex(
    r"(?:reg8\[30\.\.31\] == \d && )?(?:\(?reg0\[\d+\] == 1\)? && )?(?:\(((?:[^()]|\([^()]*\))*)\)|(.*))",
    re.DOTALL,
)
OTHERS = 5.0
"""Flows this far off are about other ports."""

NameOf = Callable[[Flow], str]
"""The name of the object behind a flow, for people ("NetworkPolicy prod/np1"); "" when it is not known."""


class Drop(Struct, frozen=True):
    """Why a packet was dropped: the key of its reason, a sentence, the step that decided, and flows that came near."""

    reason: str
    sentence: str
    step: Step
    nearest: tuple[NearMiss, ...]


def explain_drop(simulator: Simulator, end: Lost, *, name_of: NameOf = lambda _: "") -> Drop:
    """Explain one drop."""
    step = end.decided
    nearest = near_misses(simulator, step, limit=LOOKED_AT)
    stage = simulator.index.stage(step.datapath, step.pipeline, step.table)
    view = view_of(stage, step)
    sentence = _Sentence(end, nearest, view, name_of, simulator.southbound.database).text()
    return Drop(end.reason, sentence, step, tuple(nearest[:NEAREST]))


class _Sentence:
    """Makes the sentence for one step."""

    def __init__(
        self, end: Lost, nearest: list[NearMiss], view: View, name_of: NameOf, database: Database
    ) -> None:
        self.database = database
        self.reason = end.reason
        self.step = step = end.decided
        self.nearest = nearest
        self.view = view
        self.name_of = name_of
        self.state = step.state
        self.place = step.datapath.friendly

    def text(self) -> str:
        """Return the sentence of the reason: most are a phrase alone, the others look at the flows that came near."""
        make = {
            "port_security": self.port_security,
            "acl": self.acl,
            "reject": self.acl,
            "loopback": self.loopback,
            "neighbour": self.neighbour,
            "unknown_mac": self.unknown_mac,
            "receiver_disabled": self.unknown_mac,
        }.get(self.reason)
        if make is not None:
            return make()
        known = find_text(f"drop.{self.reason}")
        flow = self.step.flow
        state = self.state
        incoming = self.step.pipeline == "ingress"
        return text_for(
            f"drop.{self.reason if known else 'implicit' if flow is None else 'explicit'}",
            stage=self.step.visited.name or tr("table {table}", table=self.step.table),
            place=self.place,
            packet=self.packet(),
            flow=self.flow(flow) if flow is not None else "",
            near=self._near_by_reason(),
            port=self.view.port_name(state["inport" if incoming else "outport"]),
            to=self._address(False),
            hop="".join(next_hop_of(self.state).values()),
            out=self.view.port_name(state["outport"]),
            mac=mac(state["eth.dst"]),
            source=mac(state["eth.src"]),
            vlan=state["vlan.tci"] & 0xFFF,
            ttl=state["nw_ttl"],
        )

    # -- parts --------------------------------------------------------------------------------------------------

    def packet(self) -> str:
        """Return the packet in words: ``TCP 8080 from 10.16.0.9 to 10.16.0.12``."""
        return describe(self.state)

    def flow(self, flow: Flow) -> str:
        named = self.name_of(flow)
        key = "flow.named" if named else "flow"
        return text_for(key, name=named, priority=flow.priority, match=_own_match(flow))

    def near(self, kind: str = "plain", fits: Callable[[NearMiss], bool] = lambda _: True) -> str:
        """Return the nearest flow that ``fits`` and what it requires, as the end of a sentence."""
        for miss in self.nearest:
            if fits(miss) and not miss.outranked and miss.failed:
                return text_for(f"near.{kind}", flow=self.flow(miss.flow), why=miss.sentence())
        return ""

    # -- stages -------------------------------------------------------------------------------------------------

    def port_security(self) -> str:
        incoming = self.step.pipeline == "ingress"
        key = self.state["inport" if incoming else "outport"] & 0xFFFF
        port = self.step.datapath.ports.get(key)
        ether = mac(self.state["eth.src" if incoming else "eth.dst"])
        values = {
            "port": port.friendly if port else tr("the port"),
            "which": tr("source" if incoming else "destination"),
            "mac": ether,
        }
        if port is not None and port.security:
            values["allowed"] = tr(" and ").join(map(_entry, port.security[:4]))
            if not any(mac(a.mac) == ether for a in port.security):
                return tr(
                    "Port security of {port} does not allow the {which} MAC {mac}; it allows {allowed}.",
                    **values,
                )
            return tr(
                "Port security of {port} does not allow the {which} address {address} with MAC {mac}; it "
                "allows {allowed}.",
                address=self._address(incoming),
                **values,
            )
        of_port = self.near("plain", lambda m: m.distance < OTHERS and bool(m.flow.actions))
        return tr(
            "Port security of {port} does not allow {packet} ({which} MAC {mac}){near}.",
            packet=self.packet(),
            near=of_port,
            **values,
        )

    def _near_by_reason(self) -> str:
        """Return the nearest flow that would have let the packet pass, where that tells something."""
        match self.reason:
            case "other_mac":
                return self.near("plain", lambda m: "eth.dst" in m.flow.match)
            case "policy" | "acl_default":
                return self.near("allows", lambda m: _allows(m.flow) and self._first(m))
            case "no_route" | "implicit":
                return self.near()
            case "explicit":
                return self.near("goes_on", lambda m: bool(m.flow.actions) and self._first(m))
        return ""

    def _address(self, source: bool) -> str:
        if self.state["eth.type"] == Eth.IPV6:
            return ip6(self.state["ipv6_src" if source else "ipv6_dst"])
        return ip4(self.state["nw_src" if source else "nw_dst"])

    def acl(self) -> str:
        allows = self.near("allows", lambda m: _allows(m.flow) and _is_acl(m) and self._first(m))
        flow = self.step.flow
        if flow is None:
            return text_for("acl.none", switch=self.place, packet=self.packet(), near=allows)
        if flow.priority in (65532, 65533) and "ct." in flow.match:
            blocked = "ct_mark.blocked" in flow.match or "ct_label.blocked" in flow.match
            reason = "invalid" if "ct.inv" in flow.match else "blocked" if blocked else "state"
            return text_for("acl.conntrack", packet=self.packet(), reason=text_for(f"acl.{reason}"))
        if flow.priority <= 1:
            return text_for("acl.none", switch=self.place, packet=self.packet(), near=allows)
        if (named := self.name_of(flow)).startswith(KIND):
            packet = describe(self.state, self._named)
            return text_for("acl.no_rule", policy=named, packet=packet, near=self._nearest_rule() or allows)
        if named == GROUPS_DENY:
            port = self.view.port_name(self.state["inport" if self.step.pipeline == "ingress" else "outport"])
            packet = describe(self.state, self._named)
            return tr(
                "No security group of {port} allows {packet}{near}.",
                port=port,
                packet=packet,
                near=self._nearest_group_rule() or allows,
            )
        return text_for("acl.denied", packet=self.packet(), flow=self.flow(flow), near=allows)

    def _nearest_group_rule(self) -> str:
        """Return the nearest rule of a security group of this port, and why it does not match."""
        for miss, named in self._allowing(GROUP):
            ports = "ICMP" if "icmp" in miss.flow.match else _ports(miss.flow.match)
            return text_for("near.group", group=named, ports=ports, why=miss.sentence())
        return ""

    def _nearest_rule(self) -> str:
        """Return the nearest NetworkPolicy rule, and why it does not match."""
        for miss, named in self._allowing(KIND):
            if rule := rule_words(miss.flow.match):
                own = self.step.flow is not None and named == self.name_of(self.step.flow)
                key = "near.own_rule" if own else "near.rule"
                return text_for(key, policy=named, rule=rule, why=miss.sentence())
        return ""

    def _allowing(self, kind: str) -> Iterator[tuple[NearMiss, str]]:
        """Yield the flows that would have let the packet pass, nearest first, with their object of this kind."""
        near = (miss for miss in self.nearest if not miss.outranked and miss.failed and _is_acl(miss))
        for miss in near:
            named = self.name_of(miss.flow) if _allows(miss.flow) and self._first(miss) else ""
            if named.startswith(kind):
                yield miss, named

    def _named(self, address: str) -> str:
        """Return an address with the name of the port that has it: ``10.16.0.9 (client.default)``."""
        rows = [
            row
            for row in self.database.table("Port_Binding").containing(address)
            if any(address in words.lower().split() for words in row["mac"])
        ]
        # Two VPCs may use the same addresses.
        local = [row for row in rows if row["datapath"] == self.step.datapath.uuid] or rows
        return f"{address} ({local[0]['logical_port']})" if len(local) == 1 else address

    def neighbour(self) -> str:
        port = self.view.port_name(self.state["inport"])
        state = self.state  # an ARP request or a neighbour solicitation, or the answer
        asks = state["nw_proto"] == 1 if state["eth.type"] == Eth.ARP else state["tp_src"] == 135
        key = "neighbour.request" if asks else "neighbour.reply"
        return text_for(key, place=self.place, packet=self.packet(), port=port)

    def loopback(self) -> str:
        """Return that the packet was sent on, but only to where it came from."""
        flooded = self.step.flow is not None and '"_MC_' in self.step.flow.actions_text
        port = self.view.port_name(self.state["inport"])
        ether = mac(self.state["eth.dst"])
        key = "switch.only_port" if flooded else "switch.same_port"
        return text_for(key, switch=self.place, mac=ether, port=port, packet=self.packet())

    def unknown_mac(self) -> str:
        ether = mac(self.state["eth.dst"])
        owner = self._port_with(ether)
        if owner:
            return tr(
                "Port {port} of switch {switch} has MAC {mac}, but no flow leads to it: Port {port} is "
                "disabled, or it is not up yet.",
                port=owner,
                switch=self.place,
                mac=ether,
            )
        return tr(
            "Switch {switch} has no port with MAC {mac}, and none of its ports accepts unknown MACs.",
            switch=self.place,
            mac=ether,
        )

    def _port_with(self, address: str) -> str:
        """Return the switch's port whose Port_Binding has this MAC, whatever the flows say; "" for none."""
        datapath = self.step.datapath
        for row in self.database.table("Port_Binding").containing(address):
            if row["datapath"] == datapath.uuid and any(m.lower().startswith(address) for m in row["mac"]):
                port = datapath.ports.get(row["tunnel_key"])
                return port.friendly if port is not None else str(row["logical_port"])
        return ""

    def _first(self, miss: NearMiss) -> bool:
        """Return whether the flow outranks the one that was hit, and has something in common with the packet.

        A rule of another tier has not, nor one for other addresses of the other IP family.
        """
        other = "ip4." if self.state["eth.type"] == Eth.IPV6 else "ip6."
        failed = [clause.text for clause in miss.failed]
        fits = any(clause.value and not _HINT.fullmatch(clause.text) for clause in miss.clauses)
        apart = any(text.startswith("reg8[30..31]" if fits else (other, "reg8[30..31]")) for text in failed)
        return not apart and (self.step.flow is None or miss.flow.rank < self.step.flow.rank)


def describe(state: State, name: Callable[[str], str] = str) -> str:
    """Return ``TCP 8080 from 10.16.0.9 to 10.16.0.12``; for non-IP packets their kind and MACs."""
    kind = state["eth.type"]
    proto = state["nw_proto"]
    fields = fields_of(state)
    if kind == Eth.ARP:
        asked = proto == 1
        return text_for(
            f"packet.arp_{'request' if asked else 'reply'}", address=fields["arp.tpa" if asked else "arp.spa"]
        )
    family = {Eth.IP: "ip4", Eth.IPV6: "ip6"}.get(kind, "eth")
    source = fields[f"{family}.src"]
    to = fields[f"{family}.dst"]
    if family == "eth":
        return tr("Ethernet type {type} from {source} to {to}", type=f"{kind:#x}", source=source, to=to)
    proto_name = PROTOCOLS.get(proto) or tr("IP protocol {number}", number=proto)
    port = f" {state['tp_dst']}" if proto in (Proto.TCP, Proto.UDP, Proto.SCTP) else ""
    return tr(
        "{protocol} from {source} to {to}", protocol=f"{proto_name}{port}", source=name(source), to=name(to)
    )


def _entry(allowed: AllowedAddresses) -> str:
    addresses = [ip4(a) for a in sorted(allowed.ipv4)] + [ip6(a) for a in sorted(allowed.ipv6)]
    if not addresses:
        return tr("{mac} with any address", mac=mac(allowed.mac))
    return tr("{mac} with {addresses}", mac=mac(allowed.mac), addresses=", ".join(addresses))


def _own_match(flow: Flow) -> str:
    """Return a flow's match without the tier and conntrack hint that northd puts before an ACL's own."""
    text = flow.stage.index.friendly(flow.match)
    acl = _ACL.fullmatch(text) if "_acl" in flow.name else None
    return acl[1] or acl[2] if acl else text


def _is_acl(miss: NearMiss) -> bool:
    """Return whether the flow is a configured ACL for this port, not one that every switch has."""
    return miss.distance < OTHERS and 1 < miss.flow.priority < 34000


def _allows(flow: Flow) -> bool:
    """Return whether an ACL's or policy's flow lets the packet pass."""
    text = flow.actions_text
    denied = ("reg8[17] = 1", "reg8[18] = 1", "reject", "drop;")
    return "next" in text and not any(word in text for word in denied) and flow.priority not in (0, 1, 65535)


# -- Names of the objects behind flows --


def saved_rows(database: Database) -> NbRows:
    """Return the rows of a northbound database that was read from a file."""
    return NbRows(lambda table: database.table(table).rows())


class FlowNames:
    """Names flows by the object that they were made from."""

    def __init__(self, northbound: NbRows | None) -> None:
        self._rows = northbound
        self._known: dict[str, ObjectRef | None] = {}

    def owner(self, flow: Flow) -> ObjectRef | None:
        """Return the NB row behind a flow, with the Kubernetes object as its ``owner``; None when unknown."""
        hint = flow.external_ids.get("stage-hint", "")
        if not hint or self._rows is None:
            return None
        if hint not in self._known:
            self._known[hint] = find_owner(hint, self._rows, flow.match, flow.priority)
        return self._known[hint]

    def __call__(self, flow: Flow) -> str:
        """Return ``NetworkPolicy prod/np1``, ``ACL np1``, or "" when unknown.

        Equal flows of several datapaths are one, with the hint of only one of them.
        """
        owner = self.owner(flow)
        behind = (owner.owner or owner) if owner is not None else None
        if behind is not None and behind.kind in ("Subnet", "Vpc"):
            return owner_label(owner) if behind.name == flow.stage.datapath.friendly else ""
        return owner_label(owner)
