"""The reply of a traced packet: its request, and whether it reaches the sender."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import NODE_PORT, Endpoint
from ko_tui.backend.access.source import Cancel, NotFoundError
from ko_tui.backend.model.facts.ports import known_bindings
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import is_of_problem
from ko_tui.backend.model.names.lookup import (
    endpoint_of_port,
    find_endpoint,
    find_source,
    known_port,
    owner_of_address,
    service_ports,
)
from ko_tui.backend.model.packet_findings import verdict_finding
from ko_tui.backend.paths.diagnosis.details import with_cluster_options
from ko_tui.backend.paths.diagnosis.endpoint_rules import receiver_has_address
from ko_tui.backend.paths.diagnosis.model import PATH_UNREAD, UNCONFIRMED, NextStep
from ko_tui.backend.paths.diagnosis.next_steps import capture_step, next_step
from ko_tui.backend.paths.diagnosis.route_rules import diverting_route
from ko_tui.backend.paths.diagnosis.service_rules import STATELESS_ACTION
from ko_tui.backend.paths.trace.model import ReturnPath, TracePlan, TraceResult
from ko_tui.backend.paths.trace.next_hop import WrongGatewayError
from ko_tui.backend.paths.trace.plan import plan_between
from ko_tui.backend.paths.trace.request import TraceRequest, check_request
from ko_tui.backend.paths.trace.run import run_trace
from ko_tui.errors import UsageError
from ko_tui.i18n import tr
from ko_tui.ovn.addresses import in_networks
from ko_tui.ovn.explain.model import ExplainedStage
from ko_tui.ovn.output.trace_model import REMOTE
from ko_tui.ovn.packet import IP_PROTOCOLS, Protocol, split_port
from ko_tui.ovn.verdict import Verdict

REPLY_STATE = ("est,rpl",) * 4  # for each pass through conntrack
TCP_SYN_ACK = 0x12


def trace_return_path(
    cluster: Cluster,
    result: TraceResult,
    *,
    cancel: Cancel | None = None,
    known: Mapping[str, Endpoint] = {},
    run: Callable[..., TraceResult] = run_trace,
    reads_kernels: bool = False,
) -> ReturnPath | None:
    """Trace the reply of a delivered packet. Raises ClusterError.

    Returns None if the reply cannot be traced, or if the verdict on a Service already includes the replies. ``known``
    are endpoints by key, which saves lookups. ``run`` traces a plan as :func:`run_trace` does.
    With ``reads_kernels``, the caller corrects a loss that the NAT of a node prevents.
    """
    if result.flows.endpoints or result.continued is not None or not has_traceable_reply(result):
        return None
    try:
        plan = _plan_traceable_reply(cluster, result, known)
    except WrongGatewayError as error:
        steps = (NextStep("wrong_gateway", error.next_step),)
        advised = replace(result, packet_diagnosis=replace(result.packet_diagnosis, next_steps=steps))
        return ReturnPath(advised, error.what, steps)
    if plan is None:
        return None
    reply = run(cluster, plan, cancel=cancel, connections=result.connections)
    if _waits_for_router_outside(reply, result.plan.source):
        return None
    if not reads_kernels and _depends_on_masquerade(reply, result):
        title = tr(
            "It leaves by another node, unless {node} masquerades the client. That was not read.",
            node=result.plan.source.node,
        )
        return ReturnPath(reply.with_verdict(verdict_finding(PATH_UNREAD, Verdict.UNKNOWN, title)), "")
    why = why_reply_is_lost(reply, result)
    if why:
        return ReturnPath(_with_steps_for_loss(reply, result.plan.source), why, ())
    return ReturnPath(reply, why, _steps_after_reply(result, plan.source))


def _with_steps_for_loss(reply: TraceResult, sender: Endpoint) -> TraceResult:
    steps = reply.packet_diagnosis.next_steps or (next_step("endpoint"),)
    if route := _diverting_route(reply, sender):
        steps = (with_cluster_options(NextStep(route.key, route.next_step), reply.model),)
    return replace(reply, packet_diagnosis=replace(reply.packet_diagnosis, next_steps=steps))


def _diverting_route(reply: TraceResult, sender: Endpoint) -> Finding | None:
    """Return the route that takes a reply to another port, unless it is only used in place of a missing row."""
    last = reply.parts[-1]
    return None if last.diagnosis.network_difference else diverting_route(last.traced, last.model, sender)


def _plan_traceable_reply(
    cluster: Cluster, result: TraceResult, known: Mapping[str, Endpoint]
) -> TracePlan | None:
    """Return the plan of the reply; None if something outside of OVN decides where it enters."""
    try:
        request = reply_request(cluster, result, known)
    except UsageError:  # a hairpin, or an unknown receiver
        return None
    sender = result.plan.source
    destination = result.plan.destination
    plan = plan_reply(cluster, request, sender, known or {destination.key: destination})
    if request.src_ip and request.src_ip not in plan.source.ips:  # the request left the cluster
        return None
    if (
        plan.source.kind == "attachment" and plan.source.switch != sender.switch
    ):  # the pod's routes select the NIC
        return None
    return plan


def _depends_on_masquerade(reply: TraceResult, request: TraceResult) -> bool:
    """Return whether the reply to a client outside leaves by another node than the one that translated its request.

    Kube-OVN masquerades such a client for a subnet with a centralized gateway, also for a Local Service.
    """
    plan = request.plan
    if plan.source.kind != "node" or split_port(plan.dialled)[0] in ("", plan.packet.ip_dst):
        return False
    if in_networks(plan.packet.ip_src, plan.source.cidr):
        return False
    return any(port.startswith(NODE_PORT) and port != plan.source.lsp for port in reply.traced.outputs)


def _waits_for_router_outside(reply: TraceResult, client: Endpoint) -> bool:
    """Return whether the reply to a client outside waits for the MAC address of a next hop on a physical network."""
    if reply.diagnosis.verdict is not Verdict.CONTROLLER or client.kind != "address":
        return False
    return any(port in known_bindings(reply.model).networks for _, port, _ in reply.flows.trace.passed)


def _steps_after_reply(result: TraceResult, responder: Endpoint) -> tuple[NextStep, ...]:
    """Return the next steps of a request whose reply arrives. The last one no longer suggests to check the reply."""
    steps = result.packet_diagnosis.next_steps
    if not steps or responder.kind not in ("pod", "vm"):
        return ()
    return (
        *steps[:-1],
        with_cluster_options(capture_step("answered", responder.key, result.model), result.model),
    )


def has_traceable_reply(result: TraceResult) -> bool:
    """Return whether the packet opens a connection and arrives at one port, so that its reply can be traced.

    Conntrack reverses a translated source address, and only a simulated trace has conntrack.
    """
    diagnosis = result.diagnosis
    trace = result.traced
    if not diagnosis.arrives or diagnosis.verdict is Verdict.LEFT or result.plan.request.ct:
        return False
    keeps_source = trace.last_address("src") == trace.packet.ip_src
    return len(trace.outputs) == 1 and (keeps_source or result.connections is not None)


def why_reply_is_lost(reply: TraceResult, request: TraceResult) -> str:
    """Return why a reply does not reach the sender of the request, as the end of a sentence; "" if it does."""
    sender = request.plan.source
    outputs = reply.parts[-1].flows.trace.outputs
    if sender.lsp in outputs:  # the flows deliver it, but a problem can affect one direction
        drops = (
            part.diagnosis.of_packet for part in reply.parts if part.diagnosis.verdict is Verdict.DROPPED
        )
        return next((drop.title for drop in drops if is_of_problem(drop)), "") or why_ignored(reply, request)
    if reply.diagnosis.deciding.key == UNCONFIRMED:
        return ""  # see ``ReturnPath.doubt``
    explained = reply.whole
    if difference := reply.parts[-1].diagnosis.network_difference:
        return difference.title  # the route that the reply takes instead is not at fault
    last = reply.parts[-1]
    if last.traced.reason == REMOTE and is_of_problem(problem := last.diagnosis.of_packet):
        return problem.title if problem.verdict is Verdict.DROPPED else ""  # see ``ReturnPath.doubt``
    if route := _diverting_route(reply, sender):
        return route.title
    if not explained.arrives:
        return explained.cause or explained.reason or explained.headline
    if reply.diagnosis.deciding.key in ("rerouted_out", "routed_out"):
        return reply.diagnosis.headline
    ports = ", ".join(dict.fromkeys(outputs))
    family = request.plan.packet.family
    target = explained.last_packet.get(f"ip{family}.dst", "")
    if target in sender.ips and receiver_has_address(last.traced, last.model, target):
        return tr("it goes to {port}, which also has the address {address}", port=ports, address=target)
    source = explained.last_packet.get(f"ip{family}.src", "")
    return tr("it leaves via port {port} with the source address {source}", port=ports, source=source)


def why_ignored(reply: TraceResult, request: TraceResult) -> str:
    """Return why the client's socket does not accept a reply; "" if it does, or if NAT was not simulated."""
    packet = request.plan.packet
    source = reply.traced.last_address("src")
    if request.connections is None or request.continued or source in ("", packet.ip_dst):
        return ""
    if request.traced.last_address() == packet.ip_dst:
        return ""
    if stage := stateless_stage(reply):
        return tr(
            "an allow-stateless ACL of {switch} ({match}) makes it skip NAT, so it comes from {source}, not {address}",
            switch=stage.datapath,
            match=stage.stage.match,
            source=source,
            address=packet.ip_dst,
        )
    return tr(
        "it comes from {source}, not {address}, so the client ignores it",
        source=source,
        address=packet.ip_dst,
    )


