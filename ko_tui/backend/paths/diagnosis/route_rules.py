"""Rules about routing in OVN's routers."""

from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import NODE_PORT, Endpoint
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.model.facts.pods import virtual_holder
from ko_tui.backend.model.facts.ports import known_bindings
from ko_tui.backend.model.facts.static_routes import ignored_routes
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.packet_findings import verdict_finding
from ko_tui.backend.model.rows import address_set
from ko_tui.backend.model.unread import read_if_available, read_or
from ko_tui.backend.paths.diagnosis.deciding_route import ROUTE_PREFIX, diversion, rerouting_policy
from ko_tui.backend.paths.diagnosis.endpoint_rules import (
    is_on_physical_network,
    misses_destination,
    other_port,
    other_vpc,
)
from ko_tui.backend.paths.diagnosis.exit_rules import is_up_to_nat_outgoing, leaves_ovn
from ko_tui.backend.paths.diagnosis.kernel_rules import may_leave_by_other_nic
from ko_tui.backend.paths.diagnosis.second_address import (
    SECOND_ADDRESS,
    describe_port_security,
    may_be_second_address,
)
from ko_tui.backend.paths.diagnosis.subject_rules import end_finding
from ko_tui.backend.paths.diagnosis.traced_packet import WORKLOAD_KINDS, TracedPacket
from ko_tui.backend.paths.diagnosis.unused_rows import invalid_reroute, unused_policy, unused_route
from ko_tui.ovn.addresses import in_networks
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.reason import Reason
from ko_tui.ovn.row_names import gateway_group
from ko_tui.texts.catalog import text_for
from ko_tui.texts.i18n import join, tr
lazy from ko_tui.backend.network.gateways.learned_routes import competing_routes
lazy from ko_tui.backend.network.gateways.routes import LogicalRouter
lazy from ko_tui.backend.network.gateways.subnet_gateways import SubnetGateway
lazy from ko_tui.backend.paths.diagnosis.intended_hops import with_intended_owner


def unequal_next_hops(trace: TracedPacket, model: Model) -> Finding | None:
    """Report an ECMP route by which the packet arrives through some next hops, but not through all."""
    return trace.observed.ecmp


def no_router(trace: TracedPacket, model: Model) -> Finding | None:
    """Report a switch of the sender or the receiver that has neither a router nor a physical network."""
    stage = trace.outcome.stage if trace.outcome is not None else None
    if stage is not None and stage.name == "ls_in_l2_unknown":
        endpoint = trace.source
    elif trace.reason is Reason.RESOLVE:
        endpoint = trace.destination
    else:
        return None
    if in_networks(trace.packet.ip_dst, trace.source.cidr) or not _is_isolated(endpoint.lsp, model):
        return None
    return verdict_finding(
        "no_router",
        Effect.STOPS,
        tr(
            "Subnet {switch} has no port to its router: its pods reach only each other.",
            switch=endpoint.switch,
        ),
        tr(
            "kube-ovn-controller creates that port. Check its log, and the subnet: kubectl describe subnet "
            "{switch}",
            switch=endpoint.switch,
        ),
    )


def _is_isolated(port_name: str, model: Model) -> bool:
    """Return whether the switch of a port has no localnet port and no port with a peer."""
    bindings = known_bindings(model)
    port = bindings.ports.get(port_name)
    if port is None or bindings.localnet_of(port_name):
        return False
    return not any(other.datapath == port.datapath and other.peer for other in bindings.ports.values())


def next_hop_without_port(trace: TracedPacket, model: Model) -> Finding | None:
    """Report a next hop that no port has, on a switch where nothing else could reply."""
    hop = trace.unresolved_hop
    if not hop or trace.last_stage is None or trace.last_stage.block is None:
        return None
    port = known_bindings(model).dead_end_port(trace.last_stage.block.inport, hop)
    if not port:
        return None
    loss = _unowned_hop(hop, port)
    if hop == trace.last_hop:  # otherwise it is the destination itself
        loss = read_or(loss, with_intended_owner, model, loss, trace.last_stage.datapath, hop)
        may_exist = not loss.cause and _has_pods(model, port)
    else:
        is_from_proxy = trace.source.kind == "node" and not trace.is_reply and hop != trace.requested
        is_from_nat = any(
            action.startswith("ct_dnat") and f"({hop})" in action for action in trace.flows.trace.actions
        )
        may_exist = (
            not is_from_proxy
            and _has_pods(model, port)
            and (is_from_nat or may_be_second_address(model.cluster, trace.destination, hop))
        )
    if may_exist:
        secured = read_or(
            "", describe_port_security, model.cluster, known_bindings(model).ports[port].peer, hop
        )
        title = join(" ", filter(None, (loss.title, tr(SECOND_ADDRESS), secured)))
        return replace(loss, verdict=Effect.MAY_STOP, title=title)
    return loss


