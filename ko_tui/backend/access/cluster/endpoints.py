"""Endpoints: the pods, NICs, VMs, nodes and Services that a packet can start from or go to.

The addresses of a NIC are in Kube-OVN's annotations ``<provider>.kubernetes.io/<key>`` (kube-ovn pkg/util/const.go).
"""

from collections.abc import Iterable, Sequence
from functools import lru_cache
from sys import intern
from typing import Literal

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.kinds.attachments import parse_attachments
from ko_tui.backend.access.kinds.base import DEFAULT_VPC
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.pods import NETWORK_ANNOTATIONS, Pod
from ko_tui.backend.access.kinds.services import Service
from ko_tui.backend.access.objects import DEFAULT_PROVIDER, KubeObject
from ko_tui.ovn.addresses import canonical_text, in_networks, split_addresses
from ko_tui.ovn.row_names import short_provider
from ko_tui.texts.i18n import tr
from ko_tui.util.sharing import shared

EndpointKind = Literal["pod", "attachment", "vm", "node", "service", "address"]
GuestRole = Literal["", "primary", "secondary", "absent"]
"""What a NIC of a virt-launcher pod is to the guest; "" until ``model/vms/endpoints.py`` has read the VM."""

ENDED_PHASES = frozenset({"Terminating", "Succeeded", "Failed"})  # the ports of such pods are being removed
NODE_PORT = "node-"  # the prefix of a node's logical port
_NIC_ANNOTATIONS = (".kubernetes.io/allocated", ".kubernetes.io/ip_address", ".kubernetes.io/logical_switch")


class Endpoint(Struct, frozen=True):
    """A place that a packet can start from or go to: one row of the inventory.

    A VM is one endpoint, with the name of its pod in ``name`` and its own in ``vm``. Each NIC from a network attachment
    is a separate endpoint with its ``provider``. ``lsp`` is the logical switch port, or "" outside of OVN.
    ``why_untraceable`` is the reason why no trace can start here, or "" if one can.
    """

    kind: EndpointKind
    name: str
    namespace: str = ""
    ips: tuple[str, ...] = ()
    mac: str = ""
    switch: str = ""
    vpc: str = ""
    node: str = ""
    phase: str = ""
    lsp: str = ""
    provider: str = DEFAULT_PROVIDER
    vm: str = ""
    host_network: bool = False
    gateway: str = ""
    cidr: str = ""
    vlan: str = ""
    ready: bool = False
    restarts: int = 0
    uid: str = ""
    workload: str = ""  # the Deployment, StatefulSet or other owner of a pod
    why_untraceable: str = ""
    ports: tuple[str, ...] = ()  # of a Service or pod, as "80/TCP -> 8080 (http)"
    outside: tuple[str, ...] = ()  # the load balancer addresses and externalIPs of a Service
    security_groups: tuple[str, ...] = ()
    attached: tuple[Endpoint, ...] = ()  # the other NICs of a pod, if this is its first
    resolver: str = ""  # see PodSpec.resolver
    has_default_route: bool = False  # an annotation gives it to this attachment
    in_guest: GuestRole = ""

    @property
    def is_primary(self) -> bool:
        """Whether it is the first NIC of a pod, or the one by which the guest of a VM reaches other networks."""
        return self.in_guest == "primary" if self.in_guest else self.kind != "attachment"

    @property
    def is_unready(self) -> bool:
        """Whether its pod is running, but not ready."""
        return self.phase == "Running" and not self.ready

    @property
    def key(self) -> str:
        """The name that a user types: ``default/client``, ``node/worker``, ``svc/kube-system/kube-dns``."""
        if self.kind == "node":
            return f"node/{self.name}"
        if self.kind == "service":
            return f"svc/{self.namespace}/{self.name}"
        if self.kind == "address":
            return self.name
        suffix = f"@{self.provider}" if self.kind == "attachment" else ""
        return f"{self.namespace}/{self.name}{suffix}"

    @property
    def pod_key(self) -> str:
        """``namespace/name`` of its pod."""
        return f"{self.namespace}/{self.name}"

    @property
    def vm_key(self) -> str:
        """``namespace/name`` of its VM."""
        return f"{self.namespace}/{self.vm}"

    @property
    def short_name(self) -> str:
        """The name in lists: that of a VM instead of its pod, and the short form of a NIC's provider."""
        if self.kind == "attachment":
            return f"{self.vm or self.name}@{short_provider(self.provider)}"
        if self.in_guest == "absent":
            return f"{self.name}@{self.provider}"
        return self.vm if self.kind == "vm" else self.name

    @property
    def display_key(self) -> str:
        """The key with the short name, which a trace also accepts."""
        return f"{self.namespace}/{self.short_name}" if self.kind in ("vm", "attachment") else self.key

    @property
    def title(self) -> str:
        """The namespace and short name, for places that show the kind separately."""
        return "/".join(filter(None, (self.namespace, self.short_name)))

    def ip(self, family: int) -> str:
        """Return the first address of a family (4 or 6), or ""."""
        return next((ip for ip in self.ips if (":" in ip) == (family == 6)), "")

    @property
    def first_gateway(self) -> str:
        """The first gateway in a family of which it has an address, or ""."""
        return next((each for each in self.gateway.split(",") if self.ip(6 if ":" in each else 4)), "")

    def subnet_ip(self, family: int) -> str:
        """Return the address of a family in its own subnet: for a node, that of ovn0. Without one, :meth:`ip`."""
        own = (ip for ip in self.ips if in_networks(ip, self.cidr) and (":" in ip) == (family == 6))
        return next(own, self.ip(family))

    def nic_to(self, addresses: Iterable[str]) -> Endpoint:
        """Return the NIC on which a pod sends to a receiver: the one in the receiver's subnet, else its default."""
        if not self.attached:
            return self
        for nic in (self, *self.attached):
            if (
                nic.lsp
                and nic.in_guest != "absent"
                and any(in_networks(address, nic.cidr) for address in addresses)
            ):
                return nic
        return next((nic for nic in self.attached if nic.has_default_route and nic.ips), self)


