"""Follow connections from socket to socket, as far as the cluster can be read."""

from collections.abc import Collection, Iterable, Sequence
from functools import partial
from itertools import chain

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.context_pool import ContextPool
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.progress import check_cancelled
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.model.names.lookup import NotResolvedError, find_source
from ko_tui.backend.model.slow_reads import start_reading
from ko_tui.backend.paths.connection.external_arp import check_external_arp
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.connection.recording import checked_replay
from ko_tui.backend.paths.connection.reentry import walk_reentry
from ko_tui.backend.paths.connection.tracing import trace_reply, trace_whole_path
from ko_tui.backend.paths.diagnosis.subject_rules import check_path
from ko_tui.backend.paths.hops import Hop
from ko_tui.backend.paths.trace.local import stage_texts
from ko_tui.backend.paths.trace.model import TracePlan
from ko_tui.backend.paths.trace.next_hop import NoDestinationMacError
from ko_tui.backend.paths.trace.plan import make_plan, plan_between
from ko_tui.backend.paths.trace.recorded import has_stacks, has_whole_path, recorded_connection
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.backend.paths.trace.sender_port import (
    LostAtGatewayError,
    NoCommonFamilyError,
    NoLocalEndpointError,
)
from ko_tui.errors import KoError
from ko_tui.ovn.effects import Basis, Part
from ko_tui.texts.i18n import tr
lazy from ko_tui.backend.paths.connection.host_reads import can_read_path, plan_reads, walk_hosts

VERDICT_ERRORS = (
    NoDestinationMacError,
    LostAtGatewayError,
    NoLocalEndpointError,
    NoCommonFamilyError,
    NotResolvedError,
)
"""The errors of a plan that are a verdict on its connection."""
_PARALLEL = 5  # connections


def complete_connection(
    cluster: Cluster, trace: Connection, *, cancel: Cancel | None, ovn_only: bool = False
) -> Connection:
    """Return the trace of a request with its reply, and with the kernels and the OpenFlow on its path."""
    if ovn_only or not (has_whole_path(cluster, trace.plan) or has_stacks(cluster)):
        trace = check_external_arp(cluster, _with_reentry(trace_reply(cluster, trace, cancel=cancel)))
        return (
            trace
            if ovn_only
            else _with_unsaved_checks(_lacking(trace, [tr("the hosts' routes and firewalls")]))
        )
    recording = recorded_connection(cluster, trace.plan)
    trace = read_whole_path(cluster, trace, cancel)
    trace = checked_replay(trace, recording) if recording else trace
    return _with_unsaved_checks(check_external_arp(cluster, trace))


def read_whole_path(cluster: Cluster, trace: Connection, cancel: Cancel | None) -> Connection:
    """Return the trace of a request with its reply, and with the hops on the hosts if these can be read."""
    reads_kernels = can_read_path(cluster, trace.plan)
    trace = trace_reply(cluster, trace, cancel=cancel, reads_kernels=reads_kernels)
    return walk_hosts(cluster, trace) if reads_kernels else _with_reentry(trace)


def _with_unsaved_checks(trace: Connection) -> Connection:
    """Return a connection that passes with the reads that the checks of its ports and nodes lack in a snapshot."""
    cluster = trace.leg.model.cluster
    if cluster.live or not (cluster.has_node_outputs and trace.works):
        return trace
    legs = (leg for path in trace.paths for leg in path.legs)
    errors = (error for leg in legs for error in check_path(leg.traced, leg.model).left_out)
    return _lacking(trace, sorted({tr(error.source) for error in errors if error.is_not_saved}))


def _lacking(trace: Connection, names: Iterable[str]) -> Connection:
    return trace.depending_on(*(Hop(Part.RECORDING, "", basis=Basis.ASSUMED, unsaved=name) for name in names))


def _with_reentry(trace: Connection) -> Connection:
    return replace(trace, paths=tuple(map(walk_reentry, trace.paths)))


@stage_texts(are_needed=False)
def follow_connections(
    cluster: Cluster, requests: Sequence[TraceRequest], cancel: Cancel | None, unowned: Collection[str] = ()
) -> list[Connection | KoError]:
    """Return the whole connection or the error of each request. Raises only when cancelled.

    The ``unowned`` addresses belong to no pod or Service, which saves the search for one. If a request names a
    backend, the others of its Service are only assumed to respond.
    """
    make = partial(_plan, cluster, unowned)
    follow = partial(_follow, cluster, cancel)
    if not cluster.live:
        return [follow(make(request)) for request in requests]
    with ContextPool(_PARALLEL, thread_name_prefix="ko-connection") as pool:  # a trace waits for cluster.pool
        plans = list(pool.map(make, requests))
        reads = pool.map(
            partial(plan_reads, cluster), (plan for plan in plans if isinstance(plan, TracePlan))
        )
        start_reading(cluster, chain.from_iterable(reads))
        return list(pool.map(follow, plans))


def _plan(cluster: Cluster, unowned: Collection[str], request: TraceRequest) -> TracePlan | KoError:
    try:
        if request.destination not in unowned:
            return make_plan(cluster, request)
        address = Endpoint("address", request.destination, ips=(request.destination,))
        return plan_between(cluster, request, find_source(cluster, request.source, ""), address)
    except KoError as error:
        return error


def _follow(cluster: Cluster, cancel: Cancel | None, plan: TracePlan | KoError) -> Connection | KoError:
    check_cancelled()
    if isinstance(plan, KoError):
        return plan
    try:
        result = complete_connection(cluster, trace_whole_path(cluster, plan, cancel=cancel), cancel=cancel)
    except KoError as error:
        check_cancelled()
        return error
    return result.depending_on(Hop(Part.SERVICE, "", basis=Basis.ASSUMED)) if plan.request.backend else result
