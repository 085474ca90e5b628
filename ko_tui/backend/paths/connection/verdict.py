"""Complete a trace with all that is outside of the logical flows, and give the verdict on the whole connection."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from ipaddress import ip_address

from msgspec.structs import replace

from ko_tui.backend.access.cluster.background import background_work
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.guard.modes import STRICT
from ko_tui.backend.access.progress import current_cancel
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.model.current import current_model, using_model
from ko_tui.backend.model.facts.nodes import bridge
from ko_tui.backend.model.facts.ports import known_receiver
from ko_tui.backend.model.facts.services import host_of
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import is_of_problem
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.packet_findings import verdict_finding, warning_note
from ko_tui.backend.model.slow_reads import SlowRead, start_reading
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.nodes.pinger import Isolated, PingerProblem, PodUnreached
from ko_tui.backend.network.ports.subject import Nic, needs_port
from ko_tui.backend.network.services.endpoints import backend_pods
from ko_tui.backend.paths.connection.hosts import stack_reads
from ko_tui.backend.paths.connection.switches import check_switches, unconfirmed_by_openflow
from ko_tui.backend.paths.connection.tunnels import tunnel_port
from ko_tui.backend.paths.connection.walk import Walk
from ko_tui.backend.paths.diagnosis.details import with_cluster_options
from ko_tui.backend.paths.diagnosis.install_rules import PAST_PROXY, PROXY_NOTE
from ko_tui.backend.paths.diagnosis.model import (
    BETWEEN_NODES,
    ENDPOINT_NOTES,
    KERNEL_ROUTES,
    PATH_UNREAD,
    SERVICE_SUMMARY,
    NextStep,
)
from ko_tui.backend.paths.diagnosis.next_steps import next_step
from ko_tui.backend.paths.diagnosis.subject_rules import check_path, packet_path
from ko_tui.backend.paths.trace.crashed_checks import trace_check
from ko_tui.backend.paths.trace.model import TracePlan, TraceResult
from ko_tui.backend.paths.trace.recorded import checked_replay, has_whole_path, recorded_connection
from ko_tui.backend.paths.trace.service import endpoints_headline
from ko_tui.backend.paths.trace.whole import trace_whole_path, with_return_path
from ko_tui.i18n import tr
from ko_tui.ovn.packet import BROADCAST, IP_PROTOCOLS
from ko_tui.ovn.verdict import Verdict, combined_verdict

MAX_ENDPOINTS = 20  # that are followed to their sockets; those on one node share their execs


def can_read_path(cluster: Cluster, plan: TracePlan) -> bool:
    """Return whether kernels can be read, and the packet is the usual first one of a connection."""
    packet = plan.packet
    if not cluster.live:
        return has_whole_path(cluster, plan)
    if cluster.options.mode == STRICT or packet.protocol not in IP_PROTOCOLS:
        return False
    if ip_address(packet.ip_dst).is_multicast or packet.eth_dst == BROADCAST:
        return False
    return plan.request.is_ordinary


def prefetch_connections(cluster: Cluster, plans: Sequence[TracePlan]) -> None:
    """Begin to read all that the checks and the walks need from inside the ends of some connections."""
    model = current_model(cluster)
    readable = (plan for plan in plans if can_read_path(cluster, plan))
    start_reading(cluster, (read for plan in readable for read in _reads_of_ends(model, plan)))


def _reads_of_ends(model: Model, plan: TracePlan) -> Iterator[SlowRead]:
    ends = (plan.source, *read_or((), _expected_receivers, model, plan))
    for end in ends:
        yield from stack_reads(model, [end], plan.packet.family, plan.packet.protocol)
        if needs_port(end):
            yield from Nic.of(end).slow_reads(model)


def _expected_receivers(model: Model, plan: TracePlan) -> Sequence[Endpoint]:
    """Return the destination, or the endpoints of a Service if all of them will be followed. Raises KoError."""
    if plan.service.kind != "service":
        return [plan.destination]
    addresses = {pod: address for address, pod in backend_pods(model.cluster, plan.service).items()}
    if plan.request.backend or len(addresses) > MAX_ENDPOINTS:
        return ()
    return [known_receiver(model, plan.service, address) for address in addresses.values()]


@trace_check
@background_work()  # sends no ARP request
def _with_whole_connection(cluster: Cluster, result: TraceResult) -> TraceResult:
    """Return a trace with the steps outside of OVN, and with their verdict."""
    if not can_read_path(cluster, result.plan):
        return result
    if result.continued:
        title = tr("The pods' kernels are not read for a packet that a NAT gateway sends back into its VPC.")
        return (
            result.with_verdict(verdict_finding(PATH_UNREAD, Verdict.UNKNOWN, title))
            if result.works
            else result
        )
    if result.works is None and _passes_failing_pinger(result):
        examined = trace_without_pingers(cluster, result.plan)
        if examined.works is False:
            return examined
        if note := read_or(None, loss_between_nodes, result.diagnosis.of_packet.key, examined):
            step = with_cluster_options(NextStep(note.key, note.next_step), result.model)
            diagnosis = replace(result.packet_diagnosis.followed_by(note), next_steps=(step,))
            flows = replace(
                result.flows, steps_before=examined.flows.steps_before, steps_after=examined.flows.steps_after
            )
            return replace(result, packet_diagnosis=diagnosis, flows=flows)
    predicted = replace(result, model=current_model(cluster))
    walks = _walk_endpoints(predicted)
    if predicted.works is None or not _failure_stands(predicted, walks[0]):
        check_switches(cluster, walks)
    for walk in walks:
        walk.record.finding = walk.record.finding or walk.record.gap
    shown = min(walks, key=_badness)
    if any((step.part, step.kind) == ("wire", "untested") for walk in walks for step in walk.record.steps):
        shown.record.add_wire()
    if _failure_stands(predicted, shown):
        return _with_confirmed_drop(cluster, _with_steps(predicted, shown))
    result = _with_steps(_real_trace(predicted, shown), shown)
    if shown.record.finding:
        return _with_summary(_with_loss(result, shown), walks)
    tunnels = frozenset(tunnel for walk in walks for tunnel in walk.record.tunnels)
    return _with_success(replace(result, tunnels=tunnels), walks)


def with_reply_and_kernels(cluster: Cluster, result: TraceResult, cancel: Cancel | None) -> TraceResult:
    """Return the trace of a request with its reply, the steps outside of OVN, and their verdict."""
    result = with_return_path(
        cluster, result, cancel=cancel, reads_kernels=can_read_path(cluster, result.plan)
    )
    return _with_whole_connection(cluster, result)


def _with_confirmed_drop(cluster: Cluster, result: TraceResult) -> TraceResult:
    doubt = unconfirmed_by_openflow(cluster, result) if result.works is False else None
    return result.with_verdict(doubt) if doubt else result


def _passes_failing_pinger(result: TraceResult) -> bool:
    return any(isinstance(item, PingerProblem) for item in check_path(result.traced, result.model).problems)


def loss_between_nodes(key: str, examined: TraceResult) -> Finding | None:
    """Return a note on the only unread part of a path on which a pinger has the problem ``key``. Raises UnreadError."""
    if key not in (Isolated.key, PodUnreached.key) or not examined.is_end_to_end:
        return None
    model = examined.model
    nodes = packet_path(examined.traced, model).tunnel_nodes
    if len(nodes) != 2:
        return None
    protocol, port = tunnel_port(model, nodes[0])
    near, far = (",".join(bridge(model, node).tunnel_addresses) for node in nodes)
    title = tr(
        "Both nodes pass the packet, so the network between them probably drops the tunnel: {protocol} {port} "
        "between {near} and {far}.",
        protocol=protocol.upper(),
        port=port,
        near=near,
        far=far,
    )
    advice = tr(
        "Check routes, firewalls and security groups between these addresses. To confirm it while pings run: ko-tui "
        "follow {source} {address} icmp",
        source=examined.plan.source.key,
        address=examined.traced.last_address(),
    )
    return replace(warning_note(BETWEEN_NODES, title), next_step=advice)


def trace_without_pingers(cluster: Cluster, plan: TracePlan) -> TraceResult:
    """Trace a whole connection to find why the pingers fail. Their failure would otherwise end it as unknown."""
    model = Model(cluster, is_narrow=True)
    model.uses_pingers = False
    cancel = current_cancel()
    with using_model(model):
        result = trace_whole_path(cluster, plan, cancel=cancel)
        result = with_reply_and_kernels(cluster, result, cancel)
    recording = recorded_connection(cluster, plan)
    return checked_replay(result, recording) if recording and result.works is False else result


def _walk_endpoints(predicted: TraceResult) -> list[Walk]:
    plan = predicted.plan
    shown = predicted.traced.last_address()
    is_single = predicted.works is False or bool(plan.request.backend)
    if not is_single:
        addresses = list(dict.fromkeys((shown, *map(host_of, predicted.service_endpoints))))[:MAX_ENDPOINTS]
        receivers = (known_receiver(predicted.model, plan.service, address) for address in addresses)
        ends = (plan.client, plan.source, *receivers)
        predicted.model.read_ahead(
            stack_reads(predicted.model, ends, plan.packet.family, plan.packet.protocol)
        )
    first = Walk(predicted, plan.lb_dst or shown).run()
    if plan.request.backend or _failure_stands(predicted, first):
        return [first]
    others = [endpoint for endpoint in first.record.endpoints if endpoint != first.record.endpoint]
    return [first, *(Walk(predicted, endpoint).run() for endpoint in others[: MAX_ENDPOINTS - 1])]


def _badness(walk: Walk) -> tuple[bool, bool, bool]:
    finding = walk.record.finding
    return finding is None, _verdict(finding) is Verdict.UNKNOWN, walk.record.is_whole


def _sends_other_packet(predicted: TraceResult, walk: Walk) -> bool:
    """Return whether a kernel gives OVN a packet with another port or address than was predicted."""
    if walk.legs.last_request is None:
        return walk.record.is_whole
    real = walk.legs.last_request.plan.packet
    assumed = predicted.plan.packet
    if predicted.plan.proxied and not walk.record.endpoints:  # it has not reached the proxy
        return False
    return (real.inport, real.ip_src, real.ip_dst) != (assumed.inport, assumed.ip_src, assumed.ip_dst)


def _failure_stands(predicted: TraceResult, walk: Walk) -> bool:
    """Return whether the databases already show why the connection fails, or why that is unknown."""
    if predicted.works or _sends_other_packet(predicted, walk):
        return False
    finding = walk.record.finding
    loses_all = predicted.diagnosis.verdict is Verdict.PARTLY and not (
        walk.legs.last_request or walk.record.endpoints
    )
    if (predicted.works is None or loses_all) and finding and finding.verdict is Verdict.DROPPED:
        return False
    is_up_to_kernels = predicted.diagnosis.of_packet.key in KERNEL_ROUTES or predicted.lost_reply
    return not (is_up_to_kernels and walk.record.is_whole)


def _real_trace(predicted: TraceResult, walk: Walk) -> TraceResult:
    """Return the trace to show: the last part of the request in OVN."""
    leg = walk.legs.last_request
    if leg is None or leg is predicted or not (walk.record.finding or _sends_other_packet(predicted, walk)):
        return predicted
    old = predicted.plan
    plan = replace(
        leg.plan,
        request=old.request,
        dialled=old.dialled,
        receiver=old.receiver,
        proxied=old.proxied,
        sender=old.client,
    )
    diagnosis = leg.packet_diagnosis.without_notes({"backend", *ENDPOINT_NOTES})
    choices = predicted.choices if predicted.works else ()
    return replace(leg, plan=plan, packet_diagnosis=diagnosis, choices=choices)


def _with_steps(result: TraceResult, walk: Walk) -> TraceResult:
    steps = walk.record.steps
    count = walk.steps_before if walk.legs.last_request else len(steps)
    diagnosis = result.packet_diagnosis
    if any(step.kind in ("rewrite", "drop") for step in steps):  # they show what the node really does
        diagnosis = diagnosis.without_notes({PROXY_NOTE, PAST_PROXY})
    flows = replace(result.flows, steps_before=steps[:count], steps_after=steps[count:])
    if (client := result.plan.client).key != result.plan.source.key:
        flows = replace(flows, client=client.display_key)
    return replace(result, flows=flows, packet_diagnosis=diagnosis, reply_leg=walk.legs.lost_reply)


def _with_loss(result: TraceResult, walk: Walk) -> TraceResult:
    finding = walk.record.finding
    diagnosis = result.packet_diagnosis.without_notes(ENDPOINT_NOTES)
    if finding is None or finding == diagnosis.deciding:
        return result
    is_route_known = finding.key != PATH_UNREAD or any(step.part == "wire" for step in walk.record.steps)
    facts = {**finding.facts, "is_before_ovn": walk.legs.last_request is None and is_route_known}
    step = with_cluster_options(NextStep(finding.key, finding.next_step), result.model)
    earlier = (
        other
        for other in diagnosis.findings
        if other.key != SERVICE_SUMMARY and other.title not in finding.title
    )
    kept = (replace(other, verdict=None) if is_of_problem(other) else other for other in earlier)
    diagnosis = replace(
        diagnosis,
        findings=(replace(finding, facts=facts), *kept),
        causes=(),
        next_steps=(step,) if step.text else (),
    )
    return replace(result, packet_diagnosis=diagnosis, return_path=None)


def _with_summary(result: TraceResult, walks: Sequence[Walk]) -> TraceResult:
    """Return a trace with the verdict on each endpoint. One loss that all of them have needs no summary."""
    findings = {walk.record.endpoint: walk.record.finding for walk in walks}
    endpoints = [] if result.plan.request.backend else walks[0].record.endpoints
    problems = {
        endpoint: finding.title if finding else ""
        for endpoint, finding in findings.items()
        if endpoints and (finding is None or finding.verdict is not Verdict.UNKNOWN)
    }
    choices = tuple(
        replace(choice, responds=not problems[choice.address] if choice.address in problems else None)
        for choice in result.choices
    )
    result = replace(result, choices=choices, flows=replace(result.flows, endpoints=problems))
    if len({finding and finding.title for finding in findings.values()}) < 2:
        return result
    verdicts = [
        _verdict(findings[endpoint]) if endpoint in findings else Verdict.UNKNOWN for endpoint in endpoints
    ]
    title = endpoints_headline(_service_name(result.plan), problems, len(endpoints))
    causes = {finding.title: replace(finding, verdict=None) for finding in findings.values() if finding}
    diagnosis = result.packet_diagnosis.preceded_by(
        verdict_finding(SERVICE_SUMMARY, combined_verdict(verdicts), title)
    )
    return replace(result, packet_diagnosis=replace(diagnosis, causes=(*diagnosis.causes, *causes.values())))


def _verdict(finding: Finding | None) -> Verdict:
    return (finding.verdict or Verdict.UNKNOWN) if finding else Verdict.DELIVERED


def _service_name(plan: TracePlan) -> str:
    return plan.service.key if plan.service.kind == "service" else plan.dialled


def _with_success(result: TraceResult, walks: Sequence[Walk]) -> TraceResult:
    count = 1 if result.plan.request.backend else len(walks[0].record.endpoints)
    if count > len(walks):
        return _with_unread_endpoints(_with_summary(result, walks), len(walks), count)
    node = walks[0].exit
    if node and node.is_node:
        step = next_step("beyond_node", node=node.nics[0].node)
        return replace(result, packet_diagnosis=replace(result.packet_diagnosis, next_steps=(step,)))
    if not all(walk.record.is_whole for walk in walks):
        return result
    title = tr("{name} gets the request, and the reply returns.", name=walks[0].server)
    if count > 1:
        title = endpoints_headline(
            _service_name(result.plan), dict.fromkeys(walks[0].record.endpoints, ""), count
        )
    finding = verdict_finding(
        "delivered", Verdict.DELIVERED, title, is_before_ovn=walks[0].legs.last_request is None
    )
    diagnosis = result.packet_diagnosis.without_notes(KERNEL_ROUTES).preceded_by(finding)
    difference = diagnosis.network_difference
    steps = tuple(step for step in diagnosis.next_steps if difference and step.key == difference.key)
    diagnosis = replace(diagnosis, causes=(), next_steps=steps)
    return replace(
        result,
        packet_diagnosis=diagnosis,
        is_end_to_end=True,
        return_path=result.return_path if result.works else None,
    )


def _with_unread_endpoints(result: TraceResult, read: int, count: int) -> TraceResult:
    title = tr(
        "{read} of {count} endpoints of {end} were read, and are reachable.",
        read=read,
        count=count,
        end=_service_name(result.plan),
    )
    step = NextStep("check_endpoint", tr("To check one endpoint and its node, add --backend POD."))
    diagnosis = replace(result.packet_diagnosis.without_notes(ENDPOINT_NOTES), next_steps=(step,))
    finding = verdict_finding(PATH_UNREAD, Verdict.UNKNOWN, title)
    return replace(result, packet_diagnosis=diagnosis.preceded_by(finding), return_path=None)