def stateless_stage(result: TraceResult) -> ExplainedStage | None:
    """Return the last stage in which an allow-stateless ACL matches a packet."""
    return next(
        (step for step in reversed(result.flows.stages) if STATELESS_ACTION in step.stage.actions), None
    )


def reply_request(cluster: Cluster, result: TraceResult, known: Mapping[str, Endpoint] = {}) -> TraceRequest:
    """Return the request for the reply of a packet. ``known`` are endpoints by key.

    Raises UsageError if the packet was not delivered to a known endpoint.
    """
    plan = result.plan
    packet = plan.packet
    trace = result.traced
    port = _receiving_port(result)
    address = trace.last_address()
    candidates = _possible_responders(cluster, plan.destination, port, address, known)
    responder = next((candidate for candidate in candidates if candidate and candidate.lsp == port), None)
    if responder is None:
        raise UsageError(
            tr("No pod, VM or node with the port {port} is known.", port=port), tr("Refresh the pod list.")
        )
    # A node that only forwards the packet does not reply itself. The reply enters through it, from outside.
    is_forwarded = responder.kind == "node" and address != responder.ip(packet.family)
    return TraceRequest(
        source=responder.key,
        destination=trace.last_address("src") or packet.ip_src,
        protocol=packet.protocol,
        src_port=_responder_port(plan, trace.last_packet.get(f"{packet.protocol}.dst", "")),
        dst_port=packet.src_port,
        family=packet.family,
        src_ip=address if is_forwarded else "",
        tcp_flags=TCP_SYN_ACK if packet.protocol is Protocol.TCP else packet.tcp_flags,
        ct=REPLY_STATE,
        namespace=plan.request.namespace,
        engine=plan.request.engine,
    )


