"""Rules about the sender and the receiver of a packet."""

from __future__ import annotations

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.packet_findings import info_note, verdict_finding
from ko_tui.backend.paths.diagnosis.model import TO_ITSELF
from ko_tui.backend.paths.diagnosis.traced_packet import WORKLOAD_KINDS, TracedPacket
from ko_tui.i18n import tr
from ko_tui.ovn.addresses import parse_networks
from ko_tui.ovn.packet import Protocol, is_address
from ko_tui.ovn.verdict import Verdict

NEIGHBOUR_REQUESTS = (Protocol.ARP_REQUEST, Protocol.ND_NS)
_DHCP_PORTS = ((68, 67), (546, 547))  # client and server, for IPv4 and IPv6


def ended_pod(trace: TracedPacket, model: Model) -> Finding | None:
    """Report a destination pod that has ended, and whose port was deleted."""
    return check_pod_runs(trace.destination)


def check_pod_runs(pod: Endpoint) -> Finding | None:
    """Return a finding if a pod has ended."""
    if pod.phase not in ("Succeeded", "Failed"):
        return None
    return verdict_finding(
        "ended",
        Verdict.DROPPED,
        tr("{end} has ended ({phase}), so its port was deleted.", end=pod.key, phase=pod.phase),
    )


def other_vpc(trace: TracedPacket, model: Model) -> Finding | None:
    """Report a destination in another VPC that the packet never enters."""
    source = trace.source
    destination = trace.destination
    if not trace.is_direct_request or not destination.lsp or destination.lsp in trace.outputs:
        return None
    if not source.vpc or destination.vpc in ("", source.vpc):
        return None
    is_filtered = trace.reason in ("acl", "policy")  # the VPCs may well be peered
    if is_filtered or not trace.datapaths.isdisjoint((destination.vpc, destination.switch)):
        return None
    advice = (
        tr("These overlap and cannot be peered: use a NAT gateway.")
        if _overlap(source, destination)
        else tr("Connect them by VPC peering, or use a NAT gateway.")
    )
    return verdict_finding(
        "other_vpc",
        Verdict.DROPPED,
        tr(
            "{end} is in VPC {vpc}, not in VPC {here}.",
            end=destination.key,
            vpc=destination.vpc,
            here=source.vpc,
        ),
        tr("VPCs are separate networks. {connect}", connect=advice),
    )


def _overlap(source: Endpoint, destination: Endpoint) -> bool:
    return any(a.overlaps(b) for a in parse_networks(source.cidr) for b in parse_networks(destination.cidr))


def other_port(trace: TracedPacket, model: Model) -> Finding | None:
    """Report a packet that is delivered to another logical port than that of the pod that was named."""
    destination = trace.destination
    if not misses_destination(trace) or destination.kind not in WORKLOAD_KINDS or not destination.lsp:
        return None
    if trace.goes_to_nodes or trace.goes_to_physical_network or is_to_sender(trace):
        return None
    if is_address(trace.requested):  # any port with that address is the right one
        return None
    return verdict_finding(
        "other_port",
        Verdict.DROPPED,
        tr(
            "Another port has {address} here, so the packet does not reach {end}.",
            end=destination.key,
            address=trace.packet.ip_dst,
        ),
    )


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
        Verdict.DELIVERED,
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
    if trace.destination.lsp or trace.flows.verdict is Verdict.REPLIED or trace.reason == "acl":
        return None
    source = trace.source
    return verdict_finding(
        "no_dhcp",
        Verdict.UNKNOWN,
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
        Verdict.UNKNOWN,
        tr(
            "No port on subnet {switch} is known to have {address}. The request was flooded; copies: {count}.",
            switch=trace.source.switch,
            address=address,
            count=len(trace.outputs),
        ),
    )
