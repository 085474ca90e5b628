"""Rules about Services and load balancers."""

from typing import Self

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.services import RULE_PREFIXES, Service, SwitchLBRule
from ko_tui.backend.model.facts.controller import service_ranges
from ko_tui.backend.model.facts.nodes import device_to, in_userspace
from ko_tui.backend.model.facts.ports import known_bindings
from ko_tui.backend.model.facts.services import load_balancer_backends
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import path_finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.names.lookup import ServedPort, service_ports
from ko_tui.backend.model.object_subject import ObjectSubject
from ko_tui.backend.model.rows import northbound_rows
from ko_tui.backend.model.traits import Trait
from ko_tui.backend.model.unread import read_if_available, read_or
from ko_tui.backend.network.services.endpoints import (
    NoEndpointForConnection,
    known_backends,
    lacks_ready_endpoint,
    port_problem,
    ready_endpoints,
    stale_endpoints,
)
from ko_tui.backend.network.services.health_checks import check_monitors
from ko_tui.backend.paths.diagnosis.route_rules import router_with_own_next_hop
from ko_tui.backend.paths.diagnosis.subject_rules import deciding_finding, packet_path
from ko_tui.backend.paths.diagnosis.traced_packet import (
    WORKLOAD_KINDS,
    TracedPacket,
    skips_conntrack,
    translates_destination,
)
from ko_tui.backend.paths.faults import Loss, PossibleLoss
from ko_tui.ovn.addresses import canonical_text, in_networks, split_list
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.packet import PORT_PROTOCOLS, Protocol, host_of, split_port
from ko_tui.ovn.reason import Reason
from ko_tui.texts.i18n import N_, tr


class StaleEndpoint(Loss, frozen=True):
    key = "stale_endpoint"
    title = N_("{end} no longer has this endpoint, but OVN still sends connections to it.")
    advice = N_("Check the kube-ovn-controller log.")
    end: str


def stale_endpoint(trace: TracedPacket, model: Model) -> Fault | None:
    """Report that a load balancer chose an endpoint that the Service no longer has."""
    service = trace.destination
    if service.kind != "service" or not served_port(trace):
        return None
    address = trace.last_address()
    backends = load_balancer_backends(trace.flows.trace)
    chosen = next((backend for backend in backends if host_of(backend) == address), trace.backend)
    is_stale = chosen and stale_endpoints(model.cluster, service.namespace, service.name, [chosen])
    return StaleEndpoint(service.key) if is_stale else None


def failed_health_check(trace: TracedPacket, model: Model) -> Finding | None:
    """Report that OVN's health check has taken out all endpoints of a Service, or has not let a new one in yet."""
    service = trace.destination
    if service.kind != "service" or trace.reason is not Reason.NO_BACKEND:
        return None
    item = model.object(Service, service.title)
    problems = check_monitors(model, ObjectSubject.of(item), item) if item else ()
    return deciding_finding(problems, packet_path(trace, model))


class BalancedForOutside(Fault, frozen=True):
    key = "balanced_outside"
    title = N_("Load balancer {name} on the VPC's router serves {address} only for clients outside the VPC.")
    advice = N_("From pods, connect to its endpoints or to a Service.")
    address: str
    name: str
    packet_effect: Effect


def balanced_for_outside_only(trace: TracedPacket, model: Model) -> Fault | None:
    """Report a pod that connects to a load balancer of its own router, and so gets the reply from the endpoint.

    A router with a gateway port translates back only the replies that leave by that port (ovn-northd(8),
    lr_out_undnat).
    """
    address = trace.packet.ip_dst
    steps = (step for step in trace.flows.stages if step.stage.name == "lr_in_defrag")
    entry = next((step.block for step in steps if address in step.stage.match.split()), None)
    if trace.source.kind not in WORKLOAD_KINDS or entry is None:
        return None
    ports = known_bindings(model).ports
    # A pod of an underlay or of another VPC is outside. Kube-OVN's OVN also balances without a gateway port.
    if f"cr-{entry.inport}" in ports or not any(name.startswith(f"cr-{entry.datapath}-") for name in ports):
        return None
    verdict = Effect.MAY_STOP if _node_may_forward(trace, model) else Effect.STOPS
    vip = (address, str(trace.packet.dst_port))
    for balancer in northbound_rows(model, "Load_Balancer", "name", "vips"):
        if vip in map(split_port, balancer["vips"] or {}):
            return BalancedForOutside(address, balancer["name"], verdict)
    return None


