"""Trace a connection in OVN: to every endpoint of a Service, or the reply alone."""

from functools import partial

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import Cancel, ExecCancelledError, RequestCancelledError
from ko_tui.backend.model.crashes import collecting_crashes
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.paths.connection.crashed_checks import crash_hops, trace_check
from ko_tui.backend.paths.connection.data import Path
from ko_tui.backend.paths.connection.logical_walk import walk_neighbours, walk_request
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.connection.reply import ReplyNotTraced, ignored_reply, reply_request, walk_reply
from ko_tui.backend.paths.connection.service import walk_endpoints
from ko_tui.backend.paths.diagnosis.traced_packet import NO_OBSERVATIONS
from ko_tui.backend.paths.hops import Hop
from ko_tui.backend.paths.trace.model import Leg, TracePlan
from ko_tui.backend.paths.trace.plan import make_plan, prepare_trace
from ko_tui.backend.paths.trace.recorded import has_whole_path
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.backend.paths.trace.run import trace_leg
from ko_tui.errors import KoError
from ko_tui.ovn.effects import Part
from ko_tui.ovn.explain.model import ExplainedTrace
from ko_tui.ovn.output.trace_model import Trace
from ko_tui.ovn.verdict import Verdict


def trace_request(cluster: Cluster, request: TraceRequest, *, cancel: Cancel | None = None) -> Connection:
    """Resolve a request to a packet, and trace its whole path. Raises UsageError and ClusterError."""
    return trace_whole_path(cluster, prepare_trace(cluster, request, cancel), cancel=cancel)


def trace_whole_path(cluster: Cluster, plan: TracePlan, *, cancel: Cancel | None = None) -> Connection:
    """Trace a request; for a Service with several endpoints, also their replies.

    Raises ClusterError. A dropped packet is a result.
    """
    return walk_endpoints(cluster, trace_one_path(cluster, plan, cancel=cancel), cancel)


def trace_one_path(cluster: Cluster, plan: TracePlan, *, cancel: Cancel | None = None) -> Connection:
    """Trace a request to one endpoint. Raises ClusterError."""
    with collecting_crashes() as crashes:
        path = walk_request(plan, partial(trace_leg, cluster, cancel=cancel))
    return Connection((path,), shared=crash_hops(crashes))


def trace_whole_reply(cluster: Cluster, result: Connection, *, cancel: Cancel | None = None) -> Connection:
    """Trace the reply of a delivered packet by itself. Raises UsageError if there is none."""
    request = result.leg
    plan = make_plan(cluster, reply_request(cluster, request))
    with collecting_crashes() as crashes:
        reply = trace_leg(cluster, plan, cancel=cancel, connections=request.connections)
    path = Path.of(reply)
    if reply.end.passes and len(result.path.legs) == 1 and (ignored := ignored_reply(reply, request)):
        path = path.followed_by(ignored)
    return Connection((path,), shared=crash_hops(crashes))


def untraced(cluster: Cluster, plan: TracePlan, why: Finding) -> Connection:
    """Return a connection without stages, for a plan that could not be traced."""
    flows = ExplainedTrace(Trace(""), Verdict.UNKNOWN, why.title)
    hop = Hop.of(Part.TABLE, plan.source.switch, why)
    return Connection((Path.of(Leg(plan, flows, NO_OBSERVATIONS, current_model(cluster), (hop,))),))


@trace_check
def trace_reply(
    cluster: Cluster, result: Connection, *, cancel: Cancel | None = None, reads_kernels: bool = False
) -> Connection:
    """Return a connection with the hops of its reply. Unless the pods are sure to be read, also trace ARP and ND."""
    if result.endpoints:
        return result
    try:
        path = walk_reply(
            result.path, partial(trace_leg, cluster, cancel=cancel), reads_kernels=reads_kernels
        )
        reads_pods = reads_kernels and has_whole_path(cluster, result.plan)
        return result.showing(path if reads_pods else walk_neighbours(path))
    except ExecCancelledError, RequestCancelledError:
        raise
    except KoError as error:
        unread = Hop.of(Part.REPLY, "", ReplyNotTraced(error.what, error.next_step))
        return result.showing(replace(result.path, reply=(unread,)))
