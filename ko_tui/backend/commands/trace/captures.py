"""Add the packets that ``follow`` has counted to a trace."""

from collections.abc import Sequence
from typing import NamedTuple

from msgspec.structs import replace

from ko_tui.backend.access.recorded import RecordedCapture
from ko_tui.backend.commands.follow.model import CapturePoint, Gap, LastSeen, PathCapture
from ko_tui.backend.commands.follow.query import follow_result, point_counts
from ko_tui.backend.commands.trace.probe_faults import CaptureNote, PacketsArrive, ProbeFailed, RecordedLoss
from ko_tui.backend.model.facts.clock import cluster_now
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.connection.recording import as_recorded, unless_outdated
from ko_tui.backend.paths.faults import place_of
from ko_tui.backend.paths.hops import Hop
from ko_tui.ovn.effects import Basis, Effect, Part
from ko_tui.texts.i18n import N_, join, tr
from ko_tui.util.escaping import utc_time


class Captured(NamedTuple):
    """The result of finished captures, and the verdict on their loss."""

    record: RecordedCapture
    loss: Finding | None


def with_counts(result: Connection, paths: Sequence[PathCapture]) -> Connection:
    """Return a trace with the counts of the path that loses packets, or else of the endpoint that it shows."""
    path = min(
        paths, key=lambda path: (not (path.loss or path.refused), not result.leg.went_to(path.endpoint))
    )
    return replace(result, counts=point_counts(path))


def captured(result: Connection, paths: Sequence[PathCapture], *, has_failed: bool | None = None) -> Captured:
    """Return what finished captures show. ``has_failed`` is the result of a probe that has sent the packets."""
    followed = follow_result(paths)
    loss = observed_loss(paths, has_failed=followed.ok is False if has_failed is None else has_failed)
    at = utc_time(cluster_now(result.leg.model.cluster))
    record = RecordedCapture(at, tuple(with_counts(result, paths).counts), path_works=result.works)
    if loss and (seen := loss.detail(LastSeen)):
        is_outside = seen.point.kind == "outside"
        return Captured(replace(record, loss=loss.title, place=seen.place, ends_outside=is_outside), loss)
    notes = [join(": ", filter(None, (finding.title, finding.evidence))) for finding in followed.findings]
    if not any(path.sent for path in paths):
        notes.append(tr("No packets were seen. Start the connection, or try it with --probe."))
    is_delivered = followed.outcome is Outcome.DELIVERED
    return Captured(replace(record, is_delivered=is_delivered, notes=(*notes, *paths[0].notes)), None)


def replayed_capture(record: RecordedCapture) -> Captured:
    """Return the captures of a snapshot. Its loss has no advice, since anyone may have written the file."""
    loss = Finding.of(RecordedLoss(record.place, record.loss))
    return Captured(record, loss if record.loss else None)


def with_recorded_capture(result: Connection, record: RecordedCapture) -> Connection:
    """Return :func:`with_captures` for those of a snapshot."""
    replayed = with_captures(as_recorded(result, record.at), replayed_capture(record))
    return unless_outdated(result, replayed, record.path_works, record.is_delivered)


def with_captures(result: Connection, capture: Captured) -> Connection:
    """Return a trace with the counts of finished captures, and with their verdict where they show more."""
    record, loss = capture
    attempts = result.attempts
    if loss:
        attempts += (Hop.of(Part.CAPTURE, record.place, loss, basis=Basis.OBSERVED),)
    elif record.is_delivered and result.works is not False:  # older connections may outlast a fault
        attempts = (
            *(hop for hop in attempts if hop.passes),
            Hop.of(Part.CAPTURE, "", PacketsArrive(), basis=Basis.OBSERVED),
        )
    return replace(
        result.noting(*map(CaptureNote, record.notes), replacing=(CaptureNote,)),
        attempts=attempts,
        counts=record.points,
        packets=replace(result.packets, capture=record),
    )


def observed_loss(paths: Sequence[PathCapture], *, has_failed: bool) -> Finding | None:
    """Return the cause of a loss, with the last place that saw the packets.

    Without a cause, return only where a connection that ``has_failed`` is refused, or that it sends no packet.
    """
    path = min(paths, key=lambda path: (path.loss is None, not path.refused))
    is_located = path.requests and not path.unwatched and (path.refused or not path.sent)
    if path.loss is None and not (has_failed and is_located):
        return None
    loss = path.loss or _unexplained(path)
    if path.refused and Gap.of(loss).direction == "reply":  # the refusal comes first
        loss = _unexplained(path)
    gap = Gap.of(loss)
    point = path.points[gap.point]
    template = (
        N_("Replies last seen at {place}.")
        if gap.direction == "reply"
        else N_("Packets last seen at {place}.")
    )
    seen = tr(template, place=_describe(point)) if gap.total else ""
    has_left_node = point.kind == "tunnel" and point.is_entry == (gap.direction == "reply")
    place = place_of(loss) or (tr("between the nodes") if has_left_node else _describe(point))
    title = join(" ", filter(None, (seen, loss.title)))
    return replace(loss.having(LastSeen(place, point)), title=title, verdict=Effect.STOPS)


def _unexplained(path: PathCapture) -> Finding:
    sent = len(path.sent)
    if not sent:
        gap = Gap()
        title = tr("No packet left {source}.", source=path.result.plan.client.display_key)
    else:
        last = max(index for index in path.watched if path.requests[index])
        gap = Gap(last, "request", sent, sent)
        is_outside = path.points[last].kind == "outside"
        title = tr("The host outside refuses them.") if is_outside else tr("They are refused there.")
    return gap.caused_by(Finding.of(ProbeFailed(Effect.STOPS, title)))


def _describe(point: CapturePoint) -> str:
    if point.is_of_tunnel:
        return tr("the tunnel on {node}", node=point.node)
    if point.kind == "outside":
        return tr("the uplink of {node}", node=point.name or point.node)
    return f"node/{point.node}" if point.kind == "node" else point.name
