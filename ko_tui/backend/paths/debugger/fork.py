"""Trace a second connection beside a first, and explain where the two diverge."""

from collections.abc import Sequence
from functools import partial
from math import inf

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.question import cached_facts
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.model.simulator import SIMULATOR_LOCK, southbound_is_cached
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.connection.reply import walk_reply
from ko_tui.backend.paths.connection.rows import WholePath
from ko_tui.backend.paths.connection.service import show_endpoint
from ko_tui.backend.paths.connection.tracing import trace_whole_path
from ko_tui.backend.paths.debugger.rivals import Visit, find_visit
from ko_tui.backend.paths.trace.local import run_local
from ko_tui.backend.paths.trace.model import TracePlan
from ko_tui.backend.paths.trace.plan import prepare_trace
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.explain.objects import ObjectNames
from ko_tui.ovn.explain.trace.comparison import TraceComparison, compare
from ko_tui.ovn.reason import Reason
from ko_tui.ovn.simulate.rivals import compare_flow, rank
from ko_tui.texts.i18n import join, tr


def trace_beside(cluster: Cluster, request: TraceRequest, first: Connection, cancel: Cancel) -> Connection:
    """Trace a request, to the same endpoint of a Service as ``first``. Raises UsageError and ClusterError."""
    return trace_plan_beside(cluster, prepare_trace(cluster, request, cancel), first, cancel)


def trace_plan_beside(cluster: Cluster, plan: TracePlan, first: Connection, cancel: Cancel) -> Connection:
    """Do the same as :func:`trace_beside` for a request that has its plan."""
    if plan.lb_dst and southbound_is_cached(cluster):  # ovn-trace would skip the load balancer
        plan = replace(plan, through_balancer=True)
    other = trace_whole_path(cluster, plan, cancel=cancel)
    endpoint = _endpoint_to_show(first, other) if other.works else None
    if endpoint is None:
        return other
    return replace(show_endpoint(cluster, other, endpoint, cancel=cancel), is_pinned=first.is_pinned)


def _endpoint_to_show(first: Connection, other: Connection) -> str | None:
    """Return the endpoint of ``first``, if ``other`` went to a different one by chance."""
    endpoints = (
        () if other.plan.request.backend or not first.leg.service_endpoints else other.leg.service_endpoints
    )
    return next((each for each in endpoints if first.leg.went_to(each) and not other.leg.went_to(each)), None)


def compare_connections(a: Connection, b: Connection, names: ObjectNames | None = None) -> TraceComparison:
    """Align two requests; also their replies if OVN loses one."""
    names = names or ObjectNames()
    comparison = compare(a.explained, b.explained)
    if a.failed_reply or b.failed_reply:
        a, b = map(_with_reply_stages, (a, b))
    replies = [each.path.reply_leg.flows for each in (a, b) if each.path.reply_leg]
    if (a.failed_reply or b.failed_reply) and len(replies) == 2:
        back = (replace(pipeline, is_reply=True) for pipeline in compare(*replies).pipelines)
        comparison = replace(comparison, pipelines=[*comparison.pipelines, *back])
    losing = list(filter(None, map(_losing_flow, (a, b))))
    loss = comparison.pair_of(losing[0]) if len(losing) == 1 else None
    reasons = {}
    for pair in filter(None, {comparison.fork, loss}):
        visits = list(filter(None, map(find_visit, (a, b), comparison.arrivals(pair), strict=False)))
        with SIMULATOR_LOCK:
            reasons[pair] = _reason(visits, pair.stage.stage.table, names) if len(visits) == 2 else None
    return replace(comparison, loss=loss, reasons=reasons)


def compare_verdicts(a: Connection, b: Connection) -> TraceComparison | None:
    """Align two requests, with the table that loses one of them; None if both work, or the same flow loses both."""
    losing = [_losing_flow(b), _losing_flow(a)]
    if (a.works is False) == (b.works is False) and losing[0] == losing[1]:
        return None
    comparison = compare(a.explained, b.explained)
    return replace(comparison, loss=next(filter(None, map(comparison.pair_of, losing)), None))


def _with_reply_stages(connection: Connection) -> Connection:
    """Return a connection with the leg of its reply. For the endpoints of a Service, only a lost one is kept."""
    path = connection.path
    if path.reply_leg or not connection.endpoints:
        return connection
    with cached_facts():
        traced = read_or(path, walk_reply, path, partial(run_local, connection.leg.model.cluster))
    return connection.showing(replace(path, reply_leg=traced.reply_leg))


def _losing_flow(connection: Connection) -> str | None:
    """Return the UUID of the flow that decides the loss of a request or its reply, or None."""
    path = WholePath(connection)
    last = connection.path.legs[-1]
    is_dropped = last.flows.effect is Effect.STOPS and last.traced.reason is not Reason.UNBOUND
    is_lost = connection.works is False and (is_dropped or path.reply)
    return path.stages[path.deciding_stage()].stage.uuid if is_lost and path.stages else None


def _reason(visits: Sequence[Visit], number: int, names: ObjectNames) -> str | None:
    """Return why one packet does not take the flow of the other that OVN tries first."""
    tables, steps = zip(*(visit.at_table(number) for visit in visits), strict=True)
    side = min((1, 0), key=lambda side: rank(steps[side].flow) if steps[side].flow else (inf, 0))
    flow = steps[side].flow
    table = tables[1 - side]
    if tables[0].datapath.uuid != tables[1].datapath.uuid:
        return tr(
            "A is on {one}, and B on {other}",
            one=tables[0].datapath.friendly,
            other=tables[1].datapath.friendly,
        )
    if flow is None:
        return None
    same = (
        each
        for each in table.all_flows()
        if (each.priority, each.match, each.actions_text) == (flow.priority, flow.match, flow.actions_text)
    )
    if (counterpart := next(same, None)) is None:
        return tr(
            "the flow of {one} does not exist for {other}",
            one="AB"[side],
            other="BA"[side],
        )
    reasons = compare_flow(counterpart, steps[1 - side]).reasons(names)
    return tr("the flow of {one} {needs}", one="AB"[side], needs=join(" and ", reasons)) if reasons else None
