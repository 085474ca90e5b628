"""Find addresses that are outside their subnet, belong to its gateway, are excluded, or are assigned twice.

Source: Kube-OVN 1.14 to 1.16, pkg/ipam. A pod, Vip or EIP may ask for an address in ``excludeIps``.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from msgspec import Struct

from ko_tui.backend.cluster.controller import controller_flags
from ko_tui.backend.cluster.endpoints import has_port
from ko_tui.backend.finding import Finding
from ko_tui.backend.kinds.base import AddressHolder, TypedObject
from ko_tui.backend.kinds.ips import IP
from ko_tui.backend.kinds.nodes import Node
from ko_tui.backend.kinds.pods import Pod
from ko_tui.backend.kinds.registry import HOLDER_KINDS
from ko_tui.backend.kinds.subnets import Subnet
from ko_tui.backend.model.findings import join_first
from ko_tui.backend.status.faults import make_fault, make_object_fault
from ko_tui.backend.status.object_states.lists import ObjectLists, kubectl_command
from ko_tui.i18n import tr
from ko_tui.ovn.addresses import AddressRanges, packed

RESERVED_LABEL = "ovn.kubernetes.io/ip_reserved"


class _Claim(Struct, frozen=True, gc=False):
    """An ``address`` that an object has or asks for in a subnet."""

    item: AddressHolder
    subnet: str
    address: str
    packed: bytes

    @property
    def pod(self) -> str:
        return self.item.pod if isinstance(self.item, IP) else ""


class _SubnetRanges:
    """The addresses of a subnet, those of its router port, those that it does not hand out, and their owners."""

    def __init__(self, subnet: Subnet) -> None:
        self.subnet = subnet
        self.networks = AddressRanges(subnet.cidrs)
        has_router_port = has_port(subnet.provider) and (not subnet.vlan or subnet.logical_gateway)
        self.gateways = {packed(address) for address in subnet.gateway.split(",") if has_router_port}
        self.excluded = excluded_ranges(subnet)
        self.owners: dict[bytes, _Claim] = {}


def excluded_ranges(subnet: Subnet) -> AddressRanges:
    """Return the ``excludeIps`` of a subnet, without its gateways."""
    gateways = subnet.gateway.split(",")
    return AddressRanges([entry for entry in subnet.excluded_ips if entry not in gateways])


def describe_holder(item: TypedObject) -> str:
    """Return the kind and the name of an object, with the pod or VM if it is an IP object."""
    return f"IP {item.name} ({item.pod})" if isinstance(item, IP) and item.pod else f"{item.kind} {item.key}"


def address_faults(objects: ObjectLists) -> Iterator[Finding]:
    """Yield a fault for each address that an object should not have."""
    subnets = {subnet.name: _SubnetRanges(subnet) for subnet in accepted_subnets(objects)}
    excluded = []
    with_duplicates = set()
    for claim in _assigned(objects):
        if (ranges := subnets.get(claim.subnet)) is None:
            continue
        first = ranges.owners.setdefault(claim.packed, claim)
        is_usual = claim.packed in ranges.networks and claim.packed not in ranges.gateways
        if first is claim and is_usual:
            if claim.packed in ranges.excluded:
                excluded.append(claim)
        elif objects.is_settled(claim.item) and objects.is_settled(first.item):
            yield from _unusable_faults(first, claim, ranges)
            if first.item is not claim.item:
                with_duplicates.add(claim.subnet)
    for name in sorted(with_duplicates):
        yield from _overlap_faults(subnets[name])
    yield from _excluded_faults(objects, excluded, subnets)


def _unusable_faults(first: _Claim, claim: _Claim, ranges: _SubnetRanges) -> Iterator[Finding]:
    """Yield why an address cannot be used. ``first`` is the first claim to it."""
    if first.item is not claim.item:
        yield _duplicate_fault(first, claim)
    elif ranges.networks and claim.packed not in ranges.networks:
        yield _claim_fault("address.outside", claim, ranges.subnet.cidr_block)
    elif claim.packed in ranges.gateways and claim.item.kind != "OvnEip":  # that of the router port itself
        yield _claim_fault("address.gateway", claim, ranges.subnet.gateway)


def why_unassignable(objects: ObjectLists, item: TypedObject) -> str:
    """Return why a Vip or an EIP cannot get the address that it asks for; "" if the addresses do not show it."""
    if not isinstance(item, AddressHolder):
        return ""
    for claim in _claims(item):
        subnet = objects.by_key("Subnet").get(claim.subnet)
        networks = AddressRanges(Subnet(subnet).cidrs if subnet else ())
        if networks and claim.packed not in networks:
            return tr("{address} is outside Subnet {name}", address=claim.address, name=claim.subnet)
        for other in _assigned(objects):
            if (other.subnet, other.packed) == (claim.subnet, claim.packed) and other.item is not item:
                owner = describe_holder(other.item)
                return tr("{address} is assigned to {owner}", address=claim.address, owner=owner)
    return ""


def node_address_faults(objects: ObjectLists) -> Iterator[Finding]:
    """Yield the nodes with an address in an overlay subnet. The controller's event about that expires in an hour."""
    default_vpc = controller_flags(objects.cluster).cluster_router
    overlays = [
        (subnet, AddressRanges(subnet.cidrs))
        for subnet in accepted_subnets(objects)
        if subnet.vpc == default_vpc and not subnet.vlan and has_port(subnet.provider)
    ]
    for node in objects.decoded(Node):
        for address in node.internal_ips:
            for subnet in (subnet for subnet, networks in overlays if packed(address) in networks):
                seen = f"{address}, {subnet.name} ({subnet.cidr_block})"
                yield make_object_fault(
                    "address.node", "Node", node, seen, node=node.name, subnet=subnet.name
                )


