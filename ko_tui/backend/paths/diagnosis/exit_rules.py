"""Rules for packets that OVN hands to a node or a physical network."""

from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import NODE_PORT
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.model.facts.nat import router_translations
from ko_tui.backend.model.facts.ports import known_bindings, known_receiver
from ko_tui.backend.model.facts.static_routes import NODE_PRIORITY
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.paths.diagnosis.deciding_route import diversion, rerouting_policy
from ko_tui.backend.paths.diagnosis.endpoint_rules import is_on_physical_network, misses_destination
from ko_tui.backend.paths.diagnosis.node_rules import too_many_recirculations
from ko_tui.backend.paths.diagnosis.subject_rules import end_finding
from ko_tui.backend.paths.diagnosis.traced_packet import WORKLOAD_KINDS, TracedPacket
from ko_tui.backend.paths.faults import AtPlace, Exit, PossibleLoss
from ko_tui.ovn.addresses import in_networks
from ko_tui.ovn.effects import Effect
from ko_tui.texts.i18n import N_, join, tr
lazy from ko_tui.backend.network.gateways.routes import LogicalRouter


def no_gateway_node(trace: TracedPacket, model: Model) -> Finding | None:
    """Report a problem of the external router port by which the packet leaves without a gateway node."""
    router, port = _external_router_port(trace, model)
    if not port or f"cr-{port}" in known_bindings(model).ports:
        return None
    return end_finding(trace, model, [LogicalRouter(router, "")], untranslated=(port, trace.packet.ip_src))


class ReroutedOut(Exit, frozen=True):
    key = "rerouted_out"
    title = N_(
        "Policy route {priority} on {router} diverts in-cluster traffic to the physical network. It matches {match}."
    )
    advice = N_(
        "Exclude pod and node addresses from the match of that route. List the routes: ko-tui nbctl lr-policy-list "
        "{router}"
    )
    router: str
    priority: int | None
    match: str


def diverted_from_node(trace: TracedPacket, model: Model) -> Fault | None:
    """Report a policy route that outranks Kube-OVN's own route to a node, and leads to a physical network."""
    if (
        not trace.goes_to_physical_network
        or trace.source.lsp in trace.outputs
        or _stays_on_underlay(trace, model)
    ):
        return None
    router, port = _external_router_port(trace, model)
    policy = rerouting_policy(trace, router) if port else None
    if policy is None or (policy.priority or 0) <= NODE_PRIORITY or router != model.flags.cluster_router:
        return None
    receiver = known_receiver(model, trace.destination, trace.last_address())
    if receiver.kind != "node" and not receiver.host_network:
        return None
    return ReroutedOut(router, policy.priority, policy.match)


def overlong_detour(trace: TracedPacket, model: Model) -> Finding | None:
    """Explain too many recirculations by the policy route that causes them."""
    detour = diverted_from_node(trace, model)
    loss = detour and too_many_recirculations(trace, model)
    if not (detour and loss):
        return None
    return replace(Finding.of(detour), title=join(" ", (detour.text("title"), loss.text("title"))))


class RoutedOut(Exit, frozen=True):
    key = "routed_out"
    title = N_(
        "A route on {router} sends it to the physical network, although {address} is inside the cluster."
    )
    advice = N_(
        "Add a more specific route to {address}, or narrow that route (spec.staticRoutes of the Vpc). "
        "List the routes: ko-tui nbctl lr-route-list {router}"
    )
    router: str
    address: str


class UnusedNat(Exit, frozen=True):
    key = "unused_nat"
    title = N_(
        "The packet leaves OVN for {address} with the pod's own address: router {router} does not apply its NAT rule "
        "{logical} → {external} at port {port}."
    )
    advice = N_("Compare the rule with the networks of that port: ko-tui nbctl show {router}")
    router: str
    address: str
    logical: str
    external: str
    port: str


class NoRouterSnat(Exit, frozen=True):
    key = "own_address"
    title = N_(
        "The packet leaves OVN for {address} with the pod's own address: router {router} has no SNAT rule for it."
    )
    advice = N_(
        "Add an SNAT rule, or a route to the pod outside the cluster. List the rules: ko-tui nbctl lr-nat-list {router}"
    )
    router: str
    address: str
    port: str


