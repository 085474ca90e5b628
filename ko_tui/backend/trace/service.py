"""A trace to a Service: a connection may be sent to any of its endpoints."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor

from msgspec.structs import replace

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.lookup import owner_of_address, pods_of
from ko_tui.backend.cluster.services import backend_pods, host_of
from ko_tui.backend.diagnosis.cause import service_endpoints
from ko_tui.backend.diagnosis.endpoints import on_lost_node
from ko_tui.backend.reach.reachability import Tracer
from ko_tui.backend.source import Cancel
from ko_tui.backend.trace.local import simulate_verdict
from ko_tui.backend.trace.model import ServiceEndpoint, TracePlan, TraceResult
from ko_tui.backend.trace.plan import make_plan
from ko_tui.backend.trace.request import TraceRequest
from ko_tui.backend.trace.return_path import trace_return_path
from ko_tui.backend.trace.run import run_trace
from ko_tui.backend.trace.simulator_cache import southbound_is_cached
from ko_tui.catalog import text_for
from ko_tui.errors import KoError, UsageError
from ko_tui.i18n import tr
from ko_tui.ovn.explain.model import EndpointRemark
from ko_tui.ovn.output.trace_model import Verdict

NAMED = 3  # endpoints in a sentence
MOST = 5
"""Endpoints that are traced in the cluster; on contents that are here already, all are."""


def with_endpoints(cluster: Cluster, result: TraceResult, *, cancel: Cancel | None = None) -> TraceResult:
    """Return a trace to a Service with the verdict on each of its endpoints, replies included.

    The trace shows an endpoint that does not respond, if there is one, and the sender itself only if no other
    qualifies. A trace to anything else, to a chosen endpoint, or of a known connection is returned as it is. Raises
    UsageError for a chosen endpoint that the Service does not have.
    """
    plan = result.plan
    endpoints = service_endpoints(result)
    _check_chosen(plan, endpoints)
    if plan.lb_dst or plan.request.ct or len(endpoints) < 2:
        return result
    reasons = _judge_endpoints(cluster, result, endpoints, cancel)
    choices = _choices(cluster, plan, endpoints, reasons)
    service = plan.request.destination if result.balanced else plan.destination.key
    has_summary = _needs_summary(result, reasons)
    if endpoint := _better_endpoint(result, choices, has_summary=has_summary):
        result = _to(cluster, plan.request, endpoint, cancel)
    result.explained.endpoints = reasons
    if has_summary:
        _summarize(cluster, result, service, len(endpoints))
    return replace(result, choices=choices)


def with_endpoint(
    cluster: Cluster, result: TraceResult, endpoint: str, *, cancel: Cancel | None = None
) -> TraceResult:
    """Return a trace to a Service with the path to another of its endpoints, and the same verdict on the Service.

    Raises ClusterError kinds.
    """
    other = _to(cluster, result.plan.request, endpoint, cancel)
    summary = result.explained
    shown = other.explained
    if summary.endpoints and _needs_summary(result, summary.endpoints):
        shown.verdict = summary.verdict
        shown.headline = summary.headline
        shown.cause = summary.cause
    shown.endpoints = summary.endpoints
    return replace(other, choices=result.choices)


def _check_chosen(plan: TracePlan, endpoints: Sequence[str]) -> None:
    if endpoints and plan.lb_dst and host_of(plan.lb_dst) not in map(host_of, endpoints):
        raise UsageError(
            tr("{backend} is not an endpoint of {end}.", backend=plan.lb_dst, end=plan.destination.key),
            tr(
                "Its endpoints: {endpoints}.",
                endpoints=", ".join(endpoints[:MOST]) + (", …" if len(endpoints) > MOST else ""),
            ),
        )


def _judge_endpoints(
    cluster: Cluster, result: TraceResult, endpoints: Sequence[str], cancel: Cancel | None
) -> dict[str, str]:
    """Return endpoint -> why it does not respond, "" when it does; empty where tracing them costs too much."""
    if southbound_is_cached(cluster):
        return _simulated(cluster, result, endpoints, cancel)
    return _traced(cluster, result, endpoints[:MOST], cancel) if result.is_cheap else {}


def _choices(
    cluster: Cluster, plan: TracePlan, endpoints: Sequence[str], reasons: Mapping[str, str]
) -> tuple[ServiceEndpoint, ...]:
    """Return the endpoints in the order in which they are offered: failing ones first, the sender last."""
    pods = backend_pods(cluster, plan.destination)
    choices = (
        ServiceEndpoint(
            address=endpoint,
            pod=pods.get(host_of(endpoint), ""),
            responds=not reasons[endpoint] if endpoint in reasons else None,
            is_sender=host_of(endpoint) in plan.source.ips,
        )
        for endpoint in endpoints
    )
    return tuple(sorted(choices, key=lambda choice: (choice.responds is not False, choice.is_sender)))


def _needs_summary(result: TraceResult, reasons: Mapping[str, str]) -> bool:
    """Return whether the endpoints add to the verdict of the one trace."""
    if not any(reasons.values()):
        return bool(reasons) and result.explained.verdict is not Verdict.PARTLY
    return result.explained.arrives or not all(reasons.values())


def _better_endpoint(result: TraceResult, choices: Sequence[ServiceEndpoint], *, has_summary: bool) -> str:
    """Return the endpoint to show instead of the one that the trace picked; "" to keep that."""
    first = choices[0]
    shown = result.shown_endpoint(choices)
    if has_summary and first.responds is False:
        return first.address
    is_poor = shown is None or (
        shown.is_sender and not first.is_sender
    )  # not evident from the trace, or a hairpin
    return first.address if is_poor and result.is_cheap else ""


def _summarize(cluster: Cluster, result: TraceResult, service: str, count: int) -> None:
    """Replace the verdict on one endpoint with that on all ``count`` endpoints of the Service."""
    explained = result.explained
    reasons = result.explained.endpoints
    responding = [endpoint for endpoint, reason in reasons.items() if not reason]
    key = "all"
    if len(responding) < len(reasons):
        key = "some"
        _add_failures(cluster, result)
    if responding:
        named = _named(cluster, result.plan, responding)
        explained.notes.append(EndpointRemark(text_for("endpoints.well", endpoints=named)))
    facts = {"end": service, "traced": len(reasons), "count": count, "respond": len(responding)}
    explained.headline = text_for(f"endpoints.{'traced' if len(reasons) < count else key}", **facts)


def _add_failures(cluster: Cluster, result: TraceResult) -> None:
    """Name the endpoints that do not respond as the cause, those with the same reason together."""
    explained = result.explained
    hosts: dict[str, list[str]] = {}
    for endpoint, reason in explained.endpoints.items():
        if reason:
            hosts.setdefault(reason, []).append(host_of(endpoint))
    if explained.arrives:  # its reply is lost
        explained.next_steps = [text_for("next.endpoint")]
    second = tr(
        "The first packet arrives and the connection opens. The trace shows the second packet, "
        "which has the endpoint's address before the ACLs."
    )
    explained.notes = [note for note in explained.notes if isinstance(note, EndpointRemark) or note == second]
    explained.cause = "\n".join(
        text_for("endpoints.lost", endpoint=_named(cluster, result.plan, hosts[reason]), why=reason)
        for reason in list(hosts)[:NAMED]
    )
    explained.verdict = Verdict.PARTLY


def _named(cluster: Cluster, plan: TracePlan, endpoints: Sequence[str]) -> str:
    """Return the first of a Service's endpoints with their pods, also of those that it has lost."""
    pods = backend_pods(cluster, plan.destination)
    names = list[str]()
    for host in map(host_of, endpoints[:NAMED]):
        owner = None if host in pods else owner_of_address(cluster, host)
        pod = owner.key if owner is not None else pods.get(host)
        names.append(f"{host} ({pod})" if pod else host)
    names += [tr("and {count} more", count=len(endpoints) - NAMED)] if len(endpoints) > NAMED else []
    return text_for("join.list").join(names)


