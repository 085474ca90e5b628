"""Services."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from contextlib import suppress
from math import inf

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import (
    ENDPOINT_SLICES,
)
from ko_tui.errors import KoError
from ko_tui.ovn.output.trace_model import Trace
from ko_tui.ovn.packet import split_port
from ko_tui.util.regex import regex

_SERVICE = "kubernetes.io/service-name"  # the label of an EndpointSlice
_BACKENDS = regex(r"\bbackends=([^;)]+)")


def slice_addresses(slices: Sequence[KubeObject], service: str) -> list[tuple[str, bool]]:
    """Return the addresses behind a Service, each with whether it is ready."""
    return [
        (str(address), (each.get("conditions") or {}).get("ready") is not False)
        for one in slices
        if one.labels.get(_SERVICE) == service
        for each in one.endpoints or []
        for address in each.get("addresses") or []
    ]


# -- The endpoints that OVN's load balancers choose among, and those that Kubernetes has removed from the Service --
# kube-ovn-controller copies them (kube-ovn pkg/controller/endpoint.go), as a rule within a second.


def load_balancer_backends(trace: Trace) -> Sequence[str]:
    """Return the endpoints that the first load balancer of a trace chooses among."""
    backends = next(filter(None, map(_BACKENDS.search, trace.actions)), None)
    return backends[1].split(",") if backends else []


def host_of(endpoint: str) -> str:
    """Return the address of ``10.16.0.5:80`` or ``[fd00::5]:80``; an address alone as it is."""
    return split_port(endpoint)[0]


def _slices(cluster: Cluster, namespace: str, name: str, max_age: float = 10.0) -> Sequence[KubeObject]:
    """Return the EndpointSlices of a Service, none where they cannot be read."""

    def ask() -> Sequence[KubeObject]:
        selector = f"{_SERVICE}={name}"
        return cluster.source.list(ENDPOINT_SLICES, namespace=namespace, label_selector=selector).items

    with suppress(KoError):
        return cluster.cache.get(("endpoint slices", namespace, name), ask, max_age=max_age).value
    return ()


def backend_nodes(cluster: Cluster, service: Endpoint) -> set[str]:
    """Return the nodes of a Service's endpoints."""
    slices = _slices(cluster, service.namespace, service.name) if service.kind == "service" else ()
    return {str(end["nodeName"]) for one in slices for end in one.endpoints or () if end.get("nodeName")}


def backend_pods(cluster: Cluster, service: Endpoint) -> dict[str, str]:
    """Return address -> pod of a Service's endpoints."""
    slices = _slices(cluster, service.namespace, service.name) if service.kind == "service" else ()
    ends = [end for one in slices for end in one.endpoints or () if end.get("targetRef")]
    name = "{0[namespace]}/{0[name]}".format
    return {str(address): name(end["targetRef"]) for end in ends for address in end.get("addresses") or ()}


def stale_endpoints(cluster: Cluster, namespace: str, name: str, endpoints: Iterable[str]) -> list[str]:
    """Return those of a load balancer's endpoints whose address and port no EndpointSlice of the Service has.

    Returns none where the EndpointSlices cannot be read, or where the Service has no endpoint.
    """
    stale = list(endpoints)
    for max_age in (10.0, 1.0) if cluster.live else (inf,):  # an endpoint may be newer than the first answer
        current = current_endpoints(cluster, namespace, name, max_age) if stale else set()
        stale = [one for one in stale if current and split_port(one) not in current]
    return stale


def current_endpoints(
    cluster: Cluster, namespace: str, name: str, max_age: float = 10.0
) -> set[tuple[str, str]]:
    """Return the address and port of each endpoint in a Service's EndpointSlices; port "" stands for any."""
    return {
        (address, port)
        for one in _slices(cluster, namespace, name, max_age)
        for address, _ in slice_addresses([one], name)
        for port in ("", *(str(port.get("port")) for port in one.ports or []))
    }


def offline_endpoints(cluster: Cluster, namespace: str, name: str) -> list[str]:
    """Return the addresses of a Service's endpoints that OVN's health check has taken out (ovn-sb(5), Service_Monitor).

    Raises ClusterError kinds.
    """
    current = current_endpoints(cluster, namespace, name)
    checked = cluster.rows("sb", "Service_Monitor", ("ip", "port"), where=("status=offline",)).value
    return sorted({str(row["ip"]) for row in checked if (str(row["ip"]), str(row["port"])) in current})
