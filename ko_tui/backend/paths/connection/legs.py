"""Trace the parts of a connection that are in OVN, each with the packet that a kernel really sends."""

from collections.abc import Mapping
from itertools import takewhile

from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.model.names.lookup import find_destination
from ko_tui.backend.paths.connection import faults
from ko_tui.backend.paths.connection.hosts import Host
from ko_tui.backend.paths.connection.kernel import Routed
from ko_tui.backend.paths.connection.meters import meter_hops
from ko_tui.backend.paths.connection.record import PathEnds, PathRecord
from ko_tui.backend.paths.connection.reply import REPLY_STATE, TCP_SYN_ACK, lost_reply
from ko_tui.backend.paths.diagnosis.next_steps import next_step
from ko_tui.backend.paths.diagnosis.places import table_hops
from ko_tui.backend.paths.faults import Composed, FlowEnd
from ko_tui.backend.paths.hops import Hop, obstacle
from ko_tui.backend.paths.trace.address_resolution import Resolution, resolve_address
from ko_tui.backend.paths.trace.local import simulate_verdict
from ko_tui.backend.paths.trace.model import Leg, TracePlan
from ko_tui.backend.paths.trace.next_hop import ProbeNotAllowedError, choose_mac
from ko_tui.backend.paths.trace.plan import NEW_CONNECTION, UNKNOWN_MAC
from ko_tui.backend.paths.trace.run import trace_leg
from ko_tui.ovn.effects import Basis, Effect, Part
from ko_tui.ovn.explain.priorities import ACL_OFFSET, NORTHD_PRIORITY
from ko_tui.ovn.linux.packet import KernelPacket
from ko_tui.ovn.packet import ECHO_TYPES, Packet, Protocol
from ko_tui.ovn.reason import Reason
from ko_tui.ovn.simulate.conntrack import Tracker

_TCP_ACK = 0x10


class AckDropped(Composed, FlowEnd, frozen=True):
    """An ACL drops the ACK that completes a handshake."""

    advice: str


