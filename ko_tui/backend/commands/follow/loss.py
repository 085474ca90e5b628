"""Find the first point of a path at which packets are lost."""

from collections import Counter
from collections.abc import Sequence
from itertools import takewhile

from ko_tui.backend.commands.follow.ends import check_ignored_packets, check_interfaces
from ko_tui.backend.commands.follow.evidence import LossEvidence, diagnose_small_sample
from ko_tui.backend.commands.follow.faults import NoNft
from ko_tui.backend.commands.follow.model import (
    ENOUGH,
    ENOUGH_PER_ENDPOINT,
    CapturePoint,
    Gap,
    PacketSizes,
    PathCapture,
    Span,
    cause,
)
from ko_tui.backend.commands.follow.netns_checks import check_addresses
from ko_tui.backend.commands.follow.no_reply import explain_no_reply
from ko_tui.backend.commands.follow.ports import check_ports
from ko_tui.backend.commands.follow.segments import capture_tolerance, missing_packets
from ko_tui.backend.commands.follow.span import explain_span
from ko_tui.backend.model.finding import Finding
from ko_tui.ovn.packet import Protocol

_PARTS = 4
_MAX_CONGESTION_LOSS = 0.07
# The losses whose cause is unknown, and may be a rule that only nft lists.
_UNEXPLAINED = frozenset(
    f"follow.{key}"
    for key in (
        *("gateway", "gateway_answer", "ignored", "ipsec_tunnel", "kernel", "kernel_interface", "no_answer"),
        *("not_accepted", "receiver_stack", "sender_stack", "switch", "undelivered", "vxlan_tunnel"),
    )
)


def find_loss(path: PathCapture, evidence: LossEvidence) -> Finding | None:
    """Return where packets are lost first, and why; None if none is missing or none was seen.

    The steps follow a packet: the requests to the server, the server, the replies to the client, and the client.
    :meth:`Gap.of` gives the place of the loss.
    """
    path.doubt = None
    if not path.watched:
        return None
    last = path.watched[-1]
    span = _first_lossy_span(path, is_reply=False)
    if span is None and path.requests[last] and not path.server_replies:
        return check_interfaces(path, evidence) or _loss_without_replies(path, evidence)
    if span := span or _first_lossy_span(path, is_reply=True):
        if corruption := _loss_by_corruption(span, evidence):
            return corruption
        return _loss_at_full_speed(span, evidence) if path.is_full_speed else _loss_on(span, evidence)
    return (
        check_interfaces(path, evidence)
        or _loss_in_kernels(path, evidence)
        or check_ignored_packets(path, evidence)
    )


def relevant_unread(path: PathCapture, unread: Sequence[Finding]) -> list[Finding]:
    """Return the failed reads on a path, each once. A missing nft matters only for a loss of unknown cause."""
    is_unexplained = path.loss.key in _UNEXPLAINED if path.loss else path.refused or not path.sent
    names = {name for point in path.points for name in (point.node, point.owner)}
    relevant: list[Finding] = []
    for finding in unread:
        if (
            finding.object in names
            and finding not in relevant
            and (is_unexplained or finding.key != NoNft.key)
        ):
            relevant.append(finding)
    return relevant


def _loss_in_kernels(path: PathCapture, evidence: LossEvidence) -> Finding | None:
    if path.watched[0] != 0 or not path.replies[0] or path.is_full_speed:
        return None
    finding = _loss_in_server_kernel(path, evidence)
    return finding if finding or path.refused else _loss_in_client_kernel(path, evidence)


def _first_lossy_span(path: PathCapture, *, is_reply: bool) -> Span | None:
    """Return the first span, in the direction of the packets, that loses more of them than a capture may miss."""
    packets = path.replies if is_reply else path.requests
    order = path.watched[::-1] if is_reply else path.watched
    for position, index in enumerate(order[:-1]):
        later = order[position + 1 :]
        span = _span(path, index, later[0], is_reply, [packets[point] for point in later])
        is_lossy = len(span.missing.keys() - path.ambiguous_ids) > capture_tolerance(len(packets[index]))
        if is_lossy and not _is_bypassed(span) and not _has_ended_early(span, later[0]):
            return span
    return None


def _span(path: PathCapture, start: int, end: int, is_reply: bool, seen_later: Sequence[PacketSizes]) -> Span:
    """Return the span between two points. ``seen_later`` are the packets at its end and at each point beyond."""
    sent = (path.replies if is_reply else path.requests)[start]
    missing = dict(sent)
    for received in seen_later:
        missing = {key: size for key, size in missing_packets(path, sent, received).items() if key in missing}
    # The smaller size counts, since a network card may have split a large packet.
    arrived = [
        min(received.get(packet_id, size) for received in (sent, *seen_later))
        for packet_id, size in sent.items()
        if packet_id not in missing
    ]
    if arrived and path.points[end].kind == "outside":
        # A gateway drops the first packets while it resolves the MAC address of the next hop.
        for packet_id in list(takewhile(missing.__contains__, sent)):
            del missing[packet_id]
    return Span(
        path,
        start,
        _destination(path, start, is_reply, missing) or path.points[end],
        is_reply,
        missing,
        arrived,
    )


def _destination(path: PathCapture, start: int, is_reply: bool, missing: PacketSizes) -> CapturePoint | None:
    """Return the tunnel end that most missing packets were sent to; None if they did not enter a tunnel."""
    point = path.points[start]
    nodes = Counter(filter(None, (path.tunnel_targets.get((point.node, packet_id)) for packet_id in missing)))
    if point.kind != "tunnel" or point.is_entry != is_reply or not nodes:
        return None
    return CapturePoint("tunnel", nodes.most_common(1)[0][0], "tunnel", is_entry=not is_reply)