class SwitchVip(Loss, frozen=True):
    key = "switch_vip"
    title = N_(
        "Router {router} translates the packet to {address}, the address of SwitchLBRule {name}. A switch does not "
        "balance packets that come from its router."
    )
    advice = N_("Point the NAT rule at a pod instead.")
    traits = Trait.OUTRANKS_TIE
    router: str
    address: str
    name: str
    owner: ObjectRef


def translated_to_switch_vip(trace: TracedPacket, model: Model) -> Fault | None:
    """Report a packet to which a router gives the address of a SwitchLBRule.

    A switch does not balance the packets that come from a router (ovn-northd(8), ls_in_pre_lb).
    """
    address = trace.last_address()
    router = next((step.datapath for step in trace.flows.stages if translates_destination(step.stage)), "")
    is_at_pod = trace.flows.arrives and not (trace.goes_to_nodes or trace.goes_to_physical_network)
    if not router or is_at_pod or trace.is_reply or address == trace.packet.ip_dst:
        return None
    for rule in read_if_available((), model.objects, SwitchLBRule):
        if address in map(canonical_text, split_list(rule.spec.vip)):
            return SwitchVip(router, address, rule.name, ObjectRef(rule.kind, rule.name))
    return None


def _node_may_forward(trace: TracedPacket, model: Model) -> bool:
    """Return whether the packet reaches a node untranslated, and that node may have a route for it."""
    node = next(iter(trace.outputs), "").partition("node-")[2]
    if not node or any(translates_destination(step.stage) for step in trace.flows.stages):
        return False
    return read_or(None, device_to, model, node, trace.packet.ip_dst) != ""


class UnusedClusterIp(PossibleLoss, frozen=True):
    key = "unused_cluster_ip"
    title = N_("{address} is in the Service range, but no Service with this address was found.")
    advice = N_("A recreated Service gets a new address. Compare with kubectl get services -A")
    address: str


def unused_cluster_ip(trace: TracedPacket, model: Model) -> Fault | None:
    """Report a packet that reaches a node for an address in the Service range, if no Service is known to have it."""
    address = trace.packet.ip_dst
    if trace.destination.kind != "address" or not trace.goes_to_nodes or trace.last_address() != address:
        return None
    return UnusedClusterIp(address) if in_networks(address, service_ranges(model.cluster)) else None


class PortNotServed(Loss, frozen=True):
    key = "not_served"
    title = N_("{end} has no port {port}. Its ports: {ports}.")
    not_in_facts = ("meant",)
    end: str
    port: str
    ports: str
    meant: ServedPort | None  # the one whose targetPort was dialled

    @property
    def advice(self) -> str:
        text = N_("{target} is the targetPort of its pods. Connect to port {port} of the Service.")
        return tr(text, target=self.meant.target, port=self.meant.number) if self.meant else ""


def port_not_served(trace: TracedPacket, model: Model) -> Fault | None:
    """Report a connection to a port that the Service does not have."""
    packet = trace.packet
    if not trace.needs_load_balancer or packet.protocol not in PORT_PROTOCOLS:
        return None
    # Conntrack translates the second packet, so that passes no load balancer.
    is_translated = trace.last_address() not in ("", packet.ip_dst)
    if served_port(trace) or is_translated or load_balancer_backends(trace.flows.trace):
        return None
    dialled = (packet.protocol, str(packet.dst_port))
    meant = next(
        (port for port in service_ports(trace.destination) if (port.protocol, port.target) == dialled), None
    )
    return PortNotServed(trace.destination.key, " ".join(dialled), _ports(trace), meant)


