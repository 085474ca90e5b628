"""Rules about routing: in OVN's routers, at the border of OVN, and in the kernels of pods and nodes."""

from __future__ import annotations

from contextlib import suppress
from ipaddress import ip_address

from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import NODE_PORT, Endpoint
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.nodes import device_to
from ko_tui.backend.model.packet_findings import packet_finding
from ko_tui.backend.model.ports import known_bindings, known_receiver
from ko_tui.backend.model.rows import address_set, northbound_rows
from ko_tui.backend.model.state.static_routes import NODE_PRIORITY
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.network.nodes.devices import NoJoinAddress
from ko_tui.backend.paths.diagnosis.endpoint_rules import misses_destination
from ko_tui.backend.paths.diagnosis.node_rules import too_many_recirculations
from ko_tui.backend.paths.diagnosis.subject_rules import check_path, gateway_finding
from ko_tui.backend.paths.diagnosis.traced_packet import WORKLOAD_KINDS, TracedPacket
from ko_tui.catalog import text_for
from ko_tui.i18n import join, tr
from ko_tui.ovn.addresses import in_networks
from ko_tui.ovn.explain.objects import port_object
from ko_tui.ovn.output.trace_model import Stage
from ko_tui.ovn.ovsdb.rows import many
from ko_tui.ovn.packet import IP_PROTOCOLS
from ko_tui.ovn.verdict import Verdict
from ko_tui.util.regex import regex

_REROUTES = regex(r"reg0 = [\da-f]*[.:]|\bselect\(")


def unequal_next_hops(trace: TracedPacket, model: Model) -> Finding | None:
    """Report an ECMP route by which the packet arrives through some next hops, but not through all."""
    ecmp = trace.observed.ecmp
    if ecmp is None:
        return None
    verdict = Verdict.PARTLY if ecmp.worst is Verdict.DROPPED else Verdict.UNKNOWN
    return packet_finding("next_hops", verdict, arriving=ecmp.arriving, count=ecmp.count, why=ecmp.why)


def no_router(trace: TracedPacket, model: Model) -> Finding | None:
    """Report a switch of the sender or the receiver that has neither a router nor a physical network."""
    stage = trace.outcome.stage if trace.outcome is not None else None
    if stage is not None and stage.name == "ls_in_l2_unknown":
        endpoint = trace.source
    elif trace.reason == "resolve":
        endpoint = trace.destination
    else:
        return None
    if in_networks(trace.packet.ip_dst, trace.source.cidr) or not _is_isolated(endpoint.lsp, model):
        return None
    return packet_finding("no_router", Verdict.DROPPED, switch=endpoint.switch)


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
    return packet_finding("unowned_address", Verdict.DROPPED, target=hop, port=port) if port else None


def subnet_gateway_problem(trace: TracedPacket, model: Model) -> Finding | None:
    """Report a problem of the gateway of the sender's subnet, for a packet that needs it to leave the cluster."""
    router = _looping_router(trace, model)
    is_leaving = leaves_ovn(trace, model) and _is_up_to_nat_outgoing(trace, model)
    if not is_leaving and (not router or _rerouting_policy(trace, router)):
        return None
    from ko_tui.backend.network.gateways.subnet_gateways import SubnetGateway

    return gateway_finding(trace, model, [SubnetGateway.named(Subnet, trace.source.switch)])


def router_problem(trace: TracedPacket, model: Model) -> Finding | None:
    """Report a problem of the policy that reroutes the packet to its own router."""
    router = _looping_router(trace, model)
    policy = _rerouting_policy(trace, router) if router else None
    if policy is None:
        return None
    from ko_tui.backend.network.gateways.routes import LogicalRouter

    return gateway_finding(trace, model, [LogicalRouter(router, "")], reroute=(policy.priority, policy.match))


def _looping_router(trace: TracedPacket, model: Model) -> str:
    if trace.reason != "resolve" or not trace.is_ordinary_request or _may_leave_by_other_nic(trace):
        return ""
    return router_with_own_next_hop(trace, model)


def router_is_next_hop(trace: TracedPacket, model: Model) -> Finding | None:
    """Report a next hop that is an address of the router itself.

    Kube-OVN's default VPC has such a default route. Policies are meant to send the pods of each node's port group
    to that node instead, so the finding names what is missing for this pod.
    """
    router = _looping_router(trace, model)
    if not router:
        return None
    source = trace.source
    packet = trace.packet
    group = f"{source.switch}.{source.node}".replace("-", ".")
    return packet_finding(
        _why_own_hop(trace, model, router, group),
        Verdict.DROPPED,
        ip=trace.unresolved_hop,
        router=router,
        end=source.key,
        node=source.node,
        target=packet.ip_dst,
        group=group,
        address=packet.ip_src,
    )