def next_hop_is_gone(trace: TracedPacket, model: Model) -> Finding | None:
    """Report a next hop that no port has, although its router still has a MAC address for it."""
    route = trace.last_route
    end = trace.last_stage
    if (
        route is None
        or end is None
        or end.stage.name != "ls_in_l2_unknown"
        or trace.flows.effect is not Effect.STOPS
    ):
        return None
    if known_bindings(model).owners(f"{end.datapath}-{route.datapath}", trace.last_hop):
        return None
    port = f"{route.datapath}-{end.datapath}"
    loss = _unowned_hop(trace.last_hop, port)
    return read_or(loss, with_intended_owner, model, loss, route.datapath, trace.last_hop)


def _unowned_hop(hop: str, port: str) -> Finding:
    title = tr("No port has {target}, the next hop behind router port {port}.", target=hop, port=port)
    return verdict_finding(
        "unowned_address", Effect.STOPS, title, text_for("next.unowned_address", target=hop)
    )


def _has_pods(model: Model, router_port: str) -> bool:
    """Return whether pods or VMs are behind a router port."""
    ports = known_bindings(model).ports
    switch = ports[ports[router_port].peer].datapath
    return any(
        port.datapath == switch and not (port.type or port.name.startswith(NODE_PORT))
        for port in ports.values()
    )


def subnet_gateway_problem(trace: TracedPacket, model: Model) -> Finding | None:
    """Report a problem of the gateway of the sender's subnet, for a packet that needs it to leave the cluster."""
    router = _looping_router(trace, model)
    is_leaving = leaves_ovn(trace, model) and read_if_available(False, is_up_to_nat_outgoing, trace, model)
    if not is_leaving and (not router or rerouting_policy(trace, router)):
        return None
    return end_finding(trace, model, [SubnetGateway.named(Subnet, trace.source.switch)])


def returns_to_router(trace: TracedPacket, model: Model) -> Finding | None:
    """Report a route to a NAT address of its own router, which has the MAC address for that."""
    return router_problem(trace, model) if trace.reason is Reason.LOOPBACK else None


def router_problem(trace: TracedPacket, model: Model) -> Finding | None:
    """Report a problem of the route or policy that sends the packet to its own router, or of one that it misses."""
    router = _looping_router(trace, model)
    if trace.reason is Reason.LOOPBACK and trace.last_route:
        router = trace.last_route.datapath
    if not router:
        return None
    subjects = [LogicalRouter(router, "")]
    if policy := rerouting_policy(trace, router):
        return end_finding(trace, model, subjects, reroute=(policy.priority, policy.match))
    packet = trace.packet
    missed = ignored_routes(model.cluster, trace.flows.stages, src=packet.ip_src, dst=packet.ip_dst)
    return end_finding(trace, model, subjects, next_hops={trace.last_hop, *(route.hop for route in missed)})


def learned_route(trace: TracedPacket, model: Model) -> Finding | None:
    """Report a route from another zone that takes a packet for a local subnet, or that a node may use for it."""
    if trace.flows.effect is Effect.STOPS or not known_bindings(model).has_other_zone:
        return None
    for step in trace.flows.stages:
        prefix = ROUTE_PREFIX.search(step.stage.match)
        if (
            step.stage.name != "lr_in_ip_routing"
            or not prefix
            or prefix[1] != "dst"
            or rerouting_policy(trace, step.datapath)
        ):
            continue
        route = prefix[2], trace.last_address()
        subjects = [LogicalRouter(step.datapath, "")]
        if competing_routes(model) and (finding := end_finding(trace, model, subjects, route=route)):
            return finding
    return None


