"""Check whether subnets can give a pod the addresses that it asks for. Source: Kube-OVN 1.14 to 1.16, pkg/ipam."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from ipaddress import ip_address
from typing import NamedTuple

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.base import AddressHolder
from ko_tui.backend.access.kinds.ips import IP
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.registry import HOLDER_KINDS, KUBE_OVN_KINDS
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.source import PODS
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.finding import Finding, Severity, make_finding
from ko_tui.backend.model.findings import cluster_findings
from ko_tui.backend.model.names.kinds import list_optional
from ko_tui.backend.network.objects.subject import ObjectStatus
from ko_tui.backend.network.subnets.counters import check_free
from ko_tui.i18n import join, tr
from ko_tui.ovn.addresses import in_networks, is_plain_address, parse_networks, split_addresses

_UNUSABLE_SUBNET = ("not found logical switch", "NoSubnet", "NoAvailableAddress")
_POINT_TO_POINT = 2  # a network with at most this many addresses has no network and broadcast address


class Obstacle(NamedTuple):
    """A reason why a pod gets no network. The controller's error then contains one of ``errors``."""

    finding: Finding
    errors: tuple[str, ...]


class _Holder(NamedTuple):
    item: AddressHolder

    @property
    def pod(self) -> str:
        """The pod of an IP object; "" for other kinds, and for the address of a node or router."""
        return self.item.pod if isinstance(self.item, IP) else ""

    @property
    def name(self) -> str:
        return self.pod or f"{self.item.kind} {self.item.name}"


def subnet_obstacles(
    cluster: Cluster, subnets: Sequence[Subnet], *, needs_free_address: bool
) -> Iterator[Obstacle]:
    """Yield the subnets that cannot be used, and an obstacle if all are full. Raises ClusterError."""
    for subnet in subnets:
        for kind, name in missing_parents(cluster, subnet):
            finding = make_finding("pod.parent", kind=kind, name=name, subnet=subnet.name)
            yield Obstacle(finding, (*_UNUSABLE_SUBNET, f'"{name}" not found'))
        if subnet.failed_condition:
            finding = make_finding("pod.parent", "unready", subnet=subnet.name, why=subnet.unready_reason)
            yield Obstacle(finding, _UNUSABLE_SUBNET)
    if not needs_free_address:
        return
    model = current_model(cluster)
    full = [problem for subnet in subnets for problem in check_free(model, ObjectStatus.of(subnet), subnet)]
    if len(full) == len(subnets):
        for finding in cluster_findings(full, {}, model.namespace):
            # A full subnet is only a warning until a pod needs an address from it.
            yield Obstacle(replace(finding, severity=Severity.CRITICAL), ("NoAvailableAddress",))
    elif all(map(_has_no_addresses, subnets)):
        names = ", ".join(subnet.name for subnet in subnets)
        yield Obstacle(make_finding("pod.parent", "excluded", subnet=names), ("NoAvailableAddress",))


def _has_no_addresses(subnet: Subnet) -> bool:
    """Return whether a subnet that the controller has accepted has no address of one of its families to give."""
    versions = [network.version for network in parse_networks(subnet.spec.cidr_block)]
    is_counted = bool(subnet.conditions)
    return is_counted and any(subnet.available_ips(version) == 0 for version in versions)


def missing_parents(cluster: Cluster, subnet: Subnet) -> Iterator[tuple[str, str]]:
    """Yield the kind and the name of a subnet's Vpc and Vlan, if they do not exist. Raises ClusterError."""
    for kind, name in (("Vpc", subnet.vpc), ("Vlan", subnet.spec.vlan)):
        if name and all(
            item.name != name for item in cluster.source.list(KUBE_OVN_KINDS[kind].resource).items
        ):
            yield kind, name


def address_obstacles(
    cluster: Cluster, pod: Pod, subnets: Sequence[Subnet], addresses: str, annotation: str
) -> Iterator[Obstacle]:
    """Yield why the fixed addresses in an annotation cannot be assigned. Raises ClusterError."""
    for address in filter(is_plain_address, split_addresses(addresses)):
        subnet = next((subnet for subnet in subnets if in_networks(address, subnet.spec.cidr_block)), None)
        if subnet is None:
            networks = join(", ", (f"{subnet.name} ({subnet.spec.cidr_block})" for subnet in subnets))
            finding = make_finding("pod.range", name=address, subnets=networks, annotation=annotation)
            yield Obstacle(finding, ("AddressOutOfRange", "NoAvailableAddress", "not in cidr"))
        elif _is_network_or_broadcast(address, subnet):
            finding = make_finding(
                "pod.range", "edge", name=address, subnet=subnet.name, annotation=annotation
            )
            yield Obstacle(finding, ("AddressOutOfRange", "NoAvailableAddress", " ip in cidr"))
        elif holder := _holders(cluster, pod, [subnet]).get(str(ip_address(address))):
            yield _conflict(cluster, address, holder, annotation)


