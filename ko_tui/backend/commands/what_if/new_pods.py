"""Give a new pod what the cluster would: a name, a node, subnets and addresses.

Source: Kube-OVN 1.12 to 1.17, pkg/controller/pod.go and namespace.go.
"""

from __future__ import annotations

import json
import zlib
from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.cluster.label_selectors import selector_matches
from ko_tui.backend.access.kinds.attachments import parse_attachments
from ko_tui.backend.access.kinds.ips import IPPool, Vip
from ko_tui.backend.access.kinds.ovn_nat import OvnEip
from ko_tui.backend.access.kinds.pods import DEFAULT_NETWORK_ANNOTATION, Pod
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.kinds.vpcs import Vpc
from ko_tui.backend.access.objects import DEFAULT_PROVIDER, KubeObject
from ko_tui.backend.access.source import NAMESPACES, SUBNETS, VPCS
from ko_tui.backend.commands.what_if.pods import NETWORKS_ANNOTATION, NODE_SETTINGS
from ko_tui.backend.model.facts.controller import controller_flags, controller_release
from ko_tui.backend.model.names.kinds import PORT_SETTINGS, list_optional
from ko_tui.backend.model.releases import NEWEST_RELEASE
from ko_tui.backend.network.subnets.refusals.families import (
    FIRST_RELEASE_WITH_FAMILIES,
    in_requested_family,
    unusable_family,
)
from ko_tui.backend.network.subnets.refusals.subject import PendingPod
from ko_tui.backend.network.writers.ipam import lowest_free_address, lowest_pool_address
from ko_tui.backend.network.writers.manifests import ObjectManifest, UnsupportedChangeError, cannot_apply
from ko_tui.backend.network.writers.topology_rows import of_family
from ko_tui.ovn.addresses import in_networks, in_ranges, ip_field, split_addresses
from ko_tui.ovn.packet import MAC
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex

_KNOWN_SETTINGS = (
    *PORT_SETTINGS,
    *NODE_SETTINGS,
    "/logical_switch",
    "/ip_address",
    "/mac_address",
    "/layer2_forward",
    "/ip_pool",
    "/ip_family",
    "/vip",
)
_ATTACHMENT_KEYS = frozenset({"name", "namespace", "interface"})
_RESERVED_LABEL = "ovn.kubernetes.io/ip_reserved"  # of a Vip; its value is the port that took the address
_ADDRESS_LIST = regex(r"[0-9a-f]*[.:][0-9a-f.:,; ]+")


class PodRequest(NamedTuple):
    """A pod to create. With ``workload``, its name is a placeholder. It takes the place of the pod ``replaces``."""

    manifest: ObjectManifest
    workload: str = ""
    replaces: KubeObject | None = None


Precedent = Callable[[PodRequest], KubeObject | None]
"""Returns a pod whose name, node and addresses a new pod gets, as far as its manifest leaves them open.

The new pod is also only as ready as that one, unless it replaces it.
"""


def replaced_pod(request: PodRequest) -> KubeObject | None:
    """Return the pod that a new one replaces. With its name and addresses, only the real differences show."""
    return request.replaces


class _NoNetworkError(Exception):
    """Kube-OVN would give the pod no address. The argument is the reason."""


