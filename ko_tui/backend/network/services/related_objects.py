"""The Services of a pod and the backends of a Service, for the details of an endpoint."""

from msgspec import Struct

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint, by_address
from ko_tui.backend.access.kinds.services import Service
from ko_tui.backend.access.source import ENDPOINT_SLICES, PODS, SERVICES
from ko_tui.backend.network.services.backends import backends_in, slices_of
from ko_tui.texts.i18n import join, tr


class RelatedObject(Struct, frozen=True):
    """An object that affects an endpoint. ``name`` includes the namespace, and ``words`` describes the relation."""

    kind: str
    name: str
    words: str


def services_of(cluster: Cluster, endpoint: Endpoint) -> list[RelatedObject]:
    """Return the Services that select a pod or have it in an EndpointSlice. Raises ClusterError."""
    pod = cluster.source.get(PODS, endpoint.namespace, endpoint.name)
    slices = cluster.source.list(ENDPOINT_SLICES, namespace=endpoint.namespace).items
    services = []
    for service in map(Service, cluster.source.list(SERVICES, namespace=endpoint.namespace).items):
        is_selected = bool(service.selector) and service.selector.items() <= pod.labels.items()
        states = ", ".join(
            f"{backend.address} {'ready' if backend.ready else tr('not ready')}"
            for backend in backends_in(slices_of(slices, service.name))
            if backend.address in endpoint.ips
        )
        if is_selected or states:
            services.append(RelatedObject("Service", service.key, _describe_membership(is_selected, states)))
    return services


def _describe_membership(is_selected: bool, states: str) -> str:
    if not is_selected:
        return tr("does not select it, but its EndpointSlice has {states}", states=states)
    if states:
        return tr("selects it; its EndpointSlice has {states}", states=states)
    return tr("selects it, but no EndpointSlice has its address")


def backends_of(cluster: Cluster, endpoint: Endpoint) -> list[RelatedObject]:
    """Return the addresses in the EndpointSlices of a Service, with their pods. Raises ClusterError."""
    slices = cluster.source.list(ENDPOINT_SLICES, namespace=endpoint.namespace).items
    pods = by_address(pod for pod in cluster.inventory().endpoints if pod.namespace == endpoint.namespace)
    backends = []
    for backend in backends_in(slices_of(slices, endpoint.name)):
        owners = [pod.key for pod in pods.get(backend.address, ())]
        state = "ready" if backend.ready else tr("not ready: gets no new connections")
        backends.append(RelatedObject("Backend", backend.address, join(", ", [*owners, state])))
    return backends
