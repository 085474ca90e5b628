"""Find packets that are lost inside the pod or node at an end of a path, where no capture sees them."""

from collections import Counter
from itertools import dropwhile

from msgspec import Struct

from ko_tui.backend.commands.follow.evidence import LossEvidence
from ko_tui.backend.commands.follow.model import (
    ENOUGH,
    MIN_MTU,
    CapturePoint,
    Gap,
    PacketSizes,
    PathCapture,
    cause,
    doubt,
)
from ko_tui.backend.commands.follow.ports import hook_into_switch
from ko_tui.backend.commands.follow.qos import explain_tc_drops
from ko_tui.backend.commands.follow.segments import STALLED_AFTER, capture_tolerance, repeated_data
from ko_tui.backend.commands.follow.traffic_control import Direction, Hook, TcDrops, find_drops
from ko_tui.backend.model.finding import Finding
from ko_tui.ovn.packet import Protocol

_VLAN_TAG_BYTES = 4  # by which a veth lets a packet exceed its MTU (is_skb_forwardable in Linux 6.1)
_MAX_REPEATED_SHARE = 0.1  # of the packets of a healthy TCP connection


class PathEnd(Struct, frozen=True):
    """The client or the server of a path."""

    path: PathCapture
    is_server: bool

    @property
    def index(self) -> int:
        return len(self.path.points) - 1 if self.is_server else 0

    @property
    def point(self) -> CapturePoint:
        return self.path.points[self.index]

    @property
    def incoming(self) -> PacketSizes:
        return (self.path.requests if self.is_server else self.path.replies)[self.index]

    @property
    def outgoing(self) -> PacketSizes:
        return self.path.server_replies if self.is_server else self.path.requests[0]

    @property
    def ignored(self) -> int:
        """How many incoming packets evidently had no effect: pings without a reply, or TCP data that came again."""
        protocol = self.path.packet.protocol
        if self.is_server and not self.outgoing and protocol is not Protocol.UDP:
            return len(self.incoming)
        if self.is_server and protocol is Protocol.ICMP:
            return _unanswered_pings(self.incoming, self.outgoing)
        return repeated_data(self.path, self.incoming).total()

    def gap(self, lost: int) -> Gap:
        """Return the gap for incoming packets that are lost here."""
        total = len(self.incoming)
        return Gap(self.index, "request" if self.is_server else "reply", min(lost, total), total)


def check_interfaces(path: PathCapture, evidence: LossEvidence) -> Finding | None:
    """Return a loss by the MTU, qdisc or filters of an end's own interface. Unproved drops set ``path.doubt``."""
    return next(filter(None, (_check_interface(end, evidence) for end in _watched_ends(path))), None)


def check_ignored_packets(path: PathCapture, evidence: LossEvidence) -> Finding | None:
    """Return a loss if packets reach an end and have no effect. Many TCP retransmissions set ``path.doubt``."""
    if path.refused:
        return None
    return next(filter(None, (_check_ignored(end, evidence) for end in _watched_ends(path))), None)


def check_unsent(path: PathCapture, evidence: LossEvidence) -> Finding | None:
    """Return the qdisc or filter that drops all that the source sends, where no capture saw any packet."""
    source = path.points[0]
    hook = _own_hook(source, "egress", evidence)
    drops = find_drops(hook) if hook else None
    if drops is None:
        return None
    selects_all = drops.tc_filter.matches_all if drops.tc_filter else drops.qdisc.kind == "netem"
    return explain_tc_drops(drops, source) if selects_all else None


def check_dropped_arp(source: CapturePoint, evidence: LossEvidence) -> Finding | None:
    """Return a qdisc or filter that drops packets at the interface of a source whose ARP or NDP fails."""
    hooks = [_own_hook(source, "egress", evidence), _own_hook(source, "ingress", evidence)]
    if source.kind == "pod":
        hooks += [
            hook_into_switch(source, evidence),
            Hook(evidence.kernels, source.node, source.interface, "egress"),
        ]
    drops = next(filter(None, map(find_drops, filter(None, hooks))), None)
    return explain_tc_drops(drops, source) if drops else None


def _own_hook(point: CapturePoint, direction: Direction, evidence: LossEvidence) -> Hook | None:
    """Return a hook of the interface inside a pod, or of ovn0."""
    if point.owner not in evidence.stacks or point.kind not in ("pod", "node"):
        return None
    interface = evidence.stacks.interfaces[point.name] if point.kind == "pod" else point.interface
    return Hook(evidence.kernels, point.owner, interface, direction)


def _check_interface(end: PathEnd, evidence: LossEvidence) -> Finding | None:
    if not end.incoming:
        return None
    hooks = (_own_hook(end.point, "ingress", evidence), _own_hook(end.point, "egress", evidence))
    for drops in filter(None, map(find_drops, filter(None, hooks))):
        if loss := _loss_by_tc(end, drops):
            return loss
    return _check_veth_mtu(end, evidence)


