"""Find the endpoint for a name, an address or a logical port."""

from __future__ import annotations

import ipaddress
from collections.abc import Collection, Iterator, Mapping, Sequence, Set
from contextlib import suppress
from functools import partial
from typing import Any, NamedTuple

from msgspec.structs import replace

from ko_tui.backend.cluster.addresses import in_networks
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.controller import controller_flags
from ko_tui.backend.cluster.endpoints import Endpoint, node_endpoint, pod_endpoints, service_endpoint
from ko_tui.backend.cluster.inventory import list_inventory
from ko_tui.backend.cluster.past_pods import nics_at_the_time
from ko_tui.backend.cluster.port_bindings import port_bindings
from ko_tui.backend.cluster.trace_names import object_of, trace_names, with_lookups
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import NODES, PODS, SERVICES, Cancel, NotFoundError, NotInSnapshotError, Resource
from ko_tui.backend.views import Pod
from ko_tui.errors import ClusterError, KoError, UsageError
from ko_tui.i18n import N_, tr
from ko_tui.ovn.explain.objects import ObjectNames, pod_of_port, port_object
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.ovsdb.rows import many
from ko_tui.ovn.packet import Protocol, is_address
from ko_tui.util.regex import regex

# Looks like a mistyped address: no pod has such a name.
_LIKE_ADDRESS = regex(r"\d+(\.\d+){3}(/\d+)?|[0-9A-Za-z:]*:[0-9A-Za-z:.]*")
_UNKNOWN_PORT = regex(r'unknown port "([^"]*)"')
_TO_GROUP = regex(r"outport == @([\w.]+)")
_ALLOWED = regex(r"(?:(?P<low>\d+) <= )?(?P<protocol>tcp|udp|sctp)\.dst (?:==|<=) (?P<port>\d+)")
AllowedPorts = Mapping[str, Sequence[tuple[Protocol, int]]]


class NotTraceableError(ClusterError):
    """The endpoint exists but no packet can start there or go there."""

    title = N_("Cannot trace")

    reason = "no_port"


class ServedPort(NamedTuple):
    """A port of a Service. ``target`` is "" if it is the same."""

    number: int
    protocol: Protocol
    target: str
    name: str


_SERVED_PORT = regex(r"(\d+)/(\w+)(?: -> (\S+))?(?: \((.*)\))?")


def service_ports(service: Endpoint) -> list[ServedPort]:
    """Return the ports of a Service, which an Endpoint has as ``80/TCP -> 8080 (http)``."""
    ports = (match.groups("") for text in service.ports if (match := _SERVED_PORT.fullmatch(text)))
    return [ServedPort(int(number), Protocol(kind.lower()), *rest) for number, kind, *rest in ports]


def allowed_ports(cluster: Cluster) -> AllowedPorts:
    """Return the ports that policies allow to each logical port, at most a minute old."""
    with suppress(KoError):  # they are only suggestions
        return cluster.cache.get("allowed ports", lambda: _read_allowed_ports(cluster), max_age=60.0).value
    return {}


def _read_allowed_ports(cluster: Cluster) -> AllowedPorts:
    by_group: dict[str, list[tuple[Protocol, int]]] = {}
    for acl in cluster.rows("nb", "ACL", ("match", "action")).value:
        group = _TO_GROUP.search(str(acl["match"]))
        port = _ALLOWED.search(str(acl["match"]))
        if group and port and str(acl["action"]).startswith("allow"):
            by_group.setdefault(group[1], []).append(
                (Protocol(port["protocol"]), int(port["low"] or port["port"]))
            )
    by_port: dict[str, list[tuple[Protocol, int]]] = {}
    for row in cluster.rows("sb", "Port_Group", ("name", "ports")).value:
        # In the southbound database, the name begins with the key of the datapath.
        if allowed := by_group.get(str(row["name"]).partition("_")[2]):
            for name in many(row["ports"]):
                by_port.setdefault(name, []).extend(allowed)
    return by_port


def first_port(endpoint: Endpoint, allowed: AllowedPorts) -> tuple[Protocol, int] | None:
    """Return the first port that a Service or pod serves, or else the first that a policy allows to it."""
    served = [(port.protocol, port.number) for port in service_ports(endpoint)]
    return next(iter(served or allowed.get(endpoint.lsp, ())), None)