def _receiving_port(result: TraceResult) -> str:
    """Return the port that replies to a packet. Raises UsageError if no reply can be traced."""
    packet = result.plan.packet
    delivered = (outcome for outcome in result.flows.outcomes if outcome.verdict is Verdict.DELIVERED)
    port = next((outcome.port for outcome in delivered if outcome.port and not outcome.port_type), "")
    if not port:
        raise UsageError(
            tr("No reply to trace: the packet was not delivered to a port of this cluster."),
            tr("First trace a packet that is delivered."),
        )
    if packet.protocol not in IP_PROTOCOLS:
        raise UsageError(
            tr("ARP and neighbour solicitations have no conntrack reply."),
            tr("Trace the opposite direction instead."),
        )
    if port == packet.inport:
        raise UsageError(
            tr(
                "The packet returned to its sender (hairpin). Each node learns the hairpin reply flows "
                "from real traffic; a logical trace does not see them."
            ),
            tr("Trace the same Service from another pod; on the node, ofproto/trace shows the learned flow."),
        )
    return port


def _possible_responders(
    cluster: Cluster, destination: Endpoint, port: str, address: str, known: Mapping[str, Endpoint]
) -> Iterator[Endpoint | None]:
    """Yield the endpoints that may have a port, the cheapest lookup first."""
    yield destination
    yield known_port(cluster, port)
    yield from known.values()
    if address:
        yield owner_of_address(cluster, address)
    yield endpoint_of_port(cluster, port)
    if port.startswith(NODE_PORT):
        with suppress(NotFoundError):
            yield find_endpoint(cluster, f"node//{port.removeprefix(NODE_PORT)}", "")
    yield from cluster.inventory().endpoints  # only for a port whose name does not show its owner


def _responder_port(plan: TracePlan, delivered_to: str) -> int:
    """Return the port that replies: the translated one, the requested backend's, or the Service's target port."""
    packet = plan.packet
    translated = delivered_to if delivered_to != str(packet.dst_port) else ""
    ports = service_ports(plan.destination)
    targets = (
        port.target for port in ports if (port.number, port.protocol) == (packet.dst_port, packet.protocol)
    )
    candidates = (translated, split_port(plan.lb_dst)[1], next(targets, ""))
    return next((int(port) for port in candidates if port.isdecimal()), packet.dst_port)


def plan_reply(
    cluster: Cluster, request: TraceRequest, sender: Endpoint, known: Mapping[str, Endpoint]
) -> TracePlan:
    """Return the plan of a reply to ``sender``. The responder is looked up unless it is ``known``."""
    responder = known.get(request.source) or find_source(cluster, request.source, request.namespace)
    if request.destination not in sender.ips:  # its address was translated
        sender = find_endpoint(cluster, request.destination, request.namespace)
    return plan_between(cluster, check_request(request), responder, sender)
