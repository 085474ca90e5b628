"""Rules for packets whose interface the routes of a pod or node select."""

from contextlib import suppress
from ipaddress import ip_address

from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.model.facts.nodes import device_to
from ko_tui.backend.model.facts.ports import known_bindings
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.network.nodes.devices import NoJoinAddress
from ko_tui.backend.paths.diagnosis.endpoint_rules import other_vpc
from ko_tui.backend.paths.diagnosis.exit_rules import leaves_ovn
from ko_tui.backend.paths.diagnosis.guest_rules import is_primary_in_guest
from ko_tui.backend.paths.diagnosis.model import KernelRoute
from ko_tui.backend.paths.diagnosis.subject_rules import check_path, end_finding
from ko_tui.backend.paths.diagnosis.traced_packet import TracedPacket
from ko_tui.backend.paths.faults import Exit, PossibleLoss
from ko_tui.ovn.addresses import in_networks
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.explain.objects import port_object
from ko_tui.ovn.packet import IP_PROTOCOLS
from ko_tui.ovn.reason import Reason
from ko_tui.ovn.verdict import Verdict
from ko_tui.texts.i18n import N_
lazy from ko_tui.backend.network.nodes.kernel import NodeKernel, physical_networks


def node_route_problem(trace: TracedPacket, model: Model) -> Finding | None:
    """Report a problem of the route by which a node sends to an underlay subnet."""
    if trace.source.kind != "node" or not trace.is_direct_request or not _is_routed_by_kernel(trace):
        return None
    if not any(in_networks(trace.packet.ip_dst, network) for network in physical_networks(model)):
        return None
    return end_finding(trace, model, [NodeKernel(trace.source.node, trace.source.node)])


class NeedsOtherNic(Fault, frozen=True):
    key = "other_nic"
    title = N_(
        "{address} is in VPC {vpc}, but the primary interface of {end} is not. It needs a route through {nic}."
    )
    advice = N_(
        "Add that route in the guest of a VM, or with the pod's annotation {provider}.kubernetes.io/routes."
    )
    provider: str
    address: str
    vpc: str
    end: str
    nic: str
    packet_effect: Effect


def needs_other_nic(trace: TracedPacket, model: Model) -> Fault | None:
    """Report a packet from a pod's first NIC to a port in the VPC of another of its NICs."""
    source = trace.source
    address = trace.packet.ip_dst
    bindings = known_bindings(model)
    nics = (nic for nic in source.attached if nic.vpc != source.vpc and bindings.routed(nic.lsp, address))
    nic = next(nics, None)
    if nic is None or not trace.is_direct_request or in_networks(address, nic.cidr):
        return None
    is_unrouted = trace.goes_to_nodes or trace.reason in (Reason.RESOLVE, Reason.NO_ROUTE)
    if not is_unrouted or bindings.routed(source.lsp, address) or trace.destination.vpc not in ("", nic.vpc):
        return None
    # A plain address may also exist outside of the cluster.
    effect = Effect.STOPS if other_vpc(trace, model) else Effect.MAY_STOP
    return NeedsOtherNic(nic.provider, address, nic.vpc, source.display_key, nic.short_name, effect)


class NodeSends(KernelRoute, Exit, frozen=True):
    key = "node_sends"
    title = N_("The packet bypasses OVN: nodes have no OVN route to {address} and use their own network.")


def node_bypasses_ovn(trace: TracedPacket, model: Model) -> Fault | None:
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
    return NodeSends(source.display_key, address)


def _routes_by_ovn0(node: str, address: str, model: Model) -> bool | None:
    """Return whether a node has a route by ovn0 to an address; None if that is not known.

    Kube-OVN makes one for each ready overlay subnet of the default VPC (kube-ovn pkg/daemon, reconcileRouters).
    """
    with suppress(UnreadError):
        return device_to(model, node, address) == "ovn0"
    subnets = model.objects(Subnet)
    if not subnets:
        return None
    routed = (
        subnet
        for subnet in subnets
        if not subnet.spec.vlan
        or subnet.spec.logical_gateway
        or (subnet.spec.u2o_interconnection and not subnet.spec.enable_lb)
    )
    return any(
        subnet.vpc == model.flags.cluster_router and in_networks(address, subnet.spec.cidr_block)
        for subnet in routed
    )


class NicSends(KernelRoute, frozen=True):
    key = "nic_sends"
    title = N_("The pod probably sends traffic for {address} through its primary interface, not this one.")
    packet_effect: Effect | None


def sender_selects_nic(trace: TracedPacket, model: Model) -> Fault | None:
    """Report that the routes of the sending pod may select another NIC than the traced attachment."""
    if not may_leave_by_other_nic(trace) or not trace.is_ordinary_request:
        return None
    if leaves_ovn(trace, model) and not (trace.goes_to_nodes and model.flags.non_primary_cni_mode):
        return None  # it leaves by the primary interface too, unless that is from another CNI
    verdict = Effect.MAY_STOP if trace.flows.arrives else None
    return NicSends(trace.source.key.partition("@")[0], trace.packet.ip_dst, verdict)


def may_leave_by_other_nic(trace: TracedPacket) -> bool:
    source = trace.source
    if (
        source.kind != "attachment"
        or source.has_default_route
        or in_networks(trace.packet.ip_dst, source.cidr)
    ):
        return False
    return _is_routed_by_kernel(trace)


class NicReplies(KernelRoute, PossibleLoss, frozen=True):
    key = "nic_answers"
    title = N_(
        "Arrives via attachment NIC {port}, but the pod probably replies through its primary interface."
    )
    port: str


def receiver_selects_nic(trace: TracedPacket, model: Model) -> Fault | None:
    """Report a packet from another subnet to an attachment NIC. The pod may send its reply by its first NIC."""
    deliveries = (
        end for end in trace.flows.outcomes if end.verdict is Verdict.DELIVERED and not end.port_type
    )
    delivery = next(deliveries, None)
    if delivery is None or delivery.datapath == trace.source.switch or ".ovn" not in delivery.port:
        return None
    if (
        trace.destination.has_default_route
        or not trace.is_ordinary_request
        or not _is_routed_by_kernel(trace)
    ):
        return None
    if is_primary_in_guest(model, delivery.port):
        return None
    return NicReplies(_receiver_name(trace, delivery.port), trace.packet.ip_src, delivery.port)


def _receiver_name(trace: TracedPacket, port: str) -> str:
    pod = port_object(port) if trace.destination.kind == "address" else None
    return pod.path if pod is not None else trace.destination.key.partition("@")[0]


def _is_routed_by_kernel(trace: TracedPacket) -> bool:
    """Return whether a route selects the packet's interface. For ARP, ND and multicast, the sender names it."""
    return trace.packet.protocol in IP_PROTOCOLS and not ip_address(trace.packet.ip_dst).is_multicast