def check_port(printed: str) -> None:
    """Raise NotTraceableError when a trace could not begin because its port does not exist."""
    if (port := _UNKNOWN_PORT.search(printed)) is not None:
        raise missing_port(port[1])


def pods_of(cluster: Cluster, namespace: str) -> list[Endpoint]:
    """Return the NICs of the pods in a namespace, or in all for ""."""
    pods = cluster.cache.get(
        ("pods of", namespace), lambda: list_or_empty(cluster, PODS, namespace=namespace or None)
    )
    return [nic for pod in pods.value for nic in pod_endpoints(pod) if nic.lsp]


def endpoints_on(cluster: Cluster, node: str, cancel: Cancel | None = None) -> Sequence[Endpoint]:
    """Return the pods, NICs and VMs of one node, and all nodes and Services. Raises ClusterError."""
    selector = f"spec.nodeName={node}"
    return list_inventory(
        cluster.source, cluster.pool, pods={"field_selector": selector}, cancel=cancel
    ).endpoints


def missing_port(port: str) -> NotTraceableError:
    """Return the error for a sender without a logical port."""
    return NotTraceableError(
        tr("Port {port} is not in the southbound database.", port=port),
        tr("A new pod gets its port within seconds. If it stays without: ko-tui why NAMESPACE/POD"),
    )


def known_names(cluster: Cluster, source: Endpoint, destination: Endpoint) -> ObjectNames:
    """Return the names for explanations. The owner of a port group is read when its name is first needed."""
    return with_lookups(cluster, cached_names(cluster, source, destination))


def cached_names(cluster: Cluster, source: Endpoint, destination: Endpoint) -> ObjectNames:
    """Return the names of ports and addresses that need no request: of both endpoints, and of a cached inventory."""
    inventory = cluster.cache.peek("inventory")
    if inventory is None:
        return trace_names((source, destination), vpc=source.vpc)
    endpoints = inventory.value.endpoints
    # Cached with the inventory, because reach traces thousands of packets.
    names: ObjectNames = cluster.cache.get(
        ("names", source.vpc), lambda: trace_names(endpoints, vpc=source.vpc), max_age=inventory.age
    ).value
    if _is_named(source, names) and _is_named(destination, names):
        return names
    return trace_names([*endpoints, source, destination], vpc=source.vpc)


def _is_named(endpoint: Endpoint, names: ObjectNames) -> bool:
    if endpoint.kind == "address":
        return True
    return endpoint.lsp in names.ports if endpoint.lsp else any(ip in names.addresses for ip in endpoint.ips)


def known_port(cluster: Cluster, port: str) -> Endpoint | None:
    """Return the endpoint of a logical port if the cached inventory has it."""
    inventory = cluster.cache.peek("inventory")
    if inventory is None:
        return None

    def by_port() -> dict[str, Endpoint]:
        return {endpoint.lsp: endpoint for endpoint in inventory.value.endpoints if endpoint.lsp}

    return cluster.cache.get("by port", by_port, max_age=inventory.age).value.get(port)


def endpoint_of_port(cluster: Cluster, port: str) -> Endpoint | None:
    """Return the pod or VM of a logical port; None for other ports, and if the pod cannot be read."""
    if endpoint := known_port(cluster, port):
        return endpoint
    owner = pod_of_port(port)
    if owner is None:
        return None
    with suppress(KoError):  # the owner is only a guess from the port's name
        return find_endpoint(cluster, "@".join(filter(None, (owner.path, owner.detail))), "")
    return None


def owner_of_port(cluster: Cluster, port: str, datapaths: Collection[str] = ()) -> ObjectRef | None:
    """Return the object of a logical port: by the cached inventory, else by the port's name."""
    endpoint = known_port(cluster, port)
    return object_of(endpoint) if endpoint else port_object(port, datapaths)


