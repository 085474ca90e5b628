"""Why a packet was dropped: the flows that nearly matched, and one sentence for people.

Facts: ovn-northd(8), what each stage is for; the numbers and names come from the database.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from typing import NamedTuple

from msgspec import Struct

from ko_tui.catalog import find_text, text_for
from ko_tui.i18n import tr
from ko_tui.ovn.explain.values import PROTOCOLS
from ko_tui.ovn.language.lexer import ip4, ip6, mac
from ko_tui.ovn.output.trace_model import Verdict
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.simulate.clauses import View, fields_of, next_hop_of
from ko_tui.ovn.simulate.flow_index import CompiledFlow, Step
from ko_tui.ovn.simulate.near_misses import _HINT, LOOKED_AT, NearMiss, near_misses, view_of
from ko_tui.ovn.simulate.packet_state import Eth, Proto, State
from ko_tui.ovn.simulate.policy_rules import _ports, describe_policy_rule
from ko_tui.ovn.simulate.simulator import Simulation, Simulator
from ko_tui.ovn.simulate.southbound import AllowedAddresses
from ko_tui.util.regex import regex

NEAREST = 8  # flows that are told


class DroppedBranch(NamedTuple):
    """A branch that ended in a drop: the step where it ended, the one that decided that, and why (reason_of)."""

    end: Step
    decided: Step
    reason: str


def dropped_branches(simulation: Simulation) -> list[DroppedBranch]:
    """Return how branches were dropped, in printed order.

    That a flood leaves out the port where the packet came in is no drop, unless there was nobody else.
    """
    trace = simulation.trace()
    steps = {id(step.visited): step for step in simulation.steps}
    drops = [o for o in trace.outcomes if o.verdict is Verdict.DROPPED and id(o.stage) in steps]
    if len(trace.outcomes) > 1:
        drops = [o for o in drops if o.reason != "loopback"]
    return [DroppedBranch(steps[id(o.stage)], steps[id(o.decided)], o.reason) for o in drops]


KIND = "NetworkPolicy "
GROUP = "SecurityGroup "
GROUPS_DENY = "SecurityGroup kubeovn_deny_all"


_ACL = regex(
    r"(?:reg8\[30\.\.31\] == \d && )?(?:\(?reg0\[\d+\] == 1\)? && )?(?:\(((?:[^()]|\([^()]*\))*)\)|(.*))",
    re.DOTALL,
)
OTHERS = 5.0
"""Flows this far off are about other ports."""

NameOf = Callable[[CompiledFlow], str]
"""The name of the object behind a flow, for people ("NetworkPolicy prod/np1"); "" when it is not known."""


class DropExplanation(Struct, frozen=True):
    """Why a packet was dropped: the key of its reason, a sentence, the step that decided, and flows that came near."""

    reason: str
    sentence: str
    step: Step
    nearest: tuple[NearMiss, ...]


def explain_drop(
    simulator: Simulator, end: DroppedBranch, *, name_of: NameOf = lambda _: ""
) -> DropExplanation:
    """Explain one drop."""
    step = end.decided
    nearest = near_misses(simulator, step, limit=LOOKED_AT)
    stage = simulator.index.stage(step.datapath, step.pipeline, step.table)
    view = view_of(stage, step)
    sentence = _Sentence(end, nearest, view, name_of, simulator.southbound.database).text()
    return DropExplanation(end.reason, sentence, step, tuple(nearest[:NEAREST]))


class _Sentence:
    """Makes the sentence for one step."""

    def __init__(
        self, end: DroppedBranch, nearest: list[NearMiss], view: View, name_of: NameOf, database: Database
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
        return describe_packet(self.state)

    def flow(self, flow: CompiledFlow) -> str:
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
            packet = describe_packet(self.state, self._named)
            return text_for("acl.no_rule", policy=named, packet=packet, near=self._nearest_rule() or allows)
        if named == GROUPS_DENY:
            port = self.view.port_name(self.state["inport" if self.step.pipeline == "ingress" else "outport"])
            packet = describe_packet(self.state, self._named)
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
            if rule := describe_policy_rule(miss.flow.match):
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


def describe_packet(state: State, name: Callable[[str], str] = str) -> str:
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


def _own_match(flow: CompiledFlow) -> str:
    """Return a flow's match without the tier and conntrack hint that northd puts before an ACL's own."""
    text = flow.stage.index.friendly(flow.match)
    acl = _ACL.fullmatch(text) if "_acl" in flow.name else None
    return acl[1] or acl[2] if acl else text


def _is_acl(miss: NearMiss) -> bool:
    """Return whether the flow is a configured ACL for this port, not one that every switch has."""
    return miss.distance < OTHERS and 1 < miss.flow.priority < 34000


def _allows(flow: CompiledFlow) -> bool:
    """Return whether an ACL's or policy's flow lets the packet pass."""
    text = flow.actions_text
    denied = ("reg8[17] = 1", "reg8[18] = 1", "reject", "drop;")
    return "next" in text and not any(word in text for word in denied) and flow.priority not in (0, 1, 65535)