def leaves_untranslated(trace: TracedPacket, model: Model) -> Fault | None:
    """Report a packet that a router sends to a physical network with the pod's own source address."""
    if not trace.outputs or not all(port in known_bindings(model).networks for port in trace.outputs):
        return None
    packet = trace.packet
    keeps_address = trace.last_address("src") == packet.ip_src and packet.ip_src in trace.source.ips
    router, port = _external_router_port(trace, model)
    if not port or not keeps_address or trace.source.lsp in trace.outputs:
        return None
    policy = rerouting_policy(trace, router)
    is_for_cluster = trace.destination.kind in ("node", *WORKLOAD_KINDS) and not (
        trace.is_to_node and _stays_on_underlay(trace, model)
    )
    if policy is not None and is_for_cluster:
        return ReroutedOut(router, policy.priority, policy.match)
    if trace.is_reply and is_for_cluster:
        return RoutedOut(router, packet.ip_dst)
    return None if _stays_on_underlay(trace, model) else _without_snat(trace, model, router, port)


def _stays_on_underlay(trace: TracedPacket, model: Model) -> bool:
    """Return whether an underlay pod's packet leaves by its own network, where its address is routed."""
    return known_bindings(model).localnet_of(trace.source.lsp) in trace.outputs


def _without_snat(trace: TracedPacket, model: Model, router: str, port: str) -> Fault:
    """Return that a router has no NAT rule for the source of a packet, or does not apply the one that it has."""
    packet = trace.packet
    for rule in router_translations(model).get(router, ()):
        if in_networks(packet.ip_src, rule.logical):
            return UnusedNat(router, packet.ip_dst, rule.logical, rule.external, port)
    return NoRouterSnat(router, packet.ip_dst, port)


def _external_router_port(trace: TracedPacket, model: Model) -> tuple[str, str]:
    """Return the last router on the path and its output port, if that is on a physical network; otherwise two ""."""
    egress = (step.block for step in reversed(trace.flows.stages) if step.stage.name.startswith("lr_out"))
    block = next(egress, None)
    if block is None:
        return "", ""
    port = block.outport.removeprefix("cr-")
    return (block.datapath, port) if known_bindings(model).localnet_of(port) else ("", "")


class BehindNodes(PossibleLoss, frozen=True):
    key = "behind_nodes"
    title = N_(
        "The packet leaves OVN for {address} in overlay subnet {subnet}. It arrives only if the physical network "
        "routes {network} to a node, which was not checked."
    )
    advice = N_(
        "Check that the physical gateway has that route. If not, add it, or set u2oInterconnection: true in "
        "subnet {switch}."
    )
    switch: str
    address: str
    subnet: str
    network: str


def hidden_behind_nodes(trace: TracedPacket, model: Model) -> Fault | None:
    """Report a packet that leaves to a physical network for an overlay pod. The routes there cannot be read."""
    source = trace.source
    if not trace.goes_to_physical_network or trace.destination.vpc not in ("", source.vpc):
        return None
    address = trace.last_address()
    for subnet in model.objects(Subnet):
        if subnet.vpc == source.vpc and _is_hidden(subnet) and in_networks(address, subnet.spec.cidr_block):
            network = next(cidr for cidr in subnet.cidrs if in_networks(address, cidr))
            return BehindNodes(source.switch, address, subnet.name, network)
    return None


def _is_hidden(subnet: Subnet) -> bool:
    """Return whether routers outside often have no route to a subnet: it is a masqueraded overlay without BGP."""
    return subnet.spec.nat_outgoing and not subnet.spec.vlan and not subnet.ovn_annotation("bgp")


class LeavesOvn(Exit, AtPlace, frozen=True):
    key = "leaves"
    title = N_("The packet leaves OVN at {place} for {address}.")
    address: str
    port: str


class _LeavesBySetting(LeavesOvn, frozen=True):
    not_in_facts = ("setting",)
    setting: str
    nat_outgoing: bool


class LeavesWithSnat(_LeavesBySetting, frozen=True):
    title = N_("The packet leaves through {place} for {address}, with SNAT: {setting}.")


class LeavesWithoutSnat(_LeavesBySetting, frozen=True):
    title = N_("The packet leaves through {place} for {address}, without SNAT: {setting}.")


class LeavesByNode(Exit, frozen=True):
    key = "leaves_by_node"
    title = N_(
        "The packet leaves OVN for {end} ({address}): router {vpc} hands it to the node. That is normal for an "
        "underlay subnet without u2oInterconnection."
    )
    end: str
    address: str
    vpc: str


