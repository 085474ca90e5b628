"""The inventory: everything that can be picked for a trace, from Kubernetes objects or the southbound database.

Kube-OVN's annotations give a NIC's addresses (kube-ovn pkg/util/const.go: ``<provider>.kubernetes.io/<key>``).
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Mapping
from sys import intern
from typing import TYPE_CHECKING, Any, Literal

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.cluster.addresses import in_networks, split_addresses
from ko_tui.backend.cluster.pods import is_ready, node_is_ready, node_of, restarts
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.views import DEFAULT_PROVIDER, DEFAULT_VPC
from ko_tui.i18n import tr
from ko_tui.util.regex import regex

if TYPE_CHECKING:
    pass

EndpointKind = Literal["pod", "attachment", "vm", "node", "service", "address"]


class Endpoint(Struct, frozen=True):
    """One place a packet can start from or go to, as a row of the inventory.

    A VM is one endpoint (its pod's name is ``name``, the VM's ``vm``); a NIC from a network attachment is an
    endpoint of its own with ``provider`` set. ``traceable`` is empty, or the reason why no trace can start here.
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
    provider: str = "ovn"
    vm: str = ""
    host_network: bool = False
    gateway: str = ""
    cidr: str = ""
    vlan: str = ""
    ready: bool = False
    restarts: int = 0
    uid: str = ""
    workload: str = ""  # the Deployment, StatefulSet or other owner of a pod
    traceable: str = ""
    ports: tuple[str, ...] = ()  # that a Service or pod serves: "80/TCP -> 8080 (http)"
    # Addresses of a Service for clients outside: of load balancers, and externalIPs.
    outside: tuple[str, ...] = ()
    security_groups: tuple[str, ...] = ()
    attached: tuple[Endpoint, ...] = ()  # the other NICs of a pod, where this is its first

    @property
    def key(self) -> str:
        """How a person types it: ``default/client``, ``node//worker``, ``svc/kube-system/kube-dns``."""
        if self.kind == "node":
            return f"node//{self.name}"
        if self.kind == "service":
            return f"svc/{self.namespace}/{self.name}"
        if self.kind == "address":
            return self.name
        suffix = f"@{self.provider}" if self.kind == "attachment" else ""
        return f"{self.namespace}/{self.name}{suffix}"

    @property
    def short_name(self) -> str:
        """Return the name in lists: a VM's own, not its pod's, and a NIC's without the rest of its provider."""
        if self.kind == "attachment":
            return f"{self.name}@{self.provider.split('.')[0]}"
        return self.vm if self.kind == "vm" else self.name

    @property
    def short_key(self) -> str:
        """Return the key with the name as lists have it; a trace takes it too."""
        return f"{self.namespace}/{self.short_name}" if self.kind in ("vm", "attachment") else self.key

    @property
    def title(self) -> str:
        """Return its name where its kind is told beside it."""
        return "/".join(filter(None, (self.namespace, self.short_name)))

    def ip(self, family: int) -> str:
        """The first address of a family (4 or 6), or ""."""
        return next((ip for ip in self.ips if (":" in ip) == (family == 6)), "")

    def nic_to(self, addresses: Iterable[str]) -> Endpoint:
        """Return the NIC by which a pod sends to a receiver: the one in its subnet, else the first."""
        nics = (
            nic for nic in (self, *self.attached) for ip in addresses if nic.lsp and in_networks(ip, nic.cidr)
        )
        return next(nics, self) if self.attached else self


def by_address(ends: Iterable[Endpoint]) -> dict[str, list[Endpoint]]:
    """Return address -> the endpoints that have it, those outside of OVN left out: a pod may have its node's."""
    found: dict[str, list[Endpoint]] = {}
    for end in ends:
        for address in end.ips if end.lsp else ():
            found.setdefault(address, []).append(end)
    return found


_ADDRESS = regex(r"^(?P<provider>.+)\.kubernetes\.io/ip_address(?P<rest>)$")


def providers(annotations: Mapping[str, str]) -> list[str]:
    """The providers of a pod's NICs, the primary first; only those that have a logical port (``*.ovn``)."""
    names = []
    for key in annotations:
        match = re.match(r"^(.+)\.kubernetes\.io/(?:allocated|ip_address|logical_switch)$", key)
        if match and match[1] not in names and has_port(match[1]):
            names.append(match[1])
    return sorted(names, key=lambda p: (p != DEFAULT_PROVIDER, p))


def is_routed(spec: Mapping[str, Any]) -> bool:
    """Return whether a port of its VPC's router is the gateway of a subnet, by the subnet's spec."""
    return not spec.get("vlan") or bool(spec.get("logicalGateway") or spec.get("u2oInterconnection"))


def has_port(provider: str) -> bool:
    """``ovn``, ``net1.default.ovn`` or ``net1.default.ovn.net1``; macvlan and others have no logical port."""
    return provider == DEFAULT_PROVIDER or provider.endswith(".ovn") or ".ovn." in provider


def logical_port(pod: str, namespace: str, provider: str) -> str:
    """The name of the logical switch port of a NIC."""
    base = f"{pod}.{namespace}"
    return base if provider == DEFAULT_PROVIDER else f"{base}.{provider}"


def _workload(pod: KubeObject) -> str:
    """Return the name of the Deployment, StatefulSet or other owner of a pod; the pod's own without one."""
    owner = next((each for each in pod.metadata.owner_references if each.controller), None)
    if owner is None or owner.kind == "Node":
        return pod.name
    return owner.name.rpartition("-")[0] or owner.name if owner.kind == "ReplicaSet" else owner.name


