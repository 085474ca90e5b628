"""Find what a pod asks for that kube-ovn-controller cannot give it: a network, a subnet, a pool or an address.

The controller's error often is one word, such as AddressConflict, and a snapshot does not have it. So the objects are
checked too, in the controller's order (Kube-OVN 1.14 to 1.16, pkg/controller/pod.go and pkg/util/validator.go).
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from functools import partial

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.base import ObjectT
from ko_tui.backend.access.kinds.ips import IPPool, Vip
from ko_tui.backend.access.kinds.pods import NETWORK_ANNOTATIONS, NetworkAttachmentDefinition, Pod
from ko_tui.backend.access.kinds.registry import KUBE_OVN_KINDS
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.objects import DEFAULT_PROVIDER
from ko_tui.backend.access.source import NAMESPACES, SUBNETS, NotFoundError
from ko_tui.backend.commands.inventory.address_requests import (
    Obstacle,
    address_obstacles,
    mac_obstacles,
    pool_obstacles,
    subnet_obstacles,
)
from ko_tui.backend.model.finding import Finding, make_finding
from ko_tui.backend.model.names.kinds import list_optional
from ko_tui.backend.model.state.pod_annotations import OBJECT_NAME, Attachment, parse_attachments
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.ovn.addresses import in_networks, is_plain_address, split_addresses
from ko_tui.util.regex import regex

_MAC = regex(r"(?i)[\da-f]{2}([:-])[\da-f]{2}(?:\1[\da-f]{2}){4}|[\da-f]{4}(?:\.[\da-f]{4}){2}|[\da-f]{12}")
_NOT_FOUND = regex(r'(\w+)\.kubeovn\.io "([^"]+)" not found')
_NO_SWITCH = regex(r'not found logical switch "([^"]+)"')
_PLAIN_ERRORS = {  # the case of the finding, if the objects do not show more
    "AddressConflict": "conflict",
    "AddressOutOfRange": "range",
    "NoAvailableAddress": "exhausted",
    "NodeSwitch subnet": "join",
}


def find_refusal(
    cluster: Cluster, pod: Pod, error: str, subnet_error: Callable[[str], str]
) -> Finding | None:
    """Return why the controller does not set up a pod; None if neither its ``error`` nor the objects show a reason.

    The error decides among the obstacles. An obstacle that it does not confirm is not returned.
    ``subnet_error`` returns the controller's last error about a Subnet, whose status may not have it.
    """
    for obstacle in _obstacles(cluster, pod):
        if not error or any(word in error for word in obstacle.errors):
            return obstacle.finding
    if not error:
        return None
    subnet = pod.ovn_annotation("logical_switch") if "NoSubnet" in error else ""
    if switch := _NO_SWITCH.search(error):
        subnet = switch[1]
    if subnet:
        why = subnet_error(subnet) or tr("kube-ovn-controller has not set it up")
        return make_finding("pod.parent", "unready", subnet=subnet, why=why)
    case = next((case for word, case in _PLAIN_ERRORS.items() if word in error), "")
    if missing := _NOT_FOUND.search(error):
        return _missing_in_error(cluster, missing[1], missing[2], error)
    return make_finding("pod.refused", case, error=error)


def unusable_addresses(
    cluster: Cluster, pod: Pod, provider: str, subnets: Sequence[Subnet]
) -> Iterator[Finding]:
    """Yield why an address that the controller has given to a NIC cannot work. Raises KoError.

    Kube-OVN 1.16 assigns the address of the subnet's router port, and addresses from an IPPool of another subnet.
    """
    switch = pod.ovn_annotation("logical_switch", provider)
    subnet = next((subnet for subnet in subnets if subnet.name == switch), None)
    if subnet is None:
        return
    for address in filter(is_plain_address, split_addresses(pod.ovn_annotation("ip_address", provider))):
        if not in_networks(address, subnet.spec.cidr_block):
            yield from _foreign_pool(cluster, pod, provider)
        elif (not subnet.spec.vlan or subnet.spec.logical_gateway) and in_networks(
            address, subnet.spec.gateway
        ):
            annotation = f"{provider}.kubernetes.io/ip_address"
            yield make_finding("pod.range", "gateway", name=address, subnet=switch, annotation=annotation)


def _foreign_pool(cluster: Cluster, pod: Pod, provider: str) -> Iterator[Finding]:
    """Yield a finding if a pod names a subnet, and an IPPool of another subnet."""
    switch = pod.ovn_annotation("logical_switch", provider)
    name = pod.ovn_annotation("ip_pool", provider)
    pool = _find(cluster, IPPool, "", name) if switch else None
    if pool is not None and (owner := pool.spec.subnet) and owner not in switch.split(","):
        yield make_finding("pod.pool", "foreign", name=name, owner=owner, subnet=switch)


def _missing_in_error(cluster: Cluster, resource: str, name: str, error: str) -> Finding:
    """Return the finding for an object that the controller did not find. It may have been created since."""
    kind = next((kind for kind in KUBE_OVN_KINDS if kind.lower() == resource), "")
    with suppress(KoError):
        if kind:
            exists = _find(cluster, KUBE_OVN_KINDS[kind], "", name) is not None
            return make_finding("pod.dependency", "late" if exists else "", kind=kind, name=name, error=error)
    return make_finding("pod.refused", error=error)


def _obstacles(cluster: Cluster, pod: Pod) -> Iterator[Obstacle]:
    """Yield the obstacles. A check ends where it cannot read an object: the controller's error is then all there is."""
    attachments = [item for key in NETWORK_ANNOTATIONS for item in parse_attachments(pod, key) or ()]
    providers = [f"{item.name}.{item.namespace}{end}" for item in attachments for end in (".ovn", "")]
    checks: list[Callable[[], Iterator[Obstacle]]] = [
        partial(_invalid_annotations, pod, [DEFAULT_PROVIDER, *providers]),
        partial(_attachment_obstacles, cluster, attachments),
        partial(_missing_vip, cluster, pod),
        *(partial(_nic_obstacles, cluster, pod, provider) for provider in (*providers, DEFAULT_PROVIDER)),
    ]
    for check in checks:
        with suppress(KoError):
            yield from check()


