"""The backends of a Service, in its EndpointSlices and in OVN's load balancers.

kube-ovn-controller copies the former into the latter, usually within a second (kube-ovn pkg/controller/endpoint.go).
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import product
from math import inf
from typing import Any, NamedTuple

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.controller import controller_flags
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.lookup import pods_of
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import ENDPOINT_SLICES
from ko_tui.errors import KoError, UsageError
from ko_tui.i18n import tr
from ko_tui.ovn.output.trace_model import Trace
from ko_tui.ovn.packet import is_address, split_port, with_port
from ko_tui.util.regex import regex

SLICES_AGE = 10.0  # seconds
_MAX_LISTED = 5
SERVICE_NAME_LABEL = "kubernetes.io/service-name"
# When a pod or the Service last changed in a way that changed a slice (Kubernetes API reference); optional.
TRIGGERED_AT = "endpoints.kubernetes.io/last-change-trigger-time"
_BACKENDS = regex(r"\bbackends=([^;)]+)")


class ReadyEndpoint(NamedTuple):
    """An endpoint as ``ADDRESS:PORT``. ``pod`` is ``namespace/name``; it and ``node`` are "" if there is none."""

    address: str
    pod: str
    node: str


def slice_addresses(slices: Sequence[KubeObject], service: str) -> list[tuple[str, bool]]:
    """Return the addresses in those EndpointSlices that belong to a Service, each with whether it is ready."""
    return [
        (str(address), (backend.get("conditions") or {}).get("ready") is not False)
        for endpoint_slice in slices
        if endpoint_slice.labels.get(SERVICE_NAME_LABEL) == service
        for backend in endpoint_slice.endpoints or ()
        for address in backend.get("addresses") or ()
    ]


def load_balancer_backends(trace: Trace) -> Sequence[str]:
    """Return the backends of the first load balancer in a trace."""
    backends = next(filter(None, map(_BACKENDS.search, trace.actions)), None)
    return backends[1].split(",") if backends else []


def host_of(endpoint: str) -> str:
    """Return the address of ``10.16.0.5:80``, ``[fd00::5]:80``, or an address without a port."""
    return split_port(endpoint)[0]


def not_an_endpoint(requested: str, service: Endpoint, endpoints: Sequence[str]) -> UsageError:
    """Return the error for a requested endpoint that a Service does not have."""
    listed = ", ".join(endpoints[:_MAX_LISTED]) + (", …" if len(endpoints) > _MAX_LISTED else "")
    return UsageError(
        tr("{backend} is not an endpoint of {end}.", backend=requested, end=service.key),
        tr("Its endpoints: {endpoints}.", endpoints=listed),
    )


def backend_nodes(cluster: Cluster, service: Endpoint) -> set[str]:
    """Return the nodes of a Service's backends; none if they cannot be read."""
    return {str(backend["nodeName"]) for backend in _backends(cluster, service) if backend.get("nodeName")}


def backend_addresses(cluster: Cluster, service: Endpoint) -> set[str]:
    """Return the addresses of a Service's backends; none if they cannot be read."""
    return {
        str(address) for backend in _backends(cluster, service) for address in backend.get("addresses") or ()
    }


def backend_pods(cluster: Cluster, service: Endpoint) -> dict[str, str]:
    """Return ``namespace/pod`` for each address of a Service's backends; none if they cannot be read."""
    return {
        str(address): f"{pod['namespace']}/{pod['name']}"
        for backend in _backends(cluster, service)
        if (pod := backend.get("targetRef"))
        for address in backend.get("addresses") or ()
    }


def _backends(cluster: Cluster, service: Endpoint) -> list[Mapping[str, Any]]:
    if service.kind != "service":
        return []
    try:
        slices = _slices(cluster, service.namespace, service.name, SLICES_AGE)
    except KoError:  # optional: these only name the backends, which a trace takes from OVN
        return []
    return [backend for endpoint_slice in slices for backend in endpoint_slice.endpoints or ()]


