"""The backends of a Service, in its EndpointSlices and in OVN's load balancers.

kube-ovn-controller copies the former into the latter, usually within a second (kube-ovn pkg/controller/endpoint.go).
"""

from collections.abc import Iterable, Sequence
from itertools import product
from typing import NamedTuple

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.cluster.missed_reads import note_missed
from ko_tui.backend.access.kinds.services import Service, ServicePort
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import ENDPOINT_SLICES
from ko_tui.backend.model.facts.controller import controller_flags
from ko_tui.backend.model.names.lookup import pods_of
from ko_tui.backend.model.problem import Capability, Problem, Subject
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.shared_facts import question_fact
from ko_tui.backend.network.services.backends import (
    SERVICE_NAME_LABEL,
    Backend,
    backends_in,
    proxy_backends,
)
from ko_tui.errors import KoError
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.packet import is_address, split_port, with_port
from ko_tui.texts.i18n import N_


class NoEndpoints(Problem, frozen=True):
    """That is normal for a Service that is scaled to zero."""

    key = "service.empty"
    requires = Capability.READY
    severity = Severity.INFO
    packet_effect = Effect.STOPS
    title = N_("Service {name} has no ready endpoints")
    many = N_("{count} Services have no ready endpoints")
    brief = N_("no endpoints")
    advice = N_("Find the cause: ko-tui why svc/{name}")


class NoEndpointForConnection(NoEndpoints, frozen=True):
    title = N_("svc/{name} has no ready endpoint for this connection")


class UnreadyPort(NoEndpoints, frozen=True):
    title = N_("Port {port} of Service {name} has no ready endpoints")

    port: str


class UnknownTargetPort(Problem, frozen=True):
    key = "service.port"
    title = N_("Port {port} of Service {name} has no endpoints: no pod has a port named {target}")
    many = N_("{count} Services have a port without endpoints")
    brief = N_("port without endpoints")
    impact = N_("Connections to this port fail.")
    advice = N_("Correct targetPort, or give the pods a container port with that name and protocol.")

    port: str
    target: str


class UnlistedPort(UnknownTargetPort, frozen=True):
    title = N_("Port {port} of Service {name} has no endpoints: its EndpointSlices lack this port")
    advice = N_("Use the same port name in the Service and in its EndpointSlices.")


def port_problem(
    subject: Subject, service: Service, port: ServicePort, backends: Sequence[Backend]
) -> Problem | None:
    """Return why a port has no ready endpoint although its Service has some, or None.

    The clients of a headless Service connect to its pods directly, so its ports have no problems.
    """
    ready = [backend for backend in backends if backend.ready]
    if not ready or not (service.cluster_ips or service.rule_vips) or _have_port(ready, port):
        return None
    title = f"{port.protocol} {port.port}"
    if _have_port(backends, port):
        return UnreadyPort(subject, title)
    variant = UnknownTargetPort if service.selector and isinstance(port.target_port, str) else UnlistedPort
    return variant(subject, title, str(port.target_port))


def _have_port(backends: Sequence[Backend], port: ServicePort) -> bool:
    return any(port.name in backend.ports for backend in backends)


class ReadyEndpoint(NamedTuple):
    """An endpoint as ``ADDRESS:PORT``. ``pod`` is ``namespace/name``; it and ``node`` are "" if there is none."""

    address: str
    pod: str
    node: str


def backend_nodes(cluster: Cluster, service: Endpoint) -> set[str]:
    """Return the nodes of a Service's backends; none if they cannot be read."""
    return {backend.node for backend in known_backends(cluster, service) if backend.node}


def backend_addresses(cluster: Cluster, service: Endpoint) -> set[str]:
    """Return the addresses of a Service's backends; none if they cannot be read."""
    return {backend.address for backend in known_backends(cluster, service)}


def backend_pods(cluster: Cluster, service: Endpoint) -> dict[str, str]:
    """Return ``namespace/pod`` for each address of a Service's backends; none if they cannot be read."""
    return {backend.address: backend.pod for backend in known_backends(cluster, service) if backend.pod}


def known_backends(cluster: Cluster, service: Endpoint) -> list[Backend]:
    """Return the backends of a Service; none if they cannot be read."""
    if service.kind != "service":
        return []
    try:
        return list(backends_in(service_slices(cluster, service.namespace, service.name)))
    except KoError as error:  # optional: these only name the backends, which a trace takes from OVN
        note_missed(error)
        return []


def ready_endpoints(
    cluster: Cluster, service: Endpoint, port_name: str, family: int = 0
) -> list[ReadyEndpoint]:
    """Return the endpoints that a proxy uses for a port of a Service, sorted. Raises ClusterError."""
    slices = service_slices(cluster, service.namespace, service.name)
    endpoints = {
        ReadyEndpoint(with_port(backend.address, backend.ports[port_name]), backend.pod, backend.node)
        for backend in proxy_backends(backends_in(slices), port_name, family)
    }
    return sorted(endpoints)


def published_backends(cluster: Cluster, service: Endpoint) -> list[Backend]:
    """Return the backends that DNS gives for a headless Service, sorted. Raises ClusterError.

    With ``publishNotReadyAddresses``, the EndpointSlices mark all of them as ready.
    """
    backends = backends_in(service_slices(cluster, service.namespace, service.name))
    ready = {backend.address: backend for backend in backends if backend.ready}
    return [ready[address] for address in sorted(ready) if is_address(address)]


def lacks_ready_endpoint(cluster: Cluster, service: Endpoint, port_name: str, family: int = 0) -> bool:
    """Return whether a Service has EndpointSlices, and no ready endpoint for a port in them. Raises ClusterError."""
    has_slices = bool(service_slices(cluster, service.namespace, service.name))
    return has_slices and not ready_endpoints(cluster, service, port_name, family)


def current_endpoints(cluster: Cluster, namespace: str, name: str) -> set[tuple[str, str]]:
    """Return the address and port of each backend of a Service. Raises ClusterError.

    Each address also appears with the port "", which matches a backend without a port.
    """
    endpoints: set[tuple[str, str]] = set()
    for endpoint_slice in service_slices(cluster, namespace, name):
        backends = list(backends_in([endpoint_slice]))
        ports = {str(port) for backend in backends for port in backend.ports.values()}
        addresses = [backend.address for backend in backends] + _attachment_addresses(
            cluster, namespace, backends
        )
        endpoints.update(product(addresses, ("", *ports)))
    return endpoints


def _attachment_addresses(cluster: Cluster, namespace: str, backends: Sequence[Backend]) -> list[str]:
    """Return the addresses that Kube-OVN uses in place of those of a slice where it is the second CNI."""
    if not controller_flags(cluster).non_primary_cni_mode:
        return []
    names = {backend.pod_name for backend in backends}
    return [ip for nic in pods_of(cluster, namespace) if nic.name in names for ip in nic.ips]


def stale_endpoints(cluster: Cluster, namespace: str, name: str, endpoints: Iterable[str]) -> list[str]:
    """Return those backends of a load balancer that are in no EndpointSlice of its Service.

    Returns none if the Service has no backends at all. Raises ClusterError.
    """
    backends = list(endpoints)
    current = current_endpoints(cluster, namespace, name) if backends else set()
    return [backend for backend in backends if current and split_port(backend) not in current]


@question_fact
def service_slices(cluster: Cluster, namespace: str, name: str) -> Sequence[KubeObject]:
    """Return the EndpointSlices of a Service. Raises ClusterError."""
    selector = f"{SERVICE_NAME_LABEL}={name}"
    return cluster.source.list(ENDPOINT_SLICES, namespace=namespace, label_selector=selector).items