class LeavesByUnderlay(Exit, frozen=True):
    key = "leaves_underlay"
    title = N_(
        "The packet leaves OVN for {end} ({address}): subnet {switch} hands it to the physical network, whose "
        "gateway must route it there."
    )
    end: str
    address: str
    switch: str


def leaves_ovn(trace: TracedPacket, model: Model) -> Fault | None:
    """Report a packet that OVN hands to a node or a physical network, to be routed further."""
    if not trace.goes_to_nodes and not trace.goes_to_physical_network:
        return None
    if trace.needs_load_balancer:
        return _service_request_leaves(trace)
    way = _direct_request_leaves(trace, model) if misses_destination(trace) else None
    if not isinstance(way, LeavesOvn) or not read_or(False, is_up_to_nat_outgoing, trace, model):
        return way
    subnet = read_or(None, model.object, Subnet, trace.source.switch)
    if subnet is None:
        return way
    nat_outgoing, rule = subnet.nat_outgoing_for(trace.packet.ip_src, trace.packet.ip_dst)
    setting = (
        N_("subnet {subnet} has natOutgoing") if nat_outgoing else N_("subnet {subnet} has no natOutgoing")
    )
    setting = N_("rule {rule} of natOutgoingPolicyRules in subnet {subnet}") if rule else setting
    variant = LeavesWithSnat if nat_outgoing else LeavesWithoutSnat
    return variant(way.place, way.address, way.port, tr(setting, subnet=subnet.name, rule=rule), nat_outgoing)


def is_up_to_nat_outgoing(trace: TracedPacket, model: Model) -> bool:
    """Return whether a node gets a pod's request, with the pod's own address, for an address outside of all subnets.

    Raises UnreadError.
    """
    source = trace.source
    if not trace.goes_to_nodes or trace.is_reply or trace.is_to_node or source.kind not in WORKLOAD_KINDS:
        return False
    if (trace.last_address("src") or trace.packet.ip_src) not in source.ips:
        return False
    return not any(
        in_networks(trace.packet.ip_dst, subnet.spec.cidr_block) for subnet in model.objects(Subnet)
    )


def has_nat_outgoing(model: Model, name: str, source: str, destination: str) -> bool | None:
    """Return whether nodes masquerade a packet from a subnet; None if that cannot be read."""
    subnet = read_or(None, model.object, Subnet, name)
    return subnet.nat_outgoing_for(source, destination)[0] if subnet else None


def _service_request_leaves(trace: TracedPacket) -> Fault | None:
    if trace.is_load_balanced:
        return _leaves_for_address(trace)
    if trace.goes_to_physical_network and trace.stays_on_switch:
        return _leaves_by_underlay(trace)
    return None


def _direct_request_leaves(trace: TracedPacket, model: Model) -> Fault | None:
    destination = trace.destination
    if destination.kind in WORKLOAD_KINDS and destination.lsp:
        return _leaves_by_node(trace, model) if trace.goes_to_nodes else _leaves_by_underlay(trace)
    if trace.is_to_node and f"node-{destination.node}" in trace.outputs:
        return None
    if trace.is_to_node and trace.goes_to_physical_network:
        return _leaves_by_underlay(trace)
    return _leaves_for_address(trace)


def _leaves_by_node(trace: TracedPacket, model: Model) -> Fault | None:
    end = trace.destination
    subnet = read_or(None, model.object, Subnet, end.switch)
    if not is_on_physical_network(trace, model, end) or (
        subnet and subnet.is_routed and end.vpc == trace.source.vpc
    ):
        return diversion(trace, model, end, trace.outputs[0], Effect.LEAVES) or _leaves_for_address(trace)
    return LeavesByNode(end.display_key, trace.packet.ip_dst, trace.source.vpc)


def _leaves_by_underlay(trace: TracedPacket) -> Fault:
    return LeavesByUnderlay(
        trace.destination.display_key, trace.packet.ip_dst, trace.flows.stages[-1].datapath
    )


def _leaves_for_address(trace: TracedPacket) -> Fault | None:
    if trace.goes_to_nodes and trace.is_for_node_itself:
        return None
    address = trace.last_address() or trace.packet.ip_dst
    port = trace.outputs[0]
    place = tr("node {name}", name=port.removeprefix(NODE_PORT)) if trace.goes_to_nodes else port
    return LeavesOvn(place, address, port)
