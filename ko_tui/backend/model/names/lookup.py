"""Find the endpoint for a name, an address or a logical port."""

import ipaddress
from collections.abc import Collection, Iterator, Mapping, Sequence, Set
from contextlib import suppress
from functools import partial
from typing import Any, NamedTuple

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint, node_endpoint, pod_endpoints, service_endpoint
from ko_tui.backend.access.cluster.inventory import Inventory, list_inventory
from ko_tui.backend.access.kinds.services import Service
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import (
    NAMESPACES,
    NODES,
    PODS,
    SERVICES,
    Cancel,
    NotFoundError,
    NotInSnapshotError,
    Resource,
    UnknownNameError,
)
from ko_tui.backend.model.facts.controller import service_ranges
from ko_tui.backend.model.facts.port_bindings import port_bindings
from ko_tui.backend.model.names.name_suggestions import LOOK_UP_IN_POD, node_not_found, suggest_service
from ko_tui.backend.model.names.pod_lookup import (
    ambiguous_prefix,
    pod_by_name,
    pod_by_prefix,
    pod_not_found,
    vm_by_name,
    with_prefix,
    workload_pods,
)
from ko_tui.backend.model.names.printed_names import key_elsewhere, unshortened_key, whole_name
from ko_tui.backend.model.names.syntax import (
    VM_KINDS,
    ResourceName,
    from_dns_name,
    parse_pod_hostname,
    parse_resource,
)
from ko_tui.backend.model.names.trace_names import object_of, trace_names, with_lookups
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.model.vms.endpoints import guest_endpoint, with_guests
from ko_tui.errors import ClusterError, KoError, UsageError
from ko_tui.ovn.addresses import in_networks
from ko_tui.ovn.explain.objects import ObjectNames, pod_of_port, port_object
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.ovsdb.rows import many
from ko_tui.ovn.packet import Protocol, is_address
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.regex import regex
from ko_tui.util.short_names import is_shortened

# Looks like a mistyped address: no pod has such a name.
_LIKE_ADDRESS = regex(r"\d+(\.\d+){3}(/\d+)?|[0-9A-Za-z:]*:[0-9A-Za-z:.]*")
_SERVICE_PREFIXES = ("svc/", "service/")
_NAME_DOT_NAMESPACE = regex(r"([\w-]+)\.([\w-]+)")
# A CNAME gets no search domain, and another domain may be that of another cluster.
_ALIAS_IN_CLUSTER = regex(r"([\w-]+\.){2,3}(svc|pod)\.cluster\.local\.?")
_UNKNOWN_PORT = regex(r'unknown port "([^"]*)"')
_TO_GROUP = regex(r"outport == @([\w.]+)")
_ALLOWED = regex(r"(?:(?P<low>\d{1,5}) <= )?(?P<protocol>tcp|udp|sctp)\.dst (?:==|<=) (?P<port>\d+)")
AllowedPorts = Mapping[str, Sequence[tuple[Protocol, int]]]


class NotTraceableError(ClusterError):
    """The endpoint exists but no packet can start there or go there."""

    title = N_("Cannot trace")


class NotResolvedError(NotTraceableError):
    """DNS gives the client no address for a name, so it sends no packet."""


class ServedPort(NamedTuple):
    """A port of a Service. ``target`` is "" if it is the same."""

    number: int
    protocol: Protocol
    target: str
    name: str


_SERVED_PORT = regex(r"(\d+)/((?i:tcp|udp|sctp))(?: -> (\S+))?(?: \((.*)\))?")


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


def known_ports(endpoint: Endpoint, allowed: AllowedPorts) -> Sequence[tuple[Protocol, int]]:
    """Return the ports that a Service or pod serves, or else those that a policy allows to it."""
    return [(port.protocol, port.number) for port in service_ports(endpoint)] or allowed.get(endpoint.lsp, ())


def first_port(endpoint: Endpoint, allowed: AllowedPorts) -> tuple[Protocol, int] | None:
    """Return the first of :func:`known_ports`."""
    return next(iter(known_ports(endpoint, allowed)), None)


def check_port(printed: str) -> None:
    """Raise NotTraceableError when a trace could not begin because its port does not exist."""
    if (port := _UNKNOWN_PORT.search(printed)) is not None:
        raise missing_port(port[1])


def pods_of(cluster: Cluster, namespace: str) -> list[Endpoint]:
    """Return the NICs of the pods in a namespace, or in all for ""."""
    pods = cluster.cache.get(
        ("pods of", namespace), lambda: read_or((), cluster.objects, PODS, namespace=namespace or None)
    )
    return [nic for pod in pods.value for nic in pod_endpoints(pod) if nic.lsp]