class Legs:
    """The traces in OVN of one connection. ``predicted`` is the trace that was made without reading any kernel."""

    def __init__(self, predicted: Leg, record: PathRecord) -> None:
        self.predicted = predicted
        self._cluster = predicted.model.cluster
        self._record = record
        self._connections = Tracker()
        self._established: Tracker | None = None  # after the reply to the last request
        self._known = [predicted.plan.destination, predicted.plan.client]
        self.passed: list[Leg] = []  # also those of ARP
        self.exit = 0  # the number of hops up to the end of the last request
        self.last_request: Leg | None = None
        self.lost_reply: Leg | None = None

    def trace(self, host: Host, nic: Endpoint, routed: Routed) -> Leg:
        """Return the trace of a packet that OVN passes on. Raises PathEnds and KoError."""
        self._known.append(nic)
        plan = self._plan(host, nic, routed.packet)
        plan = replace(plan, packet=replace(plan.packet, eth_dst=self._next_hop_mac(host, plan, routed)))
        if routed.packet.is_reply:
            leg = trace_leg(self._cluster, plan, connections=self._connections)
            self._established = self._established or leg.connections
        else:
            leg = self.last_request = self._trace_request(plan)
            if nic.lsp in leg.traced.outputs:  # ovn-trace does not show the SNAT of a hairpin
                leg = simulate_verdict(self._cluster, replace(leg.plan, lb_dst=self._record.endpoint))
            self._remember(leg.connections or Tracker())
        self._record_hops(leg)
        self.passed.append(leg)
        return leg

    def _record_hops(self, leg: Leg) -> None:
        """Record the hops of a leg without its guesses about the kernels. Raise PathEnds unless the packet arrives."""
        record = self._record
        hops = [hop for hop in leg.hops if hop.basis is not Basis.ASSUMED or hop.stops] or table_hops(
            leg.traced
        )
        end = obstacle(hops)
        if record.is_reply and (leg.flows.is_answered or (end and end.stops)):
            self._lose_reply(leg, hops)
            raise PathEnds
        continues = end is None or (leg.flows.arrives and end.effect is Effect.MAY_STOP)
        hops = [*hops, *meter_hops(leg)] if continues else list(takewhile(lambda hop: hop is not end, hops))
        record.current.extend(hop.in_reply() if record.is_reply else hop for hop in hops)
        self.exit = self.exit if record.is_reply else len(record.request)
        if not continues:
            raise PathEnds(end)

    def _lose_reply(self, leg: Leg, hops: list[Hop]) -> None:
        self.lost_reply = leg
        why = next((cause.title for cause in leg.end.causes), leg.end.statement.title)
        self._record.reply += [*(hop for hop in hops if hop.passes), lost_reply(leg, why)]

    def pass_ack(self) -> None:
        """Raise PathEnds if an ACL on TCP flags or on the conntrack state drops the third packet of the connection."""
        request = self.last_request
        if request is None or request.plan.packet.protocol is not Protocol.TCP:
            return
        ack = simulate_verdict(
            self._cluster, ack_plan(request.plan), connections=self._established or self._connections
        )
        outcome = ack.traced.outcome
        if not ack.end.is_loss or outcome is None or outcome.decided is None:
            return
        flow = outcome.decided
        if "tcp.flags" in flow.match or (
            "ct." in flow.match and ACL_OFFSET <= (flow.priority or 0) < NORTHD_PRIORITY
        ):
            advice = next_step("acl", switch=outcome.datapath).text
            fault = AckDropped(Reason.ACL, ack.flows.headline, Effect.STOPS, advice)
            raise PathEnds(Hop.of(Part.ACL, outcome.datapath, fault))

    def _trace_request(self, plan: TracePlan) -> Leg:
        leg = self.predicted
        if plan.packet != leg.plan.packet or leg.connections is None:
            leg = trace_leg(self._cluster, plan)
        if not leg.traced.is_load_balanced or not leg.service_endpoints:
            return leg
        endpoint = self._record.choose(leg.service_endpoints)
        if leg.went_to(endpoint):
            return leg
        return trace_leg(self._cluster, replace(plan, lb_dst=endpoint, through_balancer=True))

    def _remember(self, connections: Tracker) -> None:
        for zone, entries in connections.copy().zones.items():
            self._connections.zones.setdefault(zone, {}).update(entries)
        self._connections.hairpins |= connections.hairpins

    def _plan(self, host: Host, nic: Endpoint, sent: KernelPacket) -> TracePlan:
        link = host.link_of(nic)
        protocol = Protocol(sent.protocol)
        packet = Packet(
            nic.lsp,
            nic.switch,
            link.mac if link else nic.mac,
            UNKNOWN_MAC,
            protocol,
            sent.source,
            sent.destination,
            sent.source_port,
            sent.port,
            ct=NEW_CONNECTION,
        )
        request = replace(self.predicted.plan.request, engine="local", backend="")
        if sent.is_reply:
            icmp_type = ECHO_TYPES[sent.family][1] if protocol is Protocol.ICMP else None
            packet = replace(packet, ct=REPLY_STATE, tcp_flags=TCP_SYN_ACK, icmp_type=icmp_type)
            request = replace(request, ct=REPLY_STATE)
        return TracePlan(request, packet, nic, self._owner(sent, nic))

    def _owner(self, packet: KernelPacket, sender: Endpoint) -> Endpoint:
        """Return the destination of a packet; only its address if OVN is not meant to translate that of a Service."""
        address = packet.destination
        known = next((end for end in self._known if address in end.ips), None)
        owner = known or find_destination(self._cluster, address, sender.namespace)
        is_left_to_proxy = owner.kind == "service" and self.predicted.plan.proxied is not None
        if is_left_to_proxy or (known is None and owner.vpc not in ("", sender.vpc)):
            return Endpoint("address", address, ips=(address,))
        return owner

    def _next_hop_mac(self, host: Host, plan: TracePlan, routed: Routed) -> str:
        link = host.link_of(plan.source)
        if host.kernel is None or link is None:
            return self._usual_mac(plan)
        hop = routed.next_hop
        entry = host.kernel.stack.neighbour(hop, link.name)
        if not (link.uses_arp or entry.state == "PERMANENT"):
            raise faults.NoArp(host.name, link.name).end()
        resolution = resolve_address(self._cluster, plan, hop)
        expected = resolution.mac or (resolution.parent_mac if entry.is_static else "")
        if entry.mac and expected not in ("", entry.mac) and not resolution.is_router(entry.mac):
            raise faults.WrongNeighbour(host.name, hop, entry.mac, expected).end()
        return entry.mac or self._resolved_mac(host, plan, routed, resolution)

    def _resolved_mac(self, host: Host, plan: TracePlan, routed: Routed, resolution: Resolution) -> str:
        if resolution.loss:
            raise PathEnds(Hop.of(Part.NEIGHBOUR, host.name, resolution.loss))
        if resolution.mac:
            self.passed.append(resolution.trace)
            return resolution.mac
        if resolution.may_be_answered:
            return self._usual_mac(plan)
        # Once a router has failed, an IPv6 host prefers any other route (RFC 4191, section 3.2).
        may_fall_back = ":" in routed.route.gateway and routed.route.network != "::/0"
        fault = faults.PossiblySilentHop if may_fall_back else faults.SilentHop
        raise fault(host.name, routed.next_hop, routed.route.description, plan.packet.family).end()

    def _usual_mac(self, plan: TracePlan) -> str:
        predicted = self.predicted.plan.packet
        if (predicted.inport, predicted.ip_dst) == (plan.packet.inport, plan.packet.ip_dst):
            return predicted.eth_dst
        if plan.source.kind == "address" and self.last_request:
            return self.last_request.traced.last_packet.get("eth.src", predicted.eth_src)
        try:
            return choose_mac(
                self._cluster, plan.request, plan.source, plan.destination, plan.packet.ip_dst
            ).mac
        except ProbeNotAllowedError:
            if self._record.is_reply and self.predicted.plan.client.kind == "address":
                raise PathEnds from None  # it leaves for the router that the request came from
            raise


def ack_plan(syn: TracePlan) -> TracePlan:
    """Return the plan of the ACK that completes a TCP handshake."""
    return replace(syn, packet=replace(syn.packet, tcp_flags=_TCP_ACK))


def delivered_packet(leg: Leg) -> KernelPacket:
    """Return the packet of a trace after all translations."""
    return packet_with(leg, leg.traced.last_packet)


def packet_with(leg: Leg, fields: Mapping[str, str]) -> KernelPacket:
    """Return the packet of a trace as it is sent, with other values of some logical fields."""
    packet = leg.plan.packet
    return KernelPacket(
        fields.get(f"ip{packet.family}.src") or packet.ip_src,
        fields.get(f"ip{packet.family}.dst") or packet.ip_dst,
        str(packet.protocol),
        int(fields.get(f"{packet.protocol}.dst", packet.dst_port)),
        source_port=int(fields.get(f"{packet.protocol}.src", packet.src_port)),
        is_reply=leg.traced.is_reply,
    )
