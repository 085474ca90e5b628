"""Pass a packet through the iptables rules of a pod or node."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.backend.model.facts.stack import Stack
from ko_tui.backend.paths.connection import faults
from ko_tui.backend.paths.connection.record import PathEnds, PathRecord, noting
from ko_tui.i18n import tr
from ko_tui.ovn.explain.model import PathStep
from ko_tui.ovn.linux.listings import matching_xfrm_policies
from ko_tui.ovn.linux.netfilter import DROPS, TRANSLATIONS, Decision, Table, Traversal
from ko_tui.ovn.linux.packet import KernelPacket
from ko_tui.ovn.output.nat_rules import NatRule
from ko_tui.ovn.packet import is_address, solicited_node, split_port

_USUAL_CHAINS = ("KUBE-", "OVN-", "CNI-")
_OTHER_XFRM_SELECTORS = ("mark", "dev", "if_id", "type")


class Firewall(Struct, frozen=True):
    """The rules of the pod or node ``place``. The methods raise PathEnds and UnreadError."""

    stack: Stack
    place: str
    record: PathRecord
    notrack_rules: list[NatRule] = field(default_factory=list)  # that have matched
    translations: list[NatRule] = field(default_factory=list)  # that were applied
    _requests: list[tuple[Table, str, KernelPacket]] = field(default_factory=list)  # with their hooks

    def filter(self, hook: str, packet: KernelPacket, *tables: str) -> KernelPacket:
        """Return a packet after a built-in chain of some tables, with the marks that it gets there."""
        for name in tables:
            for table in self.stack.tables(name):
                if packet.protocol == "tcp" and not packet.is_reply:
                    self._requests.append((table, hook, packet))
                packet = self._decide(table, hook, packet).packet
        return packet

    def filter_ack(self) -> None:
        """Pass the ACK that completes a TCP handshake through the chains that its SYN has passed."""
        for table, hook, request in self._requests:
            state = "ESTABLISHED" if request.state == "NEW" else request.state
            self._decide(table, hook, replace(request, state=state, phase="ack"))

    def filter_discovery(self, source: str, neighbour: str, device: str) -> None:
        """Pass a neighbour solicitation and its reply. Unlike ARP, they meet the rules."""
        request = KernelPacket(source, solicited_node(neighbour), "icmp", 0, state="UNTRACKED", phase="nd")
        reply = replace(request, source=neighbour, destination=source, in_interface=device, is_reply=True)
        with noting(tr("IPv6 needs ICMPv6 for neighbour discovery.")):
            self.filter("OUTPUT", replace(request, interface=device), "raw", "mangle", "filter")
            self.filter("INPUT", self.filter("PREROUTING", reply, "raw", "mangle"), "mangle", "filter")

    def check_xfrm(self, packet: KernelPacket, direction: str) -> None:
        """Apply an IPsec policy that only blocks. Any other counts as not read."""
        policies = matching_xfrm_policies(self.stack.xfrm_policies(), packet, direction)
        for policy in policies:
            words = set(policy.split())
            if len(policies) == 1 and "block" in words and words.isdisjoint(_OTHER_XFRM_SELECTORS):
                raise faults.XFRM_BLOCKS.at(self.place, rule=policy)
            self.record.add("firewall", self.place, tr("IPsec policies not evaluated"), "unread")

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
        self.translations.append(rule)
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
        self.notrack_rules.extend(traversal.notrack_rules)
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