def _why_own_hop(trace: TracedPacket, model: Model, router: str, group: str) -> str:
    """Return the key for what sends a packet to its router's own address. ``group`` is that of the sender's node."""
    packet = trace.packet
    members = None if _rerouting_policy(trace, router) else address_set(model, f"{group}_ip{packet.family}")
    if members is None:
        return "own_hop"
    if packet.ip_src in members:
        return "no_node_policy"
    if packet.ip_src not in trace.source.ips:
        return "vip_not_in_group"
    return "no_pod_policy" if _has_own_gateway(model, trace.source) else "not_in_group"


def _has_own_gateway(model: Model, nic: Endpoint) -> bool:
    """Return whether a pod asks for an EIP, SNAT or a gateway. It then needs no policy of its node."""
    pod = model.object(Pod, nic.pod_key)
    names = ("north_gateway",) if model.flags.enable_eip_snat is False else ("north_gateway", "eip", "snat")
    return pod is not None and any(map(pod.ovn_annotation, names))


def _rerouting_policy(trace: TracedPacket, router: str) -> Stage | None:
    """Return the stage in which a policy of a router gives the packet its next hop."""
    stages = (step.stage for step in trace.flows.stages if step.datapath == router)
    policies = (stage for stage in stages if stage.name == "lr_in_policy")
    return next((stage for stage in policies if any(map(_REROUTES.search, stage.actions))), None)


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


def no_gateway_node(trace: TracedPacket, model: Model) -> Finding | None:
    """Report a NAT rule for the packet on a router whose external port has no gateway node.

    Without one, a router has no flows for its NAT rules (ovn-nb(5), Logical_Router, nat).
    """
    router, port = _external_router_port(trace, model)
    if not port or f"cr-{port}" in known_bindings(model).ports:
        return None
    packet = trace.packet
    routers = [
        row for row in northbound_rows(model, "Logical_Router", "name", "nat") if row["name"] == router
    ]
    rule_ids = {uuid for row in routers for uuid in many(row["nat"])}
    for rule in northbound_rows(model, "NAT", "_uuid", "external_ip", "logical_ip"):
        applies = packet.ip_dst == rule["external_ip"] or in_networks(packet.ip_src, str(rule["logical_ip"]))
        if applies and rule["_uuid"] in rule_ids:
            return packet_finding(
                "no_gateway", Verdict.DROPPED, port=port, router=router, address=packet.ip_dst
            )
    return None


def diverted_from_node(trace: TracedPacket, model: Model) -> Finding | None:
    """Report a policy route that outranks Kube-OVN's own route to a node, and leads to a physical network.

    If the detour takes too many recirculations, these decide the verdict.
    """
    if not trace.goes_to_physical_network or trace.source.lsp in trace.outputs:
        return None
    router, port = _external_router_port(trace, model)
    policy = _rerouting_policy(trace, router) if port else None
    if policy is None or (policy.priority or 0) <= NODE_PRIORITY or router != model.flags.cluster_router:
        return None
    receiver = known_receiver(model, trace.destination, trace.last_address())
    if receiver.kind != "node" and not receiver.host_network:
        return None
    loss = too_many_recirculations(trace, model)
    verdict = loss.verdict if loss else Verdict.LEFT
    finding = packet_finding("rerouted_out", verdict, router=router, match=policy.match)
    return replace(finding, title=join(" ", (finding.title, loss.title))) if loss else finding


def leaves_untranslated(trace: TracedPacket, model: Model) -> Finding | None:
    """Report a packet that a router sends to a physical network with the pod's own source address."""
    if not trace.outputs or not all(port in known_bindings(model).networks for port in trace.outputs):
        return None
    packet = trace.packet
    keeps_address = trace.last_address("src") == packet.ip_src and packet.ip_src in trace.source.ips
    router, port = _external_router_port(trace, model)
    if not port or not keeps_address or trace.source.lsp in trace.outputs:
        return None
    policy = _rerouting_policy(trace, router)
    is_for_cluster = trace.destination.kind in ("node", *WORKLOAD_KINDS)
    if policy is not None and is_for_cluster:
        return packet_finding("rerouted_out", Verdict.LEFT, router=router, match=policy.match)
    if trace.is_reply and is_for_cluster:
        return packet_finding("routed_out", Verdict.LEFT, router=router, address=packet.ip_dst)
    return packet_finding("own_address", Verdict.LEFT, port=port, router=router, address=packet.ip_dst)


