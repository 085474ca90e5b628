"""The inventory: all endpoints of a cluster, from its pods, nodes and Services."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from concurrent.futures import Executor
from itertools import chain

from msgspec import Struct, field

from ko_tui.backend.access.cluster.endpoints import Endpoint, node_endpoint, pod_endpoints, service_endpoint
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import (
    NODES,
    PODS,
    SERVICES,
    Cancel,
    Listing,
    RequestCancelledError,
    Resource,
    SelectorOptions,
    Source,
)
from ko_tui.errors import KoError
from ko_tui.texts.i18n import tr
from ko_tui.util.clock import now

ENDPOINTS_OF: Mapping[Resource, Callable[[KubeObject], Iterable[Endpoint]]] = {
    PODS: pod_endpoints,
    NODES: lambda node: (node_endpoint(node),),
    SERVICES: lambda service: (service_endpoint(service),),
}


class Inventory(Struct, frozen=True):
    """Pods, their NICs, VMs, nodes and Services.

    ``taken_at`` is the time of ``clock.now`` at which the listing began. ``problems`` has the kinds that could not be
    listed, with the reason. ``listings`` has the objects of the other kinds, from which a watch can continue.
    """

    endpoints: tuple[Endpoint, ...]
    taken_at: float
    complete: bool = True
    problems: tuple[str, ...] = ()
    listings: Mapping[Resource, Listing] = field(default_factory=dict)


def describe_incomplete(inventory: Inventory) -> str:
    """Return which kinds could not be listed, and why."""
    return tr("Incomplete list: {problems}", problems="; ".join(inventory.problems))


def object_id(endpoint: Endpoint) -> str:
    """Return an identifier of the endpoint's object. All NICs of a pod have the same one."""
    return endpoint.uid or endpoint.key.partition("@")[0]


def list_inventory(
    source: Source,
    pool: Executor,
    *,
    pods: SelectorOptions | None = None,
    previous: Inventory | None = None,
    cancel: Cancel | None = None,
    on_progress: Callable[[Sequence[Endpoint]], None] | None = None,
) -> Inventory:
    """List nodes, Services and all or some ``pods`` in parallel. ``on_progress`` gets the endpoints so far.

    The endpoints of the ``previous`` inventory's pods are used again if no pod has changed.
    Raises ClusterError if the pods cannot be listed. Other failures make the inventory incomplete.
    """
    taken_at = now()
    endpoints: list[Endpoint] = []
    converted = 0

    def add_pods(page: Sequence[KubeObject]) -> None:
        nonlocal converted
        if not page:
            endpoints.clear()
        converted = converted + len(page) if page else 0
        for pod in page:
            endpoints.extend(pod_endpoints(pod))
        if on_progress:
            on_progress(endpoints)

    others = {
        resource: pool.submit(_list_or_error, source, resource, cancel) for resource in (NODES, SERVICES)
    }
    listed = source.list(PODS, cancel=cancel, on_page=add_pods, **(pods or {}))
    if previous and PODS in previous.listings and previous.listings[PODS].items is listed.items:
        endpoints = [endpoint for endpoint in previous.endpoints if endpoint.kind not in ("node", "service")]
    else:  # add those that were in memory
        endpoints += chain.from_iterable(map(pod_endpoints, listed.items[converted:]))
    listings = {PODS: listed}
    problems = [] if listed.complete else [f"{PODS.plural.capitalize()}: {listed.reason}"]
    for resource, future in others.items():
        listing = future.result()
        kind = resource.plural.capitalize()
        if isinstance(listing, KoError):
            problems.append(f"{kind}: {listing.what}")
            continue
        listings[resource] = listing
        endpoints += chain.from_iterable(map(ENDPOINTS_OF[resource], listing.items))
        if not listing.complete:
            problems.append(f"{kind}: {listing.reason}")
    return Inventory(tuple(endpoints), taken_at, not problems, tuple(problems), listings)


def _list_or_error(source: Source, resource: Resource, cancel: Cancel | None) -> Listing | KoError:
    """Return a listing, or the error that prevented it. Raises RequestCancelledError."""
    try:
        return source.list(resource, cancel=cancel)
    except RequestCancelledError:
        raise
    except KoError as error:
        return error
