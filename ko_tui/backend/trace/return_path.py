"""The reply of a traced packet: its request, and whether it reaches the sender."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.lookup import (
    find_endpoint,
    find_source,
    known_port,
    owner_of_address,
    service_ports,
)
from ko_tui.backend.diagnosis.bindings import read_bindings
from ko_tui.backend.source import Cancel
from ko_tui.backend.trace.model import (
    ReturnPath,
    TracePlan,
    TraceResult,
)
from ko_tui.backend.trace.next_hop import WrongGateway
from ko_tui.backend.trace.plan import plan_between
from ko_tui.backend.trace.request import TraceRequest, check_request
from ko_tui.backend.trace.run import run_trace
from ko_tui.catalog import text_for
from ko_tui.errors import UsageError
from ko_tui.i18n import tr
from ko_tui.ovn.output.trace_model import Verdict
from ko_tui.ovn.packet import IP_PROTOCOLS, Protocol, split_port

REPLY_STATE = ("est,rpl",) * 4


TCP_SYN_ACK = 18


def reply_request(cluster: Cluster, result: TraceResult, known: Mapping[str, Endpoint] = {}) -> TraceRequest:
    """Return the request for the reply; ``known`` are endpoints by key.

    Raises UsageError when the packet was not delivered to a known endpoint.
    """
    plan = result.plan
    packet = result.plan.packet
    last = result.explained.last_packet
    ends = result.explained.outcomes
    port = next((o.port for o in ends if o.verdict is Verdict.DELIVERED and o.port and not o.port_type), "")
    if not port:
        raise UsageError(
            tr("No reply to trace: the packet was not delivered to a port of this cluster."),
            tr("Trace a packet that arrives first."),
        )
    if packet.protocol not in IP_PROTOCOLS:
        raise UsageError(
            tr("ARP and neighbour solicitations have no conntrack reply."), tr("Trace the other way instead.")
        )
    if port == packet.inport:
        raise UsageError(
            tr(
                "The packet returned to its sender (hairpin). Each node learns the hairpin reply flows "
                "from real traffic; a logical trace does not see them."
            ),
            tr("Trace the same Service from another pod; on the node, ofproto/trace shows the learned flow."),
        )
    address = last.get(f"ip{packet.family}.dst", "")

    def candidates() -> Iterator[Endpoint | None]:
        yield plan.destination
        yield known_port(cluster, port)
        yield from known.values()
        yield owner_of_address(cluster, address) if address else None
        yield from cluster.inventory().endpoints  # a list of all pods takes long in a large cluster

    responder = next((end for end in candidates() if end is not None and end.lsp == port), None)
    if responder is None:
        raise UsageError(
            tr("No pod, VM or node with the port {port} is known.", port=port), tr("Refresh the pod list.")
        )
    # A node that only hands the packet on is not the one that replies: the reply comes in by it, from outside.
    other = responder.kind == "node" and address != responder.ip(packet.family)
    return TraceRequest(
        source=responder.key,
        destination=last.get(f"ip{packet.family}.src", packet.ip_src),
        protocol=packet.protocol,
        src_port=_responder_port(plan, last.get(f"{packet.protocol}.dst", "")),
        dst_port=packet.src_port,
        family=packet.family,
        src_ip=address if other else "",
        tcp_flags=TCP_SYN_ACK if packet.protocol is Protocol.TCP else packet.tcp_flags,
        ct=REPLY_STATE,
        namespace=plan.request.namespace,
        engine=plan.request.engine,
    )


def _responder_port(plan: TracePlan, delivered_to: str) -> int:
    """Return the port that replies: the one delivered to, a chosen backend's, or the Service's target port."""
    asked = (plan.packet.dst_port, plan.packet.protocol)
    ports = service_ports(plan.destination)
    served = (port.target for port in ports if (port.number, port.protocol) == asked)
    changed = delivered_to if delivered_to != str(asked[0]) else ""
    known = (changed, split_port(plan.lb_dst)[1], next(served, ""))
    return next((int(port) for port in known if port.isdigit()), asked[0])


def plan_reply(
    cluster: Cluster, request: TraceRequest, sender: Endpoint, known: Mapping[str, Endpoint]
) -> TracePlan:
    """Return the plan of a reply to ``sender``; the responder is looked up if it is not ``known``."""
    responder = known.get(request.source) or find_source(cluster, request.source, request.namespace)
    if request.destination not in sender.ips:  # its address was translated
        sender = find_endpoint(cluster, request.destination, request.namespace)
    return plan_between(cluster, check_request(request), responder, sender)


def trace_return_path(
    cluster: Cluster,
    result: TraceResult,
    *,
    cancel: Cancel | None = None,
    known: Mapping[str, Endpoint] = {},
    run: Callable[..., TraceResult] = run_trace,
) -> ReturnPath | None:
    """Trace the reply of a delivered packet; return None where it cannot be judged (see ``may_be_judged``),
    or was traced for each endpoint of a Service.

    ``known`` are endpoints by key, and ``run`` traces it. Raises ClusterError kinds.
    """
    if result.explained.endpoints or result.continued is not None or not has_traceable_reply(result):
        return None
    try:
        request = reply_request(cluster, result, known)
        destination = result.plan.destination
    except UsageError:  # a hairpin, or an unknown receiver
        return None
    try:
        plan = plan_reply(cluster, request, result.plan.source, known or {destination.key: destination})
    except WrongGateway as error:
        result.explained.next_steps = [error.next_step]
        return ReturnPath(result, error.what)
    if request.src_ip and request.src_ip not in plan.source.ips:  # it left the cluster
        return None
    if plan.source.kind == "attachment" and plan.source.switch != result.plan.source.switch:
        return None  # the pod's own routes decide by which NIC it answers
    back = run(cluster, plan, cancel=cancel, connections=result.connections)
    outside = any(port in read_bindings(cluster).networks for _, port, _ in back.explained.trace.passed)
    if back.explained.verdict is Verdict.CONTROLLER and result.plan.source.kind == "address" and outside:
        return None  # the router asks for the MAC address of its next hop outside first
    why = why_reply_is_lost(back, result)
    if not why and result.explained.next_steps and plan.source.kind in ("pod", "vm"):
        ovs = "" if result.datapath is not None else tr("check the OpenFlow path (--ovs), ")
        step = text_for("next.answered", pod=plan.source.key, ovs=ovs)
        result.explained.next_steps[-1] = cluster.options.add_cluster_flags_in(step)
    return ReturnPath(back, why)


def has_traceable_reply(result: TraceResult) -> bool:
    """Return whether the reply can be judged: the packet began a connection and arrived at one port, with the sender's
    own address.

    A translated address is translated back by conntrack, which only a simulated trace has.
    """
    plan = result.plan
    explained = result.explained
    one = explained.verdict is not Verdict.LEFT and len(set(explained.trace.outputs)) == 1
    if not one or not explained.arrives or plan.request.ct:
        return False
    translated = explained.last_packet.get(f"ip{plan.packet.family}.src", "") != plan.packet.ip_src
    return not translated or result.connections is not None


def why_reply_is_lost(back: TraceResult, result: TraceResult) -> str:
    """Return why the reply to a packet does not reach its sender: the end of a sentence; "" when it does."""
    reply = back.whole
    if result.plan.source.lsp in reply.trace.outputs:
        return ""
    if not reply.arrives:
        return reply.cause or reply.reason or reply.headline
    port = ", ".join(dict.fromkeys(reply.trace.outputs))
    family = result.plan.packet.family
    source, target = (reply.last_packet.get(f"ip{family}.{side}", "") for side in ("src", "dst"))
    if target in result.plan.source.ips:
        return tr("it goes to {port}, which also has the address {address}", port=port, address=target)
    return tr("it leaves by {port} with the source address {source}", port=port, source=source)