def _is_bypassed(span: Span) -> bool:
    """Return whether most missing requests get replies: they go to an endpoint that OVN keeps for this client."""
    path = span.path
    if span.is_reply or span.arrived_sizes or path.refused or path.replies[path.watched[-1]]:
        return False
    return len(path.replies[span.start_index]) * 2 > len(span.missing)


def _has_ended_early(span: Span, end: int) -> bool:
    """Return whether the capture at the far end of a tunnel stopped before the last packets, as on a busy node.

    It then misses only the last ones, and also the last one that its own node sent back.
    """
    path = span.path
    if not span.arrived_sizes or not path.points[span.start_index].kind == path.points[end].kind == "tunnel":
        return False
    forward, backward = (path.replies, path.requests) if span.is_reply else (path.requests, path.replies)
    last_sent = list(forward[span.start_index])[-len(span.missing) :]
    if set(last_sent) != span.missing.keys() or not backward[end]:
        return False
    received = backward[span.start_index]
    return next(reversed(received), None) in missing_packets(path, received, backward[end])


def _loss_on(span: Span, evidence: LossEvidence) -> Finding:
    return _gap(span).caused_by(explain_span(span, evidence))


def _loss_by_corruption(span: Span, evidence: LossEvidence) -> Finding | None:
    """Return the larger loss at the receiver of corrupted packets. Those with a damaged header are lost earlier."""
    sender = span.path.points[-1 if span.is_reply else 0]
    if not evidence.kernels.corrupts_own_packets(sender.name):
        return None
    loss = check_ignored_packets(span.path, evidence)
    if loss is None or loss.key != "follow.checksum_netem":
        return None
    return loss if Gap.of(loss).lost > len(span.missing) else None


def _loss_at_full_speed(span: Span, evidence: LossEvidence) -> Finding | None:
    """Return the loss only if it is heavy and lasts, or if a port causes it. Congestion loses packets too."""
    if _is_sustained(span):
        return _loss_on(span, evidence)
    finding = check_ports(span, evidence)
    return _gap(span).caused_by(finding) if finding else None


def _is_sustained(span: Span) -> bool:
    """Return whether each part of a capture loses a larger share than TCP does when it probes for bandwidth."""
    sent = list((span.path.replies if span.is_reply else span.path.requests)[span.start_index])
    parts = [sent[len(sent) * part // _PARTS : len(sent) * (part + 1) // _PARTS] for part in range(_PARTS)]
    return len(sent) >= ENOUGH and all(
        len(span.missing.keys() & part) > len(part) * _MAX_CONGESTION_LOSS for part in parts
    )


def _gap(span: Span) -> Gap:
    path = span.path
    sent = path.server_replies if span.is_reply else path.sent
    total = max(len(sent), len(span.missing) + len(span.arrived_sizes))
    return Gap(span.start_index, "reply" if span.is_reply else "request", len(span.missing), total)


def _loss_without_replies(path: PathCapture, evidence: LossEvidence) -> Finding | None:
    """Explain why the last watched point sees requests but no reply; None if the protocol needs no reply."""
    last = path.watched[-1]
    count = len(path.requests[last])
    gap = Gap(last, "no_reply", count, count)
    if last < len(path.points) - 1:
        node = path.points[last + 1].node
        return gap.caused_by(cause("not_watched", node=node, reason=path.unwatched[node]))
    if last == 0:  # the path has only one point, since OVN itself should reply
        return _loss_on(_span(path, 0, 0, is_reply=False, seen_later=()), evidence)
    finding = diagnose_small_sample(evidence.cluster, path) or explain_no_reply(path, evidence, count)
    return gap.caused_by(finding) if finding else None


def _loss_in_server_kernel(path: PathCapture, evidence: LossEvidence) -> Finding | None:
    """Return that the server's kernel rejects the requests, or drops some of them."""
    last = path.watched[-1]
    requests = len(path.requests[last])
    replies = len(path.server_replies)
    if path.refused:
        # Each reply stands for one rejected request, but kernels limit the rate of their ICMP errors.
        counted = replies
        lost = requests
    else:
        counted = lost = requests - replies
        if lost < ENOUGH_PER_ENDPOINT or diagnose_small_sample(evidence.cluster, path):
            return None
    is_certain = path.refused or path.packet.protocol is Protocol.ICMP
    finding = evidence.kernels.diagnose(
        path.points[last].owner, counted, sender=path.points[0].name, path=path, is_certain=is_certain
    )
    return Gap(last, "request", lost, requests).caused_by(finding) if finding else None


def _loss_in_client_kernel(path: PathCapture, evidence: LossEvidence) -> Finding | None:
    """Return that the client's kernel drops the replies that reach its interface."""
    client = path.points[0]
    replies = len(path.replies[0])
    is_stuck = path.only_repeats_syn
    finding = None
    # The counters of a node also grow for other reasons.
    if client.kind != "node" or is_stuck or evidence.kernels.growth.has_measured(client.owner):
        finding = evidence.kernels.diagnose(
            client.owner,
            replies,
            source=path.packet.ip_dst,
            interface=client.interface if client.kind == "node" else "",
            sender=path.points[-1].name,
            path=path,
            is_certain=is_stuck,
        )
    if finding is None and (is_stuck or client.kind == "node"):  # it may drop them for their MAC address
        finding = check_addresses(evidence.stacks, client.owner, path.packet.ip_src)
    if finding is None and is_stuck:
        finding = cause("not_accepted", name=client.name)
    return Gap(0, "reply", replies, replies).caused_by(finding) if finding else None
