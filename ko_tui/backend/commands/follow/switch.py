"""Explain why a node's Open vSwitch receives packets and does not forward them."""

import re
from collections.abc import Sequence

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.commands.drops.counters import RuleDrops, read_drop_counters
from ko_tui.backend.commands.drops.rules import OVS_COUNTERS
from ko_tui.backend.commands.follow.conntrack import check_conntrack_zones
from ko_tui.backend.commands.follow.evidence import LossEvidence, known_cause, nodes_with
from ko_tui.backend.commands.follow.kernel_counters import KernelCounter
from ko_tui.backend.commands.follow.model import MIN_MTU, CapturePoint, PathCapture, Span, cause
from ko_tui.backend.commands.follow.netns_checks import check_neighbour_mac
from ko_tui.backend.commands.follow.ports import check_diverting_filters
from ko_tui.backend.commands.follow.prediction import find_openflow_difference
from ko_tui.backend.model.facts.chassis import tunnel_address
from ko_tui.backend.model.facts.drop_counters import NO_COOKIE
from ko_tui.backend.model.facts.switch_ports import BRIDGE, switch_ports
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.network.nodes.daemons import Disconnected
from ko_tui.backend.paths.diagnosis.kube_ovn_policies import acl_match
from ko_tui.ovn.explain.trace.lossy_actions import Meter, lossy_actions
from ko_tui.ovn.ovs_flow import match_fields, matched_protocol
from ko_tui.ovn.packet import Protocol
from ko_tui.ovn.reason import Reason, SwitchReason

# Open vSwitch updates its flow counters with a delay, so they are read more than once.
_COUNTER_READS = 2
COUNTER_DELAY_SECONDS = 0.4


def explain_switch_loss(span: Span, evidence: LossEvidence) -> Finding:
    """Return the first cause that applies, from the most specific to the least."""
    for check in (
        _check_tunnel_source,
        _check_ports,
        _check_drop_counters,
        _check_node_kernel,
        _check_reassembly,
        _check_qos,
        _check_subjects,
        _check_openflow,
        check_diverting_filters,
    ):
        if finding := check(span, evidence):
            return finding
    return cause("switch", node=span.start.node)


def check_duplicate_port(cluster: Cluster, path: PathCapture, point: CapturePoint) -> Finding | None:
    """Return a finding if several interfaces of a node have the logical port of a point."""
    with path.recording_unread("ovs-vsctl", point.node):
        ports = switch_ports(cluster, point.node).ports
        lsp = next((port.lsp for port in ports if port.name == point.interface), "")
        names = [port.name for port in ports if port.lsp == lsp]
        if lsp and len(names) > 1:
            return cause("same_port", names=", ".join(names), node=point.node, lsp=lsp, name=point.name)
    return None


def _check_tunnel_source(span: Span, _evidence: LossEvidence) -> Finding | None:
    source = span.path.unknown_tunnel_sources.get(span.start.node)
    if span.is_arriving and source:
        return cause("tunnel_source", node=span.start.node, source=source)
    return None


def _check_ports(span: Span, evidence: LossEvidence) -> Finding | None:
    return (
        check_duplicate_port(evidence.cluster, span.path, span.end)
        or check_duplicate_port(evidence.cluster, span.path, span.start)
        or check_conntrack_zones(evidence.stacks, span.start.node, span.path.result)
    )


def _check_drop_counters(span: Span, evidence: LossEvidence) -> Finding | None:
    """Return the rule whose counter shows that it dropped the missing packets."""
    candidates = _candidate_drops(span, evidence)
    if not candidates:
        return None
    node = span.start.node
    drops = min(candidates, key=lambda candidate: _distance(span, candidate))
    if drops.reason == Reason.IMPLICIT or (drops.reason == SwitchReason.NO_INTERFACE and span.end.interface):
        return cause("no_flow", node=node, table=drops.flow.table)
    if drops.reason == Reason.UNKNOWN_MAC and (finding := _check_neighbour_mac(span, drops, evidence)):
        return finding
    key = "old_rule" if nodes_with(evidence.cluster, Disconnected, [node]) else "rule"
    return cause(key, node=node, rule=_rule_with_match(drops))


def _candidate_drops(span: Span, evidence: LossEvidence) -> Sequence[RuleDrops]:
    node = span.start.node
    for _attempt in range(_COUNTER_READS):
        with span.path.recording_unread("ko-tui drops", node):
            report = read_drop_counters(
                evidence.cluster, evidence.switches, only={node}, cancel=evidence.cancel
            )
            rows = (*report.rows, *report.size_checks)
            if candidates := [drops for drops in rows if _may_have_dropped(span, drops, evidence)]:
                return candidates
        if evidence.cancel.wait(COUNTER_DELAY_SECONDS):
            break
    return ()


