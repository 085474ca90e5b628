"""Record connections for a snapshot. Tracing one on a recording cluster saves all that its replay reads."""

from collections.abc import Iterator
from typing import NamedTuple

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.question import fresh_facts
from ko_tui.backend.access.recorded import RecordedConnection, RecordedPackets
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.query import Frontend
from ko_tui.backend.commands.snapshot.own_traffic import Ends, ends_of
from ko_tui.backend.commands.trace.command import with_round_trip
from ko_tui.backend.commands.trace.name_lookup import lookup_request
from ko_tui.backend.commands.trace.probe import with_counted_probe
from ko_tui.backend.commands.trace.probe_faults import ProbeNotCounted, ProbeNotRun
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.facts.clock import cluster_now
from ko_tui.backend.model.unread import UnreadError, read_or
from ko_tui.backend.paths.connection.host_reads import MAX_ENDPOINTS, can_read_path
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.connection.round_trip import read_whole_path
from ko_tui.backend.paths.connection.service import show_endpoint
from ko_tui.backend.paths.connection.tracing import trace_request, trace_whole_path
from ko_tui.backend.paths.connection.traffic import own_connections, reads_for_traffic
from ko_tui.backend.paths.faults import AtPlace, PathUnread
from ko_tui.backend.paths.trace.model import TracePlan
from ko_tui.backend.paths.trace.ofproto import trace_datapath
from ko_tui.backend.paths.trace.recorded import connection_key
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.errors import UsageError
from ko_tui.texts.i18n import tr
from ko_tui.util.escaping import utc_time


class NamedConnection(NamedTuple):
    """A connection to save, with what has been tried and counted for it."""

    plan: TracePlan
    packets: RecordedPackets = RecordedPackets()


def require_recordable(cluster: Cluster, plan: TracePlan) -> None:
    """Raise UsageError for a packet that does not open an ordinary connection."""
    if not can_read_path(cluster, plan):
        raise UsageError(
            tr("This packet cannot be recorded: {line}", line=plan.request.line()),
            tr("Use TCP, UDP or ICMP, without an endpoint or other fields of the packet."),
        )


def tried(cluster: Cluster, plan: TracePlan, cancel: Cancel, frontend: Frontend) -> NamedConnection:
    """Try a connection, and count its packets. Raises KoError."""
    with cluster.question():
        result = with_round_trip(cluster, trace_whole_path(cluster, plan, cancel=cancel), cancel, frontend)
    with fresh_facts():
        result = with_counted_probe(cluster, result, cancel)
    if failure := result.diagnosis.find(ProbeNotRun, ProbeNotCounted):
        frontend.note(failure.title)
    return NamedConnection(plan, result.packets)


def record_connection(
    cluster: Cluster, named: NamedConnection, traffic: set[Ends], cancel: Cancel
) -> Iterator[RecordedConnection]:
    """Yield the recording of a connection, and that of its DNS lookup. Add their sockets to ``traffic``.

    Raises KoError, also after them if a part of a path could not be read.
    """
    request = named.plan.request
    recorded, unread = _record(cluster, request, traffic, cancel)
    is_same = recorded.key == connection_key(named.plan)  # a pod may have been replaced since
    yield replace(recorded, packets=named.packets) if is_same else recorded
    if lookup := lookup_request(cluster, named.plan):
        recorded, unread_for_lookup = _record(cluster, lookup, traffic, cancel)
        yield recorded
        unread = unread or unread_for_lookup
    if unread:
        raise UnreadError(unread)


def _record(
    cluster: Cluster, request: TraceRequest, traffic: set[Ends], cancel: Cancel
) -> tuple[RecordedConnection, str]:
    """Return a recording, and the failed read that leaves it without a verdict or ""."""
    at = utc_time(cluster_now(cluster))
    traced = trace_request(cluster, replace(request, engine="local"), cancel=cancel)
    result = _read_path(cluster, traced, cancel)
    current_model(cluster).read_ahead(reads_for_traffic(cluster, traced.plan))
    traffic.update(map(ends_of, own_connections(cluster, result)))
    if traced.works is False:  # otherwise each endpoint has been read
        for endpoint in list(traced.endpoints)[:MAX_ENDPOINTS]:
            _read_path(cluster, show_endpoint(cluster, traced, endpoint, cancel=cancel), cancel)
    gap = result.diagnosis.find(PathUnread) if result.works is None else None
    unread = gap.title if gap and isinstance(gap.fault, AtPlace) else ""
    return RecordedConnection(
        connection_key(traced.plan), at, result.works, has_gap=result.works is None
    ), unread


def _read_path(cluster: Cluster, traced: Connection, cancel: Cancel) -> Connection:
    result = read_whole_path(cluster, traced, cancel)
    read_or(None, trace_datapath, cluster, result.leg, cancel=cancel)
    return result
