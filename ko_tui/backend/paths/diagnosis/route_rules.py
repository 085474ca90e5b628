"""Rules about routing in OVN's routers."""

from typing import ClassVar

from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import NODE_PORT, Endpoint
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.model.facts.pods import virtual_holder
from ko_tui.backend.model.facts.ports import known_bindings
from ko_tui.backend.model.facts.static_routes import ignored_routes
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.unread import read_if_available, read_or
from ko_tui.backend.paths.diagnosis.deciding_route import ROUTE_PREFIX, Diverted, diversion, rerouting_policy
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
from ko_tui.backend.paths.diagnosis.unused_rows import invalid_reroute, unused_route
from ko_tui.backend.paths.faults import Loss, PossibleLoss, flow_reason
from ko_tui.ovn.addresses import in_networks
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.reason import Reason
from ko_tui.texts.catalog import text_for
from ko_tui.texts.i18n import N_, join, tr
lazy from ko_tui.backend.network.gateways.learned_routes import competing_routes
lazy from ko_tui.backend.network.gateways.routes import LogicalRouter
lazy from ko_tui.backend.network.gateways.subnet_gateways import SubnetGateway
lazy from ko_tui.backend.paths.diagnosis.intended_hops import with_intended_owner


def unequal_next_hops(trace: TracedPacket, model: Model) -> Finding | None:
    """Report an ECMP route by which the packet arrives through some next hops, but not through all."""
    return trace.observed.ecmp


class NoRouter(Loss, frozen=True):
    key = "no_router"
    title = N_("Subnet {switch} has no port to its router: its pods reach only each other.")
    advice = N_(
        "kube-ovn-controller creates that port. Check its log, and the subnet: kubectl describe subnet {switch}"
    )
    switch: str


def no_router(trace: TracedPacket, model: Model) -> Fault | None:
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
    return NoRouter(endpoint.switch)


def _is_isolated(port_name: str, model: Model) -> bool:
    """Return whether the switch of a port has no localnet port and no port with a peer."""
    bindings = known_bindings(model)
    port = bindings.ports.get(port_name)
    if port is None or bindings.localnet_of(port_name):
        return False
    return not any(other.datapath == port.datapath and other.peer for other in bindings.ports.values())


class UnownedNextHop(Loss, frozen=True):
    key = "unowned_address"
    title = N_("No port has {target}, the next hop behind router port {port}.")
    target: str
    port: str

    @property
    def advice(self) -> str:
        return text_for("next.unowned_address", target=self.target)


def next_hop_without_port(trace: TracedPacket, model: Model) -> Finding | None:
    """Report a next hop that no port has, on a switch where nothing else could reply."""
    hop = trace.unresolved_hop
    if not hop or trace.last_stage is None or trace.last_stage.block is None:
        return None
    port = known_bindings(model).dead_end_port(trace.last_stage.block.inport, hop)
    if not port:
        return None
    loss = Finding.of(UnownedNextHop(hop, port))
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
    loss = Finding.of(UnownedNextHop(trace.last_hop, f"{route.datapath}-{end.datapath}"))
    return read_or(loss, with_intended_owner, model, loss, route.datapath, trace.last_hop)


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
    router = looping_router(trace, model)
    is_leaving = leaves_ovn(trace, model) and read_if_available(False, is_up_to_nat_outgoing, trace, model)
    if not is_leaving and (not router or rerouting_policy(trace, router)):
        return None
    return end_finding(trace, model, [SubnetGateway.named(Subnet, trace.source.switch)])


def returns_to_router(trace: TracedPacket, model: Model) -> Finding | None:
    """Report a route to a NAT address of its own router, which has the MAC address for that."""
    return router_problem(trace, model) if trace.reason is Reason.LOOPBACK else None


def router_problem(trace: TracedPacket, model: Model) -> Finding | None:
    """Report a problem of the route or policy that sends the packet to its own router, or of one that it misses."""
    router = looping_router(trace, model)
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


