"""The result of ``follow``: how many packets each point of the path saw, and where they are lost."""

from collections.abc import Sequence

from rich.cells import cell_len

from ko_tui.backend.commands.follow.arrival import arrived_count, find_doubt
from ko_tui.backend.commands.follow.model import CapturePoint, Gap, PathCapture
from ko_tui.backend.commands.follow.query import outcome_of
from ko_tui.ovn.addresses import in_networks
from ko_tui.ovn.packet import Protocol, is_address
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import BLANK, Line, padded, spaced, text_lines, warnings
from ko_tui.render.outcome import outcome_sign
from ko_tui.texts.i18n import join, tr
from ko_tui.util.escaping import one_line
lazy from ko_tui.backend.commands.follow.query import Follow, FollowResult
lazy from ko_tui.backend.model.finding import Finding
lazy from ko_tui.render.page import Page


def render_follow(result: FollowResult, query: Follow, page: Page) -> list[Line]:
    """Return the output of the command ``follow``."""
    return follow_lines(result.captures)


def follow_lines(paths: Sequence[PathCapture]) -> list[Line]:
    """Return the verdict and the counts of each path, those with a loss first."""
    lines: list[Line] = []
    for path in sorted(paths, key=lambda path: path.loss is None):
        if lines:
            lines.append(BLANK)
        lines += [
            *verdict_lines(path),
            *warnings(path.notes),
            *spaced(point_lines(path)),
            *_unread_lines(path),
        ]
    return lines + _probe_note(paths)


def verdict_lines(path: PathCapture) -> list[Line]:
    """Return what happened to the packets, why, and the next step."""
    if path.loss is not None:
        return _loss_lines(path, path.loss) + _merged_lines(path, Gap.of(path.loss))
    if path.sent and not path.refused:
        return _arrival_lines(path)
    text, next_step = _why_none_arrived(path)
    return _headline(path, text) + _next_step_lines(next_step)


def _headline(path: PathCapture, text: str) -> list[Line]:
    outcome = outcome_of([path])
    sign, tone = outcome_sign(outcome)
    return text_lines(outcome.headline(text), tone=tone, indent=f" {sign} ")


def point_lines(path: PathCapture) -> list[Line]:
    """Return a table of the points with their requests and replies, and a mark where packets are lost."""
    if not path.requests:
        return []
    nodes = [one_line(point.node) for point in path.points]
    names = [one_line(_place_name(path, point)) for point in path.points]
    node_width = max(map(cell_len, [tr("NODE"), *nodes]))
    name_width = max(map(cell_len, [tr("PLACE"), *names]))
    headings = (
        padded(tr("NODE"), node_width),
        padded(tr("PLACE"), name_width),
        tr("REQUESTS"),
        tr("REPLIES"),
    )
    lines: list[Line] = [[("   " + "  ".join(headings), "head")]]
    for index, name in enumerate(names):
        node = "" if index and nodes[index - 1] == nodes[index] else nodes[index]
        has_packets = index in path.watched and (path.requests[index] or path.replies[index])
        counts = f"{padded(name, name_width)}  {_count_cells(path, index)}"
        lines.append([(f"   {padded(node, node_width)}  ", "name"), (counts, "" if has_packets else "dim")])
        lines += _gap_mark(path, index)
    return lines


def point_name(point: CapturePoint) -> str:
    """Return the name of a point as it is shown."""
    if point.kind == "tunnel":
        return tr("tunnel")
    return tr("physical network") if point.kind == "outside" else point.name


def _place_name(path: PathCapture, point: CapturePoint) -> str:
    if point.kind == "tunnel" and (nic := path.interface_at(point)):
        of_replies = path.nics.get((point.node, not point.is_entry), [])[:1]
        return tr("{nic} (tunnel)", nic=", ".join(dict.fromkeys([nic, *of_replies])))
    return point_name(point)


def _count_cells(path: PathCapture, index: int) -> str:
    is_watched = index in path.watched
    requests = len(path.requests[index]) if is_watched else "?"
    replies = len(path.replies[index]) if is_watched else "?"
    return f"{requests:>{cell_len(tr('REQUESTS'))}}  {replies:>{cell_len(tr('REPLIES'))}}"


def _gap_mark(path: PathCapture, index: int) -> list[Line]:
    """Return the line that marks the loss, if it comes after the point ``index``."""
    gap = Gap.of(path.loss) if path.loss else None
    if gap is None or not gap.total or gap.after_point != index:
        return []
    text = tr("no response") if gap.direction == "no_reply" else tr("lost here")
    return [[(f" {glyphs().bad} {text}", "bad")]]


def _merged_lines(path: PathCapture, gap: Gap) -> list[Line]:
    """Return a note if the counts fall by more than the loss, and the packets after it have grown."""
    is_reply = gap.direction == "reply"
    packets = path.replies if is_reply else path.requests
    following = gap.point + (-1 if is_reply else 1)
    if not gap.total or following not in path.watched:
        return []
    sent = packets[gap.point]
    received = packets[following]
    has_grown = any(size > sent.get(packet_id, size) for packet_id, size in received.items())
    if not has_grown or len(sent) - len(received) <= gap.lost:
        return []
    text = tr("The counts below fall further because some packets were merged in transit.")
    return text_lines(text, tone="dim", indent="   ")


def _unread_lines(path: PathCapture) -> list[Line]:
    unwatched = [
        tr("{node} was not watched: {why}", node=node, why=why) for node, why in path.unwatched.items()
    ]
    lines = warnings(unwatched)
    for finding in path.unread:
        lines += warnings([join(": ", (finding.title, finding.evidence))]) + _next_step_lines(
            finding.next_step
        )
    return lines