def _to(cluster: Cluster, request: TraceRequest, endpoint: str, cancel: Cancel | None) -> TraceResult:
    """Trace a request to one endpoint; the plan keeps the request as it was."""
    plan = make_plan(cluster, replace(request, backend=endpoint))
    result = run_trace(cluster, replace(plan, through_balancer=True), cancel=cancel)
    explained = result.explained
    requested = text_for("end.backend", backend=plan.lb_dst)
    notes = [note for note in explained.notes if note != requested and not isinstance(note, EndpointRemark)]
    explained.notes = [EndpointRemark(text_for("endpoints.shown", endpoint=endpoint)), *notes]
    return replace(result, plan=replace(result.plan, request=request))


def _simulated(
    cluster: Cluster, result: TraceResult, endpoints: Sequence[str], cancel: Cancel | None
) -> dict[str, str]:
    """Return what _traced does, of all endpoints, by simulation."""
    plan = result.plan
    ends = list[Endpoint]()
    if cluster.read_ahead is not None:  # the pods of a Service are in its namespace
        ends = pods_of(cluster, plan.destination.namespace)
    if not {ip for end in ends for ip in end.ips}.issuperset(map(host_of, endpoints)):
        ends = [*cluster.inventory(cancel=cancel).endpoints]
    known = {end.key: end for end in ends}
    tracer = Tracer(cluster, replace(plan.request, engine="local"), plan.destination, known, cancel)
    try:
        if result.balanced:  # the packet of the result went to the endpoint itself
            result = simulate_verdict(cluster, make_plan(cluster, plan.request), cancel=cancel)
        judged = replace(result, explained=replace(result.explained, next_steps=[]))
        reasons, unknown = tracer.why_not_backends(judged, endpoints)
        return {endpoint: why for endpoint, why in reasons.items() if endpoint not in unknown}
    except KoError:
        return {}


def _traced(
    cluster: Cluster, result: TraceResult, endpoints: Sequence[str], cancel: Cancel | None
) -> dict[str, str]:
    """Return endpoint -> why it does not respond, "" when it does; one that cannot be judged is left out."""

    def why(endpoint: str) -> str | None:
        try:
            one = _to(cluster, result.plan.request, endpoint, cancel)
            if not one.explained.arrives:
                return one.explained.cause or one.explained.headline
            owner = owner_of_address(cluster, host_of(endpoint))
            if owner is not None and (lost := on_lost_node(cluster, owner)):
                return lost.text()
            back = trace_return_path(cluster, one, cancel=cancel)
            return back.why if back is not None else None
        except KoError:
            return None

    with ThreadPoolExecutor(MOST) as pool:
        found = zip(endpoints, pool.map(why, endpoints), strict=True)
        return {endpoint: reason for endpoint, reason in found if reason is not None}
