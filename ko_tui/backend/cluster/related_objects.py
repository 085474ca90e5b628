"""Related objects."""

from __future__ import annotations

from msgspec import Struct

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint, by_address
from ko_tui.backend.cluster.label_selectors import selector_matches
from ko_tui.backend.cluster.services import slice_addresses
from ko_tui.backend.source import (
    ENDPOINT_SLICES,
    PODS,
    SERVICES,
)
from ko_tui.i18n import join, tr


class RelatedObject(Struct, frozen=True):
    """An object that affects an endpoint: its ``kind``, ``name`` (with namespace), and in ``words`` how."""

    kind: str
    name: str
    words: str


def services_of(cluster: Cluster, endpoint: Endpoint) -> list[RelatedObject]:
    """Return the Services that send to a pod, by selector and by EndpointSlice, and where the two disagree.

    Raises ClusterError kinds.
    """
    pod = cluster.source.get(PODS, endpoint.namespace, endpoint.name)
    slices = cluster.source.list(ENDPOINT_SLICES, namespace=endpoint.namespace).items
    services = []
    for service in cluster.source.list(SERVICES, namespace=endpoint.namespace).items:
        selector = service.spec.get("selector") or {}
        selected = bool(selector) and selector_matches({"matchLabels": selector}, pod.labels)
        states = [
            f"{address} {'ready' if ready else tr('not ready')}"
            for address, ready in slice_addresses(slices, service.name)
            if address in endpoint.ips
        ]
        if selected and states:
            words = tr("selects it; its EndpointSlice has {states}", states=", ".join(states))
        elif selected:
            words = tr("selects it, but no EndpointSlice has its address")
        elif states:
            words = tr("does not select it, but its EndpointSlice has {states}", states=", ".join(states))
        else:
            continue
        services.append(RelatedObject("Service", service.key, words))
    return services


def backends_of(cluster: Cluster, endpoint: Endpoint) -> list[RelatedObject]:
    """Return the backends of a Service: the addresses of its EndpointSlices. Raises ClusterError kinds."""
    slices = cluster.source.list(ENDPOINT_SLICES, namespace=endpoint.namespace).items
    own = (end for end in cluster.inventory().endpoints if end.namespace == endpoint.namespace)
    pods = by_address(own)
    late = tr("not ready: gets no new connections")
    return [
        RelatedObject(
            "Backend",
            address,
            join(", ", [*(pod.key for pod in pods.get(address, ())), "ready" if ready else late]),
        )
        for address, ready in slice_addresses(slices, endpoint.name)
    ]