def has_own_port(endpoint: Endpoint) -> bool:
    """Return whether a trace can start at an endpoint. A pod on the host network is its node."""
    return bool(endpoint.lsp) and not endpoint.why_untraceable and not endpoint.host_network


def by_address(endpoints: Iterable[Endpoint]) -> dict[str, list[Endpoint]]:
    """Return the endpoints that have each address. Those outside of OVN are skipped, since they share their node's."""
    owners: dict[str, list[Endpoint]] = {}
    for endpoint in endpoints:
        if endpoint.lsp:
            for address in endpoint.ips:
                owners.setdefault(address, []).append(endpoint)
    return owners


def has_port(provider: str) -> bool:
    """Return whether a provider has logical ports: ``ovn``, ``net1.default.ovn`` or ``net1.default.ovn.net1``."""
    return provider == DEFAULT_PROVIDER or provider.endswith(".ovn") or ".ovn." in provider


def logical_port(pod: str, namespace: str, provider: str) -> str:
    """Return the name of the logical switch port of a NIC."""
    primary = f"{pod}.{namespace}"
    return primary if provider == DEFAULT_PROVIDER else f"{primary}.{provider}"


def logical_ports(item: KubeObject) -> list[str]:
    """Return the names of the logical switch ports that a pod has or requests."""
    pod = Pod(item)
    return [
        logical_port(pod.ovn_annotation("virtualmachine", provider) or pod.name, pod.namespace, provider)
        for provider in _providers(tuple(pod.annotations))
    ]


def pod_endpoints(item: KubeObject) -> list[Endpoint]:
    """Return :func:`nics_of_pod` for a pod that is not decoded yet."""
    return nics_of_pod(Pod(item))


def nics_of_pod(pod: Pod) -> list[Endpoint]:
    """Return the endpoints of a pod: its primary NIC or the network of its node, then each attached NIC."""
    # Thousands of pods share a namespace, node or subnet, so these strings are interned.
    common = Endpoint(
        "pod",
        pod.name,
        intern(pod.namespace),
        node=intern(pod.node),
        phase="Terminating" if pod.is_terminating else intern(pod.phase or "Unknown"),
        ready=pod.is_ready,
        restarts=pod.restarts,
        uid=pod.uid,
        resolver=pod.spec.resolver,
        workload=intern(workload_of(pod.raw)),
        ports=shared(tuple([format_port(port.port, port.protocol, port.name) for port in pod.ports])),
    )
    providers = list(_providers(tuple(pod.annotations)))
    if DEFAULT_PROVIDER in providers and not pod.ovn_annotation("ip_address") and pod.ip:
        providers.remove(DEFAULT_PROVIDER)  # it only asks for a subnet, and got its address elsewhere
    endpoints = [_ovn_nic(pod, provider, common) for provider in providers]
    if pod.host_network or DEFAULT_PROVIDER not in providers:
        endpoints.insert(0, _nic_outside_ovn(pod, common))
    if len(endpoints) > 1:
        endpoints[0] = replace(endpoints[0], attached=tuple(endpoints[1:]))
    return endpoints


def workload_of(pod: KubeObject) -> str:
    """Return the name of the Deployment, StatefulSet or other owner of a pod; its own name if it has none."""
    owner = next((owner for owner in pod.metadata.owner_references if owner.controller), None)
    if owner is None or owner.kind == "Node":
        return pod.name
    if owner.kind == "ReplicaSet":
        return owner.name.rpartition("-")[0] or owner.name
    return owner.name


@lru_cache(256)
def _providers(annotations: tuple[str, ...]) -> Sequence[str]:
    """Return the providers of the NICs that have a logical port, the primary one first, by a pod's annotation keys."""
    providers = {
        key.rpartition(".kubernetes.io/")[0] for key in annotations if key.endswith(_NIC_ANNOTATIONS)
    }
    return sorted(filter(has_port, providers), key=lambda provider: (provider != DEFAULT_PROVIDER, provider))


