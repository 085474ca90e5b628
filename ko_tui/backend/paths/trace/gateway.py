"""Follow a packet that OVN has delivered to the NAT gateway or egress gateway of a VPC."""

import ipaddress

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.model.facts.ports import known_bindings
from ko_tui.backend.model.names.lookup import find_endpoint
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.network.gateways.pods import FROM_VPC, GatewayPass, gateway_behind, read_gateway_pass
from ko_tui.backend.paths.diagnosis.gateway_rules import describe_dnat
from ko_tui.backend.paths.trace.model import FieldReason, Leg, TraceLeg
from ko_tui.backend.paths.trace.plan import plan_between
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.errors import KoError
from ko_tui.ovn.linux.packet import KernelPacket
from ko_tui.ovn.packet import IP_PROTOCOLS, split_port
from ko_tui.texts.i18n import N_


def pass_gateway(cluster: Cluster, result: Leg) -> Leg:
    """Return the result with what a gateway pod does with the packet; unchanged if it is not delivered to one."""
    packet = result.plan.packet
    trace = result.traced
    target = trace.last_address() or packet.ip_dst
    port = _forwarding_port(result, target)
    try:
        behind_port = gateway_behind(cluster, port) if port else None
    except KoError as error:
        return result.observing(unread=(UnreadError.of(error, "Pod"),))
    if behind_port is None:
        return result
    kind, pod = behind_port
    source = trace.last_address("src") or packet.ip_src
    flow = KernelPacket(source, target, str(packet.protocol), packet.dst_port, mark=FROM_VPC)
    try:
        gateway = read_gateway_pass(cluster, kind, pod, flow)
    except KoError as error:
        gateway = GatewayPass(kind, pod, flow, error=error.what)
    return result.observing(gateway=gateway)


def _forwarding_port(result: Leg, target: str) -> str:
    """Return the port of a pod that gets an IP packet for an address that is not its own; otherwise ""."""
    packet = result.plan.packet
    port = known_bindings(result.model).ports.get(next(iter(result.flows.trace.outputs), ""))
    if packet.protocol not in IP_PROTOCOLS or port is None or port.type or port.name == packet.inport:
        return ""
    return "" if target in port.addresses or ipaddress.ip_address(target).is_multicast else port.name


def trace_past_gateway(leg: Leg, trace: TraceLeg) -> Leg | None:
    """Return the leg of a packet that a NAT gateway sends back into its VPC, to the worst backend of its DNAT rule.

    Raises NoDestinationMacError if no pod has the address of a backend.
    """
    gateway = leg.observed.gateway
    if gateway is None or gateway.dnat is None:
        return None
    cluster = leg.model.cluster
    packet = leg.plan.packet
    source = gateway.snat.to[0] if gateway.snat is not None and gateway.snat.to else gateway.flow.destination
    sender = replace(find_endpoint(cluster, gateway.name, ""), ips=(source,))
    entrance = FieldReason(N_("way in"), sender.lsp, describe_dnat(gateway, gateway.dnat))
    legs = []
    for address, port in map(split_port, gateway.dnat.to):
        request = TraceRequest(
            gateway.name, address, packet.protocol, int(port or gateway.flow.port), family=packet.family
        )
        plan = plan_between(cluster, request, sender, find_endpoint(cluster, address, ""))
        legs.append(trace(replace(plan, reasons=(entrance, *plan.reasons))))
    return min(legs, key=lambda each: (not each.end.is_loss, each.end.passes), default=None)