class PodPlacer:
    """Completes the manifests of new pods, and never gives out an address twice. Adds what it assumes to ``notes``."""

    def __init__(self, cluster: Cluster, precedent: Precedent, notes: list[str]) -> None:
        self._cluster = cluster
        self._precedent = precedent
        self._notes = notes
        self._given: set[str] = set()

    def place(self, request: PodRequest) -> ObjectManifest | None:
        """Return the pod as it would be once it runs; None if it gets no network. Raises UnsupportedChangeError."""
        pod = request.manifest
        precedent = self._precedent(request) or KubeObject()
        if request.workload and precedent.name:
            pod = replace(pod, name=precedent.name)
        node = self._node(pod, precedent)
        annotations = dict(pod.annotations)
        try:
            for provider, subnet in self._subnets(pod):
                nic = self._nic(pod, provider, subnet, Pod(precedent))
                annotations |= {f"{provider}.kubernetes.io/{key}": value for key, value in nic.items()}
        except _NoNetworkError as error:
            self._notes.append(tr("{name} gets no network: {reason}.", name=pod.title, reason=error.args[0]))
            return None
        ips = split_addresses(annotations.get("ovn.kubernetes.io/ip_address", ""))
        if pod.spec.get("hostNetwork"):
            ips = tuple(ip for ip in node.ips if not in_networks(ip, node.cidr))
        if not precedent.name:
            self._notes.append(
                tr(
                    "what-if assumes that {name} runs on {node} with {ips}.",
                    name=pod.title,
                    node=node.name,
                    ips=ips,
                )
            )
        status = {"phase": "Running", "podIP": next(iter(ips), ""), "podIPs": [{"ip": ip} for ip in ips]}
        is_ready = not precedent.name or precedent is request.replaces or Pod(precedent).is_ready
        status["conditions"] = [{"type": "Ready", "status": str(is_ready)}]
        return replace(pod, spec={**pod.spec, "nodeName": node.name}, annotations=annotations, status=status)

    def _node(self, pod: ObjectManifest, precedent: KubeObject) -> Endpoint:
        wanted = pod.spec.get("nodeName") or Pod(precedent).node
        nodes = [endpoint for endpoint in self._cluster.inventory().endpoints if endpoint.kind == "node"]
        for node in reversed(nodes):
            if node.name == wanted or (not wanted and node.ready):
                return node
        raise cannot_apply(f"{pod.title}: spec.nodeName")

    def _subnets(self, pod: ObjectManifest) -> Iterator[tuple[str, Subnet]]:
        """Yield the provider and the subnet of each NIC. Raises _NoNetworkError and UnsupportedChangeError."""
        if pod.spec.get("hostNetwork"):
            return
        _check_annotations(pod)
        subnets = {item.name: Subnet(item) for item in self._cluster.source.list(SUBNETS).items}
        providers = _attachment_providers(pod)
        if not controller_flags(self._cluster).non_primary_cni_mode:
            providers.insert(0, DEFAULT_PROVIDER)
        for provider in providers:
            name = pod.annotations.get(f"{provider}.kubernetes.io/logical_switch")
            if not name and provider == DEFAULT_PROVIDER:
                name = self._namespace_subnet(pod, list(subnets.values()))
            name = name or next(
                (subnet.name for subnet in subnets.values() if subnet.provider == provider), ""
            )
            if not name:
                raise cannot_apply(f"{pod.title}: metadata.annotations.{NETWORKS_ANNOTATION}")
            if name not in subnets:
                raise _NoNetworkError(tr("Subnet {name} does not exist", name=name))
            yield provider, subnets[name]

    def _namespace_subnet(self, pod: ObjectManifest, subnets: Sequence[Subnet]) -> str:
        """Return the subnet of a pod's namespace. Raises UnsupportedChangeError if the pod can get one of several."""
        namespace = self._cluster.source.get(NAMESPACES, "", pod.namespace)
        bound = [subnet.name for subnet in subnets if _is_bound(subnet, namespace)]
        _check_not_racing(pod, [subnet for subnet in subnets if subnet.name in bound])
        vpcs = [
            vpc
            for vpc in map(Vpc, self._cluster.source.list(VPCS).items)
            if pod.namespace in vpc.spec.namespaces
        ]
        if preferred := [vpc.spec.default_subnet for vpc in vpcs if vpc.spec.default_subnet]:
            return str(preferred[0])
        if len(bound) > 1:  # in the order of a Go map, which only the annotation shows
            bound = [
                name
                for name in namespace.annotations.get("ovn.kubernetes.io/logical_switch", "").split(",")
                if name in bound
            ]
            if not bound:
                raise cannot_apply(f"{pod.title}: metadata.annotations.ovn.kubernetes.io/logical_switch")
        defaults = [vpc.status.default_logical_switch for vpc in vpcs if vpc.status.default_logical_switch]
        return str(next(iter([*bound, *defaults]), controller_flags(self._cluster).default_ls))

    def _nic(self, pod: ObjectManifest, provider: str, subnet: Subnet, precedent: Pod) -> dict[str, str]:
        """Return the annotations that Kube-OVN writes for a NIC, without their prefix. Raises _NoNetworkError."""
        wanted = Pod(pod.as_object())
        self._check_family(wanted, provider, subnet)
        if wanted.ovn_annotation("vip"):
            ips, mac = self._vip_addresses(pod, subnet)
        else:
            ips = self._addresses(pod, provider, subnet, precedent)
            mac = wanted.ovn_annotation("mac_address", provider) or precedent.ovn_annotation(
                "mac_address", provider
            )
        self._given.update(ips)
        if mac and not MAC.fullmatch(mac):
            raise _NoNetworkError(tr("{mac} is not a MAC address", mac=mac))
        return {
            "allocated": "true",
            "ip_address": ",".join(ips),
            "mac_address": mac or f"0a:00:{zlib.crc32(ips[0].encode()).to_bytes(4).hex(':')}",
            "cidr": subnet.spec.cidr_block,
            "gateway": subnet.spec.gateway,
            "logical_switch": subnet.name,
            "logical_router": subnet.vpc,
        }

    def _check_family(self, pod: Pod, provider: str, subnet: Subnet) -> None:
        """Raise _NoNetworkError or UnsupportedChangeError unless a NIC is known to get the family that it requests."""
        if not pod.ovn_annotation("ip_family", provider):
            return
        is_older = (controller_release(self._cluster) or NEWEST_RELEASE) < FIRST_RELEASE_WITH_FAMILIES
        if is_older or pod.ovn_annotation("vip") or pod.ovn_annotation("ip_pool", provider):
            raise cannot_apply(f"Pod {pod.key}: metadata.annotations.{provider}.kubernetes.io/ip_family")
        if refusal := next(unusable_family(PendingPod.of(pod), pod, provider, [subnet]), None):
            raise _NoNetworkError(tr(refusal.title, name=refusal.name))

    def _addresses(self, pod: ObjectManifest, provider: str, subnet: Subnet, precedent: Pod) -> list[str]:
        """Return an address of each requested family. Raises _NoNetworkError and UnsupportedChangeError."""
        wanted = Pod(pod.as_object())
        cidrs = in_requested_family(wanted, provider, subnet.cidrs)
        keeps_subnet = precedent.ovn_annotation("logical_switch", provider) == subnet.name
        earlier = split_addresses(precedent.ovn_annotation("ip_address", provider)) if keeps_subnet else ()
        taken = self._taken(subnet) - {*earlier} | self._given
        fixed = split_addresses(wanted.ovn_annotation("ip_address", provider)) or _from_pool(
            wanted, provider, earlier, taken
        )
        for address in fixed:
            _check_fixed_address(address, subnet, taken)
        pools = list_optional(self._cluster, IPPool)
        pool = None if fixed else _ip_pool(pod, provider, subnet, pools)
        if pool is not None:
            return [_pool_address(pool, network, subnet, earlier, taken) for network in cidrs]
        pooled = {entry for item in pools if item.spec.subnet == subnet.name for entry in item.spec.ips}
        return [
            of_family((*fixed, *earlier), network) or _free_address(network, subnet, taken | pooled)
            for network in cidrs
        ]

    def _vip_addresses(self, pod: ObjectManifest, subnet: Subnet) -> tuple[list[str], str]:
        """Return the addresses and the MAC of the Vip that a pod names.

        Raises _NoNetworkError, or UnsupportedChangeError unless the Vip is free and in the pod's only subnet.
        """
        name = pod.annotations["ovn.kubernetes.io/vip"]
        vip = next((item for item in list_optional(self._cluster, Vip) if item.name == name), None)
        if vip is None:
            raise _NoNetworkError(tr("Vip {name} does not exist", name=name))
        ips = list(filter(None, (vip.status.v4_ip, vip.status.v6_ip)))
        is_free = not vip.labels.get(_RESERVED_LABEL) and self._given.isdisjoint(ips)
        if not (ips and is_free) or vip.spec.subnet != subnet.name or _attachment_providers(pod):
            raise cannot_apply(f"{pod.title}: metadata.annotations.ovn.kubernetes.io/vip")
        return ips, vip.status.mac

    def _taken(self, subnet: Subnet) -> set[str]:
        """Return the addresses of a subnet that pods, Vips and EIPs have."""
        endpoints = self._cluster.inventory().endpoints
        taken = {
            ip for nic in endpoints if nic.switch == subnet.name and not nic.why_untraceable for ip in nic.ips
        }
        for holder in (*list_optional(self._cluster, Vip), *list_optional(self._cluster, OvnEip)):
            if holder.subnet == subnet.name:
                taken.update(holder.addresses)
        return taken