def find_source(cluster: Cluster, text: str, namespace: str) -> Endpoint:
    """Return a pod, an attachment NIC, a VM or a node by its key. Raises UsageError and ClusterError."""
    if is_address(text):
        return owner_of_address(cluster, text.strip("[]")) or find_endpoint(cluster, text, namespace)
    if text.startswith(("svc/", "service/")):
        raise UsageError(tr("A Service cannot send a packet."), tr("Name one of its pods as the source."))
    endpoint = find_endpoint(cluster, text, namespace)
    if endpoint.host_network and endpoint.node:
        return _node(cluster, endpoint.node)
    if endpoint.why_untraceable:
        advice = tr("Choose a running pod, VM or node.")
        if endpoint.phase == "Pending":
            advice = tr("Find the reason: ko-tui why {key}", key=endpoint.key)
        raise NotTraceableError(tr("{key}: {why}", key=endpoint.key, why=endpoint.why_untraceable), advice)
    return endpoint


def find_endpoint(cluster: Cluster, text: str, namespace: str) -> Endpoint:
    """Return any endpoint by its key; an address gives an endpoint of kind ``address``. Raises as find_source does."""
    text = text.strip()
    if not text:
        raise UsageError(tr("Missing name."), tr("Write ns/pod, node//name, svc/ns/name or an address."))
    if is_address(text):
        address = str(ipaddress.ip_address(text.strip("[]")))
        return Endpoint("address", address, ips=(address,))
    if text.startswith("node//"):
        return _node(cluster, text[6:])
    for prefix in ("svc/", "service/"):
        if text.startswith(prefix):
            return _service(cluster, text[len(prefix) :], namespace)
    try:
        return _pod(cluster, text.removeprefix("pod/"), namespace)
    except NotInSnapshotError:
        return _bound_endpoint(cluster, text.removeprefix("pod/"), namespace)


def find_destination(cluster: Cluster, text: str, namespace: str) -> Endpoint:
    """Return an endpoint as find_endpoint does; an address gives the running pod or the Service that has it."""
    endpoint = find_endpoint(cluster, text, namespace)
    if endpoint.kind != "address":
        return endpoint
    if pod := owner_of_address(cluster, endpoint.name):
        return endpoint if pod.host_network else replace(pod, ips=endpoint.ips)
    services = map(service_endpoint, _services_that_may_have(cluster, endpoint.name))
    service = next((service for service in services if endpoint.name in service.ips), endpoint)
    return replace(service, ips=endpoint.ips)


def _services_that_may_have(cluster: Cluster, address: str) -> Iterator[KubeObject]:
    """Yield Services among which is the one with an address. All are listed only if the selectors can miss it.

    ``spec.clusterIP`` is a field selector since Kubernetes 1.31, and does not find the second address of a Service.
    The Service of a SwitchLBRule is headless.
    """
    if cluster.live:
        with suppress(KoError):
            for cluster_ip in (address, "None"):
                yield from cluster.source.list(SERVICES, field_selector=f"spec.clusterIP={cluster_ip}").items
            ranges = controller_flags(cluster).service_cluster_ip_range
            is_outside = (
                not in_networks(address, ranges) if ranges else ipaddress.ip_address(address).is_global
            )
            if is_outside:
                return
    yield from list_or_empty(cluster, SERVICES)


def _bound_endpoint(cluster: Cluster, text: str, namespace: str) -> Endpoint:
    """Return the endpoint of a port in a southbound database without Kubernetes objects, also by the port's name."""
    keys = (text, f"{namespace}/{text}")
    endpoints = [port for port in cluster.inventory().endpoints if port.key in keys or port.lsp == text]
    if not endpoints:
        raise NotFoundError(
            tr("No port of this database belongs to {text!r}.", text=text),
            tr("Write NAMESPACE/POD, node//NAME or the name of the logical port."),
        )
    return endpoints[0]


def _node(cluster: Cluster, name: str) -> Endpoint:
    try:
        return node_endpoint(cluster.source.get(NODES, "", name))
    except NotInSnapshotError:
        return _bound_endpoint(cluster, f"node//{name}", "")
    except NotFoundError as error:
        raise NotFoundError(
            tr("Node {name!r} not found.", name=name), tr("See kubectl get nodes.")
        ) from error


