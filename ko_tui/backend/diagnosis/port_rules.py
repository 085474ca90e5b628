"""Rules about the logical ports on a packet's path: facts of the databases that the flows do not show."""

from __future__ import annotations

from collections.abc import Iterator

from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.packet_findings import packet_finding
from ko_tui.backend.diagnosis.bindings import stopped_node
from ko_tui.backend.diagnosis.facts import BINDINGS, ClusterFacts
from ko_tui.backend.diagnosis.traced_packet import TracedPacket
from ko_tui.backend.finding import Finding
from ko_tui.catalog import text_for
from ko_tui.ovn.explain.objects import describe_object
from ko_tui.ovn.output.trace_model import UNBOUND
from ko_tui.ovn.verdict import Verdict


def missing_port(trace: TracedPacket, facts: ClusterFacts) -> Finding | None:
    """Report a receiving pod that has no logical port."""
    pod = _receiving_pod(trace, facts)
    if pod is None or not facts.bindings.ports or pod.lsp in facts.bindings.ports:
        return None
    return packet_finding("no_port", Verdict.DROPPED, end=pod.key)


def other_mac(trace: TracedPacket, facts: ClusterFacts) -> Finding | None:
    """Report a receiving pod whose logical port has another MAC address."""
    pod = _receiving_pod(trace, facts)
    port = facts.bindings.ports.get(pod.lsp) if pod is not None else None
    if pod is None or port is None or port.mac in ("", pod.mac):
        return None
    return packet_finding("other_mac", Verdict.DROPPED, end=pod.key, own=pod.mac, port=pod.lsp, mac=port.mac)


def other_sender_mac(trace: TracedPacket, facts: ClusterFacts) -> Finding | None:
    """Report a sending pod whose logical port has another MAC address, to which OVN sends all replies."""
    pod = trace.source
    if pod.kind not in ("pod", "attachment") or not (pod.mac and trace.flows.arrives):
        return None
    port = facts.bindings.ports.get(pod.lsp)
    if port is None or port.mac in ("", pod.mac):
        return None
    return packet_finding(
        "other_sender_mac", Verdict.DROPPED, end=pod.key, own=pod.mac, port=pod.lsp, mac=port.mac
    )


def _receiving_pod(trace: TracedPacket, facts: ClusterFacts) -> Endpoint | None:
    """Return the destination pod, or the endpoint of a Service that the packet did not reach."""
    pod = trace.destination
    if pod.kind == "service" and not trace.flows.arrives:
        pod = facts.receiver(pod, trace.last_address())
    return pod if pod.kind in ("pod", "attachment") and pod.lsp and pod.mac else None


def not_activated(trace: TracedPacket, facts: ClusterFacts) -> Finding | None:
    """Report the port of a migrated VM that is still blocked on its new node."""
    if trace.outcome is None:
        return None
    for name in (trace.packet.inport, *trace.outputs):
        port = facts.bindings.ports.get(name)
        if port is not None and port.awaits:
            return packet_finding("not_activated", Verdict.DROPPED, port=name, awaits=port.awaits.upper())
    return None


def no_chassis(trace: TracedPacket, facts: ClusterFacts) -> Finding | None:
    """Report a node without a chassis. It has no tunnels, and no patch port to a physical network."""
    node = stopped_node(trace.source, trace.destination, facts)
    if not node or trace.outcome is None:
        return None
    leaves = trace.outcome.port in facts.bindings.networks
    if trace.source.node == trace.destination.node and not leaves:
        return packet_finding("no_chassis", None, node=node)
    if not leaves and trace.reason != UNBOUND:
        return None
    return packet_finding(
        "no_chassis", Verdict.DROPPED if trace.destination.node else Verdict.UNKNOWN, node=node
    )