def accepted_subnets(objects: ObjectLists) -> Iterator[Subnet]:
    """Yield the subnets whose spec is in effect, because the controller has not rejected it."""
    for subnet in objects.decoded(Subnet):
        validated = subnet.condition("Validated")
        if validated is None or validated.status != "False":
            yield subnet


def _assigned(objects: ObjectLists) -> Iterator[_Claim]:
    """Yield the addresses that the controller has assigned. A Vip that a pod has taken over is left out."""
    for kind in HOLDER_KINDS.values():
        for item in objects.decoded(kind):
            if kind is IP:
                is_assigned = bool(item.metadata.labels)  # the controller labels one that was made by hand
            else:
                is_assigned = item.is_assigned and not item.labels.get(RESERVED_LABEL)
            if is_assigned and not item.metadata.deletion_timestamp:
                yield from _claims(item)


def _claims(item: AddressHolder) -> list[_Claim]:
    return [_Claim(item, item.subnet, text, address) for text in item.addresses if (address := packed(text))]


def _claim_fault(key: str, claim: _Claim, ranges: str, case: str = "") -> Finding:
    pod = claim.pod
    return make_object_fault(
        key,
        claim.item.kind,
        claim.item,
        f"{claim.address}, {claim.subnet} ({ranges})",
        case=case,
        owner=pod or f"{claim.item.kind} {claim.item.name}",
        owners=[pod] if pod else [],
        address=claim.address,
        subnet=claim.subnet,
    )


def _duplicate_fault(first: _Claim, second: _Claim) -> Finding:
    holders = ", ".join(describe_holder(claim.item) for claim in (first, second))
    return make_fault("address.duplicate", first.address, holders, about="", subnet=first.subnet)


def _overlap_faults(ranges: _SubnetRanges) -> Iterator[Finding]:
    """Yield a fault if ``excludeIps`` covers addresses of pods. Without a duplicate, that is usually intended."""
    covered = [
        f"{claim.address} ({claim.pod})"
        for claim in ranges.owners.values()
        if claim.pod and claim.packed in ranges.excluded
    ]
    if covered:
        subnet = ranges.subnet
        seen = tr(
            "{excluded} contains {addresses}",
            excluded=", ".join(subnet.excluded_ips),
            addresses=join_first(covered, ", "),
        )
        command = kubectl_command("edit", "Subnet", subnet.name)
        yield make_object_fault(
            "address.overlap", "Subnet", subnet, seen, subnet=subnet.name, command=command
        )


def _excluded_faults(
    objects: ObjectLists, claims: Sequence[_Claim], subnets: dict[str, _SubnetRanges]
) -> Iterator[Finding]:
    """Yield the excluded addresses of pods that are known not to have asked for them."""
    pods = objects.by_key("Pod") if claims else {}
    addresses_by_owner: dict[str, set[str]] = {}
    for item in pods.values():
        for owner in item.metadata.owner_references:
            addresses_by_owner.setdefault(owner.uid, set()).add(item.ovn_annotation("ip_address"))
    for claim in claims:
        subnet = subnets[claim.subnet].subnet
        pod = pods.get(claim.pod)
        if pod is not None and _has_chosen_address(objects, Pod(pod), subnet, addresses_by_owner):
            case = "underlay" if subnet.vlan else ""
            yield _claim_fault("address.excluded", claim, ", ".join(subnet.excluded_ips), case)


def _has_chosen_address(
    objects: ObjectLists, pod: Pod, subnet: Subnet, addresses_by_owner: dict[str, set[str]]
) -> bool:
    """Return whether the controller chose a pod's address: its template has no pool, and its replicas differ.

    A fixed address is in the same annotation as a chosen one, so for a single pod this is not known.
    """
    namespace = objects.by_key("Namespace").get(pod.namespace)
    if pod.ovn_annotation("logical_switch") != subnet.name or pod.ovn_annotation("ip_pool"):
        return False
    if namespace is None or namespace.annotations.get("ovn.kubernetes.io/ip_pool"):
        return False
    return any(
        owner.kind in ("ReplicaSet", "DaemonSet") and len(addresses_by_owner[owner.uid] - {""}) > 1
        for owner in pod.metadata.owner_references
    )
