"""The inventory: everything that can be picked for a trace, from Kubernetes objects or the southbound database.

Kube-OVN's annotations give a NIC's addresses (kube-ovn pkg/util/const.go: ``<provider>.kubernetes.io/<key>``).
"""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import lru_cache
from sys import intern
from typing import TYPE_CHECKING, Any, Literal

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.backend.cluster.pods import is_ready, node_is_ready, node_of, restarts
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import NODES, PODS, SERVICES, Cancel, Interrupted, Listing, Resource, Source
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.ovn.ovsdb.rows import many
from ko_tui.util.clock import now
from ko_tui.util.regex import regex

if TYPE_CHECKING:
    from concurrent.futures import Executor

    from ko_tui.ovn.explain.objects import ObjectNames
    from ko_tui.ovn.ovsdb.file import Database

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
        nics = (nic for nic in (self, *self.attached) for ip in addresses if nic.lsp and within(ip, nic.cidr))
        return next(nics, self) if self.attached else self


def by_address(ends: Iterable[Endpoint]) -> dict[str, list[Endpoint]]:
    """Return address -> the endpoints that have it, those outside of OVN left out: a pod may have its node's."""
    found: dict[str, list[Endpoint]] = {}
    for end in ends:
        for address in end.ips if end.lsp else ():
            found.setdefault(address, []).append(end)
    return found


class Inventory(Struct, frozen=True):
    """Pods, their NICs, VMs, nodes and Services. ``taken_at`` is that of the oldest part, by ``clock.now``.

    ``versions`` are the lists' own, by the kind's plural: those of kinds that can be followed.
    """

    endpoints: tuple[Endpoint, ...]
    taken_at: float
    complete: bool = True
    problems: tuple[str, ...] = ()
    versions: Mapping[str, str] = field(default_factory=dict)


PRIMARY = "ovn"
DEFAULT_VPC = "ovn-cluster"
_ADDRESS = regex(r"^(?P<provider>.+)\.kubernetes\.io/ip_address(?P<rest>)$")


def addresses(text: str) -> tuple[str, ...]:
    """``10.16.0.5,fd00::5`` -> both, without prefix lengths."""
    return tuple(part.strip().split("/")[0] for part in text.split(",") if part.strip())


@lru_cache(1000)
def networks(cidrs: str) -> Sequence[ipaddress.IPv4Network | ipaddress.IPv6Network]:
    """Return the networks of a comma-separated list, without those that are malformed."""
    parsed = []
    for cidr in filter(None, cidrs.split(",")):
        with suppress(ValueError):
            parsed.append(ipaddress.ip_network(cidr.strip(), strict=False))
    return parsed


def within(address: str, cidrs: str) -> bool:
    """Return whether an address is in one of the networks of a comma-separated list."""
    return any(ipaddress.ip_address(address) in network for network in networks(cidrs))


def providers(annotations: Mapping[str, str]) -> list[str]:
    """The providers of a pod's NICs, the primary first; only those that have a logical port (``*.ovn``)."""
    names = []
    for key in annotations:
        match = re.match(r"^(.+)\.kubernetes\.io/(?:allocated|ip_address|logical_switch)$", key)
        if match and match[1] not in names and has_port(match[1]):
            names.append(match[1])
    return sorted(names, key=lambda p: (p != PRIMARY, p))


def is_routed(spec: Mapping[str, Any]) -> bool:
    """Return whether a port of its VPC's router is the gateway of a subnet, by the subnet's spec."""
    return not spec.get("vlan") or bool(spec.get("logicalGateway") or spec.get("u2oInterconnection"))


def has_port(provider: str) -> bool:
    """``ovn``, ``net1.default.ovn`` or ``net1.default.ovn.net1``; macvlan and others have no logical port."""
    return provider == PRIMARY or provider.endswith(".ovn") or ".ovn." in provider


def logical_port(pod: str, namespace: str, provider: str) -> str:
    """The name of the logical switch port of a NIC."""
    base = f"{pod}.{namespace}"
    return base if provider == PRIMARY else f"{base}.{provider}"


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
    if host or PRIMARY not in nics:
        ips = tuple(str(p.get("ip")) for p in pod.status.get("podIPs") or [] if p.get("ip"))
        missing = tr("No Kube-OVN annotations: its network comes from another CNI.")
        reason = ended or (tr("Pending, no address yet.") if phase == "Pending" else missing)
        traceable = "" if host else reason
        ends.append(Endpoint("pod", pod.name, ips=ips, host_network=host, traceable=traceable, **common))  # type: ignore[arg-type]
    for provider in nics:
        get = _reader(notes, provider)
        vm = get("virtualmachine")
        ips = addresses(get("ip_address"))
        kind = "attachment" if provider != PRIMARY else ("vm" if vm else "pod")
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
            security_groups=tuple(intern(group) for group in addresses(get("security_groups"))),
            **common,  # type: ignore[arg-type]
        )
        ends.append(end)
    first, *others = ends
    return [replace(first, attached=tuple(others)) if others else first, *others]