def ready_endpoints(
    cluster: Cluster, service: Endpoint, port_name: str, family: int = 0
) -> list[ReadyEndpoint]:
    """Return the endpoints that a proxy uses for a port of a Service, sorted. Raises ClusterError.

    If none is ready, those that still serve while they terminate are used (Kubernetes 1.28, kube-proxy).
    """
    usable: dict[bool, set[ReadyEndpoint]] = {True: set(), False: set()}
    for endpoint_slice in _slices(cluster, service.namespace, service.name, SLICES_AGE):
        ports = [
            port.get("port") for port in endpoint_slice.ports or () if (port.get("name") or "") == port_name
        ]
        for backend, port in product(endpoint_slice.endpoints or (), filter(None, ports)):
            conditions = backend.get("conditions") or {}
            is_ready = conditions.get("ready") is not False
            if is_ready or conditions.get("serving"):
                usable[is_ready].update(_ready_endpoint(backend, port, family))
    return sorted(usable[True] or usable[False])


def lacks_ready_endpoint(cluster: Cluster, service: Endpoint, port_name: str, family: int = 0) -> bool:
    """Return whether a Service has EndpointSlices, and no ready endpoint for a port in them. Raises ClusterError."""
    has_slices = bool(_slices(cluster, service.namespace, service.name, SLICES_AGE))
    return has_slices and not ready_endpoints(cluster, service, port_name, family)


def _ready_endpoint(backend: Mapping[str, Any], port: int, family: int) -> Iterator[ReadyEndpoint]:
    """Yield an entry of an EndpointSlice if its address is of a family; 0 stands for both."""
    target = backend.get("targetRef") or {}
    pod = f"{target.get('namespace')}/{target.get('name')}" if target.get("kind") == "Pod" else ""
    for address in map(str, (backend.get("addresses") or ())[:1]):
        if is_address(address) and family in (0, 6 if ":" in address else 4):
            yield ReadyEndpoint(with_port(address, port), pod, str(backend.get("nodeName") or ""))


def current_endpoints(
    cluster: Cluster, namespace: str, name: str, max_age: float = SLICES_AGE
) -> set[tuple[str, str]]:
    """Return the address and port of each backend of a Service. Raises ClusterError.

    Each address also appears with the port "", which matches a backend without a port.
    """
    endpoints = set()
    for endpoint_slice in _slices(cluster, namespace, name, max_age):
        ports = ["", *(str(port.get("port")) for port in endpoint_slice.ports or ())]
        for address, _ in slice_addresses([endpoint_slice], name):
            endpoints |= {(address, port) for port in ports}
        endpoints.update(product(_attachment_addresses(cluster, endpoint_slice), ports))
    return endpoints


def _attachment_addresses(cluster: Cluster, endpoint_slice: KubeObject) -> list[str]:
    """Return the addresses that Kube-OVN uses in place of those of a slice where it is the second CNI."""
    if not controller_flags(cluster).non_primary_cni_mode:
        return []
    names = {(backend.get("targetRef") or {}).get("name") for backend in endpoint_slice.endpoints or ()}
    return [ip for nic in pods_of(cluster, endpoint_slice.namespace) if nic.name in names for ip in nic.ips]


def stale_endpoints(cluster: Cluster, namespace: str, name: str, endpoints: Iterable[str]) -> list[str]:
    """Return those backends of a load balancer that are in no EndpointSlice of its Service.

    Returns none if the Service has no backends at all. Raises ClusterError.
    """
    stale = list(endpoints)
    # A backend can be newer than the cached slices, so confirm the result with fresh ones.
    max_ages = (SLICES_AGE, 1.0) if cluster.live else (inf,)
    for max_age in max_ages:
        if stale:
            current = current_endpoints(cluster, namespace, name, max_age)
            stale = [backend for backend in stale if current and split_port(backend) not in current]
    return stale


def _slices(cluster: Cluster, namespace: str, name: str, max_age: float) -> Sequence[KubeObject]:
    def fetch() -> Sequence[KubeObject]:
        selector = f"{SERVICE_NAME_LABEL}={name}"
        return cluster.source.list(ENDPOINT_SLICES, namespace=namespace, label_selector=selector).items

    return cluster.cache.get(("endpoint slices", namespace, name), fetch, max_age=max_age).value