def diverted_request(trace: TracedPacket, model: Model) -> Fault | None:
    """Report the route by which a request misses a pod of its own VPC, or of a connected one."""
    if not misses_destination(trace) or other_vpc(trace, model):
        return None
    # A node sends a packet for the default VPC back into OVN.
    ends_at_node = trace.goes_to_nodes and trace.destination.vpc not in ("", model.flags.cluster_router)
    return (
        diverting_route(trace, model, trace.destination) if ends_at_node or other_port(trace, model) else None
    )


def diverting_route(trace: TracedPacket, model: Model, end: Endpoint) -> Diverted | None:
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
    router = looping_router(trace, model)
    return invalid_reroute(trace, model, router) if router else None


def looping_router(trace: TracedPacket, model: Model) -> str:
    """Return the router whose own address is the next hop of an ordinary request; otherwise ""."""
    if trace.reason is not Reason.RESOLVE or not trace.is_ordinary_request or may_leave_by_other_nic(trace):
        return ""
    return router_with_own_next_hop(trace, model)


class NoRouteInVpc(Loss, frozen=True):
    key = "no_route"
    title = N_("Vpc {router} has no route to {address}.")
    not_in_facts: ClassVar[tuple[str, ...]] = ("why",)
    why: str
    router: str
    address: str


class NoUsableRoute(NoRouteInVpc, frozen=True):
    title = N_("Vpc {router} has no usable route to {address}. {why}")
    not_in_facts = ()


def no_route_in_vpc(trace: TracedPacket, model: Model) -> Fault | None:
    """Report a packet for which a custom VPC has no route but the fallback."""
    router = looping_router(trace, model)
    if not router or not takes_fallback_route(trace, model):
        return None
    why = unused_route(trace, model)
    return (NoUsableRoute if why else NoRouteInVpc)(why, router, trace.last_address())


def lacks_route(finding: Finding) -> bool:
    """Return whether a finding states that a logical router has no route for the packet."""
    return isinstance(finding.fault, NoRouteInVpc) or flow_reason(finding) is Reason.NO_ROUTE


def takes_fallback_route(trace: TracedPacket, model: Model) -> bool:
    """Return whether the packet ends at the source route that leads each subnet of a custom VPC to its own gateway."""
    router = router_with_own_next_hop(trace, model) if trace.unresolved_hop else ""
    if router in ("", model.flags.cluster_router) or rerouting_policy(trace, router):
        return False
    routes = [step.stage for step in trace.flows.stages if step.stage.name == "lr_in_ip_routing"]
    return bool(routes) and any(
        f".src == {cidr}" in routes[-1].match for cidr in trace.source.cidr.split(",")
    )


class OwnNextHop(Loss, frozen=True):
    key = "own_hop"
    title = N_("Next hop {ip} is an address of router {router} itself, so the packet is lost.")
    not_in_facts = ("target",)
    ip: str
    router: str
    target: str

    @property
    def advice(self) -> str:
        return text_for("next.own_hop", ip=self.ip, target=self.target, router=self.router)


def router_is_next_hop(trace: TracedPacket, model: Model) -> Fault | None:
    """Report a next hop that is an address of the router itself."""
    router = looping_router(trace, model)
    return OwnNextHop(trace.unresolved_hop, router, trace.packet.ip_dst) if router else None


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


class Unclaimed(Loss, frozen=True):
    key = "unclaimed"
    title = N_("No port has claimed the virtual address {address} ({name}).")
    advice = N_("Check keepalived in these pods, which may claim it: {parents}.")
    parents: tuple[str, ...]
    address: str
    name: str


class UnclaimedByHolder(PossibleLoss, frozen=True):
    key = "unclaimed"
    title = N_("{port} has the virtual address {address}, but has not claimed it.")
    port: str
    address: str


def unclaimed_virtual_address(trace: TracedPacket, model: Model) -> Fault | None:
    """Report a virtual address that none of its parent ports has claimed."""
    hop = trace.unresolved_hop
    virtual = known_bindings(model).virtual(trace.packet.inport, hop) if hop else None
    if virtual is None or virtual.parent:
        return None
    if holder := virtual_holder(model, virtual, hop):
        return UnclaimedByHolder(holder.name, hop)
    return Unclaimed(virtual.parents, hop, virtual.name)
