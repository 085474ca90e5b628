"""A trace to a Service. A connection may be sent to any of its endpoints, so each of them is checked."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor

from msgspec.structs import replace

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint, by_address
from ko_tui.backend.cluster.lookup import owner_of_address, pods_of
from ko_tui.backend.cluster.node_state import prefetch_node_state
from ko_tui.backend.cluster.packet_findings import info_note, verdict_finding
from ko_tui.backend.cluster.services import backend_pods, host_of, not_an_endpoint
from ko_tui.backend.diagnosis.endpoint_rules import check_node_ready
from ko_tui.backend.diagnosis.install_rules import PAST_PROXY, PROXY_NOTE
from ko_tui.backend.diagnosis.model import ENDPOINT_NOTES, SERVICE_SUMMARY, Diagnosis
from ko_tui.backend.diagnosis.next_steps import next_step
from ko_tui.backend.finding import Finding, Severity
from ko_tui.backend.source import Cancel
from ko_tui.backend.trace.connection_check import ConnectionCheck
from ko_tui.backend.trace.deciding_packet import SECOND_PACKET
from ko_tui.backend.trace.local import simulate_verdict
from ko_tui.backend.trace.model import ServiceEndpoint, TracePlan, TraceResult
from ko_tui.backend.trace.plan import make_plan
from ko_tui.backend.trace.request import TraceRequest
from ko_tui.backend.trace.return_path import trace_return_path
from ko_tui.backend.trace.run import run_trace
from ko_tui.backend.trace.simulator_cache import southbound_is_cached
from ko_tui.catalog import text_for
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.ovn.verdict import Verdict

MAX_NAMED = 3  # endpoints in one sentence
MAX_TRACED = 5  # endpoints that ovn-trace runs for; the simulator checks all

Problems = Mapping[str, str]
"""Why each endpoint does not respond; "" if it does. An endpoint for which that is not known is left out."""


def with_endpoints(cluster: Cluster, result: TraceResult, *, cancel: Cancel | None = None) -> TraceResult:
    """Return a trace to a Service with the verdict on all of its endpoints, their replies included.

    The trace shows an endpoint that does not respond, if there is one, and the sender itself only as a last
    resort. A trace to anything else, to a requested endpoint, or of an existing connection is returned as it is. Raises
    UsageError for a requested endpoint that the Service does not have.
    """
    plan = result.plan
    endpoints = result.service_endpoints
    _check_requested_endpoint(plan, endpoints)
    if plan.lb_dst or (plan.proxied and plan.request.backend) or plan.request.ct or len(endpoints) < 2:
        return result
    problems = _check_endpoints(cluster, result, cancel)
    choices = _choices(cluster, plan, endpoints, problems)
    service = plan.request.destination if result.balanced else plan.service.key
    needs_summary = _needs_summary(result.diagnosis, problems)
    if endpoint := _better_endpoint(result, choices, needs_summary=needs_summary):
        result = _trace_to(cluster, plan.request, endpoint, cancel)
    diagnosis = result.packet_diagnosis
    if needs_summary:
        diagnosis = _with_summary(cluster, result, problems, _headline(service, problems, len(endpoints)))
    flows = replace(result.flows, endpoints=dict(problems))
    return replace(result, flows=flows, packet_diagnosis=diagnosis, choices=choices)


def with_endpoint(
    cluster: Cluster, result: TraceResult, endpoint: str, *, cancel: Cancel | None = None
) -> TraceResult:
    """Return a trace to a Service with the path to another of its endpoints, and the same verdict on the Service."""
    other = _trace_to(cluster, result.plan.request, endpoint, cancel)
    diagnosis = other.packet_diagnosis
    if summary := result.diagnosis.find({SERVICE_SUMMARY}):
        causes = (replace(cause, cause=diagnosis.cause_object) for cause in result.diagnosis.causes)
        diagnosis = replace(diagnosis.preceded_by(summary), causes=tuple(causes))
    flows = replace(other.flows, endpoints=result.flows.endpoints)
    return replace(other, flows=flows, packet_diagnosis=diagnosis, choices=result.choices)


def _check_requested_endpoint(plan: TracePlan, endpoints: Sequence[str]) -> None:
    if not endpoints or not plan.lb_dst or host_of(plan.lb_dst) in map(host_of, endpoints):
        return
    raise not_an_endpoint(plan.lb_dst, plan.destination, endpoints)


def _trace_to(cluster: Cluster, request: TraceRequest, endpoint: str, cancel: Cancel | None) -> TraceResult:
    """Trace a request to one endpoint. The plan of the result keeps the request as it was."""
    plan = make_plan(cluster, replace(request, backend=endpoint))
    result = run_trace(cluster, replace(plan, through_balancer=True), cancel=cancel)
    note = info_note(
        "shown_endpoint", tr("The trace shows endpoint {endpoint}.", endpoint=endpoint), endpoint=endpoint
    )
    diagnosis = result.packet_diagnosis.without_notes({"backend", *ENDPOINT_NOTES}).preceded_by(note)
    return replace(result, plan=replace(result.plan, request=request), packet_diagnosis=diagnosis)


def _check_endpoints(cluster: Cluster, result: TraceResult, cancel: Cancel | None) -> Problems:
    """Check the endpoints of a Service, unless that would load the database leader too much."""
    if southbound_is_cached(cluster):
        return _simulate_endpoints(cluster, result, cancel)
    return _trace_endpoints(cluster, result, cancel) if result.is_cheap else {}


def _simulate_endpoints(cluster: Cluster, result: TraceResult, cancel: Cancel | None) -> Problems:
    endpoints = sorted(result.service_endpoints)
    known = _known_pods(cluster, result.plan.service, endpoints, cancel)
    owners = by_address(known)
    pods = {
        backend: owners[host_of(backend)][0]
        for backend in endpoints
        if len(owners.get(host_of(backend), ())) == 1
    }
    check = ConnectionCheck(cluster, {pod.key: pod for pod in known}, cancel)
    try:
        if result.balanced:  # its packet went to the endpoint itself
            result = simulate_verdict(cluster, make_plan(cluster, result.plan.request), cancel=cancel)
        prefetch_node_state(cluster, (pod.node for pod in pods.values()))
        checks = {backend: check.check_backend(result, backend, pods.get(backend)) for backend in endpoints}
    except KoError:
        return {}  # the endpoints are then shown as not traced
    return {backend: _title(check.problem) for backend, check in checks.items() if not check.is_open}


def _title(problem: Finding | None) -> str:
    return problem.title if problem is not None else ""


def _known_pods(
    cluster: Cluster, service: Endpoint, backends: Sequence[str], cancel: Cancel | None
) -> list[Endpoint]:
    """Return endpoints that include the pods behind a Service. A single command reads only its namespace."""
    if cluster.read_ahead is not None:
        pods = pods_of(cluster, service.namespace)
        if {ip for pod in pods for ip in pod.ips}.issuperset(map(host_of, backends)):
            return pods
    return list(cluster.inventory(cancel=cancel).endpoints)


def _trace_endpoints(cluster: Cluster, result: TraceResult, cancel: Cancel | None) -> Problems:
    def find_problem(endpoint: str) -> str | None:
        try:
            return _trace_endpoint(cluster, result.plan.request, endpoint, cancel)
        except KoError:
            return None  # it is then shown as not traced

    endpoints = result.service_endpoints[:MAX_TRACED]
    with ThreadPoolExecutor(MAX_TRACED) as pool:
        problems = zip(endpoints, pool.map(find_problem, endpoints), strict=True)
        return {endpoint: problem for endpoint, problem in problems if problem is not None}


def _trace_endpoint(
    cluster: Cluster, request: TraceRequest, endpoint: str, cancel: Cancel | None
) -> str | None:
    """Return why an endpoint does not respond; "" if it does, and None if that is not known."""
    result = _trace_to(cluster, request, endpoint, cancel)
    if not result.diagnosis.arrives:
        return result.explained.cause or result.diagnosis.headline
    pod = owner_of_address(cluster, host_of(endpoint))
    if pod is not None and (lost_node := check_node_ready(pod, result.facts)):
        return lost_node.title
    path = trace_return_path(cluster, result, cancel=cancel)
    return path.why if path is not None else None


def _choices(
    cluster: Cluster, plan: TracePlan, endpoints: Sequence[str], problems: Problems
) -> tuple[ServiceEndpoint, ...]:
    """Return the endpoints in the order in which they are offered: failing ones first, the sender last."""
    pods = backend_pods(cluster, plan.service)
    choices = (
        ServiceEndpoint(
            address=endpoint,
            pod=pods.get(host_of(endpoint), ""),
            responds=not problems[endpoint] if endpoint in problems else None,
            is_sender=host_of(endpoint) in plan.source.ips,
        )
        for endpoint in endpoints
    )
    return tuple(sorted(choices, key=lambda choice: (choice.responds is not False, choice.is_sender)))


def _needs_summary(diagnosis: Diagnosis, problems: Problems) -> bool:
    """Return whether the endpoints add something to the verdict on the one traced packet."""
    if not any(problems.values()):
        return bool(problems) and diagnosis.verdict is not Verdict.PARTLY
    return diagnosis.arrives or not all(problems.values())


def _better_endpoint(result: TraceResult, choices: Sequence[ServiceEndpoint], *, needs_summary: bool) -> str:
    """Return the endpoint to show in place of the one that the trace picked; "" to keep that."""
    first = choices[0]
    if needs_summary and first.responds is False:
        return first.address
    shown = result.shown_endpoint(choices)
    is_needless_hairpin = shown is not None and shown.is_sender and not first.is_sender
    return first.address if (shown is None or is_needless_hairpin) and result.is_cheap else ""


def _headline(service: str, problems: Problems, count: int) -> str:
    responding = sum(not problem for problem in problems.values())
    if len(problems) < count:
        return tr(
            "{respond} of {traced} traced endpoints of {end} respond; it has {count}.",
            end=service,
            traced=len(problems),
            count=count,
            respond=responding,
        )
    if responding < count:
        return tr(
            "{respond} of {count} endpoints of {end} respond.", end=service, count=count, respond=responding
        )
    return tr("Delivered: {count} of {count} endpoints of {end} respond.", end=service, count=count)


def _with_summary(cluster: Cluster, result: TraceResult, problems: Problems, headline: str) -> Diagnosis:
    """Return the diagnosis of the shown endpoint, preceded by the verdict on the whole Service."""
    diagnosis = result.packet_diagnosis
    service = result.plan.service
    responding = [endpoint for endpoint, problem in problems.items() if not problem]
    verdict = diagnosis.verdict
    if len(responding) < len(problems):
        verdict = Verdict.PARTLY
        diagnosis = _with_failures(cluster, service, diagnosis, problems)
    if responding:
        text = tr("These respond: {endpoints}.", endpoints=_name_endpoints(cluster, service, responding))
        diagnosis = diagnosis.followed_by(info_note("responding_endpoints", text, endpoints=responding))
    summary = verdict_finding(
        SERVICE_SUMMARY, verdict, headline, traced=len(problems), responding=len(responding)
    )
    return diagnosis.preceded_by(summary)


def _with_failures(
    cluster: Cluster, service: Endpoint, diagnosis: Diagnosis, problems: Problems
) -> Diagnosis:
    """Return a diagnosis whose causes are the endpoints that do not respond, without the notes on the one packet."""
    by_problem: dict[str, list[str]] = {}
    for endpoint, problem in problems.items():
        if problem:
            by_problem.setdefault(problem, []).append(endpoint)
    causes = tuple(
        Finding(
            Severity.CRITICAL,
            "failing_endpoints",
            tr("{endpoint}: {why}", endpoint=_name_endpoints(cluster, service, endpoints), why=problem),
            facts={"endpoints": endpoints},
            cause=diagnosis.cause_object,
        )
        for problem, endpoints in list(by_problem.items())[:MAX_NAMED]
    )
    of_one_packet = {note.key for note in diagnosis.notes} - {
        SECOND_PACKET,
        PROXY_NOTE,
        PAST_PROXY,
        "unread",
        *ENDPOINT_NOTES,
    }
    # If the shown packet arrives, its reply is what is lost.
    steps = (next_step("endpoint"),) if diagnosis.arrives else diagnosis.next_steps
    return Diagnosis(diagnosis.without_notes(of_one_packet).findings, causes, steps)


def _name_endpoints(cluster: Cluster, service: Endpoint, endpoints: Sequence[str]) -> str:
    """Return the first few endpoints with their pods, also for those that the Service no longer has."""
    pods = backend_pods(cluster, service)
    names = []
    for host in map(host_of, endpoints[:MAX_NAMED]):
        owner = None if host in pods else owner_of_address(cluster, host)
        pod = owner.key if owner is not None else pods.get(host)
        names.append(f"{host} ({pod})" if pod else host)
    if len(endpoints) > MAX_NAMED:
        names.append(tr("and {count} more", count=len(endpoints) - MAX_NAMED))
    return text_for("join.list").join(names)