def reserved_for_other_node(trace: TracedPacket, facts: ClusterFacts) -> Finding | None:
    """Report an unbound port that only other nodes may claim, as after a failed migration."""
    if trace.outcome is None or trace.reason != UNBOUND:
        return None
    port = facts.bindings.ports.get(trace.outcome.port)
    pod = next((end for end in (trace.source, trace.destination) if end.lsp == trace.outcome.port), None)
    if port is None or pod is None or not (requested := port.other_requested_hosts(pod.node)):
        return None
    return packet_finding(
        "requested_chassis", Verdict.DROPPED, end=pod.key, port=port.name, node=pod.node, requested=requested
    )


def shared_address(trace: TracedPacket, facts: ClusterFacts) -> Finding | None:
    """Report an address of the packet that several ports of a switch have. Chance decides which of them gets it."""
    for port, address in _addresses_on_path(trace):
        owners = facts.bindings.owners(port, address)
        if len(owners) > 1:
            names = facts.names(trace.source, trace.destination)
            named = (
                describe_object(owner) if (owner := names.port(name)) else name for name in sorted(owners)
            )
            return packet_finding(
                "shared_address", Verdict.UNKNOWN, address=address, owners=text_for("join.list").join(named)
            )
    return None


def _addresses_on_path(trace: TracedPacket) -> Iterator[tuple[str, str]]:
    """Yield the IP and MAC addresses of a packet, each with a port of the switch where it is used."""
    if trace.outcome is None:
        return
    packet = trace.packet
    is_dropped = trace.outcome.verdict is Verdict.DROPPED
    receivers = [trace.egress_port] if is_dropped else trace.outputs
    # A drop counts only at another port than the destination's, which might have accepted the packet.
    if is_dropped and trace.destination.lsp in receivers:
        return
    if len(receivers) == 1:
        yield receivers[0], trace.last_address() or packet.ip_dst
        yield receivers[0], trace.last_packet.get("eth.dst", "")
    if not is_dropped:
        for address in (packet.ip_src, packet.eth_src, packet.eth_dst):
            yield packet.inport, address


def disabled_router_port(trace: TracedPacket, facts: ClusterFacts) -> Finding | None:
    """Report a disabled router port. It has no flows, so no flow accepts the packet."""
    if trace.reason not in ("implicit", "other_mac") or trace.last_stage is None:
        return None
    block = trace.last_stage.block
    if block is None:
        return None
    port = block.outport if block.pipeline == "egress" else block.inport
    if not facts.is_disabled("Logical_Router_Port", port):
        return None
    return packet_finding("router_port_disabled", Verdict.DROPPED, port=port)


def disabled_receiver(trace: TracedPacket, facts: ClusterFacts) -> Finding | None:
    """Report a disabled port of the receiver. Its switch drops the packet, and a router has no MAC address for it."""
    if trace.reason not in ("receiver_disabled", "resolve"):
        return None
    hop = trace.unresolved_hop
    receiver = facts.receiver(trace.destination, hop or trace.last_address())
    if not receiver.lsp:
        return None
    if hop and not (hop in receiver.ips and facts.is_disabled("Logical_Switch_Port", receiver.lsp)):
        return None
    return packet_finding("receiver_disabled", Verdict.DROPPED, end=receiver.key, port=receiver.lsp)


def unclaimed_virtual_address(trace: TracedPacket, facts: ClusterFacts) -> Finding | None:
    """Report a virtual address that none of its parent ports has claimed."""
    hop = trace.unresolved_hop
    virtual = facts.bindings.virtual(trace.packet.inport, hop) if hop else None
    if virtual is None or virtual.parent:
        return None
    return packet_finding(
        "unclaimed", Verdict.DROPPED, address=hop, name=virtual.name, parents=virtual.parents
    )


def unread_bindings(trace: TracedPacket, facts: ClusterFacts) -> Finding | None:
    """Withhold a good verdict if the port bindings could not be read: the flows also deliver to unbound ports."""
    if trace.flows.verdict not in (Verdict.DELIVERED, Verdict.REPLIED):
        return None
    if facts.bindings.ports or BINDINGS not in facts.unread:
        return None
    return packet_finding("unread_bindings", Verdict.UNKNOWN)
