"""The command ``follow``."""

from collections.abc import Iterator, Sequence
from typing import Annotated, ClassVar

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.cluster.question import question
from ko_tui.backend.access.recorded import PointCounts
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.follow.arrival import find_doubt
from ko_tui.backend.commands.follow.model import PLACEHOLDER_MAC, PathCapture
from ko_tui.backend.commands.follow.packets import follow, require_sender_in_cluster
from ko_tui.backend.commands.ping_note import note_ping
from ko_tui.backend.commands.query import (
    Frontend,
    Live,
    Need,
    Probe,
    Query,
    Result,
    Write,
    connection_argument,
    option,
)
from ko_tui.backend.commands.workloads import with_chosen_pods
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding, unread
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.connection.tracing import trace_whole_path, untraced
from ko_tui.backend.paths.faults import Composed
from ko_tui.backend.paths.trace.next_hop import NoDestinationMacError
from ko_tui.backend.paths.trace.plan import make_plan, prepare_trace
from ko_tui.backend.paths.trace.request import TraceRequest, check_request, parse_words
from ko_tui.errors import ClusterError, UsageError
from ko_tui.ovn.effects import Effect
from ko_tui.texts.i18n import N_, tr

_MAX_SECONDS = 300


class Refused(Fault, frozen=True):
    key = "follow.refused"
    severity = Severity.CRITICAL
    title = N_("{target} receives the packets and refuses the connection.")
    target: str


class NoOutcome(Composed, frozen=True):
    """The trace has failed with the error in its ``title``."""

    key = "no_outcome"
    packet_effect = Effect.MAY_STOP
    title: str


class PathCounts(Struct, frozen=True):
    """The packets to one destination, or to one endpoint of a Service."""

    packet: str
    seconds: float
    probed: int  # packets that were sent as a probe
    points: Sequence[PointCounts]
    loss: Finding | None
    refused: bool
    unexpected_delivery: Finding | None
    notes: Sequence[str]
    not_watched: dict[str, str]  # node -> reason


class FollowResult(Result, frozen=True):
    """``ok`` is True if packets arrive, and False if they are lost or refused.

    It is None if none was seen, if some are missing without proof of a loss, or if a kernel could not be read.
    """

    outcome: Outcome
    paths: Sequence[PathCounts]
    captures: Sequence[PathCapture]  # the same paths, with every packet

    not_in_json: ClassVar = ("captures",)


class Follow(Query[FollowResult], frozen=True):
    """Count the real packets of a connection at each point of its path, and show where they are lost. Exit status
    0: packets arrive; 1: packets are lost or refused; 3: too few packets were seen, or the cluster could not be
    read."""

    words: Annotated[tuple[str, ...], connection_argument("SOURCE DESTINATION [PROTOCOL [PORT]] [family=6]")]
    seconds: Annotated[
        int,
        option(
            "time limit (default 60; stops after 10 seconds if no packets are seen)",
            "--for",
            metavar="SECONDS",
        ),
    ] = 0
    probe: Annotated[bool, option("send a few packets as the source; needs --allow-write")] = False

    cluster_options = ("--namespace",)

    def needs(self) -> Iterator[Need]:
        yield Live("follow")
        yield Probe(tr("A capture reads the payload of packets"))
        if self.probe:
            yield Write(
                tr("follow --probe sends packets"),
                tr("Start it with --allow-write, or make the connection yourself and omit --probe."),
            )

    def validate(self, options: SessionOptions) -> None:
        if not 0 <= self.seconds <= _MAX_SECONDS:
            raise UsageError(tr("--for takes 1 to 300 seconds."), tr("Got {value}.", value=self.seconds))
        check_request(parse_words(self.words))

    def execute(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> FollowResult:
        request = replace(check_request(parse_words(self.words)), namespace=cluster.default_namespace)
        request = with_chosen_pods(cluster, request, frontend)
        with frontend.interruptible(tr("stopping")):
            result = trace_to_follow(cluster, request, cancel)
        note_ping(cluster, result.plan.request, result.plan.destination, frontend)
        if self.probe:
            require_sender_in_cluster(result)
            source = result.plan.client.key
            frontend.confirm(tr("Sends a few packets as {source}.", source=source), target=source)
        with frontend.interruptible(tr("stopping")):
            paths = follow(
                cluster,
                result,
                probe=self.probe,
                seconds=self.seconds or None,
                cancel=cancel,
                on_text=frontend.note,
            )
        return follow_result(paths)


def follow_result(paths: Sequence[PathCapture]) -> FollowResult:
    """Return the counts, the findings and the verdict of finished captures."""
    findings = [finding for path in paths for finding in _findings(path)]
    return FollowResult(
        outcome_of(paths),
        [_path_counts(path) for path in paths],
        paths,
        ok=_arrives(paths),
        findings=findings,
    )


@question()
def trace_to_follow(cluster: Cluster, request: TraceRequest, cancel: Cancel) -> Connection:
    """Return the trace of the packets to follow. If they cannot be traced, it has no stages."""
    try:
        plan = prepare_trace(cluster, request, cancel)
    except NoDestinationMacError:  # real packets can be captured without knowing it
        plan = make_plan(cluster, replace(request, dst_mac=PLACEHOLDER_MAC))
    try:
        return trace_whole_path(cluster, plan, cancel=cancel)
    except ClusterError as error:
        return untraced(cluster, plan, Finding.of(NoOutcome(error.what)))


def outcome_of(paths: Sequence[PathCapture]) -> Outcome:
    """Return the outcome of finished captures. Only replies to the source's own packets show a delivery."""
    used = [path for path in paths if path.sent]
    losses = [path for path in paths if path.loss or path.refused]
    return Outcome.of(
        _arrives(paths),
        is_end_to_end=all(path.replies[path.watched[0]] and not path.probe_packets for path in used),
        is_by_policy=all(path.result.outcome is Outcome.BLOCKED for path in losses),
    )


def _arrives(paths: Sequence[PathCapture]) -> bool | None:
    if any(path.loss or path.refused for path in paths):
        return False
    used = [path for path in paths if path.sent]
    if any(path.has_failed_reads for path in paths):
        return None
    return True if used and not any(map(find_doubt, used)) else None


def _findings(path: PathCapture) -> Iterator[Finding]:
    target = path.endpoint or path.result.plan.request.destination
    if path.loss:
        yield path.loss
    elif path.refused:
        yield Finding.of(Refused(target))
    elif path.sent and (doubt := find_doubt(path)):
        yield doubt
    if path.unexpected_delivery:
        yield path.unexpected_delivery
    for node, reason in path.unwatched.items():
        yield unread(node, reason, about=node)
    yield from path.unread


def point_counts(path: PathCapture) -> list[PointCounts]:
    """Return the number of packets at each point of a path."""
    watched = path.watched if path.requests else []
    return [
        PointCounts(
            point.kind,
            point.node,
            point.name or None,
            path.interface_at(point) or None,
            requests=len(path.requests[index]) if index in watched else None,
            replies=len(path.replies[index]) if index in watched else None,
        )
        for index, point in enumerate(path.points)
    ]


def _path_counts(path: PathCapture) -> PathCounts:
    return PathCounts(
        packet=path.line,
        seconds=round(path.seconds, 1),
        probed=path.probe_packets,
        points=point_counts(path),
        loss=path.loss,
        refused=path.refused,
        unexpected_delivery=path.unexpected_delivery,
        notes=tuple(path.notes),
        not_watched=dict(path.unwatched),
    )