def _service(cluster: Cluster, text: str, namespace: str) -> Endpoint:
    given, _, name = text.rpartition("/")
    named: dict[str, Any] = {"name": name, "namespace": given or namespace}
    try:
        service = service_endpoint(cluster.source.get(SERVICES, **named))
    except NotInSnapshotError as error:
        raise NotInSnapshotError(
            error.what, tr("Give the Service's address and port instead of its name.")
        ) from None
    except NotFoundError as error:
        raise NotFoundError(
            tr("Service {name!r} not found in namespace {namespace!r}.", **named),
            tr("Write svc/NAMESPACE/NAME; see kubectl get services -A."),
        ) from error
    if not service.ips:
        raise NotTraceableError(
            tr("{key} has no cluster IP: it is headless, or of type ExternalName.", key=service.key),
            tr("Trace to one of its pods instead; see kubectl get endpointslices."),
        )
    return service


def _pod(cluster: Cluster, text: str, namespace: str) -> Endpoint:
    """Return the NIC for ``[NAMESPACE/]NAME[@PROVIDER]``. NAME may be that of a VM, or of the owner of one pod."""
    path, _, provider = text.partition("@")
    given, _, name = path.rpartition("/")
    namespace = given or namespace
    try:
        nics = nics_at_the_time(cluster, cluster.source.get(PODS, namespace, name))
    except NotFoundError as error:
        nics = _pod_of_vm(cluster, namespace, name) or _pod_of_owner(cluster, namespace, name)
        if not nics:
            address = tr(" It is not an IP address either.") if _LIKE_ADDRESS.fullmatch(text) else ""
            problem = tr(
                "Pod {name!r} not found in namespace {namespace!r}.{address}",
                name=name,
                namespace=namespace,
                address=address,
            )
            raise NotFoundError(problem, _suggestion(cluster, namespace, name)) from error
    return _nic_of_provider(nics, provider, namespace, name) if provider else _main_nic(nics)


def _nic_of_provider(nics: Sequence[Endpoint], provider: str, namespace: str, name: str) -> Endpoint:
    for nic in nics:
        if provider in (nic.provider, nic.provider.split(".")[0]):
            return nic
    raise UsageError(
        tr(
            "{namespace}/{name} has no NIC of {provider!r}.",
            namespace=namespace,
            name=name,
            provider=provider,
        ),
        tr(
            "Its Kube-OVN NICs: {known}.",
            known=", ".join(nic.provider for nic in nics if nic.lsp) or tr("none"),
        ),
    )


def _main_nic(nics: Sequence[Endpoint]) -> Endpoint:
    """Return a pod's first NIC, or its first one of Kube-OVN where another CNI gives pods their first."""
    first = nics[0]
    return first if first.lsp or first.host_network else next((nic for nic in nics if nic.lsp), first)


def _pod_of_owner(cluster: Cluster, namespace: str, name: str) -> list[Endpoint]:
    """Return the main NIC of the one running pod of a Deployment or other owner. Raises UsageError for several."""
    pods = (
        pod for pod in list_or_empty(cluster, PODS, namespace=namespace) if pod.name.startswith(f"{name}-")
    )
    nics = (_main_nic(nics_at_the_time(cluster, pod)) for pod in pods)
    running = [nic for nic in nics if not nic.why_untraceable]
    if len(running) < 2:
        return running
    keys = [nic.key for nic in running]
    if _exists(cluster, SERVICES, namespace, name):
        keys.insert(0, f"svc/{namespace}/{name}")
    raise UsageError(
        tr("{count} pods begin with {name}.", count=len(running), name=f"{namespace}/{name}-"),
        tr("Name one: {keys}.", keys=", ".join(keys[:5]) + (", …" if len(keys) > 5 else "")),
    )


def _exists(cluster: Cluster, resource: Resource, namespace: str, name: str) -> bool:
    with suppress(KoError):  # it is only for a suggestion
        cluster.source.get(resource, namespace, name)
        return True
    return False


