"""Explain a loss at the node's end of a pod's veth, or at ovn0: between a capture and Open vSwitch."""

from collections.abc import Iterator

from ko_tui.backend.commands.follow.evidence import LossEvidence
from ko_tui.backend.commands.follow.model import CapturePoint, PathCapture, Span, cause, doubt
from ko_tui.backend.commands.follow.qos import explain_tc_drops
from ko_tui.backend.commands.follow.segments import is_stalled
from ko_tui.backend.commands.follow.traffic_control import CONGESTION_QDISCS, Hook, TcDrops, find_drops
from ko_tui.backend.model.facts.routes import Link
from ko_tui.backend.model.finding import Finding
from ko_tui.ovn.packet import Protocol

_DATAPATH = "ovs-system"  # the master of each veth in the kernel datapath


def check_ports(span: Span, evidence: LossEvidence) -> Finding | None:
    """Return why the port at the start or at the end of a span loses its packets."""
    for point, hook in _hooks(span, evidence):
        drops = find_drops(hook)
        if drops and _explains(drops, span):
            return explain_tc_drops(drops, point)
    return _check_port_mtu(span, evidence)


def check_link(point: CapturePoint, evidence: LossEvidence) -> Finding | None:
    """Return a finding if an end of a pod's veth is down, or ovn0 is."""
    link = evidence.link(point)
    if link is None or point.kind not in ("pod", "node"):
        return None
    if not link.is_up:
        key = "port_down" if point.kind == "pod" else "ovn0_down"
        return cause(key, node=point.node, interface=link.name, name=point.owner)
    interface = evidence.stacks.interfaces.get(point.name)
    if not link.has_carrier and interface:
        return cause("pod_link_down", name=point.name, interface=interface)
    return None


def check_diverting_filters(span: Span, evidence: LossEvidence) -> Finding | None:
    """Return a filter that may have taken the packets without counting them, so that Open vSwitch is not blamed."""
    for _, hook in _hooks(span, evidence):
        for tc_filter in hook.read_filters():
            if tc_filter.may_divert and tc_filter.applies_to(span.path.packet.family):
                return cause("filter_or_switch", filter=tc_filter.label, **_place(hook))
    return None


def check_skipped_filters(path: PathCapture, evidence: LossEvidence) -> Finding | None:
    """Return a filter that a probe skips and that drops all packets. One that may drop some sets ``path.doubt``."""
    hook = hook_into_switch(path.points[0], evidence)
    if hook is None:
        return None
    filters = [tc_filter for tc_filter in hook.read_filters() if tc_filter.applies_to(path.packet.family)]
    if filters and filters[0].only_drops and filters[0].matches_all:
        return cause("skipped_drop", filter=filters[0].label, **_place(hook))
    for tc_filter in filters:
        finding = doubt("skipped_filter", filter=tc_filter.label, **_place(hook))
        if tc_filter.dropped or tc_filter.only_drops or tc_filter.redirects_to:
            path.doubt = finding
            return None
        if tc_filter.police_rate or tc_filter.may_divert:
            path.notes.append(finding.title)
    return None


def hook_into_switch(point: CapturePoint, evidence: LossEvidence) -> Hook | None:
    """Return the hook that packets pass as they enter Open vSwitch at a point.

    The userspace datapath takes them from a veth before its filters.
    """
    if point.kind == "node":
        return Hook(evidence.kernels, point.node, point.interface, "egress")
    link = evidence.link(point)
    if point.kind == "pod" and link is not None and link.master == _DATAPATH:
        return Hook(evidence.kernels, point.node, point.interface, "ingress")
    return None


def _hooks(span: Span, evidence: LossEvidence) -> Iterator[tuple[CapturePoint, Hook]]:
    """Yield the hooks of ports between the captures of a span. Those of ovn0 are on the side of the node's stack."""
    start = span.start
    end = span.end
    if start.netns or end.netns:  # the span is inside a gateway pod
        return
    if start.kind == "pod" and not (span.path.probe_packets and span.start_index == 0):
        if hook := hook_into_switch(start, evidence):
            yield start, hook
    elif (start.kind, end.kind) == ("node", "outside"):
        yield start, Hook(evidence.kernels, start.node, start.interface, "ingress")
    if start.node == end.node and (end.kind == "pod" or (start.kind, end.kind) == ("outside", "node")):
        yield end, Hook(evidence.kernels, end.node, end.interface, "egress")


def _explains(drops: TcDrops, span: Span) -> bool:
    """Return whether a counter grew by about the missing packets. A shared limit may also have dropped many others."""
    lost = len(span.missing)
    if drops.count < lost or (span.path.is_full_speed and drops.qdisc.kind in CONGESTION_QDISCS):
        return False
    is_shared = drops.hits_all_connections and bool(span.arrived_sizes)
    return is_shared or drops.count <= drops.hook.kernels.max_drops_per_loss * lost


def _check_port_mtu(span: Span, evidence: LossEvidence) -> Finding | None:
    """Return a finding if the missing packets exceed the MTU of the port by which they should leave the datapath.

    No counter shows that, and offloaded packets of any size pass (ovs_vport_send in Linux 6.1).
    """
    link = evidence.link(span.end)
    if link is None or span.start.node != span.end.node or span.end.kind not in ("pod", "node"):
        return None
    smallest = min(filter(None, span.missing.values()), default=0)  # later fragments have no size
    if smallest <= link.mtu or any(link.mtu < size <= smallest for size in span.arrived_sizes):
        return None
    sender = evidence.link(span.path.points[-1 if span.is_reply else 0])
    may_be_offloaded = smallest > sender.mtu if sender else not is_stalled(span.path)
    if may_be_offloaded and span.path.packet.protocol is not Protocol.ICMP:
        return None
    key = _mtu_key(span, link, evidence)
    return cause(
        key, node=span.end.node, interface=link.name, name=span.end.owner, mtu=link.mtu, size=smallest
    )


def _mtu_key(span: Span, link: Link, evidence: LossEvidence) -> str:
    """Return whose MTU is wrong. That of ovn0 is the usual one of pods (Kube-OVN 1.16, ``--mtu``)."""
    if span.end.kind == "node":
        return "ovn0_mtu"
    ovn0 = evidence.links.get((span.end.node, "ovn0"))
    is_from_outside = span.path.points[-1 if span.is_reply else 0].kind == "outside"
    return "sender_mtu" if is_from_outside and ovn0 is not None and link.mtu == ovn0.mtu else "port_mtu"


def _place(hook: Hook) -> dict[str, str]:
    return {"name": hook.owner, "interface": hook.interface, "direction": hook.direction}