def _external_router_port(trace: TracedPacket, model: Model) -> tuple[str, str]:
    """Return the last router on the path and its output port, if that is on a physical network; otherwise two ""."""
    egress = (step.block for step in reversed(trace.flows.stages) if step.stage.name.startswith("lr_out"))
    block = next(egress, None)
    if block is None:
        return "", ""
    port = block.outport.removeprefix("cr-")
    return (block.datapath, port) if known_bindings(model).localnet_of(port) else ("", "")


def hidden_behind_nodes(trace: TracedPacket, model: Model) -> Finding | None:
    """Report a packet that leaves to a physical network for a pod that is hidden there by natOutgoing."""
    source = trace.source
    if not trace.goes_to_physical_network or trace.destination.vpc not in ("", source.vpc):
        return None
    address = trace.last_address()
    if not address or leaves_untranslated(trace, model):
        return None
    for subnet in model.objects(Subnet):
        if subnet.vpc == source.vpc and _is_hidden(subnet) and in_networks(address, subnet.spec.cidr_block):
            return packet_finding(
                "behind_nodes", Verdict.DROPPED, address=address, subnet=subnet.name, switch=source.switch
            )
    return None


def _is_hidden(subnet: Subnet) -> bool:
    """Return whether routers outside have no route to a subnet: it is a masqueraded overlay without BGP."""
    return subnet.spec.nat_outgoing and not subnet.spec.vlan and not subnet.ovn_annotation("bgp")


def leaves_ovn(trace: TracedPacket, model: Model) -> Finding | None:
    """Report a packet that OVN hands to a node or a physical network, to be routed further."""
    if not trace.goes_to_nodes and not trace.goes_to_physical_network:
        return None
    if trace.needs_load_balancer:
        return _service_request_leaves(trace)
    finding = _direct_request_leaves(trace) if misses_destination(trace) else None
    if finding is None or finding.key != "leaves" or not _is_up_to_nat_outgoing(trace, model):
        return finding
    nat_outgoing = has_nat_outgoing(model, trace.source.switch)
    if nat_outgoing is None:
        return finding
    key = "end.leaves_masqueraded" if nat_outgoing else "end.leaves_routed"
    title = text_for(key, subnet=trace.source.switch, **finding.facts)
    return replace(finding, title=title, facts={**finding.facts, "nat_outgoing": nat_outgoing})


def _is_up_to_nat_outgoing(trace: TracedPacket, model: Model) -> bool:
    """Return whether a node gets a pod's request, with the pod's own address, for an address outside of all subnets."""
    source = trace.source
    if not trace.goes_to_nodes or trace.is_reply or trace.is_to_node or source.kind not in WORKLOAD_KINDS:
        return False
    if (trace.last_address("src") or trace.packet.ip_src) not in source.ips:
        return False
    with suppress(UnreadError):  # this only decides the wording
        return not any(
            in_networks(trace.packet.ip_dst, subnet.spec.cidr_block) for subnet in model.objects(Subnet)
        )
    return False


def has_nat_outgoing(model: Model, name: str) -> bool | None:
    """Return whether nodes masquerade a subnet's traffic; None if unread, or if the subnet has exceptions."""
    with suppress(UnreadError):
        if (subnet := model.object(Subnet, name)) and not subnet.has_nat_exceptions:
            return subnet.spec.nat_outgoing
    return None


def _service_request_leaves(trace: TracedPacket) -> Finding | None:
    if trace.is_load_balanced:
        return _leaves_for_address(trace)
    if trace.goes_to_physical_network and trace.stays_on_switch:
        return _leaves_for_destination("leaves_underlay", trace)
    return None


def _direct_request_leaves(trace: TracedPacket) -> Finding | None:
    destination = trace.destination
    if destination.kind in WORKLOAD_KINDS and destination.lsp:
        return _leaves_for_destination("leaves_by_node" if trace.goes_to_nodes else "leaves_underlay", trace)
    if trace.is_to_node and f"node-{destination.node}" in trace.outputs:
        return None
    if trace.is_to_node and trace.goes_to_physical_network:
        return _leaves_for_destination("leaves_underlay", trace)
    return _leaves_for_address(trace)


def _leaves_for_destination(key: str, trace: TracedPacket) -> Finding:
    switch = trace.flows.stages[-1].datapath if trace.goes_to_physical_network else trace.source.switch
    address = trace.packet.ip_dst
    return packet_finding(
        key,
        Verdict.LEFT,
        end=trace.destination.display_key,
        address=address,
        vpc=trace.source.vpc,
        switch=switch,
    )


