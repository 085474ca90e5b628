"""Find the endpoint that a name or an address means, as people type it."""

from __future__ import annotations

import ipaddress
from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import Any, NamedTuple

from msgspec.structs import replace

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint, node_endpoint, pod_endpoints, service_endpoint
from ko_tui.backend.cluster.port_bindings import port_bindings
from ko_tui.backend.cluster.trace_names import trace_names
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import NODES, PODS, SERVICES, NotFoundError, NotInSnapshotError, Resource
from ko_tui.errors import ClusterError, KoError, UsageError
from ko_tui.i18n import N_, tr
from ko_tui.ovn.explain.objects import ObjectNames, port_object
from ko_tui.ovn.ovsdb.rows import many
from ko_tui.ovn.packet import Protocol, is_address
from ko_tui.util.regex import regex

# Meant as an address, though it is none: no pod is called so.
_LIKE_ADDRESS = regex(r"\d+(\.\d+){3}(/\d+)?|[0-9A-Za-z:]*:[0-9A-Za-z:.]*")
_UNKNOWN_PORT = regex(r'unknown port "([^"]*)"')
_TO_GROUP = regex(r"outport == @([\w.]+)")
_ALLOWED = regex(r"(?:(?P<low>\d+) <= )?(?P<protocol>tcp|udp|sctp)\.dst (?:==|<=) (?P<port>\d+)")
AllowedPorts = Mapping[str, Sequence[tuple[Protocol, int]]]


class NotTraceable(ClusterError):
    """The endpoint exists but no packet can start there or go there."""

    title = N_("Cannot trace")

    reason = "no_port"


class ServicePort(NamedTuple):
    """A port of a Service; ``target`` is "" where it is the same."""

    number: int
    protocol: Protocol
    target: str
    name: str


_SERVICE_PORT = regex(r"(\d+)/(\w+)(?: -> (\S+))?(?: \((.*)\))?")


def service_ports(service: Endpoint) -> list[ServicePort]:
    """Return the ports of a Service, which an Endpoint has as ``80/TCP -> 8080 (http)``."""
    found = (match.groups("") for text in service.ports if (match := _SERVICE_PORT.fullmatch(text)))
    return [ServicePort(int(number), Protocol(kind.lower()), *rest) for number, kind, *rest in found]


def allowed_ports(cluster: Cluster) -> AllowedPorts:
    """Return the ports that policies allow to each logical port, at most a minute old. Empty if they cannot be read."""

    def ask() -> dict[str, list[tuple[Protocol, int]]]:
        groups: dict[str, list[tuple[Protocol, int]]] = {}
        for row in cluster.rows("nb", "ACL", ("match", "action")).value:
            group = _TO_GROUP.search(str(row["match"]))
            port = _ALLOWED.search(str(row["match"]))
            if group and port and str(row["action"]).startswith("allow"):
                groups.setdefault(group[1], []).append(
                    (Protocol(port["protocol"]), int(port["low"] or port["port"]))
                )
        found: dict[str, list[tuple[Protocol, int]]] = {}
        for row in cluster.rows("sb", "Port_Group", ("name", "ports")).value:
            # There the name begins with the key of the datapath.
            ports = groups.get(str(row["name"]).partition("_")[2], ())
            for port in many(row["ports"]) if ports else ():
                found.setdefault(port, []).extend(ports)
        return found

    with suppress(KoError):
        return cluster.cache.get("allowed ports", ask, max_age=60.0).value
    return {}


def first_port(end: Endpoint, allowed: AllowedPorts) -> tuple[Protocol, int] | None:
    """Return the first port that a Service or pod serves, else the first that a policy allows to it."""
    served = [(port.protocol, port.number) for port in service_ports(end)]
    return next(iter(served or allowed.get(end.lsp, ())), None)


def check_port(printed: str) -> None:
    """Raise NotTraceable when a trace could not begin because its port does not exist."""
    if (port := _UNKNOWN_PORT.search(printed)) is not None:
        raise missing_port(port[1])


def pods_of(cluster: Cluster, namespace: str) -> list[Endpoint]:
    """Return the NICs of the pods in a namespace, or in all for ""."""
    pods = cluster.cache.get(
        ("pods of", namespace), lambda: list_or_empty(cluster, PODS, namespace=namespace or None)
    )
    return [end for pod in pods.value for end in pod_endpoints(pod) if end.lsp]


def missing_port(port: str) -> NotTraceable:
    """Return the error for a sender without a logical port."""
    return NotTraceable(
        tr("Port {port} is not in the southbound database.", port=port),
        tr("A new pod gets its port within seconds. If it stays without: ko-tui why NAMESPACE/POD"),
    )