def _may_have_dropped(span: Span, drops: RuleDrops, evidence: LossEvidence) -> bool:
    """Return whether a rule is on the path of the missing packets, matches them, and dropped about as many."""
    lost = len(span.missing)
    # One datapath flow handles all sizes, so the rule for large packets also counts those that passed.
    counted = lost + len(span.arrived_sizes) if drops.reason == Reason.TOO_BIG else lost
    if (
        drops.routine
        or drops.in_kernel
        or not lost <= (drops.new or 0) <= evidence.kernels.max_drops_per_loss * counted
    ):
        return False
    datapaths = {stage.datapath for stage in span.path.result.explained.stages}
    is_on_path = drops.where.partition(" ")[0] in datapaths or drops.where in (
        OVS_COUNTERS,
        BRIDGE,
        span.end.interface,
    )
    return is_on_path and _fits_protocol_and_port(span, drops.flow.match)


def _fits_protocol_and_port(span: Span, match: str) -> bool:
    port = match_fields(match).get("tp_src" if span.is_reply else "tp_dst", "")
    if port.isdecimal() and int(port) not in span.path.server_ports():
        return False
    packet = span.path.packet
    return matched_protocol(match) in (
        None,
        "ip" if packet.family == 4 else "ipv6",
        matched_protocol(packet.openflow(0)),
    )


def _distance(span: Span, drops: RuleDrops) -> tuple[bool, bool, int]:
    """Return a sort key that puts the likeliest rule first: by packet size, then by address, then by count."""
    addresses = span.path.source_addresses() | span.path.target_addresses()
    return (
        span.loses_only_large_packets and drops.reason != Reason.TOO_BIG,
        addresses.isdisjoint(re.split("[,=/]", drops.flow.match)),
        abs((drops.new or 0) - len(span.missing)),
    )


def _check_neighbour_mac(span: Span, drops: RuleDrops, evidence: LossEvidence) -> Finding | None:
    """Return the stale neighbour entry of a pod or node. It matters only on the sender's own logical switch."""
    own_switch = span.path.result.explained.stages[-1 if span.is_reply else 0].datapath
    if span.start.owner not in evidence.stacks or drops.where.partition(" ")[0] != own_switch:
        return None
    macs = {endpoint.mac for endpoint in evidence.cluster.inventory().endpoints}
    return check_neighbour_mac(evidence.stacks, span.start.owner, span.packet, macs)


def _rule_with_match(drops: RuleDrops) -> str:
    """Return the description of a rule, with the match of an ACL or of a flow that has no logical flow."""
    if drops.reason == Reason.ACL:
        match = acl_match(drops.logical_match)
    else:
        match = drops.flow.match if drops.flow.cookie == NO_COOKIE else ""
    return drops.rule + f" ({match})" if match else drops.rule


def _check_node_kernel(span: Span, evidence: LossEvidence) -> Finding | None:
    """Return why the node's kernel drops the packets, or the tunnel packets that carry them.

    With the kernel datapath, packets do not pass the node's IP stack between two ports of Open vSwitch.
    """
    if span.start.node not in evidence.kernels.growth.before or span.start.node in span.path.tunnel_devices:
        return None
    source = ""
    if span.start.kind == "tunnel":
        sender = span.path.points[span.start_index + 1 if span.is_reply else span.start_index - 1]
        source = tunnel_address(evidence.cluster, sender.node)
    return evidence.kernels.diagnose(span.start.node, len(span.missing), source=source)


def _check_reassembly(span: Span, evidence: LossEvidence) -> Finding | None:
    """Return a finding if the kernel datapath fails to reassemble fragments, which it does before conntrack."""
    node = span.start.node
    may_be_fragments = (
        span.path.packet.protocol is not Protocol.TCP and max(span.missing.values(), default=0) > MIN_MTU
    )
    if node not in span.path.tunnel_devices or not may_be_fragments:
        return None
    counter = KernelCounter("protocol", "Ip6ReasmFails" if span.path.packet.family == 6 else "Ip.ReasmFails")
    has_failed = counter in evidence.kernels.growth.at_least(node, len(span.missing))
    return cause("reassembly", name=node) if has_failed else None


def _check_qos(span: Span, _evidence: LossEvidence) -> Finding | None:
    for action in lossy_actions(span.path.result.explained.stages):
        if isinstance(action, Meter):
            return cause("qos", node=span.start.node, rate=action.rate)
    return None


def _check_subjects(span: Span, evidence: LossEvidence) -> Finding | None:
    return known_cause(evidence.cluster, span.path, span.start.node, span.end.node)


def _check_openflow(span: Span, evidence: LossEvidence) -> Finding | None:
    if span.is_reply:  # the trace is that of a request
        return None
    with span.path.recording_unread("ofproto/trace"):
        return find_openflow_difference(evidence.cluster, span.path, evidence.cancel)
    return None
