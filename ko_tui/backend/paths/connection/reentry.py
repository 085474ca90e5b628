"""Recognize a request that returns to the cluster over a physical network, whose routes cannot be read."""

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.base import AddressHolder
from ko_tui.backend.access.kinds.nat_gateways import IptablesEIP
from ko_tui.backend.access.kinds.ovn_nat import OvnEip
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.source import PODS
from ko_tui.backend.model.facts.ports import known_bindings
from ko_tui.backend.model.flows.services import services_by_address
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.names.lookup import node_with_address, owner_of_address
from ko_tui.backend.model.unread import UnreadError, read_if_available
from ko_tui.backend.paths.connection.data import Path
from ko_tui.backend.paths.diagnosis.exit_rules import ReroutedOut
from ko_tui.backend.paths.diagnosis.internal_addresses import ClusterIpLeaves
from ko_tui.backend.paths.hops import Hop, physical_route, unread_gateway
from ko_tui.backend.paths.trace.model import Leg, TracePlan
from ko_tui.errors import KoError
from ko_tui.ovn.effects import Effect, Part
from ko_tui.ovn.packet import split_port


def is_for_cluster(model: Model, plan: TracePlan, address: str, *, passed_proxy: bool) -> bool:
    """Return whether a request for an address goes to a pod, a node, a Service or an EIP. Raises ClusterError.

    Services are not listed if it has passed the proxy of a node, which translates their external addresses.
    """
    cluster = model.cluster
    end = plan.destination
    if end.kind not in ("address", "service") or node_with_address(cluster, address):
        return True
    if end.kind == "service" and address in (*end.ips, *end.outside):
        return True
    if address != split_port(plan.dialled)[0] and _is_of_pod(cluster, address):
        return True
    return _is_eip(model, address) or (not passed_proxy and address in services_by_address(cluster))


def walk_reentry(path: Path) -> Path:
    """Return a path with its :func:`reentry_hop`, if it has one."""
    hop = reentry_hop(path)
    return replace(path.followed_by(hop), skips_ovn=path.end.part is Part.BYPASS) if hop else path


def reentry_hop(path: Path) -> Hop | None:
    """Return the unread hop of a path in the databases, if its request leaves OVN for the cluster or its gateway."""
    if path.end.effect is not Effect.LEAVES:
        return None
    leg = path.legs[-1]
    address = leg.traced.last_address() or leg.plan.packet.ip_dst
    if address == leg.physical_gateway:
        return unread_gateway(address)
    try:
        return physical_route(address, path.end) if _enters_again(leg, address) else None
    except KoError as error:
        return Hop(Part.WIRE, address, UnreadError.of(error, "").what, Effect.NOT_READ)


def is_diverted(leg: Leg) -> bool:
    """Return whether a route sends a request out of the cluster, although its destination is inside."""
    return isinstance(leg.end.statement.fault, ReroutedOut | ClusterIpLeaves) and not leg.traced.is_reply


def _enters_again(leg: Leg, address: str) -> bool:
    model = leg.model
    if is_diverted(leg):
        return True
    if not leg.traced.goes_to_physical_network:
        return bool(known_bindings(model).localnet_of(leg.plan.destination.lsp)) or _is_eip(model, address)
    return is_for_cluster(model, leg.plan, address, passed_proxy=False)


def _is_eip(model: Model, address: str) -> bool:
    kinds: tuple[type[AddressHolder], ...] = (OvnEip, IptablesEIP)
    return any(
        address in eip.addresses for kind in kinds for eip in read_if_available((), model.objects, kind)
    )


def _is_of_pod(cluster: Cluster, address: str) -> bool:
    """Return whether a pod has an address. Raises ClusterError, where ``owner_of_address`` only finds none."""
    if owner_of_address(cluster, address):
        return True
    pods = map(Pod, cluster.all_objects(PODS, field_selector=f"status.podIP={address}"))
    return any(pod.is_running and not pod.host_network for pod in pods)