def _probe_note(paths: Sequence[PathCapture]) -> list[Line]:
    """Return what a probe does not test, unless it found a loss on every path."""
    for path in paths:
        if path.probe_packets and not (path.loss and Gap.of(path.loss).total):
            text = tr(
                "The probe started outside {source}: its ARP, MAC, routes, firewall and tc were not tested.",
                source=point_name(path.points[0]),
            )
            return spaced(text_lines(text, indent=" "))
    return []


def _arrival_lines(path: PathCapture) -> list[Line]:
    """Return how many packets arrive."""
    _, target = _end_names(path)
    count = arrived_count(path)
    sent = len(path.sent)
    if doubt := find_doubt(path):
        return _headline(path, doubt.title) + _next_step_lines(doubt.next_step)
    arrived = tr("Packets to {target} arrive: {count} of {sent}.", target=target, count=count, sent=sent)
    replies = tr("Replies arrive.") if path.replies[path.watched[0]] else tr("No replies were seen.")
    unexpected = path.unexpected_delivery
    lines = _headline(path, join(" ", (arrived, replies)))
    if unexpected is not None:
        lines += text_lines(unexpected.title, tone="strong", indent="   ") + _next_step_lines(
            unexpected.next_step
        )
    if count > len(path.requests[path.watched[-1]]):
        joined = tr("The counts below differ because TCP segments were merged in transit.")
        lines += text_lines(joined, tone="dim", indent="   ")
    elif any(len(packets) > sent for packets in path.requests) and path.packet.protocol is Protocol.TCP:
        split = tr("The counts below differ because TCP segments were split in transit.")
        lines += text_lines(split, tone="dim", indent="   ")
    return lines


def _why_none_arrived(path: PathCapture) -> tuple[str, str]:
    """Return why no packets were seen or why they were refused, and the next step."""
    source, target = _end_names(path)
    if not path.watched:
        return tr("No node on the path could be watched."), ""
    if path.refused:
        return (
            tr("{target} receives the packets and refuses the connection.", target=target),
            tr("Check that a program is listening on that port, not only on localhost: ss -lntu"),
        )
    if path.hairpin_packets:
        text = tr(
            "{source} is an endpoint of {target}, and all its packets went to itself.",
            source=source,
            target=target,
        )
        return text, ""
    if path.capture_overflow:
        text = tr(
            "Too much traffic to follow the packets from {source} to {target}.", source=source, target=target
        )
        if path.probe_packets:
            return text, tr("Try again when there is less traffic.")
        return text, tr(
            "Send probe packets instead: ko-tui --allow-write follow --probe {line}", line=path.line
        )
    if (entry := _entry_from_outside(path)) is not None:
        return _none_from_outside(path, entry)
    return (
        _no_packets_text(path),
        tr(
            "Start the connection, or send probe packets: ko-tui --allow-write follow --probe {line}",
            line=path.line,
        ),
    )


def _entry_from_outside(path: PathCapture) -> str | None:
    """Return the node or gateway pod where packets of an external client enter; None for a client in the cluster."""
    plan = path.result.plan
    source = plan.source
    first = path.points[0]
    typed_source = plan.request.source
    # Packets to a NodePort enter at the node, which may keep the client's address.
    if (
        source.kind == "node"
        and is_address(typed_source)
        and (typed_source not in source.ips or len(source.ips) == 1)
    ):
        return first.node
    enters_at_gateway = (
        source.kind == "pod" and source.cidr and not in_networks(plan.packet.ip_src, source.cidr)
    )
    if first.kind == "outside" or enters_at_gateway:
        return first.name or first.node or tr("the gateway node")
    return None


def _none_from_outside(path: PathCapture, entry: str) -> tuple[str, str]:
    request = path.result.plan.request
    text = tr(
        "No packets from {source} to {target} arrived at {node} in {seconds:.0f} s.",
        source=request.source,
        target=request.destination,
        node=entry,
        seconds=path.seconds,
    )
    return text, tr(
        "If some were sent, check the network upstream of {node}: its routes, and its ARP entry for the address.",
        node=entry,
    )


def _no_packets_text(path: PathCapture) -> str:
    source, target = _end_names(path)
    return tr(
        "No packets from {source} to {target} in {seconds:.0f} s.",
        source=source,
        target=target,
        seconds=path.seconds,
    )


def _loss_lines(path: PathCapture, loss: Finding) -> list[Line]:
    if headline := _loss_headline(path, Gap.of(loss)):
        lines = _headline(path, headline) + text_lines(loss.title, tone="strong", indent="   ")
    else:
        lines = _headline(path, loss.title)
    return lines + _next_step_lines(loss.next_step)


def _loss_headline(path: PathCapture, gap: Gap) -> str:
    """Return how many packets are lost; "" if the cause was found without counting any."""
    source, target = _end_names(path)
    if not gap.total:
        return _no_packets_text(path) if path.requests and not path.sent else ""
    if gap.direction == "no_reply":
        return tr("{source} gets no reply from {target}.", source=source, target=target)
    values = {"lost": gap.lost, "count": gap.total, "source": source, "target": target}
    if gap.direction == "reply":
        return tr("{lost} of {count} replies from {target} to {source} are lost.", **values)
    return tr("{lost} of {count} packets from {source} to {target} are lost.", **values)


def _next_step_lines(next_step: str) -> list[Line]:
    return text_lines(next_step, indent=f" {glyphs().arrow} ")


def _end_names(path: PathCapture) -> tuple[str, str]:
    """Return the source and the destination as they are shown."""
    first = path.points[0]
    last = path.points[-1]
    source = path.packet.ip_src if first.kind == "outside" else point_name(first)
    if last.kind == "pod" and len(path.points) > 1:
        return source, point_name(last)
    return source, path.endpoint or path.result.plan.request.destination