def inventory_on(cluster: Cluster, node: str, cancel: Cancel | None = None) -> Inventory:
    """Return the pods, NICs and VMs of one node, and all nodes and Services. Raises ClusterError."""
    selector = f"spec.nodeName={node}"
    return list_inventory(cluster.source, cluster.pool, pods={"field_selector": selector}, cancel=cancel)


def inventory_in(cluster: Cluster, namespace: str, cancel: Cancel | None = None) -> Inventory:
    """Return at least the pods of a namespace, or all for "", and all nodes and Services. Raises ClusterError."""
    if not (namespace and cluster.live):
        return cluster.inventory(cancel=cancel)
    return list_inventory(cluster.source, cluster.pool, pods={"namespace": namespace}, cancel=cancel)


def missing_port(port: str, key: str = "") -> NotTraceableError:
    """Return the error for a sender without a logical port. Without its ``key``, the port's name gives the pod."""
    owner = pod_of_port(port)
    pod = key or (owner.path if owner else "")
    return NotTraceableError(
        tr("Port {port} is not in the southbound database.", port=port),
        tr("A new pod gets its port within seconds. If it does not: ko-tui why {pod}", pod=pod)
        if pod
        else "",
    )


def known_names(cluster: Cluster, source: Endpoint, destination: Endpoint) -> ObjectNames:
    """Return the names for explanations. The owner of a port group is read when its name is first needed."""
    return with_lookups(cluster, cached_names(cluster, source, destination))


def cached_names(cluster: Cluster, source: Endpoint, destination: Endpoint) -> ObjectNames:
    """Return the names of ports and addresses that need no request: of both endpoints, and of a cached inventory."""
    inventory = cluster.known_inventory()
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
    inventory = cluster.known_inventory()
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
    # The owner is only a guess from the port's name.
    return read_or(None, find_endpoint, cluster, "@".join(filter(None, (owner.path, owner.detail))), "")


def owner_of_port(cluster: Cluster, port: str, datapaths: Collection[str] = ()) -> ObjectRef | None:
    """Return the object of a logical port: by the cached inventory, else by the port's name."""
    endpoint = known_port(cluster, port)
    return object_of(endpoint) if endpoint else port_object(port, datapaths)


def find_source(cluster: Cluster, text: str, namespace: str) -> Endpoint:
    """Return the pod, attachment NIC, VM or node that sends a packet. See :func:`find_endpoint`."""
    if is_address(text):
        return _sender_with(cluster, find_endpoint(cluster, text, namespace), namespace)
    endpoint = None if text.startswith(_SERVICE_PREFIXES) else find_endpoint(cluster, text, namespace)
    if endpoint is None or endpoint.kind == "service":
        raise UsageError(tr("A Service cannot send a packet."), tr("Specify one of its pods as the source."))
    if endpoint.host_network and endpoint.node:
        return _node(cluster, endpoint.node)
    if endpoint.why_untraceable:
        advice = tr("Choose a running pod, VM or node.")
        if endpoint.phase == "Pending":
            advice = tr("Find the reason: ko-tui why {key}", key=endpoint.key)
        raise NotTraceableError(tr("{key}: {why}", key=endpoint.key, why=endpoint.why_untraceable), advice)
    return guest_endpoint(cluster, endpoint, text)


def named_sender(cluster: Cluster, sender: Endpoint, text: str, namespace: str) -> Endpoint:
    """Return the result of :func:`find_source` for a text; for a pod with hostNetwork, that pod instead of its node."""
    named = find_endpoint(cluster, text, namespace) if sender.kind == "node" else sender
    return named if named.host_network else sender


def _sender_with(cluster: Cluster, address: Endpoint, namespace: str) -> Endpoint:
    """Return the pod or node that has an address, or else the address itself."""
    pod = owner_of_address(cluster, address.name, namespace)
    if pod and pod.host_network:
        return _node(cluster, pod.node)
    if pod:
        return with_guests(cluster, [pod])[0]
    return read_or(None, node_with_address, cluster, address.name) or address


