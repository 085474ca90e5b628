"""Rules about the sender and the receiver of a packet."""

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.vpcs import Vpc
from ko_tui.backend.model.facts.ports import known_bindings
from ko_tui.backend.model.fault import Fault, Note
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import path_finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.traits import Trait
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.objects.subject import ObjectSettings
from ko_tui.backend.paths.diagnosis.deciding_route import is_specific_route
from ko_tui.backend.paths.diagnosis.traced_packet import WORKLOAD_KINDS, TracedPacket, chosen_hop
from ko_tui.backend.paths.faults import Loss, PossibleLoss
from ko_tui.ovn.addresses import in_networks, networks_overlap
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.packet import Protocol, is_address
from ko_tui.ovn.reason import Reason
from ko_tui.texts.i18n import N_, tr
lazy from ko_tui.backend.network.subnets.vpcs import OneWayPeering

NEIGHBOUR_REQUESTS = (Protocol.ARP_REQUEST, Protocol.ND_NS)
_DHCP_PORTS = ((68, 67), (546, 547))  # client and server, for IPv4 and IPv6


class PodEnded(Loss, frozen=True):
    key = "ended"
    title = N_("{end} has ended ({phase}).")
    traits = Trait.OTHER_HOST
    end: str
    phase: str


def ended_pod(trace: TracedPacket, model: Model) -> Fault | None:
    """Report a destination pod that has ended."""
    pod = trace.destination
    return PodEnded(pod.key, pod.phase) if pod.phase in ("Succeeded", "Failed") else None


class OtherVpc(Loss, frozen=True):
    key = "other_vpc"
    title = N_("{end} is in VPC {vpc}, not in VPC {here}.")
    advice = N_("VPCs are separate networks. {connect}")
    traits = Trait.OTHER_HOST
    connect: str
    end: str
    vpc: str
    here: str


def other_vpc(trace: TracedPacket, model: Model) -> Fault | Finding | None:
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
    return OtherVpc(advice, destination.key, destination.vpc, source.vpc)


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


class OtherPort(Loss, frozen=True):
    key = "other_port"
    title = N_("OVN delivers it to {port}, not to {end}.")
    traits = Trait.OTHER_HOST
    port: str
    end: str


class OtherPortHasAddress(OtherPort, frozen=True):
    title = N_("Another port has {address} here, so the packet does not reach {end}.")
    not_in_facts = ("port",)
    address: str


def other_port(trace: TracedPacket, model: Model) -> Fault | None:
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
    ports = ", ".join(trace.outputs)
    if receiver_has_address(trace, model, address):
        return OtherPortHasAddress(ports, destination.key, address)
    return OtherPort(ports, destination.key)


def receiver_has_address(trace: TracedPacket, model: Model, address: str) -> bool:
    """Return whether a port that gets the packet is known to have an address."""
    return any(port in known_bindings(model).owners(port, address) for port in trace.outputs)


def misses_destination(trace: TracedPacket) -> bool:
    """Return whether a direct request, other than for a neighbour, is delivered but not to the destination's port."""
    if not trace.is_direct_request or trace.packet.protocol in NEIGHBOUR_REQUESTS:
        return False
    return bool(trace.outputs) and trace.destination.lsp not in trace.outputs


class ToItself(Fault, frozen=True):
    key = "to_itself"
    title = N_("{end} is both sender and receiver: the packet stays in its kernel.")
    packet_effect = Effect.PASSES
    end: str


def to_itself(trace: TracedPacket, model: Model) -> Fault | None:
    """Report a packet that stays in the kernel of its sender."""
    return ToItself(trace.source.key) if trace.is_direct_request and is_to_sender(trace) else None


def is_to_sender(trace: TracedPacket) -> bool:
    """Return whether the packet is for any address of its sender."""
    source = trace.source
    destination = trace.destination
    if trace.packet.ip_dst in source.ips:
        return True
    if source.kind == "node":
        return trace.is_to_node and destination.node == source.node
    return bool(destination.uid) and destination.uid == source.uid


class ReplyNote(Note, frozen=True):
    key = "answer"
    title = N_("This is the reply of {end} to {address}.")
    not_in_facts = ("end", "address")
    end: str
    address: str


def reply(trace: TracedPacket, model: Model) -> Fault | None:
    """Note whose reply the packet is."""
    if not trace.is_reply:
        return None
    packet = trace.packet
    is_forwarded = trace.source.kind == "node" and packet.ip_src not in trace.source.ips
    return ReplyNote(packet.ip_src if is_forwarded else trace.source.key, packet.ip_dst)


class NoDhcpReply(PossibleLoss, frozen=True):
    key = "no_dhcp"
    title = N_("OVN does not answer DHCP requests of this port.")
    advice = N_(
        "Check that the port has DHCP options (enableDHCP of subnet {subnet}): ko-tui nbctl get "
        "Logical_Switch_Port {port} dhcpv{family}_options"
    )
    port: str
    family: int
    subnet: str


def no_dhcp(trace: TracedPacket, model: Model) -> Fault | None:
    """Report a DHCP request that OVN does not answer."""
    packet = trace.packet
    if (packet.src_port, packet.dst_port) not in _DHCP_PORTS or not trace.is_direct_request:
        return None
    if trace.destination.lsp or trace.flows.is_answered or trace.reason is Reason.ACL:
        return None
    return NoDhcpReply(trace.source.lsp, packet.family, trace.source.switch)


class FloodedRequest(PossibleLoss, frozen=True):
    key = "no_owner"
    title = N_(
        "No port on subnet {switch} is known to have {address}. The request was flooded; copies: {count}."
    )
    switch: str
    address: str
    count: int


def flooded_request(trace: TracedPacket, model: Model) -> Fault | None:
    """Report an ARP request or neighbour solicitation for an address that no known port has."""
    if trace.packet.protocol not in NEIGHBOUR_REQUESTS or not trace.is_direct_request:
        return None
    if not trace.outputs or trace.destination.lsp in trace.outputs:
        return None
    return FloodedRequest(trace.source.switch, trace.packet.ip_dst, len(trace.outputs))