def node_endpoint(node: KubeObject) -> Endpoint:
    """A node: its addresses are its InternalIPs, then its join address; its port is ``node-<name>``."""
    notes = node.annotations
    get = _reader(notes, PRIMARY)
    internal = tuple(
        str(a["address"]) for a in node.status.get("addresses") or [] if a.get("type") == "InternalIP"
    )
    ready = node_is_ready(node)
    return Endpoint(
        "node",
        node.name,
        ips=internal + addresses(get("ip_address")),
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
NOT_HERE = tr("The file holds no Kubernetes objects; these are the ports in its Port_Bindings.")


def bound_inventory(database: Database) -> Inventory:
    """Return the endpoints of a southbound database without Kubernetes objects, by its Port_Bindings."""
    endpoints = sorted(_endpoints(database), key=lambda e: (e.kind == "node", e.namespace, e.name))
    return Inventory(tuple(endpoints), now(), complete=False, problems=(NOT_HERE,))


def _routed(database: Database, datapaths: Mapping[str, str]) -> dict[str, tuple[str, list[str]]]:
    """Return switch -> its router, and the networks of the routers' ports on it (``10.16.0.1/16``)."""
    bindings = database.table("Port_Binding").rows()
    patches = {row["logical_port"]: row for row in bindings if row["type"] in ("patch", "l3gateway")}
    routed: dict[str, tuple[str, list[str]]] = {}
    for row in patches.values():
        peer = patches.get(row["options"].get("peer", ""))
        _, *networks = _words(peer)
        # Of the two only the router's has networks: a switch's patch port says "router", or addresses without length.
        if peer is not None and networks and all("/" in network for network in networks):
            router = datapaths.get(peer["datapath"], "")
            routed.setdefault(datapaths.get(row["datapath"], ""), (router, []))[1].extend(networks)
    return routed


def _words(row: Mapping[str, Any] | None) -> list[str]:
    texts = [] if row is None else many(row["mac"])
    return str(texts[0]).split() if texts and str(texts[0]).split() else [""]


def _endpoints(database: Database) -> Iterator[Endpoint]:
    rows = database.table("Datapath_Binding").rows()
    datapaths = {row["_uuid"]: str(row["external_ids"].get("name", row["_uuid"])) for row in rows}
    routed = _routed(database, datapaths)
    hosts = {row["_uuid"]: str(row["hostname"] or row["name"]) for row in database.table("Chassis").rows()}
    for row in database.table("Port_Binding").rows():
        if row["type"] != "":
            continue
        mac, *ips = _words(row)
        switch = datapaths.get(row["datapath"], "")
        router, networks = routed.get(switch, ("", []))
        kind, namespace, name, provider = _owner(str(row["logical_port"]), row["external_ids"])
        usable = mac.count(":") == 5 and ips
        yield Endpoint(
            kind,
            name,
            namespace,
            ips=tuple(ips) if usable else (),
            mac=mac if usable else "",
            switch=switch,
            vpc=router,
            node=hosts.get((many(row["chassis"]) or [""])[0], ""),
            lsp=str(row["logical_port"]),
            provider=provider,
            gateway=",".join(network.partition("/")[0] for network in networks),
            cidr=",".join(str(ipaddress.ip_interface(network).network) for network in networks),
            traceable="" if usable else tr("Its port has no addresses in the southbound database."),
        )


def _owner(port: str, ids: Mapping[str, str]) -> tuple[EndpointKind, str, str, str]:
    """Return kind, namespace, name and provider of a port, by its external_ids or its name (``POD.NAMESPACE``)."""
    if port.startswith(NODE_PORT) and "pod" not in ids:
        return "node", "", port.removeprefix(NODE_PORT), "ovn"
    pod = str(ids.get("pod", ""))
    namespace, _, name = pod.partition("/")
    if not name:
        name, _, namespace = port.rpartition(".")
        return ("pod", namespace, name, "ovn") if name else ("pod", "", port, "ovn")
    usual = f"{name}.{namespace}"
    if port.startswith(f"{usual}."):
        return "attachment", namespace, name, port.removeprefix(f"{usual}.")
    return "pod", namespace, name, "ovn"


# How an object of each kind becomes rows.
ROWS_OF: Mapping[Resource, Callable[[KubeObject], Iterable[Endpoint]]] = {
    PODS: pod_endpoints,
    NODES: lambda node: (node_endpoint(node),),
    SERVICES: lambda service: (service_endpoint(service),),
}


def incomplete(inventory: Inventory) -> str:
    """Return which kinds of object could not be listed, and why."""
    return tr("Incomplete list: {problems}", problems="; ".join(inventory.problems))


def object_of(endpoint: Endpoint) -> str:
    """Return what identifies the object of an endpoint: all NICs of a pod have the same."""
    return endpoint.uid or endpoint.key.partition("@")[0]


def take_inventory(
    source: Source,
    pool: Executor,
    *,
    cancel: Cancel | None = None,
    on_progress: Callable[[Sequence[Endpoint]], None] | None = None,
) -> Inventory:
    """List pods, nodes and Services side by side.

    ``on_progress`` gets the pods' rows so far, in a list that grows. A kind that could not be listed is named in
    ``problems`` and makes the inventory incomplete; when pods cannot be listed the error is raised.
    """
    taken_at = now()
    endpoints: list[Endpoint] = []

    def page(items: Sequence[KubeObject]) -> None:
        # Rows at once: all pods of a large cluster together are hundreds of megabytes.
        if not items:
            endpoints.clear()
        for pod in items:
            endpoints.extend(pod_endpoints(pod))
        if on_progress:
            on_progress(endpoints)

    nodes = pool.submit(_try_list, source.list, NODES, cancel)
    services = pool.submit(_try_list, source.list, SERVICES, cancel)
    listing = source.list(PODS, cancel=cancel, on_page=page, whole=False)
    if listing.items:  # a source that has them all at hand
        endpoints = []
    problems = list[str]()
    versions = dict[str, str]()
    for resource, listed in ((PODS, listing), (NODES, nodes.result()), (SERVICES, services.result())):
        name = resource.plural.capitalize()
        if isinstance(listed, Interrupted):
            raise listed
        if isinstance(listed, KoError):
            problems.append(f"{name}: {listed.what}")
            continue
        versions[resource.plural] = listed.resource_version
        for item in listed.items:
            endpoints += ROWS_OF[resource](item)
        if not listed.complete:
            problems.append(f"{name}: {listed.reason}")
    return Inventory(tuple(endpoints), taken_at, not problems, tuple(problems), versions)


def _try_list(list_: Callable[..., Listing], resource: object, cancel: Cancel | None) -> Listing | KoError:
    try:
        return list_(resource, cancel=cancel)
    except KoError as error:
        return error


# -- Names for explanations --


_OBJECT_KINDS = {
    "attachment": "Pod",
    "node": "Node",
    "pod": "Pod",
    "service": "Service",
    "vm": "VirtualMachine",
}


def names_of(ends: Sequence[Endpoint], vpc: str = "") -> ObjectNames:
    """Return names for a trace. An address in two VPCs is named only when ``vpc`` (of the source) decides which.

    Pods in the host's network have the node's address and are left out, so that it stays the node's.
    """
    from ko_tui.ovn.explain.model import ObjectRef  # slow to import, and seldom needed
    from ko_tui.ovn.explain.objects import ObjectNames

    ports = dict[str, ObjectRef]()
    groups = dict[str, ObjectRef]()
    datapaths = dict[str, ObjectRef]()
    owners: dict[str, list[ObjectRef]] = {}  # of addresses
    namespaces = {end.namespace for end in ends}
    for end in ends:
        kind = _OBJECT_KINDS.get(end.kind)
        if end.switch:
            datapaths[end.switch] = ObjectRef("Subnet", end.switch)
        # The pods that leave by their node (kube-ovn pkg/controller, port groups).
        if end.switch and end.node:
            of_node = ObjectRef("Subnet", end.switch, owner=ObjectRef("Node", end.node))
            groups[f"{end.switch}.{end.node}".replace("-", ".")] = of_node
        if end.vpc:
            datapaths[end.vpc] = ObjectRef("Vpc", end.vpc)
        if kind is None or end.host_network:
            continue
        detail = end.provider if end.kind == "attachment" else ""
        reference = ObjectRef(kind, end.vm or end.name, namespace=end.namespace, detail=detail)
        if end.lsp:
            ports[end.lsp] = reference
        if vpc and end.vpc and end.vpc != vpc:
            continue
        for address in end.ips:
            if reference not in owners.setdefault(address, []):
                owners[address].append(reference)
    return ObjectNames(
        ports=ports,
        datapaths=datapaths,
        port_groups=groups,
        addresses={address: found[0] for address, found in owners.items() if len(found) == 1},
        namespaces=frozenset(namespaces - {""}),
    )