def diverted_request(trace: TracedPacket, model: Model) -> Finding | None:
    """Report the route by which a request misses a pod of its own VPC, or of a connected one."""
    if not misses_destination(trace) or other_vpc(trace, model):
        return None
    # A node sends a packet for the default VPC back into OVN.
    ends_at_node = trace.goes_to_nodes and trace.destination.vpc not in ("", model.flags.cluster_router)
    return (
        diverting_route(trace, model, trace.destination) if ends_at_node or other_port(trace, model) else None
    )


def diverting_route(trace: TracedPacket, model: Model, end: Endpoint) -> Finding | None:
    """Return the route or policy whose next hop is a node or another pod than ``end``, which the packet is for."""
    port = next(iter(trace.outputs), trace.egress_port if trace.reason is Reason.PORT_SECURITY else "")
    if end.lsp in ("", port) or trace.last_address() not in end.ips:
        return None
    if trace.goes_to_nodes:
        is_diverted = end.kind in WORKLOAD_KINDS and not is_on_physical_network(trace, model, end)
    else:
        is_diverted = port in known_bindings(model).owners(port, trace.last_hop)
    return diversion(trace, model, end, port, Effect.STOPS) if is_diverted else None


def invalid_policy(trace: TracedPacket, model: Model) -> Finding | None:
    """Report a packet that ends at its own router because OVN cannot parse the policy that reroutes it."""
    router = _looping_router(trace, model)
    return invalid_reroute(trace, model, router) if router else None


def _looping_router(trace: TracedPacket, model: Model) -> str:
    if trace.reason is not Reason.RESOLVE or not trace.is_ordinary_request or may_leave_by_other_nic(trace):
        return ""
    return router_with_own_next_hop(trace, model)


def no_route_in_vpc(trace: TracedPacket, model: Model) -> Finding | None:
    """Report a packet for which a custom VPC has no route but the fallback."""
    router = _looping_router(trace, model)
    if not router or not takes_fallback_route(trace, model):
        return None
    values = {"router": router, "address": trace.last_address()}
    if why := unused_route(trace, model):
        title = tr("Vpc {router} has no usable route to {address}. {why}", why=why, **values)
    else:
        title = tr("Vpc {router} has no route to {address}.", **values)
    return verdict_finding("no_route", Effect.STOPS, title)


def takes_fallback_route(trace: TracedPacket, model: Model) -> bool:
    """Return whether the packet ends at the source route that leads each subnet of a custom VPC to its own gateway."""
    router = router_with_own_next_hop(trace, model) if trace.unresolved_hop else ""
    if router in ("", model.flags.cluster_router) or rerouting_policy(trace, router):
        return False
    routes = [step.stage for step in trace.flows.stages if step.stage.name == "lr_in_ip_routing"]
    return bool(routes) and any(
        f".src == {cidr}" in routes[-1].match for cidr in trace.source.cidr.split(",")
    )


def router_is_next_hop(trace: TracedPacket, model: Model) -> Finding | None:
    """Report a next hop that is an address of the router itself."""
    router = _looping_router(trace, model)
    if not router:
        return None
    hop = trace.unresolved_hop
    title = tr(
        "Next hop {ip} is an address of router {router} itself, so the packet is lost.", ip=hop, router=router
    )
    advice = text_for("next.own_hop", ip=hop, target=trace.packet.ip_dst, router=router)
    return verdict_finding("own_hop", Effect.STOPS, title, advice)


def missing_node_policy(trace: TracedPacket, model: Model) -> Finding | None:
    """Explain why a packet takes a route that leads to its own router.

    Kube-OVN's default VPC has such a default route. Policies are meant to send the pods of each node's port group
    to that node instead, so the finding names what is missing for this pod.
    """
    router = _looping_router(trace, model)
    if not router:
        return None
    source = trace.source
    packet = trace.packet
    group = gateway_group(source.switch, source.node)
    name = f"{group}_ip{packet.family}"
    uses_group = not _matches_policy(trace, router) and not _is_centralized(model, source.switch)
    members = address_set(model, name) if uses_group else None
    if members is None:
        return None
    is_member = packet.ip_src in members
    if why := unused_policy(model, router, f"${name}" if is_member else packet.ip_src):
        return verdict_finding("unused_policy", Effect.STOPS, why, tr("See ko-tui status."))
    return _no_node_policy(source, router) if is_member else _why_not_in_group(trace, model, router, group)


def _is_centralized(model: Model, name: str) -> bool:
    subnet = read_if_available(None, model.object, Subnet, name)
    return subnet is not None and subnet.spec.gateway_type == "centralized"


