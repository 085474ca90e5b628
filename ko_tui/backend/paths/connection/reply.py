"""The reply of a traced packet: its request, and whether it reaches the sender."""

from collections.abc import Iterator, Mapping

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import NODE_PORT, Endpoint
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.facts.nat import floating_ips
from ko_tui.backend.model.facts.ports import nic_of_port
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import is_of_problem
from ko_tui.backend.model.flows.owners import flow_objects
from ko_tui.backend.model.names.lookup import (
    find_endpoint,
    find_source,
    known_port,
    owner_of_address,
    service_ports,
)
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.paths.connection.data import Path
from ko_tui.backend.paths.diagnosis.bindings import exit_port
from ko_tui.backend.paths.diagnosis.endpoint_rules import receiver_has_address
from ko_tui.backend.paths.diagnosis.exit_rules import ReroutedOut, RoutedOut
from ko_tui.backend.paths.diagnosis.next_steps import capture_step, next_step
from ko_tui.backend.paths.diagnosis.route_rules import diverting_route
from ko_tui.backend.paths.diagnosis.traced_packet import skips_conntrack
from ko_tui.backend.paths.faults import Cause, Composed, Loss, PathUnread
from ko_tui.backend.paths.hops import Hop, NextStep, physical_route
from ko_tui.backend.paths.trace.model import Leg, TraceLeg, TracePlan
from ko_tui.backend.paths.trace.next_hop import WrongGatewayError
from ko_tui.backend.paths.trace.plan import plan_between
from ko_tui.backend.paths.trace.request import TraceRequest, check_request
from ko_tui.errors import UsageError
from ko_tui.ovn.addresses import in_networks
from ko_tui.ovn.effects import Effect, Part
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.packet import IP_PROTOCOLS, Protocol, split_port
from ko_tui.ovn.reason import Reason
from ko_tui.ovn.verdict import Verdict
from ko_tui.texts.i18n import N_, tr

REPLY_STATE = ("est,rpl",) * 4  # for each pass through conntrack
TCP_SYN_ACK = 0x12
_REDIRECTS_BACKEND = 200  # the priority of a load balancer in lr_in_gw_redirect (ovn-northd(8))
_SENT_OUT = (ReroutedOut, RoutedOut)  # by a route, although the destination is inside the cluster


class ReplyLost(Loss, frozen=True):
    key = "reply_lost"
    title = N_("Reply lost: {reason}")
    reason: str


class ReplyNotTraced(Composed, frozen=True):
    key = "reply_not_traced"
    title = N_("The reply could not be traced: {why}")
    packet_effect = Effect.NOT_READ
    why: str
    advice: str


class MasqueradeUnread(PathUnread, frozen=True):
    title = N_("It leaves by another node, unless {node} masquerades the client. That was not read.")
    node: str


class RedirectedReply(Cause, frozen=True):
    key = "redirected_reply"
    title = N_(
        "Load balancer {name} of router {router} has this backend, so lr_in_gw_redirect sends the reply to the "
        "gateway node, which does not translate it."
    )
    name: str
    router: str
    owner: ObjectRef | None


def walk_reply(
    path: Path, trace: TraceLeg, known: Mapping[str, Endpoint] = {}, *, reads_kernels: bool = False
) -> Path:
    """Return a path with the hops of its reply; unchanged if that cannot be traced. Raises ClusterError.

    ``known`` are endpoints by key, which saves lookups. With ``reads_kernels``, the caller corrects a loss that the
    NAT of a node prevents.
    """
    request = path.legs[0]
    if (
        len(path.legs) > 1
        or path.end.stops
        or request.end.part is Part.BYPASS
        or not has_traceable_reply(request)
    ):
        return path
    try:
        plan = _plan_traceable_reply(request.model.cluster, request, known)
    except WrongGatewayError as error:
        return replace(path, reply=(_loss(Part.ROUTE, error.what, NextStep(error.next_step)),))
    reply = trace(plan, connections=request.connections) if plan else None
    if reply is None or _waits_for_router_outside(reply, request.plan.source):
        return path
    if not reads_kernels and _depends_on_masquerade(reply, request):
        node = request.plan.source.node
        end: Hop | None = Hop.of(Part.NAT, node, MasqueradeUnread(node)).in_reply()
    else:
        end = _reply_obstacle(reply, request)
    return replace(
        path,
        reply=(*(hop for hop in reply.hops if hop.passes), *filter(None, [end])),
        reply_leg=reply,
        next_steps=_steps_after_reply(request, reply.plan.source),
        simulations=path.simulations + reply.steps,
    )