def _ovn_nic(pod: Pod, provider: str, common: Endpoint) -> Endpoint:
    annotation = pod.ovn_annotation
    port_owner = annotation("virtualmachine", provider)  # not set with --keep-vm-ip=false
    vm = port_owner or pod.vm
    # Until kube-ovn-controller has allocated them, the addresses in the annotations are only a request.
    is_requested = pod.phase == "Pending" and not annotation("allocated", provider)
    ips = () if is_requested else split_addresses(annotation("ip_address", provider))
    switch = annotation("logical_switch", provider)
    kind: EndpointKind = "vm" if vm else "pod"
    why_untraceable = _why_ended(common.phase)
    if not why_untraceable and not (ips and switch):
        why_untraceable = tr("No address yet.")
    return replace(
        common,
        kind=kind if provider == DEFAULT_PROVIDER else "attachment",
        ips=ips,
        mac="" if is_requested else intern(annotation("mac_address", provider).lower()),
        switch=intern(switch),
        vpc=intern(annotation("logical_router", provider) or DEFAULT_VPC),
        lsp=intern(logical_port(port_owner or common.name, common.namespace, provider)),
        provider=intern(provider),
        vm=vm,
        gateway=_shared_addresses(annotation("gateway", provider)),
        cidr=_shared_addresses(annotation("cidr", provider)),
        vlan=annotation("vlan_id", provider),
        why_untraceable=why_untraceable,
        security_groups=tuple(map(intern, split_addresses(annotation("security_groups", provider)))),
        has_default_route=provider != DEFAULT_PROVIDER and _has_default_route(pod, provider),
    )


@lru_cache(256)
def _shared_addresses(text: str) -> str:
    """Return the gateways or networks of a subnet in their canonical form, as one string for all its pods."""
    return intern(canonical_text(text))


def _has_default_route(pod: Pod, provider: str) -> bool:
    """Return whether an annotation of Kube-OVN or of Multus puts the default route on an attachment."""
    if pod.ovn_annotation("default_route", provider) == "true":
        return True
    networks = parse_attachments(pod, NETWORK_ANNOTATIONS[1], having="default-route")
    networks = networks or parse_attachments(pod, NETWORK_ANNOTATIONS[0]) or []
    return any(provider.startswith(f"{network.name}.{network.namespace}.") for network in networks)


def _nic_outside_ovn(pod: Pod, common: Endpoint) -> Endpoint:
    """Return the primary NIC of a pod that uses the network of its node or another CNI, or has no network yet."""
    if pod.host_network:
        why_untraceable = ""
    elif common.phase == "Pending":
        why_untraceable = tr("Pending, no address yet.")
    else:
        why_untraceable = _why_ended(common.phase) or tr(
            "No Kube-OVN annotations: its network comes from another CNI."
        )
    return replace(common, ips=tuple(pod.ips), host_network=pod.host_network, why_untraceable=why_untraceable)


def _why_ended(phase: str) -> str:
    """Return why a pod in this phase has no port; "" unless it has ended."""
    if phase in ("Succeeded", "Failed", "Completed"):
        return tr("The pod has ended ({phase}), so its port was deleted.", phase=phase)
    return ""


def node_endpoint(item: KubeObject) -> Endpoint:
    """Return the endpoint of a node. Its addresses are its InternalIPs, then those on the join subnet."""
    node = Node(item)
    mac = node.ovn_annotation("mac_address")
    return Endpoint(
        "node",
        node.name,
        ips=(*node.internal_ips, *split_addresses(node.ovn_annotation("ip_address"))),
        mac=mac.lower(),
        switch=node.ovn_annotation("logical_switch") or "join",
        vpc=node.ovn_annotation("logical_router") or DEFAULT_VPC,
        node=node.name,
        phase="Ready" if node.is_ready else "NotReady",
        lsp=node.ovn_annotation("port_name") or f"{NODE_PORT}{node.name}",
        gateway=_shared_addresses(node.ovn_annotation("gateway")),
        cidr=_shared_addresses(node.ovn_annotation("cidr")),
        ready=node.is_ready,
        uid=node.uid,
        why_untraceable="" if mac else tr("Kube-OVN has not given this node a join port yet."),
    )


def service_endpoint(item: KubeObject) -> Endpoint:
    """Return the endpoint of a Service, with its cluster IPs."""
    service = Service(item)
    ips = tuple(service.rule_vips or service.cluster_ips)
    return Endpoint(
        "service",
        service.name,
        service.namespace,
        ips=ips,
        phase=service.type,
        ports=tuple(
            format_port(port.port, port.protocol, port.name, port.target_port) for port in service.ports
        ),
        outside=(*service.load_balancer_ips, *map(canonical_text, service.spec.external_ips)),
        uid=service.uid,
        ready=bool(ips),
        why_untraceable=tr("A Service is a destination, not a source."),
    )


def format_port(number: int, protocol: str, name: str, target: int | str = 0) -> str:
    """Return a port as in ``Endpoint.ports``."""
    text = f"{number}/{protocol}"
    if target:
        text += f" -> {target}"
    return f"{text} ({name})" if name else text