def find_endpoint(cluster: Cluster, text: str, namespace: str, *, prefer_service: bool = False) -> Endpoint:
    """Return the endpoint with a name; an address gives an endpoint of kind ``address``.

    ``namespace`` is for a name without one. If it is "", the text is a key, and must match exactly. Otherwise it can
    also be a workload, a DNS name or a prefix. With ``prefer_service``, a Service's name comes before a pod's prefix.
    Raises UsageError, UnknownNameError and ClusterError.
    """
    text = from_dns_name(text.strip())
    if not text or text.endswith("/"):
        raise UsageError(tr("Missing name."), tr("Use NAMESPACE/POD, svc/NAME, node/NAME or an address."))
    if is_address(text):
        address = str(ipaddress.ip_address(text.strip("[]")))
        return Endpoint("address", address, ips=(address,))
    if text.startswith("node//"):  # as in kubectl ko
        return _node(cluster, text.removeprefix("node//"))
    if is_shortened(text):
        text = unshortened_key(cluster, text)
    if text.startswith(_SERVICE_PREFIXES):
        return _service(cluster, text.partition("/")[2], namespace)
    given, _, name = text.rpartition("/")
    try:
        if given == "node" and (node := _get(cluster, NODES, "", name)):  # else it can be a namespace
            return node_endpoint(node)
        pod = (
            None
            if "/" in given
            else pod_by_name(cluster, given or namespace, name, may_be_service=bool(namespace))
        )
    except NotInSnapshotError:
        return _bound_endpoint(cluster, text.removeprefix("pod/"), namespace)
    return pod or _by_other_name(cluster, text, namespace, prefer_service)


def find_nic(cluster: Cluster, text: str, namespace: str) -> Endpoint:
    """Return an endpoint as find_endpoint does; for a VM, a NIC that its guest has."""
    return guest_endpoint(cluster, find_endpoint(cluster, text, namespace), text)


def _by_other_name(cluster: Cluster, text: str, namespace: str, prefer_service: bool) -> Endpoint:
    """Return the endpoint for a text that is not the exact name of a pod."""
    given, _, name = text.rpartition("/")
    if given == "node":
        return _node(cluster, name)
    if not namespace:
        raise UnknownNameError(
            tr("Pod {name!r} not found in namespace {namespace!r}.", name=name, namespace=given)
        )
    if _LIKE_ADDRESS.fullmatch(text):
        raise UnknownNameError(tr("{name!r} is neither a pod nor a valid IP address.", name=text))
    if pods := workload_pods(cluster, text, namespace):
        return pods[0]
    if resource := parse_resource(with_vm_kind(cluster, text), namespace):
        return _by_kind(cluster, resource)
    if not given and _get(cluster, NODES, "", name):
        return _node(cluster, name)
    endpoint = _by_hostname(cluster, text) or _service_or_pod(
        cluster, given or namespace, name, prefer_service
    )
    return endpoint or _by_printed_name(cluster, text, namespace)


def with_vm_kind(cluster: Cluster, text: str) -> str:
    """Return ``vm/PATH`` for ``vms/PATH``, unless ``vms`` can be a namespace there; any other text as it is."""
    alias, _, path = text.partition("/")
    is_kind = alias == "vms" and ("/" in path or not read_or(True, _get, cluster, NAMESPACES, "", alias))
    return f"vm/{path}" if path and is_kind else text


def _by_printed_name(cluster: Cluster, text: str, namespace: str) -> Endpoint:
    given, _, name = text.rpartition("/")
    pod, sign, provider = name.partition("@")
    if not given and namespace == cluster.default_namespace and (key := key_elsewhere(cluster, pod)):
        return find_endpoint(cluster, key + sign + provider, namespace)
    raise pod_not_found(cluster, given or namespace, name)


def _by_hostname(cluster: Cluster, text: str) -> Endpoint | None:
    """Return the endpoint for ``[POD.]SERVICE.NAMESPACE``. As in DNS, the Service must exist and select the pod."""
    if hostname := parse_pod_hostname(text):
        name, service_name, namespace = hostname
        service = _get(cluster, SERVICES, namespace, service_name)
        pod = service and _get(cluster, PODS, namespace, name)
        is_selected = service and pod and Service(service).selector.items() <= pod.labels.items()
        return pod_by_name(cluster, namespace, name) if is_selected else None
    match = _NAME_DOT_NAMESPACE.fullmatch(text)
    if match and _get(cluster, SERVICES, match[2], match[1]):
        return _service(cluster, match[1], match[2])
    return None


def _get(cluster: Cluster, resource: Resource, namespace: str, name: str) -> KubeObject | None:
    """Return an object; None if it does not exist. Raises ClusterError if that cannot be read."""
    try:
        return cluster.source.get(resource, namespace, name)
    except NotFoundError:
        return None