def _check_annotations(pod: ObjectManifest) -> None:
    """Raise UnsupportedChangeError for an annotation of Kube-OVN or Multus whose effect is not predicted."""
    for name in sorted(pod.annotations):
        is_of_kube_ovn = name.partition("/")[0].endswith("ovn.kubernetes.io")
        if name == DEFAULT_NETWORK_ANNOTATION or (is_of_kube_ovn and not name.endswith(_KNOWN_SETTINGS)):
            raise cannot_apply(f"{pod.title}: metadata.annotations.{name}")


def _attachment_providers(pod: ObjectManifest) -> list[str]:
    """Return the providers of a pod's attachments. Raises UnsupportedChangeError if one asks for more, or repeats."""
    annotation = pod.annotations.get(NETWORKS_ANNOTATION, "")
    attachments = parse_attachments(Pod(pod.as_object()), NETWORKS_ANNOTATION)
    items = json.loads(annotation) if attachments and "{" in annotation else ()
    has_requests = any(item.keys() - _ATTACHMENT_KEYS for item in items)
    if attachments is None or has_requests or len(set(attachments)) < len(attachments):
        raise cannot_apply(f"{pod.title}: metadata.annotations.{NETWORKS_ANNOTATION}")
    return [f"{name}.{namespace}.ovn" for namespace, name in attachments]


