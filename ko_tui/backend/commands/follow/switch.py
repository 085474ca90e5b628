"""Explain why a node's Open vSwitch receives packets and does not forward them."""

from __future__ import annotations

import re
from collections.abc import Sequence

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.commands.drops.counters import RuleDrops, read_drop_counters
from ko_tui.backend.commands.drops.rules import OVS_COUNTERS
from ko_tui.backend.commands.follow.conntrack import check_conntrack_zones
from ko_tui.backend.commands.follow.evidence import LossEvidence, known_cause, nodes_with
from ko_tui.backend.commands.follow.kernel_counters import KernelCounter
from ko_tui.backend.commands.follow.model import MIN_MTU, CapturePoint, Leg, PathCapture, cause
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

# Open vSwitch updates its flow counters with a delay, so they are read more than once.
_COUNTER_READS = 2
COUNTER_DELAY_SECONDS = 0.4


def explain_switch_loss(leg: Leg, evidence: LossEvidence) -> Finding:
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
        if finding := check(leg, evidence):
            return finding
    return cause("switch", node=leg.start.node)


def check_duplicate_port(cluster: Cluster, path: PathCapture, point: CapturePoint) -> Finding | None:
    """Return a finding if several interfaces of a node have the logical port of a point."""
    with path.recording_unread("ovs-vsctl", point.node):
        ports = switch_ports(cluster, point.node).ports
        lsp = next((port.lsp for port in ports if port.name == point.interface), "")
        names = [port.name for port in ports if port.lsp == lsp]
        if lsp and len(names) > 1:
            return cause("same_port", names=", ".join(names), node=point.node, lsp=lsp, name=point.name)
    return None


def _check_tunnel_source(leg: Leg, _evidence: LossEvidence) -> Finding | None:
    source = leg.path.unknown_tunnel_sources.get(leg.start.node)
    if leg.is_arriving and source:
        return cause("tunnel_source", node=leg.start.node, source=source)
    return None


def _check_ports(leg: Leg, evidence: LossEvidence) -> Finding | None:
    return (
        check_duplicate_port(evidence.cluster, leg.path, leg.end)
        or check_duplicate_port(evidence.cluster, leg.path, leg.start)
        or check_conntrack_zones(evidence.stacks, leg.start.node, leg.path.result)
    )


def _check_drop_counters(leg: Leg, evidence: LossEvidence) -> Finding | None:
    """Return the rule whose counter shows that it dropped the missing packets."""
    candidates = _candidate_drops(leg, evidence)
    if not candidates:
        return None
    node = leg.start.node
    drops = min(candidates, key=lambda candidate: _distance(leg, candidate))
    if drops.reason == "implicit" or (drops.reason == "no_interface" and leg.end.interface):
        return cause("no_flow", node=node, table=drops.flow.table)
    if drops.reason == "unknown_mac" and (finding := _check_neighbour_mac(leg, drops, evidence)):
        return finding
    key = "old_rule" if nodes_with(evidence.cluster, Disconnected, [node]) else "rule"
    return cause(key, node=node, rule=_rule_with_match(drops))


def _candidate_drops(leg: Leg, evidence: LossEvidence) -> Sequence[RuleDrops]:
    node = leg.start.node
    for _attempt in range(_COUNTER_READS):
        with leg.path.recording_unread("ko-tui drops", node):
            report = read_drop_counters(
                evidence.cluster, evidence.switches, only={node}, cancel=evidence.cancel
            )
            rows = (*report.rows, *report.size_checks)
            if candidates := [drops for drops in rows if _may_have_dropped(leg, drops, evidence)]:
                return candidates
        if evidence.cancel.wait(COUNTER_DELAY_SECONDS):
            break
    return ()


def _may_have_dropped(leg: Leg, drops: RuleDrops, evidence: LossEvidence) -> bool:
    """Return whether a rule is on the path of the missing packets, matches them, and dropped about as many."""
    lost = len(leg.missing)
    # One datapath flow handles all sizes, so the rule for large packets also counts those that passed.
    counted = lost + len(leg.arrived_sizes) if drops.reason == "too_big" else lost
    if (
        drops.routine
        or drops.in_kernel
        or not lost <= (drops.new or 0) <= evidence.kernels.max_drops_per_loss * counted
    ):
        return False
    datapaths = {stage.datapath for stage in leg.path.result.explained.stages}
    is_on_path = drops.where.partition(" ")[0] in datapaths or drops.where in (
        OVS_COUNTERS,
        BRIDGE,
        leg.end.interface,
    )
    return is_on_path and _fits_protocol_and_port(leg, drops.flow.match)