def _no_node_policy(source: Endpoint, router: str) -> Finding:
    return verdict_finding(
        "no_node_policy",
        Effect.STOPS,
        tr(
            "Router {router} has no policy that sends packets of {end} to {node}.",
            router=router,
            end=source.key,
            node=source.node,
        ),
        tr(
            "kube-ovn-controller creates this policy: check its log. List them: ko-tui nbctl "
            "lr-policy-list {router}",
            router=router,
        ),
    )


def _matches_policy(trace: TracedPacket, router: str) -> bool:
    """Return whether a policy decides the way of a packet, so that the one for its node does not matter."""
    stages = (step.stage for step in trace.flows.stages if step.datapath == router)
    return any(stage.name == "lr_in_policy" and stage.priority for stage in stages)


def _why_not_in_group(trace: TracedPacket, model: Model, router: str, group: str) -> Finding:
    """Return why the source address of a packet is not in the port group of its node."""
    source = trace.source
    address = trace.packet.ip_src
    if address not in source.ips:
        return verdict_finding(
            "vip_not_in_group",
            Effect.STOPS,
            tr(
                "No policy of router {router} sends packets from {address} to {node}: port group {group} has only"
                " the pods' own addresses.",
                router=router,
                address=address,
                node=source.node,
                group=group,
            ),
            tr(
                "Send from the pod's own address, or set gatewayType: centralized on the subnet, which needs no "
                "policy for each node."
            ),
        )
    if _has_own_gateway(model, source):
        return verdict_finding(
            "no_pod_policy",
            Effect.STOPS,
            tr(
                "{end} has an EIP, SNAT or its own gateway, but router {router} has no active policy for it.",
                end=source.key,
                router=router,
            ),
            tr(
                "Check that the router has a port to the pod's gateway, and a policy for {address}: ko-tui "
                "nbctl show {router}; ko-tui nbctl lr-policy-list {router}",
                router=router,
                address=address,
            ),
        )
    return verdict_finding(
        "not_in_group",
        Effect.STOPS,
        tr(
            "The address of {end} is missing from port group {group}, so no policy of router {router} sends its "
            "packets to {node}.",
            end=source.key,
            group=group,
            router=router,
            node=source.node,
        ),
        tr(
            "kube-ovn-controller writes the port group. Read its log: kubectl logs -n {namespace} -l "
            "app=kube-ovn-controller --tail=200",
            namespace=model.namespace,
        ),
    )


def _has_own_gateway(model: Model, nic: Endpoint) -> bool:
    """Return whether a pod asks for an EIP, SNAT or a gateway. It then needs no policy of its node."""
    pod = model.object(Pod, nic.pod_key)
    names = ("north_gateway",) if model.flags.enable_eip_snat is False else ("north_gateway", "eip", "snat")
    return pod is not None and any(map(pod.ovn_annotation, names))


def router_with_own_next_hop(trace: TracedPacket, model: Model) -> str:
    """Return the router where the packet waits if the next hop is an address of that router; otherwise ""."""
    stage = trace.last_stage
    if stage is None or stage.block is None:
        return ""
    bindings = known_bindings(model)
    router_port = bindings.ports.get(stage.block.inport)
    owners = {
        bindings.ports[name].datapath for name in bindings.routed(trace.source.lsp, trace.unresolved_hop)
    }
    return stage.datapath if router_port is not None and router_port.datapath in owners else ""


def unclaimed_virtual_address(trace: TracedPacket, model: Model) -> Finding | None:
    """Report a virtual address that none of its parent ports has claimed."""
    hop = trace.unresolved_hop
    virtual = known_bindings(model).virtual(trace.packet.inport, hop) if hop else None
    if virtual is None or virtual.parent:
        return None
    if holder := virtual_holder(model, virtual, hop):
        title = tr(
            "{port} has the virtual address {address}, but has not claimed it.", port=holder.name, address=hop
        )
        return verdict_finding("unclaimed", Effect.MAY_STOP, title)
    return verdict_finding(
        "unclaimed",
        Effect.STOPS,
        tr("No port has claimed the virtual address {address} ({name}).", address=hop, name=virtual.name),
        tr("Check keepalived in these pods, which may claim it: {parents}.", parents=virtual.parents),
    )
