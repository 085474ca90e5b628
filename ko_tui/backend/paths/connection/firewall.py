"""Pass a packet through the rules of iptables and nftables in a pod or node."""

import shlex
from collections.abc import Sequence
from functools import cached_property
from typing import NamedTuple

from msgspec.structs import replace

from ko_tui.backend.model.facts.nftables import KUBE_PROXY
from ko_tui.backend.model.facts.stack import KUBE_OVN, Stack
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.paths.connection import faults
from ko_tui.backend.paths.connection.record import PathEnds, PathRecord, noting
from ko_tui.backend.paths.faults import PathSetting
from ko_tui.backend.paths.hops import Hop
from ko_tui.ovn.effects import Effect, Part
from ko_tui.ovn.linux.hooks import Hook, pass_hook
from ko_tui.ovn.linux.listings import matching_xfrm_policies
from ko_tui.ovn.linux.packet import KernelPacket
from ko_tui.ovn.linux.rules import DROPS, UNKNOWN, BaseChain, Context, Rule
from ko_tui.ovn.linux.traversal import Traversal, Way
from ko_tui.ovn.packet import solicited_node, split_port
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.regex import regex

_USUAL_CHAINS = ("KUBE-", "OVN-", "CNI-")
_PROXY_CHAINS = ("KUBE-SVC-", "KUBE-SERVICES", "service")
_OTHER_SOURCES = regex(r"(?:! -s|saddr !=) ([\da-f.:]+/\d+)")
_OTHER_XFRM_SELECTORS = ("mark", "dev", "if_id", "type")
_PROXY_DROPS = {
    "KUBE-EXTERNAL-SERVICES": faults.NoLocalEndpoint,
    "nodeport-endpoints-check": faults.NoLocalEndpoint,
    "cluster-ips-check": faults.ProxyDrops,
}


class _Passage(NamedTuple):
    hook: Hook
    before: KernelPacket
    after: KernelPacket