def _check_not_racing(pod: ObjectManifest, subnets: Sequence[Subnet]) -> None:
    """Raise UnsupportedChangeError if a subnet of the pod's namespace is created by the same file."""
    for subnet in subnets:
        if not subnet.uid:
            raise UnsupportedChangeError(
                tr(
                    "{name} may start before Subnet {subnet} is ready, and then gets another subnet.",
                    name=pod.title,
                    subnet=subnet.name,
                ),
                tr("Apply the Subnet first, or name it in the annotation ovn.kubernetes.io/logical_switch."),
            )


def _is_bound(subnet: Subnet, namespace: KubeObject) -> bool:
    selectors = subnet.spec.namespace_selectors
    return namespace.name in subnet.spec.namespaces or any(
        selector_matches(selector, namespace.labels) for selector in selectors
    )


def _check_fixed_address(address: str, subnet: Subnet, taken: set[str]) -> None:
    if not in_networks(address, subnet.spec.cidr_block):
        raise _NoNetworkError(tr("{address} is not in Subnet {name}", address=address, name=subnet.name))
    if address in taken or address in split_addresses(subnet.spec.gateway):
        raise _NoNetworkError(tr("{address} is in use", address=address))


def _from_pool(pod: Pod, provider: str, earlier: Sequence[str], taken: set[str]) -> Sequence[str]:
    """Return a pod's addresses from the list in its annotation ip_pool, if any. Raises _NoNetworkError."""
    pool = pod.ovn_annotation("ip_pool", provider)
    if not _ADDRESS_LIST.fullmatch(pool):  # empty, or the name of an IPPool
        return ()
    is_one_dual_entry = len(set(map(ip_field, split_addresses(pool)))) > 1
    entries = [
        split_addresses(entry) for entry in pool.split(";" if ";" in pool or is_one_dual_entry else ",")
    ]
    index = pod.labels.get("apps.kubernetes.io/pod-index", "")
    if index.isdecimal():  # a pod of a StatefulSet gets the entry with its number
        entries = entries[int(index) :][:1]
    free = [entry for entry in entries if taken.isdisjoint(entry)]
    if not free:
        raise _NoNetworkError(tr("{address} is in use", address=pool))
    return next((entry for entry in free if set(entry) <= set(earlier)), free[0])


def _ip_pool(pod: ObjectManifest, provider: str, subnet: Subnet, pools: Sequence[IPPool]) -> IPPool | None:
    """Return the IPPool that a pod names, or else that of its namespace.

    Raises _NoNetworkError, or UnsupportedChangeError if there are several, or it does not cover the pod's subnet.
    """
    if name := pod.annotations.get(f"{provider}.kubernetes.io/ip_pool"):
        pools = [pool for pool in pools if pool.name == name]
        if not pools:
            raise _NoNetworkError(tr("IPPool {name} does not exist", name=name))
    else:
        pools = [pool for pool in pools if pod.namespace in pool.spec.namespaces]
        if not pools or provider != DEFAULT_PROVIDER:
            return None
    pool = pools[0]
    has_families = all(of_family(pool.spec.ips, network) for network in subnet.cidrs)
    if len(pools) > 1 or pool.spec.subnet != subnet.name or not has_families:
        raise cannot_apply(f"{pod.title} (IPPool {pool.name})")
    return pool


def _pool_address(pool: IPPool, cidr: str, subnet: Subnet, earlier: Sequence[str], taken: set[str]) -> str:
    """Return the earlier address if the IPPool has it, or else its lowest free one. Raises _NoNetworkError."""
    kept = of_family((ip for ip in earlier if in_ranges(ip, pool.spec.ips)), cidr)
    unavailable = [*subnet.spec.exclude_ips, *split_addresses(subnet.spec.gateway), *taken]
    address = kept or lowest_pool_address(cidr, unavailable, pool.spec.ips)
    if not address:
        raise _NoNetworkError(tr("IPPool {name} has no free address", name=pool.name))
    return address


def _free_address(cidr: str, subnet: Subnet, taken: set[str]) -> str:
    """Return the lowest address that is neither taken nor excluded. Raises _NoNetworkError."""
    address = lowest_free_address(
        cidr, [*subnet.spec.exclude_ips, *split_addresses(subnet.spec.gateway), *taken]
    )
    if not address:
        raise _NoNetworkError(tr("Subnet {name} has no free address", name=subnet.name))
    return address