def _reply_obstacle(reply: Leg, request: Leg) -> Hop | None:
    """Return the hop that keeps a reply from the socket of the client, or may."""
    end = reply.end
    sender = request.plan.source
    if sender.lsp in reply.traced.outputs:
        if not end.stops:
            return ignored_reply(reply, request) or (None if end.passes else end.in_reply())
        return lost_reply(reply, end.statement.title)
    if (
        reply.traced.reason is Reason.REMOTE
        and is_of_problem(end.statement)
        and not (end.stops or reply.difference)
    ):
        return end.in_reply()  # another zone decides
    if not reply.difference and (route := diverting_route(reply.traced, reply.model, sender)):
        return replace(lost_reply(reply, route.title), next_steps=(NextStep.of(Finding.of(route)),))
    if sender.kind == "node" and _returns_by_physical_network(reply, request):
        exit_hop = end if isinstance(end.statement.fault, _SENT_OUT) else None
        return physical_route(reply.traced.last_address(), exit_hop).in_reply()
    return lost_reply(reply, _why_lost(reply, sender))


def _returns_by_physical_network(reply: Leg, request: Leg) -> bool:
    """Return whether a reply leaves OVN for the address that the sending node has on the physical network."""
    node = request.plan.source
    address = reply.traced.last_address()
    is_for_node = address in node.ips and not in_networks(address, node.cidr)
    return (
        is_for_node
        and reply.traced.goes_to_physical_network
        and not (reply.end.stops or reply.difference or ignored_reply(reply, request))
    )


def lost_reply(reply: Leg, why: str) -> Hop:
    """Return the end of a leg as the hop that loses a reply. ``why`` is the end of a sentence."""
    end = reply.end
    loss = _loss(end.part, why, *(end.next_steps or [next_step("endpoint")]))
    finding = replace(loss.statement, cause=reply.diagnosis.cause_object or end.statement.cause)
    if not end.stops:
        return replace(loss, place=end.place, finding=finding)
    return replace(end, finding=finding, causes=(), next_steps=loss.next_steps)


def _loss(part: Part, why: str, *steps: NextStep) -> Hop:
    return replace(Hop.of(part, "", ReplyLost(why)), next_steps=steps)


def _plan_traceable_reply(cluster: Cluster, result: Leg, known: Mapping[str, Endpoint]) -> TracePlan | None:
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
    # The pod's routes select the NIC.
    if plan.source.kind == "attachment" and plan.source.switch != sender.switch:
        return None
    return plan


def _depends_on_masquerade(reply: Leg, request: Leg) -> bool:
    """Return whether the reply to a client outside leaves by another node than the one that translated its request.

    Kube-OVN masquerades such a client for a subnet with a centralized gateway, also for a Local Service.
    """
    plan = request.plan
    if plan.source.kind != "node" or split_port(plan.dialled)[0] in ("", plan.packet.ip_dst):
        return False
    if in_networks(plan.packet.ip_src, plan.source.cidr):
        return False
    return any(port.startswith(NODE_PORT) and port != plan.source.lsp for port in reply.traced.outputs)


def _waits_for_router_outside(reply: Leg, client: Endpoint) -> bool:
    """Return whether the reply to a client outside waits for the MAC address of a next hop on a physical network."""
    waits = reply.flows.waits and reply.diagnosis.is_by_flows and client.kind == "address"
    return waits and bool(exit_port(reply.traced, reply.model))


def _steps_after_reply(request: Leg, responder: Endpoint) -> tuple[NextStep, ...]:
    """Return the next steps of a request whose reply arrives. The last one no longer suggests to check the reply."""
    steps = request.end.next_steps
    if not steps or request.difference or responder.kind not in ("pod", "vm"):
        return steps
    return (*steps[:-1], capture_step("answered", responder.key, request.model))


def has_traceable_reply(result: Leg) -> bool:
    """Return whether the packet opens a connection and arrives at one port, so that its reply can be traced.

    Conntrack reverses a translated source address, and only a simulated trace has conntrack.
    """
    diagnosis = result.diagnosis
    trace = result.traced
    if diagnosis.verdict not in (Effect.PASSES, Effect.STOPS_SOME) or result.plan.request.ct:
        return False
    keeps_source = trace.last_address("src") == trace.packet.ip_src
    return len(trace.outputs) == 1 and (keeps_source or result.connections is not None)