def _suggestion(cluster: Cluster, namespace: str, name: str) -> str:
    """Return what to write in place of a name that no pod has."""
    if _exists(cluster, SERVICES, namespace, name):
        return tr("There is a Service of that name: write {written}.", written=f"svc/{namespace}/{name}")
    if _exists(cluster, NODES, "", name):
        return tr("There is a node of that name: write {written}.", written=f"node//{name}")
    services = [service for service in list_or_empty(cluster, SERVICES) if service.name == name]
    if len(services) == 1:
        return tr("There is a Service of that name: write {written}.", written=f"svc/{services[0].key}")
    if similar := _similar_pod(cluster, namespace, name):
        return tr("Did you mean {near}?", near=similar)
    if "." in name:
        return tr("Host names are not resolved. Write an IP address, or svc/NAMESPACE/NAME for a Service.")
    return tr("Write NAMESPACE/POD; a node is node//NAME, a Service svc/NAMESPACE/NAME.")


def _similar_pod(cluster: Cluster, namespace: str, name: str) -> str:
    """Return the key of a pod with this name in another namespace, or with a similar name in this one; or ""."""
    import difflib  # only a mistyped name needs it

    if elsewhere := list_or_empty(cluster, PODS, field_selector=f"metadata.name={name}"):
        return elsewhere[0].key
    names = [pod.name for pod in list_or_empty(cluster, PODS, namespace=namespace)]
    # The pod of a Deployment also matches without the random end of its name.
    pods = {pod.rpartition("-")[0]: pod for pod in names if "-" in pod} | {pod: pod for pod in names}
    matches = difflib.get_close_matches(name, pods, n=1, cutoff=0.65)
    return f"{namespace}/{pods[matches[0]]}" if matches else ""


def _pod_of_vm(cluster: Cluster, namespace: str, name: str) -> list[Endpoint]:
    """Return the NICs of a KubeVirt VM: those of its virt-launcher pod that runs, or else of one that starts."""
    pods = list_or_empty(cluster, PODS, namespace=namespace, label_selector=f"vm.kubevirt.io/name={name}")
    launchers = (pod for phase in ("Running", "Pending") for pod in pods if Pod(pod).phase == phase)
    return next((nics_at_the_time(cluster, pod) for pod in launchers), [])


def receiver(cluster: Cluster, destination: Endpoint, address: str) -> Endpoint:
    """Return the pod that gets a packet for ``address``, such as a Service's endpoint. At most 10 s old."""
    if destination.lsp or not address:
        return destination
    find_owner = partial(_find_receiver, cluster, destination, address)
    return cluster.cache.get(("owner", address), find_owner, max_age=10.0).value or destination


def _find_receiver(cluster: Cluster, destination: Endpoint, address: str) -> Endpoint | None:
    """Return the pod with an address. For a Service, one list of its namespace serves all endpoints."""
    nics = pods_of(cluster, destination.namespace) if cluster.live and destination.kind == "service" else ()
    running = (nic for nic in nics if address in nic.ips and not nic.why_untraceable)
    return next(running, None) or owner_of_address(cluster, address)


def owner_of_address(cluster: Cluster, address: str) -> Endpoint | None:
    """Return the running pod that has ``address``; None when there is none.

    The field selector ``status.podIP`` finds pods by their first address only, which is an IPv4 address as a rule.
    """
    pods = list_or_empty(cluster, PODS, field_selector=f"status.podIP={address}")
    nics = [nic for pod in pods for nic in nics_at_the_time(cluster, pod)]
    if not nics and ":" in address:
        nics = nics_by_port_binding(cluster, {address})
    return next((nic for nic in nics if address in nic.ips and not nic.why_untraceable), None)


def nics_by_port_binding(cluster: Cluster, addresses: Set[str]) -> list[Endpoint]:
    """Return the pods and VMs whose logical ports have one of these addresses."""
    if not addresses:
        return []
    try:
        bindings = port_bindings(cluster).ports.values()
        ports = [port.name for port in bindings if not addresses.isdisjoint(port.addresses)]
    except KoError:
        return []  # the address then has no name, and a trace reports the unread bindings itself
    return [nic for port in ports if (nic := endpoint_of_port(cluster, port)) is not None]


def list_or_empty(cluster: Cluster, resource: Resource, **selectors: Any) -> Sequence[KubeObject]:
    """Return the objects of a kind; none if they cannot be listed. Use it only where they are an optional extra."""
    with suppress(KoError):
        return cluster.source.list(resource, **selectors).items
    return ()