def _by_kind(cluster: Cluster, resource: ResourceName) -> Endpoint:
    kind, namespace, name = resource
    if kind == "Node":
        return _node(cluster, name)
    if kind == "Service":
        return _service(cluster, name, namespace)
    if kind in VM_KINDS:
        return vm_by_name(cluster, namespace, name)
    if pod := pod_by_name(cluster, namespace, name) or pod_by_prefix(cluster, namespace, name):
        return pod
    raise pod_not_found(cluster, namespace, name)


def _service_or_pod(cluster: Cluster, namespace: str, name: str, prefer_service: bool) -> Endpoint | None:
    """Return the Service with a name, or the pod with this prefix."""
    if not _get(cluster, SERVICES, namespace, name):
        return pod_by_prefix(cluster, namespace, name)
    pod = None if prefer_service else pod_by_prefix(cluster, namespace, name)
    return pod or _service(cluster, name, namespace)


def find_destination(cluster: Cluster, text: str, namespace: str) -> Endpoint:
    """Return an endpoint as find_endpoint does; an address gives the running pod or the Service that has it.

    A Service of type ExternalName gives its target. A headless one has no ``ips``.
    """
    endpoint = _alias_target(cluster, find_endpoint(cluster, text, namespace, prefer_service=True))
    if endpoint.kind != "address":
        return guest_endpoint(cluster, endpoint, text)
    if pod := owner_of_address(cluster, endpoint.name, namespace):
        return endpoint if pod.host_network else replace(pod, ips=endpoint.ips)
    services = map(service_endpoint, _services_that_may_have(cluster, endpoint.name))
    service = next((service for service in services if endpoint.name in service.ips), endpoint)
    return replace(service, ips=endpoint.ips)


def _alias_target(cluster: Cluster, endpoint: Endpoint, aliases: Sequence[str] = ()) -> Endpoint:
    """Return where a chain of ExternalNames ends. ``aliases`` has the keys of the Services before this one."""
    if endpoint.phase != "ExternalName":
        return endpoint
    chain = (*aliases, endpoint.key)
    if endpoint.key in aliases:
        raise NotResolvedError(
            tr("ExternalName loop: {chain}.", chain=" → ".join(chain)),
            tr("Correct spec.externalName of one of these Services."),
            exit_code=1,
        )
    name = Service(cluster.source.get(SERVICES, endpoint.namespace, endpoint.name)).spec.external_name
    if _ALIAS_IN_CLUSTER.fullmatch(name):
        with suppress(UnknownNameError):
            return _alias_target(cluster, find_endpoint(cluster, name, endpoint.namespace), chain)
    raise UnknownNameError(
        tr("{key} is an alias for {name!r}, which leads to no pod or Service.", key=endpoint.key, name=name),
        tr(LOOK_UP_IN_POD),
    )


def find_subject(cluster: Cluster, text: str, namespace: str) -> Endpoint:
    """Return an endpoint as find_destination does, or by its logical port, such as ``web-0.default``.

    A connection cannot use that name: it looks like a DNS name, but does not resolve.
    """
    try:
        return find_destination(cluster, text, namespace)
    except UnknownNameError:
        if (endpoint := endpoint_of_port(cluster, text)) is None:
            raise
        return endpoint


def _services_that_may_have(cluster: Cluster, address: str) -> Iterator[KubeObject]:
    """Yield Services among which is the one with an address. All are listed only if the selectors can miss it.

    ``spec.clusterIP`` is a field selector since Kubernetes 1.31, and does not find the second address of a Service.
    The Service of a SwitchLBRule is headless.
    """
    if cluster.live:
        with suppress(KoError):
            for cluster_ip in (address, "None"):
                yield from cluster.source.list(SERVICES, field_selector=f"spec.clusterIP={cluster_ip}").items
            ranges = service_ranges(cluster)
            is_outside = (
                not in_networks(address, ranges) if ranges else ipaddress.ip_address(address).is_global
            )
            if is_outside:
                return
    yield from read_or((), cluster.objects, SERVICES)


def _bound_endpoint(cluster: Cluster, text: str, namespace: str) -> Endpoint:
    """Return the endpoint of a port in a southbound database without Kubernetes objects, also by the port's name."""
    ports = cluster.inventory().endpoints
    keys = (text, f"{namespace}/{text}", f"node/{text.removeprefix('node/')}")
    endpoints = [port for port in ports if port.key in keys or port.lsp == text]
    if not endpoints and namespace:
        given, _, prefix = text.rpartition("/")
        pods = [
            port for port in ports if port.kind == "pod" and port.namespace in (given, given or namespace)
        ]
        endpoints = with_prefix(prefix, pods)
        if len(endpoints) > 1:
            raise ambiguous_prefix(text, endpoints)
    if not endpoints:
        raise UnknownNameError(
            tr("No port of this database belongs to {text!r}.", text=text),
            tr("Use NAMESPACE/POD, node/NAME, an address or the name of the logical port."),
        )
    return endpoints[0]


