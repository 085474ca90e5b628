"""Rules about the sender and the receiver of a packet."""

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.vpcs import Vpc
from ko_tui.backend.model.facts.ports import known_bindings
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import path_finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.packet_findings import info_note, verdict_finding
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.objects.subject import ObjectSettings
from ko_tui.backend.paths.diagnosis.deciding_route import is_specific_route
from ko_tui.backend.paths.diagnosis.model import TO_ITSELF
from ko_tui.backend.paths.diagnosis.traced_packet import WORKLOAD_KINDS, TracedPacket, chosen_hop
from ko_tui.ovn.addresses import in_networks, networks_overlap
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.packet import Protocol, is_address
from ko_tui.ovn.reason import Reason
from ko_tui.texts.i18n import tr
lazy from ko_tui.backend.network.subnets.vpcs import OneWayPeering

NEIGHBOUR_REQUESTS = (Protocol.ARP_REQUEST, Protocol.ND_NS)
_DHCP_PORTS = ((68, 67), (546, 547))  # client and server, for IPv4 and IPv6


def ended_pod(trace: TracedPacket, model: Model) -> Finding | None:
    """Report a destination pod that has ended."""
    pod = trace.destination
    if pod.phase not in ("Succeeded", "Failed"):
        return None
    return verdict_finding(
        "ended",
        Effect.STOPS,
        tr("{end} has ended ({phase}).", end=pod.key, phase=pod.phase),
    )


def other_vpc(trace: TracedPacket, model: Model) -> Finding | None:
    """Report a destination in another VPC, to which neither a peering, a route nor a physical network leads."""
    if not _misses_vpc(trace) or _heads_for_physical_network(trace, model):
        return None
    source = trace.source
    destination = trace.destination
    peerings = read_or(None, _peerings, trace, model)
    if peerings:
        return _one_way_peering(peerings, model)
    if any(is_specific_route(step.stage) and chosen_hop(step.stage) for step in trace.flows.stages):
        return None
    if peerings is None:
        advice = tr("Their peerings were not checked.")
    elif networks_overlap(source.cidr, destination.cidr):
        advice = tr("These overlap and cannot be peered: use a NAT gateway.")
    else:
        advice = tr("Connect them by VPC peering, or use a NAT gateway.")
    title = tr(
        "{end} is in VPC {vpc}, not in VPC {here}.", end=destination.key, vpc=destination.vpc, here=source.vpc
    )
    return verdict_finding(
        "other_vpc", Effect.STOPS, title, tr("VPCs are separate networks. {connect}", connect=advice)
    )


def _misses_vpc(trace: TracedPacket) -> bool:
    """Return whether a request never enters the VPC of its destination, although no rule drops it."""
    destination = trace.destination
    if not trace.is_direct_request or not destination.lsp or destination.lsp in trace.outputs:
        return False
    if not trace.source.vpc or destination.vpc in ("", trace.source.vpc):
        return False
    is_filtered = trace.reason in (Reason.ACL, Reason.POLICY)
    return not is_filtered and trace.datapaths.isdisjoint((destination.vpc, destination.switch))


def _heads_for_physical_network(trace: TracedPacket, model: Model) -> bool:
    """Return whether a packet for an address on a physical network reaches a gateway, or such a network."""
    if not is_on_physical_network(trace, model, trace.destination):
        return False
    route = trace.last_route
    if route and (trace.outputs or ".dst ==" in route.stage.match):  # not the fallback route of a subnet
        return True
    return any(port in known_bindings(model).networks for _, port, _ in trace.flows.trace.passed)


def is_on_physical_network(trace: TracedPacket, model: Model, end: Endpoint) -> bool:
    """Return whether a packet is for an address of ``end`` that hosts outside of OVN can reach."""
    if end.kind == "node" or end.host_network:
        return not in_networks(trace.packet.ip_dst, end.cidr)
    return bool(end.vlan or known_bindings(model).localnet_of(end.lsp))


def _peerings(trace: TracedPacket, model: Model) -> set[tuple[str, str]]:
    """Return the Vpc and the remote one of each peering between the destination's and one on the path."""
    target = trace.destination.vpc
    passed = {trace.source.vpc, *trace.datapaths}
    pairs = (
        (vpc.name, peering.remote_vpc) for vpc in model.objects(Vpc) for peering in vpc.spec.vpc_peerings
    )
    return {pair for pair in pairs if target in pair and not passed.isdisjoint(pair)}


