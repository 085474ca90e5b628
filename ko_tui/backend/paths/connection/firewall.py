"""Pass a packet through the iptables rules of a pod or node."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.model.stack import Stack
from ko_tui.backend.paths.connection import faults
from ko_tui.backend.paths.connection.record import PathEnds, PathRecord
from ko_tui.i18n import tr
from ko_tui.ovn.explain.model import PathStep
from ko_tui.ovn.linux.netfilter import DROPS, TRANSLATIONS, Decision, Table, Traversal
from ko_tui.ovn.linux.packet import KernelPacket
from ko_tui.ovn.output.nat_rules import NatRule
from ko_tui.ovn.packet import is_address, split_port

_USUAL_CHAINS = ("KUBE-", "OVN-", "CNI-")


class Firewall(Struct, frozen=True):
    """The rules of the pod or node ``place``. The methods raise PathEnds and UnreadError."""

    stack: Stack
    place: str
    record: PathRecord

    def filter(self, hook: str, packet: KernelPacket, *tables: str) -> KernelPacket:
        """Return a packet after a built-in chain of some tables, with the marks that it gets there."""
        for name in tables:
            for table in self.stack.tables(name):
                packet = self._decide(table, hook, packet).packet
        return packet

    def translate(self, hook: str, packet: KernelPacket, own_address: str = "") -> KernelPacket:
        """Return a request after a built-in chain of the table nat. MASQUERADE and REDIRECT use ``own_address``."""
        if packet.state != "NEW":
            return packet
        for table in self.stack.tables("nat"):
            packet, rule = self._decide(table, hook, packet)
            if rule is not None:
                return self._apply(rule, packet, own_address)
        return packet

    def balance(self, packet: KernelPacket) -> KernelPacket:
        """Return a request after IPVS."""
        servers = self.stack.virtual_servers().get((packet.protocol, packet.target))
        if servers is None:
            return packet
        if not servers:
            raise faults.NO_REAL_SERVER.at(self.place, target=packet.target)
        return self._redirect(packet, self.record.choose(servers), "IPVS")

    def _apply(self, rule: NatRule, packet: KernelPacket, own_address: str) -> KernelPacket:
        to = "".join(rule.to)
        if not rule.chain.startswith(_USUAL_CHAINS):
            self.record.detour = tr(
                "iptables in {place} translates it: {rule}", place=self.place, rule=rule.text
            )
        if rule.target == "DNAT":
            return self._redirect(packet, to, "DNAT")
        if rule.target == "REDIRECT":
            self.record.add("nat", self.place, tr("redirected to a local proxy"), "unread")
            redirected = replace(
                packet,
                destination=own_address,
                port=int(rule.matches.get("--to-ports", "0").partition("-")[0]) or packet.port,
            )
            return self._redirect(packet, redirected.target, "REDIRECT")
        source = split_port(to)[0].partition("-")[0] or own_address or packet.source
        if source != packet.source:
            self.record.add("nat", self.place, f"SNAT {packet.source} → {source}", "rewrite")
        return replace(packet, source=source)

    def _redirect(self, packet: KernelPacket, target: str, how: str) -> KernelPacket:
        address, port = (part.partition("-")[0] for part in split_port(target))
        translated = replace(
            packet,
            destination=address if is_address(address) else packet.destination,
            port=int(port) if port.isdecimal() else packet.port,
            asked=packet.destination,
        )
        self.record.add("nat", self.place, f"{how} {packet.target} → {translated.target}", "rewrite")
        return translated

    def _decide(self, table: Table, hook: str, packet: KernelPacket) -> Decision:
        if not table.is_readable:
            raise self._unread(tr("nftables table {names} not read", names=table.name))
        traversal = Traversal(table.chain, self.stack)
        decisions = traversal.run(hook, packet, table.policies.get(hook, "ACCEPT"))
        self._check_drops(table, decisions, traversal.undecided)
        rules = [decision.rule for decision in decisions if decision.rule]
        unknown = [rule for rule in rules if rule.target not in (*TRANSLATIONS, "REDIRECT")]
        if len(decisions) > 1:
            unknown += traversal.undecided or [rule for rule in rules if len(rules) < len(decisions)]
        if unknown:
            raise self._unread(tr("not evaluated: {rule}", rule=unknown[0].text))
        by_endpoint = {
            "".join(rule.to): decision
            for decision in decisions
            if (rule := decision.rule) and rule.target == "DNAT"
        }
        return by_endpoint[self.record.choose(list(by_endpoint))] if by_endpoint else decisions[-1]

    def _check_drops(self, table: Table, decisions: Sequence[Decision], undecided: Sequence[NatRule]) -> None:
        drops = [decision.rule for decision in decisions if decision.rule and decision.target in DROPS]
        if not drops:
            return
        rule = drops[-1]
        fault = (
            faults.NO_LOCAL_ENDPOINT
            if rule.chain == "KUBE-EXTERNAL-SERVICES" and rule.target == "DROP"
            else faults.FIREWALL
        )
        if len(drops) < len(decisions):
            fault = faults.FIREWALL_UNKNOWN if undecided else faults.FIREWALL_AT_RANDOM
            rule = next(iter(undecided), rule)
        iptables = "ip6tables" if self.stack.family == 6 else "iptables"
        raise fault.at(self.place, rule=rule.text, chain=rule.chain, table=table.name, iptables=iptables)

    def _unread(self, why: str) -> PathEnds:
        return PathEnds(PathStep("firewall", self.place, why, "unread"))