def _leaves_for_address(trace: TracedPacket) -> Finding | None:
    if trace.goes_to_nodes and trace.is_for_node_itself:
        return None
    address = trace.last_address() or trace.packet.ip_dst
    port = trace.outputs[0]
    place = tr("node {name}", name=port.removeprefix(NODE_PORT)) if trace.goes_to_nodes else port
    return packet_finding("leaves", Verdict.LEFT, port=port, place=place, address=address)


def node_bypasses_ovn(trace: TracedPacket, model: Model) -> Finding | None:
    """Report that a sending node has no route into OVN for the packet."""
    source = trace.source
    if source.kind != "node" or not trace.is_direct_request or not _is_routed_by_kernel(trace):
        return None
    if leaves_ovn(trace, model):
        return None
    address = trace.packet.ip_dst
    is_for_node_network = trace.is_to_node and not in_networks(address, source.cidr)
    if not is_for_node_network and _routes_by_ovn0(source.node, address, model) is not False:
        return None
    if any(
        isinstance(problem, NoJoinAddress) and problem.port == source.lsp
        for problem in check_path(trace, model).problems
    ):
        return None  # that is why it has no route
    return _kernel_decides("node_sends", Verdict.LEFT, place=source.key, address=address)


def _routes_by_ovn0(node: str, address: str, model: Model) -> bool | None:
    """Return whether a node has a route by ovn0 to an address; None if that is not known.

    Kube-OVN makes one for each ready overlay subnet of the default VPC (kube-ovn pkg/daemon, reconcileRouters).
    """
    with suppress(UnreadError):
        return device_to(model, node, address) == "ovn0"
    subnets = model.objects(Subnet)
    if not subnets:
        return None
    routed = (subnet for subnet in subnets if not subnet.spec.vlan or subnet.spec.logical_gateway)
    return any(
        subnet.vpc == model.flags.cluster_router and in_networks(address, subnet.spec.cidr_block)
        for subnet in routed
    )


def sender_selects_nic(trace: TracedPacket, model: Model) -> Finding | None:
    """Report that the routes of the sending pod may select another NIC than the traced attachment."""
    if not _may_leave_by_other_nic(trace) or not trace.is_ordinary_request:
        return None
    verdict = Verdict.UNKNOWN if trace.flows.arrives else None
    return _kernel_decides(
        "nic_sends", verdict, place=trace.source.key.partition("@")[0], address=trace.packet.ip_dst
    )


def _may_leave_by_other_nic(trace: TracedPacket) -> bool:
    source = trace.source
    if source.kind != "attachment" or in_networks(trace.packet.ip_dst, source.cidr):
        return False
    return _is_routed_by_kernel(trace)


def receiver_selects_nic(trace: TracedPacket, model: Model) -> Finding | None:
    """Report a packet from another subnet to an attachment NIC. The pod may send its reply by its first NIC."""
    deliveries = (
        end for end in trace.flows.outcomes if end.verdict is Verdict.DELIVERED and not end.port_type
    )
    delivery = next(deliveries, None)
    if delivery is None or delivery.datapath == trace.source.switch or ".ovn" not in delivery.port:
        return None
    if not trace.is_ordinary_request or not _is_routed_by_kernel(trace):
        return None
    return _kernel_decides(
        "nic_answers",
        Verdict.UNKNOWN,
        port=delivery.port,
        place=_receiver_name(trace, delivery.port),
        address=trace.packet.ip_src,
    )


def _receiver_name(trace: TracedPacket, port: str) -> str:
    pod = port_object(port) if trace.destination.kind == "address" else None
    return pod.path if pod is not None else trace.destination.key.partition("@")[0]


def _is_routed_by_kernel(trace: TracedPacket) -> bool:
    """Return whether a route selects the packet's interface. For ARP, ND and multicast, the sender names it."""
    return trace.packet.protocol in IP_PROTOCOLS and not ip_address(trace.packet.ip_dst).is_multicast


def _kernel_decides(key: str, verdict: Verdict | None, **facts: str) -> Finding:
    next_step = tr(
        "See which interface the kernel selects. In {place}: ip route get {address}",
        place=facts["place"],
        address=facts["address"],
    )
    return replace(packet_finding(key, verdict, **facts), next_step=next_step)


def unclaimed_virtual_address(trace: TracedPacket, model: Model) -> Finding | None:
    """Report a virtual address that none of its parent ports has claimed."""
    hop = trace.unresolved_hop
    virtual = known_bindings(model).virtual(trace.packet.inport, hop) if hop else None
    if virtual is None or virtual.parent:
        return None
    return packet_finding(
        "unclaimed", Verdict.DROPPED, address=hop, name=virtual.name, parents=virtual.parents
    )