def _invalid_annotations(pod: Pod, providers: Sequence[str]) -> Iterator[Obstacle]:
    for provider in providers:
        for name, (case, is_valid) in _FORMATS.items():
            value = pod.ovn_annotation(name, provider)
            if value and not is_valid(value) and (case != "rate" or provider == DEFAULT_PROVIDER):
                finding = make_finding(
                    "pod.annotation", case, name=f"{provider}.kubernetes.io/{name}", value=value
                )
                yield Obstacle(finding, ("is not a valid", "invalid MAC", "failed to parse IP"))
    for key in NETWORK_ANNOTATIONS:
        if parse_attachments(pod, key) is None:
            finding = make_finding("pod.annotation", "networks", name=key, value=pod.annotations[key])
            yield Obstacle(finding, ("parsePodNetwork", "ParseNetworkAnnotation"))


def _are_addresses(text: str) -> bool:
    return all(map(is_plain_address, text.split(",")))


def _is_pool(text: str) -> bool:
    parts = text.replace(";", ",").split(",")
    return len(parts) == 1 or all(is_plain_address(part.strip()) for part in parts)


def _is_number(text: str) -> bool:
    return text.lstrip("+-").isdecimal()


_FORMATS: dict[str, tuple[str, Callable[[str], object]]] = {
    "ip_address": ("address", _are_addresses),
    "mac_address": ("mac", _MAC.fullmatch),
    "ip_pool": ("pool", _is_pool),
    "ingress_rate": ("rate", _is_number),
    "egress_rate": ("rate", _is_number),
}


def _attachment_obstacles(cluster: Cluster, attachments: Sequence[Attachment]) -> Iterator[Obstacle]:
    for namespace, name in attachments:
        path = f"{namespace}/{name}"
        definition = _find(cluster, NetworkAttachmentDefinition, namespace, name)
        if definition is None:
            yield Obstacle(make_finding("pod.attachment", name=path), (f'"{name}" not found',))
        elif not _is_json_object(definition.spec.config or "{}"):
            yield Obstacle(make_finding("pod.attachment", "config", name=path), ("",))


def _is_json_object(text: str) -> bool:
    try:
        return isinstance(json.loads(text), dict)
    except (ValueError, RecursionError):
        return False


def _missing_vip(cluster: Cluster, pod: Pod) -> Iterator[Obstacle]:
    name = pod.ovn_annotation("vip")
    if name and _find(cluster, Vip, "", name) is None:
        yield _missing("Vip", name, f"{DEFAULT_PROVIDER}.kubernetes.io/vip")