def known_names(cluster: Cluster, source: Endpoint, destination: Endpoint) -> ObjectNames:
    """Return the names of ports and addresses for explanations: of the inventory if it is cached, and of both ends."""
    inventory = cluster.cache.peek("inventory")
    if inventory is None:
        return trace_names((source, destination), vpc=source.vpc)
    endpoints = inventory.value.endpoints
    # Made once for an inventory: reachability traces thousands of packets.
    names: ObjectNames = cluster.cache.get(
        ("names", source.vpc), lambda: trace_names(endpoints, vpc=source.vpc), max_age=inventory.age
    ).value
    ends = [end for end in (source, destination) if end.kind != "address"]
    if all(end.lsp in names.ports if end.lsp else names.addresses.keys() & {*end.ips} for end in ends):
        return names
    return trace_names([*endpoints, source, destination], vpc=source.vpc)


def known_port(cluster: Cluster, port: str) -> Endpoint | None:
    """Return the endpoint of a logical port, of the inventory if it is cached."""
    inventory = cluster.cache.peek("inventory")
    if inventory is None:
        return None
    by_port = lambda: {end.lsp: end for end in inventory.value.endpoints if end.lsp}  # noqa: E731
    known: Mapping[str, Endpoint] = cluster.cache.get("by port", by_port, max_age=inventory.age).value
    return known.get(port)


def endpoint_of_port(cluster: Cluster, port: str) -> Endpoint | None:
    """Return the pod or VM of a logical port; None of another port, and of one whose pod cannot be read."""
    known = known_port(cluster, port)
    owner = port_object(port)
    with suppress(KoError):
        if known is None and owner is not None and owner.kind == "Pod":
            return find_endpoint(cluster, "@".join(filter(None, (owner.path, owner.detail))), "")
    return known


def find_source(cluster: Cluster, text: str, namespace: str) -> Endpoint:
    """Return a pod, an attachment NIC, a VM or a node by its key. Raises UsageError, NotFoundError or NotTraceable."""
    if is_address(text):
        return owner_of_address(cluster, text.strip("[]")) or find_endpoint(cluster, text, namespace)
    if text.startswith(("svc/", "service/")):
        raise UsageError(tr("A Service cannot send a packet."), tr("Name one of its pods as the source."))
    endpoint = find_endpoint(cluster, text, namespace)
    if endpoint.host_network and endpoint.node:
        return _node(cluster, endpoint.node)
    if endpoint.traceable:
        waits = endpoint.phase == "Pending"
        raise NotTraceable(
            "{key}: {traceable}",
            tr(
                "Find the reason: ko-tui why {key}" if waits else "Choose a running pod, VM or node.",
                key=endpoint.key,
            ),
            key=endpoint.key,
            traceable=endpoint.traceable,
        )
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
    found = find_endpoint(cluster, text, namespace)
    if found.kind != "address":
        return found
    owner = owner_of_address(cluster, found.name)
    if owner is not None:
        return found if owner.host_network else replace(owner, ips=found.ips)
    services = map(service_endpoint, list_or_empty(cluster, SERVICES))
    service = next((service for service in services if found.name in service.ips), found)
    return replace(service, ips=found.ips)


def _bound_endpoint(cluster: Cluster, text: str, namespace: str) -> Endpoint:
    """Return the endpoint of a port in a southbound database without Kubernetes objects, also by the port's name."""
    keys = (text, f"{namespace}/{text}")
    endpoints = [e for e in cluster.inventory().endpoints if e.key in keys or e.lsp == text]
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
        raise NotTraceable(
            tr("{key} has no cluster IP: it is headless, or of type ExternalName.", key=service.key),
            tr("Trace to one of its pods instead; see kubectl get endpointslices."),
        )
    return service


def _pod(cluster: Cluster, text: str, namespace: str) -> Endpoint:
    text, _, provider = text.partition("@")
    given, _, name = text.rpartition("/")
    namespace = given or namespace
    try:
        nics = list(pod_endpoints(cluster.source.get(PODS, namespace, name)))
    except NotFoundError as error:
        found = _pod_of_vm(cluster, namespace, name) or _pod_of_owner(cluster, namespace, name)
        if found is None:
            like_address = _LIKE_ADDRESS.fullmatch(f"{text}@{provider}" if provider else text)
            what = tr("Pod {name!r} not found in namespace {namespace!r}.{address}")
            address = tr(" It is not an IP address either.") if like_address else ""
            what = tr(what, name=name, namespace=namespace, address=address)
            raise NotFoundError(what, _suggestion(cluster, namespace, name)) from error
        nics = found
    if provider:
        chosen = [n for n in nics if n.provider == provider or n.provider.split(".")[0] == provider]
        if not chosen:
            known = ", ".join(n.provider for n in nics if n.lsp) or tr("none")
            raise UsageError(
                tr(
                    "{namespace}/{name} has no NIC of {provider!r}.",
                    namespace=namespace,
                    name=name,
                    provider=provider,
                ),
                tr("Its Kube-OVN NICs: {known}.", known=known),
            )
        return chosen[0]
    return _main_nic(nics)


