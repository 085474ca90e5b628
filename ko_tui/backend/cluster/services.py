"""The backends of a Service, in its EndpointSlices and in OVN's load balancers.

kube-ovn-controller copies the former into the latter, usually within a second (kube-ovn pkg/controller/endpoint.go).
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from math import inf
from typing import Any

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import ENDPOINT_SLICES
from ko_tui.errors import KoError
from ko_tui.ovn.output.trace_model import Trace
from ko_tui.ovn.packet import split_port
from ko_tui.util.regex import regex

SLICES_AGE = 10.0  # seconds
_SERVICE_LABEL = "kubernetes.io/service-name"
_BACKENDS = regex(r"\bbackends=([^;)]+)")


def slice_addresses(slices: Sequence[KubeObject], service: str) -> list[tuple[str, bool]]:
    """Return the addresses in those EndpointSlices that belong to a Service, each with whether it is ready."""
    return [
        (str(address), (backend.get("conditions") or {}).get("ready") is not False)
        for endpoint_slice in slices
        if endpoint_slice.labels.get(_SERVICE_LABEL) == service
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


def backend_nodes(cluster: Cluster, service: Endpoint) -> set[str]:
    """Return the nodes of a Service's backends; none if they cannot be read."""
    return {str(backend["nodeName"]) for backend in _backends(cluster, service) if backend.get("nodeName")}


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
    return endpoints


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


def offline_endpoints(cluster: Cluster, namespace: str, name: str) -> list[str]:
    """Return the addresses of a Service's backends that fail OVN's health check (ovn-sb(5), Service_Monitor).

    Raises ClusterError.
    """
    current = current_endpoints(cluster, namespace, name)
    offline = cluster.rows("sb", "Service_Monitor", ("ip", "port"), where=("status=offline",)).value
    return sorted({str(row["ip"]) for row in offline if (str(row["ip"]), str(row["port"])) in current})


def _slices(cluster: Cluster, namespace: str, name: str, max_age: float) -> Sequence[KubeObject]:
    def fetch() -> Sequence[KubeObject]:
        selector = f"{_SERVICE_LABEL}={name}"
        return cluster.source.list(ENDPOINT_SLICES, namespace=namespace, label_selector=selector).items

    return cluster.cache.get(("endpoint slices", namespace, name), fetch, max_age=max_age).value
