"""A trace to a Service. A connection may be sent to any of its endpoints, so each of them is checked."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint, by_address
from ko_tui.backend.access.progress import counted
from ko_tui.backend.access.source import Cancel, ExecCancelledError, RequestCancelledError
from ko_tui.backend.model.checks import check_subjects
from ko_tui.backend.model.doubts import STALE
from ko_tui.backend.model.facts.services import host_of, not_an_endpoint
from ko_tui.backend.model.finding import Finding, Severity
from ko_tui.backend.model.names.lookup import nics_by_port_binding, owner_of_address, pods_of
from ko_tui.backend.model.node_limit import NodeLimit
from ko_tui.backend.model.outcome import is_blocked_by_policy
from ko_tui.backend.model.packet_findings import info_note, verdict_finding, warning_note
from ko_tui.backend.model.simulator import update_simulator
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.ports.subject import Nic, needs_port
from ko_tui.backend.network.services.endpoints import backend_pods, ready_endpoints
from ko_tui.backend.paths.diagnosis.install_rules import PAST_PROXY, PROXY_NOTE
from ko_tui.backend.paths.diagnosis.model import ENDPOINT_NOTES, SERVICE_SUMMARY, Diagnosis, NextStep
from ko_tui.backend.paths.diagnosis.next_steps import next_step
from ko_tui.backend.paths.diagnosis.service_rules import served_port
from ko_tui.backend.paths.trace.connection_check import BackendCheck, ConnectionCheck
from ko_tui.backend.paths.trace.crashed_checks import trace_check
from ko_tui.backend.paths.trace.deciding_packet import SECOND_PACKET
from ko_tui.backend.paths.trace.local import simulate_verdict
from ko_tui.backend.paths.trace.model import ServiceEndpoint, TracePlan, TraceResult
from ko_tui.backend.paths.trace.plan import make_plan
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.backend.paths.trace.run import run_trace
from ko_tui.backend.paths.trace.simulator_cache import COPY_NOTE
from ko_tui.catalog import text_for
from ko_tui.errors import KoError
from ko_tui.i18n import N_, tr
from ko_tui.ovn.verdict import Verdict, combined_verdict

OMITTED = "omitted_endpoints"
MAX_NAMED = 3  # endpoints in one sentence
MAX_NODES = 30  # of the endpoints, whose state is read; each takes four execs

Problems = Mapping[str, str]
"""Why each endpoint does not respond; "" if it does. An endpoint for which that is not known is left out."""


@trace_check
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
    nodes = NodeLimit(cluster, MAX_NODES)
    try:
        checks = _check_endpoints(cluster, result, nodes, cancel)
    except (ExecCancelledError, RequestCancelledError):
        raise
    except KoError as error:
        return _with_unchecked_endpoints(cluster, result, error)
    problems = {backend: _title(check.problem) for backend, check in checks.items() if not check.is_open}
    unknown = [backend for backend, check in checks.items() if check.verdict is Verdict.UNKNOWN]
    choices = _choices(cluster, plan, endpoints, problems)
    service = plan.request.destination if result.balanced else plan.service.key
    needs_summary = _needs_summary(result.diagnosis, problems)
    if unknown and not any(problems.values()):
        result = _trace_to(cluster, plan.request, unknown[0], cancel)
    elif endpoint := _better_endpoint(result, choices, needs_summary=needs_summary):
        result = _trace_to(cluster, plan.request, endpoint, cancel)
    diagnosis = result.packet_diagnosis
    if needs_summary:
        diagnosis = _with_summary(
            cluster, result, checks, endpoints_headline(service, problems, len(endpoints))
        )
        diagnosis = _with_unread_nodes(diagnosis, service, nodes)
    flows = replace(result.flows, endpoints=dict(problems))
    return replace(result, flows=flows, packet_diagnosis=diagnosis, choices=choices)


@trace_check
def with_omitted_endpoints(cluster: Cluster, result: TraceResult) -> TraceResult:
    """Return a working trace to a Service with the ready endpoints that its flow does not balance to.

    That is only a note, since every connection still works.
    """
    plan = result.plan
    used = set(map(host_of, result.service_endpoints))
    if not used or not result.works or plan.proxied or plan.request.backend or cluster.is_past:
        return result
    port = served_port(result.traced)
    ready = read_or((), ready_endpoints, cluster, plan.service, port.name, plan.packet.family) if port else ()
    omitted = [endpoint.address for endpoint in ready if host_of(endpoint.address) not in used]
    if len(omitted) in (0, len(ready)):
        return result
    title = tr(
        "OVN sends no connections to {count} of {total} ready endpoints of {end}: {endpoints}.",
        count=len(omitted),
        total=len(ready),
        end=plan.service.key,
        endpoints=_name_endpoints(cluster, plan.service, omitted),
    )
    return replace(result, packet_diagnosis=result.packet_diagnosis.preceded_by(warning_note(OMITTED, title)))


@trace_check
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


def _check_endpoints(
    cluster: Cluster, result: TraceResult, nodes: NodeLimit, cancel: Cancel | None
) -> Mapping[str, BackendCheck]:
    """Simulate a connection to each endpoint. Only the ``nodes`` within the limit are read. Raises KoError."""
    if error := update_simulator(cluster, cancel):
        raise error
    endpoints = sorted(result.service_endpoints)
    known = _known_pods(cluster, result.plan.service, endpoints)
    owners = by_address(known)
    pods = {
        backend: owners[host_of(backend)][0]
        for backend in endpoints
        if len(owners.get(host_of(backend), ())) == 1
    }

    check = ConnectionCheck(cluster, {pod.key: pod for pod in known}, cancel)
    if result.balanced:  # its packet went to the endpoint itself
        result = simulate_verdict(cluster, make_plan(cluster, result.plan.request), cancel=cancel)
    nodes.require((*result.flows.nodes, result.plan.source.node))
    nodes.admit(pod.node for pod in pods.values())
    nodes.enter([result.plan.source])
    nodes.enter(pods.values())
    with nodes.applied():
        check_subjects(
            nodes.model, map(Nic.of, filter(needs_port, pods.values()))
        )  # in parallel, for the traces
        return {
            backend: check.check_backend(result, backend)
            for backend in counted(endpoints, N_("{done:,} of {count:,} endpoints traced"))
        }


def _with_unchecked_endpoints(cluster: Cluster, result: TraceResult, error: KoError) -> TraceResult:
    """Return the trace to one endpoint. Its arrival does not decide the verdict for the Service."""
    endpoints = result.service_endpoints
    result = replace(result, choices=_choices(cluster, result.plan, endpoints, {}))
    if not result.diagnosis.arrives:
        return result
    title = tr(
        "OVN forwards it to one of {count} endpoints. The others could not be traced: {why}",
        count=len(endpoints),
        why=error.what,
    )
    return result.with_verdict(
        verdict_finding("endpoints_not_traced", Verdict.UNKNOWN, title, error.next_step)
    )


def _with_unread_nodes(diagnosis: Diagnosis, service: str, nodes: NodeLimit) -> Diagnosis:
    """Return a diagnosis that names the nodes beyond the limit. Without their state, a delivery is not certain."""
    if not nodes.left_out:
        return diagnosis
    if diagnosis.verdict is not Verdict.DELIVERED:
        text = tr("{count} nodes of the endpoints were not checked.", count=len(nodes.left_out))
        return diagnosis.followed_by(warning_note("nodes_not_checked", text, nodes=nodes.left_out))
    title = tr(
        "OVN delivers to the endpoints of {service}, but {count} of their nodes were not checked.",
        service=service,
        count=len(nodes.left_out),
    )
    summary = verdict_finding(
        SERVICE_SUMMARY, Verdict.UNKNOWN, title, **diagnosis.deciding.facts, nodes=nodes.left_out
    )
    step = NextStep("check_endpoint", tr("To check one endpoint and its node, add --backend POD."))
    return Diagnosis((summary, *diagnosis.findings[1:]), diagnosis.causes, (step, *diagnosis.next_steps))


def _title(problem: Finding | None) -> str:
    return problem.title if problem is not None else ""


def _known_pods(cluster: Cluster, service: Endpoint, backends: Sequence[str]) -> list[Endpoint]:
    """Return endpoints that include the pods behind a Service. Of other namespaces, only those pods are read."""
    if (cluster.live or cluster.is_past) and cluster.known_inventory() is None:
        pods = pods_of(cluster, service.namespace)
        elsewhere = set(map(host_of, backends)).difference(ip for pod in pods for ip in pod.ips)
        return [*pods, *nics_by_port_binding(cluster, elsewhere)]
    return list(cluster.inventory().endpoints)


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
        is_fault = "difference" in diagnosis.deciding.facts
        return bool(problems) and diagnosis.verdict is not Verdict.PARTLY and not is_fault
    return diagnosis.arrives or not all(problems.values())


def _better_endpoint(result: TraceResult, choices: Sequence[ServiceEndpoint], *, needs_summary: bool) -> str:
    """Return the endpoint to show in place of the one that the trace picked; "" to keep that."""
    first = choices[0]
    if needs_summary and first.responds is False:
        return first.address
    shown = result.shown_endpoint(choices)
    is_needless_hairpin = shown is not None and shown.is_sender and not first.is_sender
    return first.address if shown is None or is_needless_hairpin else ""


def endpoints_headline(service: str, problems: Problems, count: int) -> str:
    """Return how many of ``count`` endpoints respond."""
    responding = sum(not problem for problem in problems.values())
    if len(problems) < count:
        return tr(
            "{respond} of {count} endpoints of {end} are reachable, and {unknown} not checked.",
            end=service,
            unknown=count - len(problems),
            count=count,
            respond=responding,
        )
    return tr(
        "{respond} of {count} endpoints of {end} are reachable.", end=service, count=count, respond=responding
    )


def _with_summary(
    cluster: Cluster, result: TraceResult, checks: Mapping[str, BackendCheck], headline: str
) -> Diagnosis:
    """Return the diagnosis of the shown endpoint, preceded by the verdict on the whole Service."""
    diagnosis = result.packet_diagnosis
    service = result.plan.service
    responding = [endpoint for endpoint, check in checks.items() if check.problem is None]
    problems = {
        endpoint: _title(check.problem)
        for endpoint, check in checks.items()
        if check.verdict is not Verdict.LEFT
    }
    verdict = combined_verdict(check.verdict for check in checks.values())
    if verdict is Verdict.DELIVERED:
        verdict = diagnosis.verdict  # which may be that the packet leaves OVN
    elif any(problems.values()):
        diagnosis = _with_failures(cluster, service, diagnosis, problems)
    if responding:
        text = tr("Reachable: {endpoints}.", endpoints=_name_endpoints(cluster, service, responding))
        diagnosis = diagnosis.followed_by(info_note("responding_endpoints", text, endpoints=responding))
    losses = [check.problem for check in checks.values() if check.problem and not check.is_open]
    summary = verdict_finding(
        SERVICE_SUMMARY,
        verdict,
        headline,
        traced=sum(not check.is_open for check in checks.values()),
        responding=len(responding),
        is_by_policy=bool(losses) and all(is_blocked_by_policy(loss.key, loss.cause) for loss in losses),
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
        COPY_NOTE,
        STALE,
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