def _why_lost(reply: Leg, sender: Endpoint) -> str:
    """Return why a reply does not reach the port of the sender, as the end of a sentence."""
    trace = reply.traced
    finding = reply.end.statement
    if reply.difference:
        return reply.difference.title  # the route that the reply takes instead is not at fault
    if not reply.diagnosis.arrives or reply.flows.is_answered or isinstance(finding.fault, _SENT_OUT):
        reason = reply.diagnosis.is_by_flows and reply.flows.reason
        return next((cause.title for cause in reply.end.causes), reason or finding.title)
    ports = ", ".join(trace.outputs)
    target = trace.last_address()
    if target in sender.ips and receiver_has_address(trace, reply.model, target):
        return tr("it goes to {port}, which also has the address {address}", port=ports, address=target)
    return tr(
        "it leaves via port {port} with the source address {source}",
        port=ports,
        source=trace.last_address("src"),
    )


def ignored_reply(reply: Leg, request: Leg) -> Hop | None:
    """Return the loss of a reply from another address than the client expects; None if NAT was not simulated."""
    address = request.plan.packet.ip_dst
    balancer = _redirecting_balancer(reply, address)
    source = reply.traced.packet.ip_src if balancer else reply.traced.last_address("src") or address
    if request.connections is None or address in (source, request.traced.last_address()):
        return None
    for stage in reversed(reply.flows.stages):
        if skips_conntrack(stage.stage):
            why = tr(
                "an allow-stateless ACL of {switch} ({match}) makes it skip NAT, so it comes from {source}, "
                "not {address}",
                switch=stage.datapath,
                match=stage.stage.match,
                source=source,
                address=address,
            )
            return _loss(Part.NAT, why, next_step("acl", switch=stage.datapath))
    why = tr(
        "it comes from {source}, not {address}, so the client ignores it", source=source, address=address
    )
    return replace(_loss(Part.NAT, why, next_step("endpoint")), causes=(balancer,) if balancer else ())


def _redirecting_balancer(reply: Leg, address: str) -> Finding | None:
    """Return the load balancer that takes a reply from a floating ``address`` past the node that has its connection."""
    redirects = (step for step in reply.flows.stages if step.stage.name == "lr_in_gw_redirect")
    step = next((step for step in redirects if step.stage.priority == _REDIRECTS_BACKEND), None)
    if step is None or len(reply.flows.nodes) < 2:
        return None
    if all(
        rule.external != address for rule in read_or({}, floating_ips, reply.model, reply.plan.source.lsp)
    ):
        return None
    row = read_or({}, flow_objects, reply.model.cluster, [step.stage.uuid]).get(step.stage.uuid)
    return Finding.of(
        RedirectedReply(row.name if row else step.stage.uuid, step.datapath, row and (row.owner or row))
    )


class UntraceableReplyError(UsageError):
    """A traced packet has no reply, or one that a logical trace cannot follow."""

    title = N_("Cannot trace the reply")


def reply_request(cluster: Cluster, result: Leg, known: Mapping[str, Endpoint] = {}) -> TraceRequest:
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
        raise UntraceableReplyError(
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


def can_trace_reply(result: Leg) -> bool:
    """Return whether a packet reaches a port whose reply can be traced."""
    try:
        return bool(_receiving_port(result))
    except UsageError:
        return False


def _receiving_port(result: Leg) -> str:
    """Return the port that replies to a packet. Raises UsageError if no reply can be traced."""
    packet = result.plan.packet
    delivered = (outcome for outcome in result.flows.outcomes if outcome.verdict is Verdict.DELIVERED)
    port = next((outcome.port for outcome in delivered if outcome.port and not outcome.port_type), "")
    if not port:
        raise UntraceableReplyError(
            tr("No reply to trace: the packet was not delivered to a port of this cluster."),
            tr("First trace a packet that is delivered."),
        )
    if packet.protocol not in IP_PROTOCOLS:
        raise UntraceableReplyError(
            tr("ARP and neighbour solicitations have no conntrack reply."),
            tr("Trace the opposite direction instead."),
        )
    if port == packet.inport:
        raise UntraceableReplyError(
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
    yield read_or(None, nic_of_port, current_model(cluster), port)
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