def pod_endpoints(pod: KubeObject) -> list[Endpoint]:
    """A pod as endpoints: its primary NIC (or its node's network), then each attachment NIC."""
    phase = "Terminating" if pod.metadata.deletion_timestamp else str(pod.status.get("phase") or "Unknown")
    ended = ""
    if phase in ("Succeeded", "Failed", "Completed"):
        ended = tr("The pod has ended ({phase}), so its port was deleted.", phase=phase)
    host = bool(pod.spec.get("hostNetwork"))
    common = {
        # A thousand pods share a namespace, a node, a subnet: one text of each is enough.
        "namespace": intern(pod.namespace),
        "node": intern(node_of(pod)),
        "phase": intern(phase),
        "ready": is_ready(pod),
        "restarts": restarts(pod),
        "uid": pod.metadata.uid,
        "workload": intern(_workload(pod)),
        "ports": _ports(port for one in pod.spec.get("containers") or () for port in one.get("ports") or ()),
    }
    notes = pod.annotations
    nics = providers(notes)
    ends = list[Endpoint]()
    if host or DEFAULT_PROVIDER not in nics:
        ips = tuple(str(p.get("ip")) for p in pod.status.get("podIPs") or [] if p.get("ip"))
        missing = tr("No Kube-OVN annotations: its network comes from another CNI.")
        reason = ended or (tr("Pending, no address yet.") if phase == "Pending" else missing)
        traceable = "" if host else reason
        ends.append(Endpoint("pod", pod.name, ips=ips, host_network=host, traceable=traceable, **common))  # type: ignore[arg-type]
    for provider in nics:
        get = _reader(notes, provider)
        vm = get("virtualmachine")
        ips = split_addresses(get("ip_address"))
        kind = "attachment" if provider != DEFAULT_PROVIDER else ("vm" if vm else "pod")
        end = Endpoint(
            kind,  # type: ignore[arg-type]
            pod.name,
            ips=ips,
            mac=get("mac_address").lower(),
            switch=intern(get("logical_switch")),
            vpc=intern(get("logical_router") or DEFAULT_VPC),
            lsp=logical_port(vm or pod.name, pod.namespace, provider),
            provider=intern(provider),
            vm=vm,
            gateway=intern(get("gateway")),
            cidr=intern(get("cidr")),
            vlan=get("vlan_id"),
            traceable=ended or ("" if ips and get("logical_switch") else tr("No address yet.")),
            security_groups=tuple(intern(group) for group in split_addresses(get("security_groups"))),
            **common,  # type: ignore[arg-type]
        )
        ends.append(end)
    first, *others = ends
    return [replace(first, attached=tuple(others)) if others else first, *others]


def node_endpoint(node: KubeObject) -> Endpoint:
    """A node: its addresses are its InternalIPs, then its join address; its port is ``node-<name>``."""
    notes = node.annotations
    get = _reader(notes, DEFAULT_PROVIDER)
    internal = tuple(
        str(a["address"]) for a in node.status.get("addresses") or [] if a.get("type") == "InternalIP"
    )
    ready = node_is_ready(node)
    return Endpoint(
        "node",
        node.name,
        ips=internal + split_addresses(get("ip_address")),
        mac=get("mac_address").lower(),
        switch=get("logical_switch") or "join",
        vpc=get("logical_router") or DEFAULT_VPC,
        node=node.name,
        phase="Ready" if ready else "NotReady",
        lsp=get("port_name") or f"node-{node.name}",
        gateway=get("gateway"),
        cidr=get("cidr"),
        ready=ready,
        uid=node.metadata.uid,
        traceable="" if get("mac_address") else tr("Kube-OVN has not given this node a join port yet."),
    )


_VIPS = ("ovn.kubernetes.io/switch_lb_vip", "ovn.kubernetes.io/router_lb_vip")
"""Annotations of the headless Service that Kube-OVN makes for a SwitchLBRule or RouterLBRule."""


def _ports(served: Iterable[Mapping[str, Any]]) -> tuple[str, ...]:
    """Return the ports of a Service or of containers, as an Endpoint has them."""
    return tuple(
        f"{p.get('port') or p.get('containerPort')}/{p.get('protocol', 'TCP')}"
        + (f" -> {p['targetPort']}" if p.get("targetPort") else "")
        + (f" ({p['name']})" if p.get("name") else "")
        for p in served
    )


def service_endpoint(service: KubeObject) -> Endpoint:
    """A Service: its cluster addresses and ports; for a load balancer rule of Kube-OVN, the rule's addresses."""
    spec = service.spec
    ingress = (service.status.get("loadBalancer") or {}).get("ingress") or ()
    rule = next((vips for name in _VIPS if (vips := service.annotations.get(name))), "")
    addresses = rule.split(",") if rule else spec.get("clusterIPs") or [spec.get("clusterIP")]
    ips = tuple(ip for ip in addresses if ip and ip != "None")
    return Endpoint(
        "service",
        service.name,
        service.namespace,
        ips=tuple(str(ip) for ip in ips),
        phase=str(spec.get("type") or "ClusterIP"),
        ports=_ports(spec.get("ports") or ()),
        outside=tuple(filter(None, (*(one.get("ip") for one in ingress), *(spec.get("externalIPs") or ())))),
        uid=service.metadata.uid,
        ready=bool(ips),
        traceable=tr("A Service is a destination, not a source."),
    )


def _reader(notes: Mapping[str, str], provider: str) -> Callable[[str], str]:
    """Reads an annotation of one provider by its key; "" when it is not there."""
    return lambda key: notes.get(f"{provider}.kubernetes.io/{key}", "")


NODE_PORT = "node-"
