"""Explain why packets are lost between two points of their path."""

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.commands.follow.conntrack import check_conntrack_table
from ko_tui.backend.commands.follow.evidence import (
    LossEvidence,
    diagnose_small_sample,
    known_cause,
    nodes_with,
)
from ko_tui.backend.commands.follow.model import MIN_MTU, CapturePoint, Span, cause
from ko_tui.backend.commands.follow.ports import check_link, check_ports
from ko_tui.backend.commands.follow.prediction import predict_drop, predict_reply_loss, unresolved_next_hop
from ko_tui.backend.commands.follow.segments import is_stalled
from ko_tui.backend.commands.follow.stale_mac import check_reply_mac
from ko_tui.backend.commands.follow.switch import explain_switch_loss
from ko_tui.backend.commands.follow.tunnel.causes import check_tunnel_device, explain_tunnel_loss
from ko_tui.backend.commands.follow.verdicts import check_next_hop, fault_in
from ko_tui.backend.model.facts.chassis import tunnel_address
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.network.nodes.daemons import SwitchSilent
from ko_tui.backend.paths.diagnosis.next_steps import gateway_node


def explain_span(span: Span, evidence: LossEvidence) -> Finding:
    """Return the cause of a loss: from the trace, else from the nodes' state and counters, else just its place."""
    cluster = evidence.cluster
    if not span.arrived_sizes and (finding := check_link(span.end, evidence)):
        return finding
    too_few = None if is_stalled(span.path) else diagnose_small_sample(cluster, span.path)
    if finding := explain_tunnel_loss(span, evidence, has_enough=not too_few) or _cause_from_trace(
        span, evidence
    ):
        return finding
    if silent := nodes_with(cluster, SwitchSilent, (span.start.node, span.end.node)):
        return cause("ovs_silent", node=silent[0])
    if (
        finding := check_ports(span, evidence)
        or check_tunnel_device(span, evidence, has_enough=not too_few)
        or too_few
    ):
        return finding
    if span.start.kind in ("tunnel", "outside") and span.start.node != span.end.node and not span.is_arriving:
        return _explain_loss_between_nodes(cluster, span)
    return _explain_loss_on_node(span, evidence)


def _cause_from_trace(span: Span, evidence: LossEvidence) -> Finding | None:
    """Return why OVN drops these packets, or sends these replies elsewhere."""
    path = span.path
    if span.is_reply:
        return None if span.arrived_sizes else predict_reply_loss(evidence.cluster, path, evidence.cancel)
    # A trace explains a partial loss only where a route has several next hops.
    if span.arrived_sizes and path.result.diagnosis.of_packet.key != "next_hops":
        return None
    if not unresolved_next_hop(path.result):
        return predict_drop(evidence.cluster, path, evidence.cancel)
    gateway = path.arp_node or gateway_node(path.result.leg.traced)
    # Neighbour solicitations of IPv6 are not captured, so their absence means nothing.
    key = "next_hop" if path.arp_node or ":" in path.packet.ip_src else "no_arp"
    return known_cause(evidence.cluster, path, gateway) or cause(key, node=gateway)


def _explain_loss_between_nodes(cluster: Cluster, span: Span) -> Finding:
    here = span.start.node
    there = span.end.node
    if not span.arrived_sizes:
        if finding := known_cause(cluster, span.path, here, there):
            return finding
        source = tunnel_address(cluster, here)
        return cause("tunnel", here=here, there=there, source=source, target=tunnel_address(cluster, there))
    if finding := known_cause(cluster, span.path):
        return finding
    smallest_lost = min(span.missing.values())
    if span.loses_only_large_packets and smallest_lost > MIN_MTU:
        return cause("mtu", here=here, there=there, small=max(span.arrived_sizes), large=smallest_lost)
    return cause("wire_some", here=here, there=there)


def _explain_loss_on_node(span: Span, evidence: LossEvidence) -> Finding:
    cluster = evidence.cluster
    # A second capture needs more packets, and a probe sends none.
    can_capture_replies = span.is_reply and span.start.kind == "outside" and not span.path.probe_packets
    if can_capture_replies and (finding := check_reply_mac(cluster, span.path, span.start, evidence.cancel)):
        return finding
    if finding := check_conntrack_table(evidence.stacks, span.start.node):
        return finding
    if span.start.netns or {span.start.kind, span.end.kind} == {"node", "outside"}:
        return _explain_forwarding_loss(span, span.start, evidence)
    if span.end.netns:
        return _explain_forwarding_loss(span, span.end, evidence)
    return explain_switch_loss(span, evidence)


def _explain_forwarding_loss(span: Span, point: CapturePoint, evidence: LossEvidence) -> Finding:
    """Return why the kernel of a node, or that of a VPC's gateway pod, does not forward the packets."""
    stacks = evidence.stacks
    name = point.name if point.netns else point.node
    stacks.add(name, point.node, point.netns)
    if point.netns:
        fallback = "gateway"
    else:
        fallback = "kernel_interface" if point.name else "kernel"  # the physical network has no name
    interface = (
        stacks.interfaces[name]
        if span.start.kind == "pod"
        else span.start.interface or span.path.reply_interface
    )
    packet = replace(span.packet, in_interface=interface)
    return (
        fault_in(stacks, name, lambda kernel: kernel.check_forwarding(packet))
        or evidence.kernels.diagnose(
            name, len(span.missing), source=packet.source, interface=interface, path=span.path
        )
        or check_next_hop(stacks, name, packet)
        or cause(fallback, name=name, interface=point.name)
    )