class Firewall:
    """The rules of the pod or node ``place``, for one connection. The methods raise PathEnds and UnreadError."""

    def __init__(self, stack: Stack, place: str, record: PathRecord, *, has_nat: bool = True) -> None:
        self.stack = stack
        self.place = place
        self.record = record
        self.notrack_rules: list[Rule] = []  # that have matched
        self.translations: list[Rule] = []  # that were applied
        self._masquerade: Rule | None = None  # that has asked for SNAT
        self._has_nat = has_nat
        self._context = Context(stack)
        self._handshake: list[_Passage] = []

    def pass_hook(self, hook: Hook, packet: KernelPacket) -> KernelPacket:
        """Return a packet after a hook, with the marks and the addresses that it gets there."""
        traversal = Traversal(self._context)
        ways = pass_hook(traversal, hook, self._chains, packet)
        self.notrack_rules += traversal.notrack_rules
        way = self._decide(self._to_one_endpoint(ways), traversal.doubts)
        if packet.protocol == "tcp" and packet.phase == "open":
            self._handshake.append(_Passage(hook, packet, way.packet))
        return way.packet

    def translate(self, hook: str, packet: KernelPacket, own_address: str = "") -> KernelPacket:
        """Return a request after only the NAT of a hook. MASQUERADE and REDIRECT use ``own_address``."""
        priority = Hook(hook).nat_priority
        return self.pass_hook(Hook(hook, own_address, priorities=range(priority, priority + 1)), packet)

    def filter_ack(self) -> None:
        """Pass the ACK that completes a TCP handshake through the hooks that its SYN has passed."""
        if not self._handshake:
            return
        marks = self._handshake[-1].after.marks
        for hook, request, translated in self._handshake:
            if not request.is_reply:
                ack = replace(request, phase="ack", state=request.state.replace("NEW", "ESTABLISHED"))
                ack = ack.with_marks(own.of_connection if ack.is_raw else own for own in marks)
                ack = replace(
                    ack,
                    asked=translated.asked,
                    asked_port=translated.asked_port,
                    has_snat=self._handshake[-1].after.has_snat,
                )
                marks = self.pass_hook(hook._replace(restored=translated), ack).marks

    def filter_discovery(self, source: str, neighbour: str, device: str) -> None:
        """Pass a neighbour solicitation and its reply. Unlike ARP, they meet the rules."""
        request = KernelPacket(source, solicited_node(neighbour), "icmp", 0, state="UNTRACKED", phase="nd")
        reply = replace(request, source=neighbour, destination=source, in_interface=device, is_reply=True)
        with noting(tr("IPv6 needs ICMPv6 for neighbour discovery.")):
            self.pass_hook(
                Hook("POSTROUTING"), self.pass_hook(Hook("OUTPUT"), replace(request, interface=device))
            )
            self.pass_hook(Hook("INPUT"), self.pass_hook(Hook("PREROUTING"), reply))

    def check_xfrm(self, packet: KernelPacket, direction: str) -> None:
        """Apply an IPsec policy that only blocks. Any other counts as not read."""
        policies = matching_xfrm_policies(self.stack.xfrm_policies(), packet, direction)
        for policy in policies:
            words = set(policy.split())
            if len(policies) == 1 and "block" in words and words.isdisjoint(_OTHER_XFRM_SELECTORS):
                raise faults.XfrmBlocks(self.place, policy).end()
            self.record.add(Part.FIREWALL, self.place, tr("IPsec policies not evaluated"), Effect.NOT_READ)

    def balance(self, packet: KernelPacket) -> KernelPacket:
        """Return a request after IPVS."""
        servers = self.stack.virtual_servers().get((packet.protocol, packet.target))
        if servers is None:
            return packet
        if not servers:
            raise faults.NoRealServer(self.place, packet.target).end()
        address, port = split_port(self.record.choose(servers))
        balanced = replace(
            packet, destination=address, port=int(port), asked=packet.destination, asked_port=packet.port
        )
        self.record.add(Part.NAT, self.place, f"IPVS {packet.target} → {balanced.target}", Effect.REWRITES)
        return balanced

    def loss_by(self, fault: type[faults.RuleFault], rule: Rule) -> PathEnds:
        """Return the end of a path by a rule."""
        iptables = "ip6tables" if self.stack.family == 6 else "iptables"
        listing = "nft list table" if rule.is_native else f"{iptables}-save -c -t"
        return fault(
            self.place,
            rule.text,
            rule.chain,
            rule.table,
            "nftables" if rule.is_native else "iptables",
            f"{listing} {shlex.join(rule.table.split())}",
        ).end()

    @cached_property
    def _chains(self) -> Sequence[BaseChain]:
        return list(self.stack.base_chains(has_nat=self._has_nat))

    def _to_one_endpoint(self, ways: Sequence[Way]) -> Sequence[Way]:
        """Return the ways without those that are balanced to other endpoints."""
        balanced = (
            way for way in ways if way.translation and way.translation.target == "DNAT" and not way.doubt
        )
        others = dict.fromkeys(way.packet.target for way in balanced)
        if others:
            del others[self.record.choose(tuple(others))]
        return [way for way in ways if way.packet.target not in others]

    def _decide(self, ways: Sequence[Way], doubts: Sequence[str]) -> Way:
        """Return the one way that is not dropped."""
        ways = sorted(ways, key=lambda way: bool(way.doubt))
        passing = [way for way in ways if way.target not in DROPS]
        self._require_one(passing)
        self._note_translation((passing or ways)[0])
        drop = next((way for way in ways if way.target in DROPS), None)
        if drop is None or drop.rule is None:
            return passing[0]
        if not passing:
            special = _PROXY_DROPS.get(drop.rule.chain) if drop.target == "DROP" else None
            raise self.loss_by(special or faults.FirewallDrops, drop.rule)
        doubt = drop.doubt or passing[0].doubt or next(iter(doubts), "")
        if not doubt:
            raise self.loss_by(faults.FirewallDropsSome, drop.rule)
        with self.record.until_end():  # the rest of the path may show a certain loss
            raise faults.UnknownRule(self.place, doubt).end()
        return passing[0]

    def _require_one(self, ways: Sequence[Way]) -> None:
        unknown = [way.rule.text for way in ways if way.target == UNKNOWN and way.rule]
        if len(ways) > 1:
            rules = (*(way.translation.rule for way in ways if way.translation), *self.notrack_rules)
            unknown.append(ways[-1].doubt or next((rule.text for rule in rules if rule), ""))
        if unknown:
            raise faults.UnknownRule(self.place, unknown[0]).end()

    def _describe_snat(self, source: str, rule: Rule) -> Finding:
        """Return which rule translates a source. That of kube-proxy for foreign sources has its cluster CIDR."""
        if rule.chain.startswith(_PROXY_CHAINS) and (excepted := _OTHER_SOURCES.search(rule.text)):
            text = N_("kube-proxy in {place} masquerades {source}, which is outside its clusterCIDR {cidr}.")
            return Finding.of(PathSetting(tr(text, place=self.place, source=source, cidr=excepted[1])))
        text = N_("{place} replaces the source {source} because of this rule: {rule}")
        return Finding.of(PathSetting(tr(text, place=self.place, source=source, rule=rule.text)))

    def _note_translation(self, way: Way) -> None:
        self._masquerade = self._masquerade or way.masquerade
        if way.translation is None or (rule := way.translation.rule) is None:
            return
        before = way.translation.packet
        after = way.packet
        self.translations.append(rule)
        is_usual = (
            rule.chain.startswith(_USUAL_CHAINS)
            or (not self.stack.netns and rule.table.endswith(f" {KUBE_OVN}"))
            or rule.table.endswith(f" {KUBE_PROXY}")
        )
        if not is_usual or after.target not in (before.target, *(self.record.expected or [after.target])):
            self.record.detour = tr(
                "A rule in {place} translates it: {rule}", place=self.place, rule=rule.text
            )
        if after.source != before.source:
            causes = (self._describe_snat(before.source, self._masquerade or rule),) if is_usual else ()
            text = f"SNAT {before.source} → {after.source}"
            self.record.current.append(Hop(Part.NAT, self.place, text, Effect.REWRITES, causes=causes))
        if after.target != before.target:
            if not is_usual and self.stack.is_local(after.destination):
                self.record.add(Part.PROXY, self.place, tr("redirected to a local proxy"), Effect.NOT_READ)
            text = f"{way.translation.target} {before.target} → {after.target}"
            self.record.add(Part.NAT, self.place, text, Effect.REWRITES)