def _nic_obstacles(cluster: Cluster, pod: Pod, provider: str) -> Iterator[Obstacle]:
    if pod.ovn_annotation("allocated", provider):
        return
    is_primary = provider == DEFAULT_PROVIDER
    defaults = cluster.source.get(NAMESPACES, "", pod.namespace).annotations if is_primary else {}
    annotation = f"{provider}.kubernetes.io/logical_switch"
    names = list(filter(None, (pod.annotations.get(annotation) or defaults.get(annotation, "")).split(",")))
    existing = {subnet.name: subnet for subnet in map(Subnet, cluster.source.list(SUBNETS).items)}
    yield from (_missing("Subnet", name, annotation) for name in names if name not in existing)
    subnets = [existing[name] for name in names if name in existing]
    if not names and not is_primary:
        subnets = [subnet for subnet in existing.values() if subnet.provider == provider]
    if subnets:
        pools = defaults.get(f"{provider}.kubernetes.io/ip_pool", "")
        yield from _allocation_obstacles(cluster, pod, provider, subnets, pools)


def _allocation_obstacles(
    cluster: Cluster, pod: Pod, provider: str, subnets: Sequence[Subnet], namespace_pools: str
) -> Iterator[Obstacle]:
    annotation = f"{provider}.kubernetes.io/ip_pool"
    pools = pod.annotations.get(annotation) or namespace_pools
    addresses = pod.ovn_annotation("ip_address", provider)
    yield from subnet_obstacles(cluster, subnets, needs_free_address=not addresses)
    if addresses:
        yield from address_obstacles(cluster, pod, subnets, addresses, f"{provider}.kubernetes.io/ip_address")
    elif is_plain_address(pools.replace(";", ",").partition(",")[0].strip()):
        yield from pool_obstacles(cluster, pod, subnets, pools, annotation)
    elif pools:
        for finding in _foreign_pool(cluster, pod, provider):
            yield Obstacle(finding, ("NoAvailableAddress", "AddressConflict", "AddressOutOfRange"))
        yield from _named_pool_obstacles(cluster, pools.split(","), annotation)
    else:
        yield from _pooled_subnets(cluster, subnets)
    yield from mac_obstacles(cluster, pod, subnets, provider)


def _named_pool_obstacles(cluster: Cluster, names: Sequence[str], annotation: str) -> Iterator[Obstacle]:
    pools = {name: _find(cluster, IPPool, "", name) for name in names}
    yield from (_missing("IPPool", name, annotation) for name, pool in pools.items() if pool is None)
    existing = [pool for pool in pools.values() if pool is not None]
    for pool in existing:
        if reason := _failed_reason(pool):
            yield Obstacle(
                make_finding("pod.pool", "unready", name=pool.name, why=reason), ("NoAvailable", "NoSubnet")
            )
    if existing and all(map(_is_exhausted, existing)):
        is_used = any(pool.used_ips(family) for pool in existing for family in (4, 6))
        finding = make_finding(
            "pod.pool", "" if is_used else "empty", name=", ".join(pool.name for pool in existing)
        )
        yield Obstacle(finding, ("NoAvailableAddress", "AddressConflict"))


def _failed_reason(pool: IPPool) -> str:
    ready = pool.condition("Ready")
    return (ready.message or ready.reason) if ready and ready.status == "False" else ""


def _is_exhausted(pool: IPPool) -> bool:
    """Return whether a pool has no free address, or none of a family that it has given out."""
    counts = [(pool.available_ips(family), pool.used_ips(family)) for family in (4, 6)]
    return bool(pool.raw.status) and (
        not any(free for free, _ in counts) or any(used and not free for free, used in counts)
    )


def _pooled_subnets(cluster: Cluster, subnets: Sequence[Subnet]) -> Iterator[Obstacle]:
    """Yield an obstacle if all free addresses of the first subnet are in IPPools, which a pod must ask for."""
    subnet = subnets[0]
    all_pools = list_optional(cluster, IPPool)
    pools = [pool for pool in all_pools if pool.spec.subnet == subnet.name]
    for version in (4, 6):
        if 0 < (subnet.available_ips(version) or 0) <= sum(pool.available_ips(version) for pool in pools):
            names = ", ".join(pool.name for pool in pools)
            finding = make_finding("pod.parent", "pooled", subnet=subnet.name, pools=names)
            yield Obstacle(finding, ("NoAvailableAddress",))


def _missing(kind: str, name: str, annotation: str) -> Obstacle:
    finding = make_finding("pod.reference", kind=kind, name=name, annotation=annotation)
    return Obstacle(finding, (f'"{name}" not found',))


def _find(cluster: Cluster, kind: type[ObjectT], namespace: str, name: str) -> ObjectT | None:
    """Return an object; None if it does not exist, which includes names that no object can have. Raises KoError."""
    if not all(regex(OBJECT_NAME).fullmatch(part) for part in (name, namespace or name)):
        return None
    try:
        return kind(cluster.source.get(kind.resource, namespace, name))
    except NotFoundError:
        return None