def _node(cluster: Cluster, name: str) -> Endpoint:
    try:
        return node_endpoint(cluster.source.get(NODES, "", name))
    except NotInSnapshotError:
        return _bound_endpoint(cluster, f"node/{name}", "")
    except NotFoundError as error:
        if (whole := whole_name(cluster, NODES, name)) != name:
            return _node(cluster, whole)
        raise node_not_found(cluster, name, "node/") from error


def _service(cluster: Cluster, text: str, namespace: str) -> Endpoint:
    given, _, name = text.rpartition("/")
    named: dict[str, Any] = {"name": name, "namespace": given or namespace}
    try:
        return service_endpoint(cluster.source.get(SERVICES, **named))
    except NotInSnapshotError as error:
        raise NotInSnapshotError(
            error.what, tr("Specify the Service's address and port instead of its name.")
        ) from None
    except NotFoundError as error:
        raise UnknownNameError(
            tr("Service {name!r} not found in namespace {namespace!r}.", **named),
            suggest_service(cluster, **named),
        ) from error


def receiver(cluster: Cluster, destination: Endpoint, address: str) -> Endpoint:
    """Return the pod that gets a packet for ``address``, such as a Service's endpoint. At most 10 s old."""
    is_untranslated = destination.kind == "service" and address in destination.ips
    if destination.lsp or not address or is_untranslated:
        return destination
    find_owner = partial(_find_receiver, cluster, destination, address)
    return cluster.cache.get(("owner", address), find_owner, max_age=10.0).value or destination


def _find_receiver(cluster: Cluster, destination: Endpoint, address: str) -> Endpoint | None:
    """Return the pod with an address. For a Service, one list of its namespace serves all endpoints."""
    is_listed = not cluster.live or _has_inventory(cluster)
    nics = pods_of(cluster, destination.namespace) if destination.kind == "service" and not is_listed else ()
    running = (nic for nic in nics if address in nic.ips and not nic.why_untraceable)
    return next(running, None) or owner_of_address(cluster, address)


def owner_of_address(cluster: Cluster, address: str, namespace: str = "") -> Endpoint | None:
    """Return the running pod that has ``address``; None when there is none.

    If pods in several VPCs have it, one in ``namespace`` is preferred.
    The field selector ``status.podIP`` finds pods by their first address only, which is an IPv4 address as a rule.
    """
    return next(iter(owners_of_address(cluster, address, namespace)), None)


def node_with_address(cluster: Cluster, address: str) -> Endpoint | None:
    """Return the node that has an address; None when there is none. Raises ClusterError."""
    return next((node for node in map(node_endpoint, cluster.objects(NODES)) if address in node.ips), None)


def owners_of_address(cluster: Cluster, address: str, namespace: str) -> list[Endpoint]:
    """Return all running pods that have ``address``, those in ``namespace`` first."""
    nics = _nics_with_pod_ip(cluster, address)
    if not nics and ":" in address:
        nics = nics_by_port_binding(cluster, {address})
    nics.sort(key=lambda nic: nic.namespace != namespace)
    return [nic for nic in nics if address in nic.ips and not nic.why_untraceable]


def _has_inventory(cluster: Cluster) -> bool:
    """Return whether all pods were listed for this very command, or cannot change."""
    return cluster.known_inventory() is not None and not (cluster.live and cluster.options.is_long_lived)


def _nics_with_pod_ip(cluster: Cluster, address: str) -> list[Endpoint]:
    """Return the NICs of the pods with a first address. A command that has listed all pods needs no request."""
    if getattr(cluster.source, "files", None):  # database files have ports in place of pods
        ports = read_or(None, cluster.inventory)
        return [port for port in ports.endpoints if address in port.ips] if ports else []
    inventory = cluster.known_inventory()
    if inventory is None or not _has_inventory(cluster):
        pods = read_or((), cluster.objects, PODS, field_selector=f"status.podIP={address}")
        return [nic for pod in pods for nic in pod_endpoints(pod)]

    def by_pod_ip() -> dict[str, list[Endpoint]]:
        owners: dict[str, list[Endpoint]] = {}
        for nic in inventory.value.endpoints:
            if nic.kind in ("pod", "vm") and nic.ips:
                owners.setdefault(nic.ips[0], []).append(nic)
        return owners

    return list(cluster.cache.get("by pod IP", by_pod_ip, max_age=inventory.age).value.get(address, ()))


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