def _is_network_or_broadcast(address: str, subnet: Subnet) -> bool:
    return any(
        ip_address(address) in (network.network_address, network.broadcast_address)
        for network in parse_networks(subnet.spec.cidr_block)
        if network.num_addresses > _POINT_TO_POINT
    )


def pool_obstacles(
    cluster: Cluster, pod: Pod, subnets: Sequence[Subnet], pool: str, annotation: str
) -> Iterator[Obstacle]:
    """Yield why none of the addresses that an annotation lists can be assigned. Raises ClusterError."""
    entries = _pool_entries(pool)
    ordinal = pod.name.rpartition("-")[2]
    if ordinal.isdecimal() and any(owner.kind == "StatefulSet" for owner in pod.metadata.owner_references):
        if int(ordinal) >= len(entries):
            finding = make_finding("pod.pool", "short", listed=len(entries), annotation=annotation)
            yield Obstacle(finding, ("NoAvailableAddress",))
            return
        entries = [entries[int(ordinal)]]  # each replica has its own entry
    if len(entries) == 1:
        yield from address_obstacles(cluster, pod, subnets, entries[0], annotation)
        return
    holders = _holders(cluster, pod, subnets)
    reasons = [_why_unusable(entry, subnets, holders) for entry in entries]
    if all(reasons):
        finding = make_finding("pod.pool", "listed", why=join("; ", reasons), annotation=annotation)
        yield Obstacle(finding, ("NoAvailableAddress",))


def _pool_entries(pool: str) -> list[str]:
    """Return the addresses for each pod. Commas separate pods, unless there are semicolons or one dual-stack pair."""
    if ";" in pool:
        return pool.split(";")
    addresses = pool.split(",")
    return (
        [pool] if [":" in address for address in addresses] in ([True, False], [False, True]) else addresses
    )


def _why_unusable(entry: str, subnets: Sequence[Subnet], holders: dict[str, _Holder]) -> str:
    for address in filter(is_plain_address, split_addresses(entry)):
        if not any(in_networks(address, subnet.spec.cidr_block) for subnet in subnets):
            return tr("{address} is outside the subnet", address=address)
        if holder := holders.get(str(ip_address(address))):
            return tr("{address} is assigned to {owner}", address=address, owner=holder.name)
    return ""


def mac_obstacles(cluster: Cluster, pod: Pod, subnets: Sequence[Subnet], provider: str) -> Iterator[Obstacle]:
    """Yield an obstacle if the MAC address that a pod asks for is in use. Raises ClusterError."""
    mac = pod.ovn_annotation("mac_address", provider).lower()
    if mac and (holder := _holders(cluster, pod, subnets).get(mac)):
        yield _conflict(cluster, mac, holder, f"{provider}.kubernetes.io/mac_address")


def _holders(cluster: Cluster, pod: Pod, subnets: Sequence[Subnet]) -> dict[str, _Holder]:
    """Return the objects other than a pod's own that have IP and MAC addresses of some subnets, by address."""
    names = {subnet.name for subnet in subnets}
    own = {
        pod.key,
        *(
            f"{pod.namespace}/{owner.name}"
            for owner in pod.metadata.owner_references
            if owner.kind == "VirtualMachineInstance"
        ),
    }
    holders: dict[str, _Holder] = {}
    for kind in HOLDER_KINDS.values():
        for item in list_optional(cluster, kind):
            holder = _Holder(item)
            if item.subnet in names and holder.pod not in own:
                addresses = (*item.addresses, *item.macs)
                holders |= {address.lower(): holder for address in addresses}
    return holders


def _conflict(cluster: Cluster, address: str, holder: _Holder, annotation: str) -> Obstacle:
    case = _holder_case(cluster, holder) if holder.pod else ""
    finding = make_finding(
        "pod.address", case, name=address, owner=holder.name, ip=holder.item.name, annotation=annotation
    )
    # The controller tries each subnet of the namespace, and reports only the last error.
    return Obstacle(finding, ("AddressConflict", "NoAvailableAddress", "AddressOutOfRange"))


def _holder_case(cluster: Cluster, holder: _Holder) -> str:
    """Return the case for an IP object: its pod may be gone, and a StatefulSet or VM keeps its address on purpose."""
    namespace, _, name = holder.pod.partition("/")
    if isinstance(holder.item, IP) and holder.item.spec.pod_type:
        return "kept"
    pods = cluster.source.list(PODS, namespace=namespace, field_selector=f"metadata.name={name}").items
    return "" if pods else "stale"
