"""Trace the ARP request or neighbour solicitation that comes before a packet."""

from typing import NamedTuple

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.model.advice import own_command
from ko_tui.backend.model.fact import fact
from ko_tui.backend.model.facts.ports import known_bindings
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.paths.diagnosis.cause import find_cause
from ko_tui.backend.paths.faults import Loss
from ko_tui.backend.paths.trace.local import simulate_verdict
from ko_tui.backend.paths.trace.model import Leg, TracePlan
from ko_tui.ovn.addresses import in_networks, split_addresses
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.packet import BROADCAST, IP_PROTOCOLS, Protocol, solicited_mac
from ko_tui.ovn.reason import BY_ACLS, Reason
from ko_tui.texts.i18n import N_
from ko_tui.util.regex import regex

_ONLY_IP = regex(r"(?:^|[ (])(?:ip[46]?|tcp|udp|sctp|icmp[46]?)\b")
_FILTERED = (*BY_ACLS, Reason.PORT_SECURITY)


class ArpBlocked(Loss, frozen=True):
    key = "arp_blocked"
    title = N_("{name} cannot resolve the MAC address of {address}: ARP or ND is blocked. {why}")
    advice = N_("Trace the lookup: {command}")
    command: str
    name: str
    address: str
    why: str


class Resolution(NamedTuple):
    """The ``trace`` of a request for a MAC address, with OVN's own reply to it."""

    trace: Leg

    @property
    def mac(self) -> str:
        """The address in OVN's reply; "" without one."""
        is_answered = self.trace.flows.is_answered
        mac = self.trace.traced.last_packet.get("eth.src", "") if is_answered else ""
        return "" if mac == self.trace.plan.packet.eth_src else mac  # that of a flooded copy of the request

    @property
    def parent_mac(self) -> str:
        """The address of the port that has claimed a virtual IP; "" for any other."""
        packet = self.trace.plan.packet
        bindings = known_bindings(self.trace.model)
        virtual = bindings.virtual(packet.inport, packet.ip_dst)
        parent = bindings.ports.get(virtual.parent) if virtual else None
        return parent.mac if parent else ""

    @property
    def may_be_answered(self) -> bool:
        """Whether a pod or a machine on a physical network may have the address."""
        packet = self.trace.plan.packet
        bindings = known_bindings(self.trace.model)
        has_port = bindings.owners(packet.inport, packet.ip_dst) or bindings.virtual(
            packet.inport, packet.ip_dst
        )
        return bool(has_port or bindings.localnet_of(packet.inport))

    @property
    def loss(self) -> Finding | None:
        """The finding that a rule drops the request or its reply."""
        trace = self.trace.traced
        if trace.flows.effect is not Effect.STOPS or trace.reason not in _FILTERED:
            return None
        cause = read_or(None, find_cause, trace, self.trace.model)
        request = (trace.source.display_key, trace.packet.ip_dst, *str(trace.packet.protocol).split())
        command = own_command("trace", *request)
        why = (cause and cause.title) or trace.flows.headline
        return Finding.of(ArpBlocked(command, trace.source.display_key, trace.packet.ip_dst, why))

    def is_router(self, mac: str) -> bool:
        """Return whether a MAC address is that of the sender's router, which forwards packets for any address."""
        source = self.trace.plan.source
        router = known_bindings(self.trace.model).gateway(source.lsp, f"{source.vpc}-{source.switch}")
        return router is not None and router.mac == mac


def resolve_address(cluster: Cluster, plan: TracePlan, address: str) -> Resolution:
    """Simulate the request of a plan's sender for the MAC address of a neighbour. Raises KoError."""
    is_ipv6 = ":" in address
    packet = plan.packet
    request = replace(
        packet,
        protocol=Protocol.ND_NS if is_ipv6 else Protocol.ARP_REQUEST,
        eth_dst=solicited_mac(address) if is_ipv6 else BROADCAST,
        ip_src=plan.source.subnet_ip(6 if is_ipv6 else 4) or packet.ip_src,
        ip_dst=address,
        ct=(),
    )
    neighbour = Endpoint("address", address, ips=(address,))
    lookup = TracePlan(plan.request, request, plan.source, neighbour, ignores_bindings=plan.ignores_bindings)
    return Resolution(simulate_verdict(cluster, lookup))


@fact("ACL")
def may_filter_arp(model: Model) -> bool:
    """Return whether an ACL drops more than IP packets. Those that Kube-OVN makes of policies do not."""
    rows = model.cluster.rows("nb", "ACL", ("action", "match")).value
    matches = (str(row["match"]) for row in rows if row["action"] in ("drop", "reject"))
    return any(map(may_match_arp, matches))


def may_match_arp(match: str) -> bool:
    """Return whether the match of an ACL may apply to more than IP packets."""
    return "arp" in match or not _ONLY_IP.search(match)


def usual_resolutions(request: Leg, reply: Leg | None) -> list[Resolution]:
    """Return how both ends resolve their usual next hops. Raises KoError."""
    if request.connections is None:
        return []
    plans = (request.plan, reply.plan) if reply else (request.plan,)
    return [resolve_address(request.model.cluster, plan, hop) for plan in plans if (hop := _next_hop(plan))]


def _next_hop(plan: TracePlan) -> str:
    source = plan.source
    address = plan.packet.ip_dst
    if plan.packet.protocol not in IP_PROTOCOLS or address in source.ips:
        return ""
    gateways = (ip for ip in split_addresses(source.gateway) if (":" in ip) == (":" in address))
    return address if in_networks(address, source.cidr) else next(gateways, "")