def _main_nic(nics: Sequence[Endpoint]) -> Endpoint:
    """Return a pod's first NIC, or its first one of Kube-OVN where another CNI gives pods their first."""
    first = nics[0]
    return first if first.lsp or first.host_network else next((nic for nic in nics if nic.lsp), first)


def _pod_of_owner(cluster: Cluster, namespace: str, name: str) -> list[Endpoint] | None:
    """Return the NICs of the one pod that a Deployment or other owner of this name has; None without one.

    Raises UsageError when there are several.
    """
    pods = (
        pod for pod in list_or_empty(cluster, PODS, namespace=namespace) if pod.name.startswith(f"{name}-")
    )
    ends = (_main_nic(nics) for pod in pods if (nics := list(pod_endpoints(pod))))
    running = [end for end in ends if not end.traceable]
    if len(running) > 1:
        count = len(running)
        with suppress(KoError):
            cluster.source.get(SERVICES, namespace, name)
            running.insert(0, Endpoint("service", name, namespace))
        raise UsageError(
            tr("{count} pods begin with {name}.", count=count, name=f"{namespace}/{name}-"),
            tr(
                "Name one: {keys}.",
                keys=", ".join(end.key for end in running[:5]) + (", …" if len(running) > 5 else ""),
            ),
        )
    return running or None


def _suggestion(cluster: Cluster, namespace: str, name: str) -> str:
    """Return what to write instead of a name that is no pod's."""
    of_service = tr("There is a Service of that name: write {written}.")
    with suppress(KoError):
        cluster.source.get(SERVICES, namespace, name)
        return tr(of_service, written=f"svc/{namespace}/{name}")
    with suppress(KoError):
        cluster.source.get(NODES, "", name)
        return tr("There is a node of that name: write {written}.", written=f"node//{name}")
    elsewhere = [each for each in list_or_empty(cluster, SERVICES) if each.name == name]
    if len(elsewhere) == 1:
        return tr(of_service, written=f"svc/{elsewhere[0].key}")
    if named := list_or_empty(cluster, PODS, field_selector=f"metadata.name={name}"):
        return tr("Did you mean {near}?", near=named[0].key)
    pods = [pod.name for pod in list_or_empty(cluster, PODS, namespace=namespace)]
    import difflib  # seldom needed

    # A pod of a Deployment is also found by the name without its random ending.
    stems = {stem: pod for pod in pods if (stem := pod.rpartition("-")[0])}
    if near := difflib.get_close_matches(name, [*pods, *stems], n=1, cutoff=0.65):
        found = near[0] if near[0] in pods else stems[near[0]]
        return tr("Did you mean {near}?", near=f"{namespace}/{found}")
    if "." in name:
        return tr("Host names are not resolved. Write an IP address, or svc/NAMESPACE/NAME for a Service.")
    return tr("Write NAMESPACE/POD; a node is node//NAME, a Service svc/NAMESPACE/NAME.")


def _pod_of_vm(cluster: Cluster, namespace: str, name: str) -> list[Endpoint] | None:
    """Return the NICs of a KubeVirt VM, those of its virt-launcher pod that runs, or else starts; None without one."""
    pods = list_or_empty(cluster, PODS, namespace=namespace, label_selector=f"vm.kubevirt.io/name={name}")
    those = (pod for phase in ("Running", "Pending") for pod in pods if pod.status.get("phase") == phase)
    return next((list(pod_endpoints(pod)) for pod in those), None)


def receiver(cluster: Cluster, destination: Endpoint, address: str) -> Endpoint:
    """Return the pod to which a packet for ``address`` goes: of a Service the endpoint. At most 10 s old."""
    if destination.lsp or not address:
        return destination
    ask = partial(owner_of_address, cluster, address)
    return cluster.cache.get(("owner", address), ask, max_age=10.0).value or destination


def owner_of_address(cluster: Cluster, address: str) -> Endpoint | None:
    """Return the running pod that has ``address``; None when there is none.

    The field selector ``status.podIP`` finds pods by their first address only, which is an IPv4 address as a rule.
    """
    pods = list_or_empty(cluster, PODS, field_selector=f"status.podIP={address}")
    ends = [end for pod in pods for end in pod_endpoints(pod)]
    if not ends and ":" in address:
        with suppress(KoError):
            ports = [port.name for port in port_bindings(cluster).ports.values() if address in port.addresses]
            ends = [end for port in ports if (end := endpoint_of_port(cluster, port)) is not None]
    return next((end for end in ends if address in end.ips and not end.traceable), None)


def list_or_empty(cluster: Cluster, resource: Resource, **selectors: Any) -> Sequence[KubeObject]:
    """Return the objects of a kind; none when they cannot be listed."""
    with suppress(KoError):
        return cluster.source.list(resource, **selectors).items
    return ()