def _fits_protocol_and_port(leg: Leg, match: str) -> bool:
    port = match_fields(match).get("tp_src" if leg.is_reply else "tp_dst", "")
    if port.isdecimal() and int(port) not in leg.path.server_ports():
        return False
    packet = leg.path.packet
    return matched_protocol(match) in (
        None,
        "ip" if packet.family == 4 else "ipv6",
        matched_protocol(packet.openflow(0)),
    )


def _distance(leg: Leg, drops: RuleDrops) -> tuple[bool, bool, int]:
    """Return a sort key that puts the likeliest rule first: by packet size, then by address, then by count."""
    addresses = leg.path.source_addresses() | leg.path.target_addresses()
    return (
        leg.loses_only_large_packets and drops.reason != "too_big",
        addresses.isdisjoint(re.split("[,=/]", drops.flow.match)),
        abs((drops.new or 0) - len(leg.missing)),
    )


def _check_neighbour_mac(leg: Leg, drops: RuleDrops, evidence: LossEvidence) -> Finding | None:
    """Return the stale neighbour entry of a pod or node. It matters only on the sender's own logical switch."""
    own_switch = leg.path.result.explained.stages[-1 if leg.is_reply else 0].datapath
    if leg.start.owner not in evidence.stacks or drops.where.partition(" ")[0] != own_switch:
        return None
    macs = {endpoint.mac for endpoint in evidence.cluster.inventory().endpoints}
    return check_neighbour_mac(evidence.stacks, leg.start.owner, leg.packet, macs)


def _rule_with_match(drops: RuleDrops) -> str:
    """Return the description of a rule, with the match of an ACL or of a flow that has no logical flow."""
    if drops.reason == "acl":
        match = acl_match(drops.logical_match)
    else:
        match = drops.flow.match if drops.flow.cookie == NO_COOKIE else ""
    return drops.rule + f" ({match})" if match else drops.rule


def _check_node_kernel(leg: Leg, evidence: LossEvidence) -> Finding | None:
    """Return why the node's kernel drops the packets, or the tunnel packets that carry them.

    With the kernel datapath, packets do not pass the node's IP stack between two ports of Open vSwitch.
    """
    if leg.start.node not in evidence.kernels.growth.before or leg.start.node in leg.path.tunnel_devices:
        return None
    source = ""
    if leg.start.kind == "tunnel":
        sender = leg.path.points[leg.start_index + 1 if leg.is_reply else leg.start_index - 1]
        source = tunnel_address(evidence.cluster, sender.node)
    return evidence.kernels.diagnose(leg.start.node, len(leg.missing), source=source)


def _check_reassembly(leg: Leg, evidence: LossEvidence) -> Finding | None:
    """Return a finding if the kernel datapath fails to reassemble fragments, which it does before conntrack."""
    node = leg.start.node
    may_be_fragments = (
        leg.path.packet.protocol is not Protocol.TCP and max(leg.missing.values(), default=0) > MIN_MTU
    )
    if node not in leg.path.tunnel_devices or not may_be_fragments:
        return None
    counter = KernelCounter("protocol", "Ip6ReasmFails" if leg.path.packet.family == 6 else "Ip.ReasmFails")
    has_failed = counter in evidence.kernels.growth.at_least(node, len(leg.missing))
    return cause("reassembly", name=node) if has_failed else None


def _check_qos(leg: Leg, _evidence: LossEvidence) -> Finding | None:
    for action in lossy_actions(leg.path.result.explained.stages):
        if isinstance(action, Meter):
            return cause("qos", node=leg.start.node, rate=action.rate)
    return None


def _check_subjects(leg: Leg, evidence: LossEvidence) -> Finding | None:
    return known_cause(evidence.cluster, leg.path, leg.start.node, leg.end.node)


def _check_openflow(leg: Leg, evidence: LossEvidence) -> Finding | None:
    if leg.is_reply:  # the trace is that of a request
        return None
    with leg.path.recording_unread("ofproto/trace"):
        return find_openflow_difference(evidence.cluster, leg.path, evidence.cancel)
    return None