def _check_ignored(end: PathEnd, evidence: LossEvidence) -> Finding | None:
    ignored = end.ignored
    sample = max(len(end.incoming), ENOUGH)
    repeats = repeated_data(end.path, end.incoming)
    is_certain = not repeats or max(repeats.values()) >= STALLED_AFTER
    if ignored <= (capture_tolerance(sample) if is_certain else sample * _MAX_REPEATED_SHARE):
        return None
    name = end.point.owner or end.point.node
    is_outside = end.point.kind == "outside"
    sender = PathEnd(end.path, not end.is_server).point.name
    finding = None if is_outside else evidence.kernels.diagnose(name, ignored, sender=sender, path=end.path)
    if finding or is_certain:
        return end.gap(ignored).caused_by(
            finding or cause("ignored_outside" if is_outside else "ignored", name=name)
        )
    end.path.doubt = doubt("retransmitted", name=name, count=ignored, total=len(end.incoming))
    return None


def _watched_ends(path: PathCapture) -> list[PathEnd]:
    ends = [PathEnd(path, is_server=True)] if len(path.points) > 1 else []
    return [end for end in (*ends, PathEnd(path, is_server=False)) if end.index in path.watched]


def _unanswered_pings(requests: PacketSizes, replies: PacketSizes) -> int:
    """Return the requests without a reply, up to the last one that got one. Later replies may be under way."""
    answered = Counter(sequence for _, sequence in replies)
    newest_first = (sequence for _, sequence in reversed(list(requests)) if sequence)  # not later fragments
    return (Counter(dropwhile(lambda sequence: sequence not in answered, newest_first)) - answered).total()


def _loss_by_tc(end: PathEnd, drops: TcDrops) -> Finding | None:
    """Return the loss if the drops at an end are of this connection. It may have others."""
    hook = drops.hook
    is_incoming = hook.direction == "ingress"
    total = len(end.incoming if is_incoming else end.outgoing)
    tolerance = capture_tolerance(total)
    if drops.count <= tolerance:
        return None
    if tolerance < end.ignored <= drops.count:
        gap = end.gap(end.ignored) if is_incoming else Gap()
    elif drops.qdisc.kind == "netem":
        gap = Gap()
    elif _would_show(end, drops):
        return None
    elif is_incoming and total <= drops.count <= hook.kernels.max_drops_per_loss * total:
        gap = end.gap(total)
    else:
        end.path.doubt = doubt("tc_drops", name=hook.owner, interface=hook.interface, count=drops.count)
        return None
    return gap.caused_by(explain_tc_drops(drops, end.point))


def _would_show(end: PathEnd, drops: TcDrops) -> bool:
    """Return whether packets that are lost by these drops would count as ignored. A full queue only slows TCP."""
    protocol = end.path.packet.protocol
    if protocol is Protocol.TCP and not end.path.only_repeats_syn:
        return drops.hook.direction == "ingress" or drops.tc_filter is None
    return end.is_server and protocol is Protocol.ICMP


def _check_veth_mtu(end: PathEnd, evidence: LossEvidence) -> Finding | None:
    """Return a loss if the two ends of a pod's veth have different MTUs, and it has dropped packets."""
    node_side = evidence.link(end.point)
    if node_side is None or not evidence.stacks.interfaces.get(end.point.name):
        return None
    if end.is_server:
        if end.path.packet.protocol is Protocol.ICMP and len(end.outgoing) >= len(end.incoming):
            return None
        if finding := evidence.kernels.check_pod_mtu(end.point.name, node_side.mtu):
            return Gap().caused_by(finding)
    return _check_receiving_mtu(end, node_side.mtu, evidence)


def _check_receiving_mtu(end: PathEnd, node_mtu: int, evidence: LossEvidence) -> Finding | None:
    is_stream = end.path.packet.protocol is Protocol.TCP and not end.path.probe_packets
    most_lost = end.ignored if is_stream else len(end.incoming)  # offloaded packets of any size pass
    if not most_lost or max(end.incoming.values()) <= MIN_MTU:
        return None
    point = end.point
    if not evidence.kernels.growth.has_failed_to_send(point.node, point.interface):
        return None
    mtu = evidence.stacks.pod_mtu(point.name) or node_mtu
    too_large = sum(size > mtu + _VLAN_TAG_BYTES for size in end.incoming.values())
    if mtu >= node_mtu or not too_large:
        return None
    finding = cause(
        "pod_mtu", name=point.name, interface=evidence.stacks.interfaces[point.name], own=mtu, mtu=node_mtu
    )
    return end.gap(min(too_large, most_lost)).caused_by(finding)