def _one_way_peering(peerings: set[tuple[str, str]], model: Model) -> Finding | None:
    if any((remote, own) in peerings for own, remote in peerings):
        return None
    own, remote = min(peerings)
    return path_finding(OneWayPeering(ObjectSettings.named(Vpc, own), remote), Effect.STOPS, model.namespace)


def other_port(trace: TracedPacket, model: Model) -> Finding | None:
    """Report a packet that is delivered to another logical port than that of the pod that was named."""
    destination = trace.destination
    if not misses_destination(trace) or destination.kind not in WORKLOAD_KINDS or not destination.lsp:
        return None
    if trace.goes_to_nodes or trace.goes_to_physical_network or is_to_sender(trace):
        return None
    if is_address(trace.requested):  # any port with that address is the right one
        return None
    if trace.last_route and _misses_vpc(trace) and is_on_physical_network(trace, model, destination):
        return None  # that port is the gateway of the VPC
    address = trace.packet.ip_dst
    if receiver_has_address(trace, model, address):
        title = tr(
            "Another port has {address} here, so the packet does not reach {end}.",
            end=destination.key,
            address=address,
        )
    else:
        title = tr(
            "OVN delivers it to {port}, not to {end}.", port=", ".join(trace.outputs), end=destination.key
        )
    return verdict_finding("other_port", Effect.STOPS, title)


def receiver_has_address(trace: TracedPacket, model: Model, address: str) -> bool:
    """Return whether a port that gets the packet is known to have an address."""
    return any(port in known_bindings(model).owners(port, address) for port in trace.outputs)


def misses_destination(trace: TracedPacket) -> bool:
    """Return whether a direct request, other than for a neighbour, is delivered but not to the destination's port."""
    if not trace.is_direct_request or trace.packet.protocol in NEIGHBOUR_REQUESTS:
        return False
    return bool(trace.outputs) and trace.destination.lsp not in trace.outputs


def to_itself(trace: TracedPacket, model: Model) -> Finding | None:
    """Report a packet that stays in the kernel of its sender."""
    if not trace.is_direct_request or not is_to_sender(trace):
        return None
    return verdict_finding(
        TO_ITSELF,
        Effect.PASSES,
        tr("{end} is both sender and receiver: the packet stays in its kernel.", end=trace.source.key),
    )


def is_to_sender(trace: TracedPacket) -> bool:
    """Return whether the packet is for any address of its sender."""
    source = trace.source
    destination = trace.destination
    if trace.packet.ip_dst in source.ips:
        return True
    if source.kind == "node":
        return trace.is_to_node and destination.node == source.node
    return bool(destination.uid) and destination.uid == source.uid


def reply(trace: TracedPacket, model: Model) -> Finding | None:
    """Note whose reply the packet is."""
    if not trace.is_reply:
        return None
    packet = trace.packet
    is_forwarded = trace.source.kind == "node" and packet.ip_src not in trace.source.ips
    sender = packet.ip_src if is_forwarded else trace.source.key
    return info_note(
        "answer", tr("This is the reply of {end} to {address}.", end=sender, address=packet.ip_dst)
    )


def no_dhcp(trace: TracedPacket, model: Model) -> Finding | None:
    """Report a DHCP request that OVN does not answer."""
    packet = trace.packet
    if (packet.src_port, packet.dst_port) not in _DHCP_PORTS or not trace.is_direct_request:
        return None
    if trace.destination.lsp or trace.flows.is_answered or trace.reason is Reason.ACL:
        return None
    source = trace.source
    return verdict_finding(
        "no_dhcp",
        Effect.MAY_STOP,
        tr("OVN does not answer DHCP requests of this port."),
        tr(
            "Check that the port has DHCP options (enableDHCP of subnet {subnet}): ko-tui nbctl get "
            "Logical_Switch_Port {port} dhcpv{family}_options",
            port=source.lsp,
            family=packet.family,
            subnet=source.switch,
        ),
    )


def flooded_request(trace: TracedPacket, model: Model) -> Finding | None:
    """Report an ARP request or neighbour solicitation for an address that no known port has."""
    if trace.packet.protocol not in NEIGHBOUR_REQUESTS or not trace.is_direct_request:
        return None
    if not trace.outputs or trace.destination.lsp in trace.outputs:
        return None
    address = trace.packet.ip_dst
    return verdict_finding(
        "no_owner",
        Effect.MAY_STOP,
        tr(
            "No port on subnet {switch} is known to have {address}. The request was flooded; copies: {count}.",
            switch=trace.source.switch,
            address=address,
            count=len(trace.outputs),
        ),
    )