def without_endpoints(trace: TracedPacket, model: Model) -> Finding | None:
    """Report a Service that is in no load balancer because it has no ready endpoint.

    kube-ovn-controller removes the address of such a Service (pkg/controller/endpoint_slice.go, v1.16.2).
    """
    service = trace.destination
    is_untranslated = trace.misses_load_balancer and trace.last_address() == trace.packet.ip_dst
    port = served_port(trace) if is_untranslated and not trace.proxied else None
    if port is None or not lacks_ready_endpoint(model.cluster, service, port.name, trace.packet.family):
        return None
    return no_endpoint_finding(service, trace, model)


def has_other_endpoints(trace: TracedPacket, model: Model) -> bool:
    """Return whether a Service has other ready endpoints than the load balancer on the path."""
    backends = load_balancer_backends(trace.flows.trace)
    port = served_port(trace)
    if not backends or port is None:
        return False
    ready = ready_endpoints(model.cluster, trace.destination, port.name, trace.packet.family)
    return {host_of(endpoint.address) for endpoint in ready} != set(map(host_of, backends))


def no_endpoint_finding(service: Endpoint, trace: TracedPacket, model: Model) -> Finding:
    """Return the verdict on a connection to a port of a Service without a ready endpoint."""
    subject = ObjectSubject.named(Service, service.title)
    problem = None
    if item := read_or(None, model.object, Service, service.title):
        wanted = (trace.packet.protocol.upper(), trace.packet.dst_port)
        port = next((port for port in item.ports if (port.protocol, port.port) == wanted), None)
        problem = port_problem(subject, item, port, known_backends(model.cluster, service)) if port else None
    return path_finding(problem or NoEndpointForConnection(subject), Effect.STOPS, "")


class StatelessAcl(Loss, frozen=True):
    key = "stateless"
    title = N_(
        "An allow-stateless ACL of {switch} makes the packet skip the load balancers, which serve {end} ({address})."
    )
    end: str
    address: str
    switch: str


class _Untranslated(Fault, frozen=True):
    title = N_("No load balancer of subnet {switch} (VPC {vpc}) serves {end} ({address}).")
    end: str
    address: str
    vpc: str
    switch: str
    packet_effect: Effect | None

    @classmethod
    def of(cls, trace: TracedPacket, effect: Effect | None) -> Self:
        return cls(trace.destination.key, trace.packet.ip_dst, trace.source.vpc, trace.source.switch, effect)


class NotBalanced(_Untranslated, frozen=True):
    key = "not_balanced"


class ClusterIpAtPod(_Untranslated, frozen=True):
    key = "cluster_ip_at_pod"


def no_load_balancer(trace: TracedPacket, model: Model) -> Fault | None:
    """Report a connection to a Service that no load balancer translates, and that no node can translate either."""
    if not trace.stays_untranslated:
        return None
    if any(skips_conntrack(stage) for _, stage in trace.flows.trace.stages()):
        return StatelessAcl(trace.destination.key, trace.packet.ip_dst, trace.source.switch)
    has_no_route = trace.reason is Reason.RESOLVE and router_with_own_next_hop(trace, model)
    is_lost = trace.goes_to_physical_network or trace.flows.effect is Effect.STOPS or has_no_route
    if is_lost or (trace.goes_to_nodes and _is_rule_vip(trace, model)):
        return NotBalanced.of(trace, Effect.STOPS)
    return _cluster_ip_at_next_hop(trace)


def _is_rule_vip(trace: TracedPacket, model: Model) -> bool:
    """Return whether the destination is that of a SwitchLBRule or RouterLBRule, which kube-proxy does not serve."""
    is_of_rule = trace.destination.name.startswith(RULE_PREFIXES)
    service = model.object(Service, trace.destination.title) if is_of_rule else None
    return bool(service and service.rule_vips)


