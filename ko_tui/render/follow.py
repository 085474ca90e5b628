"""The way of real packets: how many each place saw, and where they are lost."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from rich.cells import cell_len

from ko_tui.backend.cluster.addresses import in_networks
from ko_tui.backend.follow.segments import arrived_count
from ko_tui.i18n import tr
from ko_tui.ovn.packet import is_address
from ko_tui.render.lines import BLANK, Line, Piece, glyphs, padded, spaced, text_lines, warnings
from ko_tui.util.escaping import one_line, visible

if TYPE_CHECKING:
    from ko_tui.backend.follow.model import CapturePoint, Loss, PathCapture

NEARLY_ALL = 0.9  # a capture may miss one of ten packets
_NONE = tr("No packets from {source} to {target} in {seconds:.0f} s.")
_NAMES = {"tunnel": tr("tunnel"), "outside": tr("physical network")}


def follow_lines(ways: Sequence[PathCapture]) -> list[Line]:
    """Each way, those with a loss first: what became of the packets, and the places with their counts."""
    lines: list[Line] = []
    for way in sorted(ways, key=lambda way: way.loss is None):
        lines += [BLANK] if lines else []
        lines += [*verdict_lines(way), *warnings(way.notes), *spaced(place_lines(way))]
        failed = way.failed.items()
        lines += warnings(tr("{node} was not watched: {why}", node=node, why=why) for node, why in failed)
    probed = next((way for way in ways if way.probed and not (way.loss and way.loss.count)), None)
    if probed is not None:
        text = tr(
            "The probe started at the interface of {source}: its ARP, MAC, routes and firewall were not tested.",
            source=place_name(probed.places[0]),
        )
        lines += spaced(text_lines(text, indent=" "))
    return lines


def count_lines(ways: Sequence[PathCapture]) -> list[Line]:
    """The places of each way with what was counted so far."""
    source, target = _ends(ways[0])
    text = tr("Counting the packets from {source} to {target}.", source=source, target=target)
    lines = text_lines(text, indent=" ")
    for way in ways:
        lines += [BLANK, *place_lines(way)]
    return lines


def verdict_lines(way: PathCapture) -> list[Line]:
    """What became of the packets, why, and what to do next."""
    g = glyphs()
    if way.loss is not None:
        return _loss_lines(way, way.loss)
    if way.sent and not way.refusal:
        return _arrival_lines(way)
    text, step = _not_seen(way)
    lines = text_lines(text, tone="warn", indent=f" {g.warn if way.refusal else g.unknown} ")
    return lines + text_lines(step, indent=f" {g.arrow} ")


def _arrival_lines(way: PathCapture) -> list[Line]:
    """Return how many packets arrive, by the counts of the table. Only nearly all of them get a tick."""
    g = glyphs()
    count = arrived_count(way)
    facts = {"target": _ends(way)[1], "count": count, "sent": len(way.sent)}
    answers = tr("Replies arrive.") if way.answers[way.watched[0]] else tr("No replies were seen.")
    is_most = count >= len(way.sent) * NEARLY_ALL
    if is_most:
        arrived = tr("Packets to {target} arrive: {count} of {sent}.", **facts)
    else:
        arrived = tr("Only {count} of {sent} packets were seen at {target}.", **facts)
    lines: list[Line] = [[(f" {g.ok} {visible(arrived)} {answers}", "good")]]
    if way.differs is not None or not is_most:
        lines = text_lines(f"{arrived} {answers}", tone="warn", indent=f" {g.warn} ")
    if way.differs is not None:
        why, step = way.differs
        lines += text_lines(why, tone="strong", indent="   ") + text_lines(step, indent=f" {g.arrow} ")
    if count > len(way.requests[way.watched[-1]]):
        joined = tr("The counts below differ because TCP segments were joined on the way.")
        lines += text_lines(joined, tone="dim", indent="   ")
    return lines


def _not_seen(way: PathCapture) -> tuple[str, str]:
    """Return why no packets were seen to arrive, or that they were refused, and the next step."""
    source, target = _ends(way)
    ends: dict[str, object] = {"source": source, "target": target, "seconds": way.seconds}
    if not way.watched:
        return tr("No node on the path could be watched."), tr("")
    if way.refusal:
        refused = tr("{target} receives the packets and refuses the connection.", target=target)
        return refused, tr("Check that a program listens on that port, not only on localhost: ss -lntu")
    if way.itself:
        itself = tr("{source} is an endpoint of {target}, and all its packets went to itself.", **ends)
        return itself, tr("")
    if way.crowded:
        crowded = tr("Too many packets pass to follow those from {source} to {target}.", **ends)
        if way.probed:
            return crowded, tr("Try again when there is less traffic.")
        return crowded, tr(
            "Send probe packets instead: ko-tui --allow-write follow --probe {line}", line=way.line
        )
    plan = way.result.plan
    first = way.places[0]
    # Those to a NAT gateway enter at its pod, those to a NodePort at the node, which may keep the client's address.
    asked = plan.request.source
    own = plan.source
    by_gateway = own.kind == "pod" and bool(own.cidr) and not in_networks(plan.packet.ip_src, own.cidr)
    by_node = own.kind == "node" and is_address(asked) and (asked not in own.ips or len(own.ips) == 1)
    if first.kind == "outside" or by_gateway or by_node:
        node = first.node if by_node else first.name or first.node
        ends |= {"source": asked, "target": plan.request.destination, "node": node}
        none = tr("No packets from {source} to {target} arrived at {node} in {seconds:.0f} s.", **ends)
        return none, tr(
            "If some were sent, see the network before {node}: its routes, and its ARP entry for the "
            "address.",
            node=node,
        )
    none = tr(_NONE, **ends)
    return none, tr(
        "Start the connection, or send probe packets: ko-tui --allow-write follow --probe {line}",
        line=way.line,
    )


def _loss_lines(way: PathCapture, loss: Loss) -> list[Line]:
    g = glyphs()
    source, target = _ends(way)
    ends = {
        "lost": loss.lost,
        "count": loss.count,
        "source": source,
        "target": target,
        "seconds": way.seconds,
    }
    if not loss.count:
        lost = tr(_NONE, **ends) if way.requests and not way.sent else tr("")
    elif not loss.sent:
        lost = tr("{source} gets no reply from {target}.", **ends)
    elif loss.answer:
        lost = tr("{lost} of {count} replies from {target} to {source} are lost.", **ends)
    else:
        lost = tr("{lost} of {count} packets from {source} to {target} are lost.", **ends)
    sign = f" {g.bad} "
    lines = text_lines(lost, tone="bad", indent=sign)
    lines += text_lines(loss.why, tone="strong" if lines else "bad", indent="   " if lines else sign)
    return lines + text_lines(loss.next_step, indent=f" {g.arrow} ")


def _ends(way: PathCapture) -> tuple[str, str]:
    """Return source and destination as they are shown."""
    last = way.places[-1]
    is_pod = last.kind == "pod" and len(way.places) > 1
    target = place_name(last) if is_pod else way.endpoint or way.result.plan.request.destination
    first = way.places[0]
    return way.result.plan.packet.ip_src if first.kind == "outside" else place_name(first), target


def place_lines(way: PathCapture) -> list[Line]:
    """A line for each place, below its node's name, with the packets seen in both directions."""
    if not way.requests:
        return []
    g = glyphs()
    loss = way.loss
    requests = tr("REQUESTS")
    answers = tr("REPLIES")
    nodes = [one_line(place.node) for place in way.places]
    names = [one_line(place_name(place)) for place in way.places]
    node_width = max(map(cell_len, [tr("NODE"), *nodes]))
    name_width = max(map(cell_len, [tr("PLACE"), *names]))
    head = f"   {padded(tr('NODE'), node_width)}  {padded(tr('PLACE'), name_width)}  {requests}  {answers}"
    lines: list[Line] = [[(head, "head")]]
    gap = loss.behind if loss and loss.count else -1
    for index, (node, name) in enumerate(zip(nodes, names, strict=True)):
        shown = node if not index or nodes[index - 1] != node else ""
        known = index in way.watched
        seen = (len(way.requests[index]), len(way.answers[index])) if known else ("?", "?")
        counts = f"{seen[0]:>{cell_len(requests)}}  {seen[1]:>{cell_len(answers)}}"
        counted: Piece = (f"{padded(name, name_width)}  {counts}", "" if known and any(seen) else "dim")
        lines.append([(f"   {padded(shown, node_width)}  ", "name"), counted])
        if loss and index == gap:
            lines.append([(f" {g.bad} {tr('lost here') if loss.sent else tr('no answer')}", "bad")])
    return lines


def place_name(place: CapturePoint) -> str:
    """Return the name of a place as it is shown."""
    return tr(_NAMES[place.kind]) if place.kind in _NAMES else place.name