def _cluster_ip_at_next_hop(trace: TracedPacket) -> Fault | None:
    """Report a cluster IP that a route sends to a pod. It is lost in its sender, or a gateway without a rule."""
    is_at_pod = trace.flows.arrives and not trace.goes_to_nodes
    if not is_at_pod or trace.last_address() not in trace.destination.ips:
        return None
    gateway = trace.observed.gateway
    if gateway is None and trace.source.lsp not in trace.outputs:
        return ClusterIpAtPod.of(trace, Effect.MAY_STOP)
    may_translate = gateway and (gateway.dnat or not gateway.is_known)
    return None if may_translate else NotBalanced.of(trace, Effect.STOPS)


def left_to_kube_proxy(trace: TracedPacket, model: Model) -> Fault | None:
    """Report a connection to a Service that OVN passes on untranslated. A node may still translate it."""
    return NotBalanced.of(trace, _left_if_handed_over(trace)) if trace.stays_untranslated else None


class ServicePing(Fault, frozen=True):
    key = "service_ping"
    title = N_(
        "Services do not reply to ping: no load balancer handles ICMP packets to {end}. Trace one of its ports: {port}."
    )
    end: str
    port: str
    packet_effect: Effect | None


def ping(trace: TracedPacket, model: Model) -> Fault | None:
    """Report that a Service does not reply to ping."""
    if (
        not trace.is_service_request
        or trace.source.kind == "node"
        or trace.packet.protocol is not Protocol.ICMP
    ):
        return None
    verdict = Effect.MAY_STOP if _left_if_handed_over(trace) else None  # only a node with IPVS replies
    return ServicePing(trace.destination.key, _ports(trace) or "tcp 80", verdict)


class KnownConnection(Fault, frozen=True):
    key = "known_connection"
    title = N_(
        "The trace cannot see how an existing connection to {end} was translated on the node, so the packet stays "
        "untranslated here. Trace a new connection (without --ct)."
    )
    end: str


def known_connection(trace: TracedPacket, model: Model) -> Fault | None:
    """Note that a trace cannot show how an existing connection to a Service is translated."""
    if not trace.is_service_request or trace.source.kind == "node" or trace.is_new_connection:
        return None
    return None if trace.packet.protocol is Protocol.ICMP else KnownConnection(trace.destination.key)


class RequestedBackend(Fault, frozen=True):
    key = "backend"
    title = N_("Traced to endpoint {backend}, as requested.")
    backend: str


def requested_backend(trace: TracedPacket, model: Model) -> Fault | None:
    """Note that the packet went to the requested endpoint without passing the load balancer."""
    return RequestedBackend(trace.backend) if trace.backend and trace.misses_load_balancer else None


class FirstConnectionLost(Fault, frozen=True):
    key = "first_connection"
    title = N_(
        "Session affinity: with a userspace datapath, the first connection of each client times out. The next one "
        "works."
    )
    advice = N_("Connect again, or set sessionAffinity: None on the Service.")
    packet_effect = Effect.STOPS_SOME


def session_affinity(trace: TracedPacket, model: Model) -> Fault | Finding | None:
    """Report the endpoint that session affinity keeps a client on, or that its first connection is lost.

    The first packet selects an endpoint and is dropped. A userspace datapath drops its retransmissions too.
    """
    if trace.observed.affinity or not trace.flows.arrives:
        return trace.observed.affinity if trace.flows.arrives else None
    actions = trace.flows.trace.actions
    has_affinity = trace.observed.is_affinity_repeat or any("commit_lb_aff(" in action for action in actions)
    return FirstConnectionLost() if has_affinity and in_userspace(model, trace.source.node) else None


def served_port(trace: TracedPacket) -> ServedPort | None:
    """Return the port of the Service that a packet is for."""
    wanted = (trace.packet.protocol, trace.packet.dst_port)
    return next(
        (port for port in service_ports(trace.destination) if (port.protocol, port.number) == wanted), None
    )


def _ports(trace: TracedPacket) -> str:
    return ", ".join(f"{port.protocol} {port.number}" for port in service_ports(trace.destination))


def _left_if_handed_over(trace: TracedPacket) -> Effect | None:
    return Effect.LEAVES if trace.goes_to_nodes or trace.goes_to_physical_network else None
