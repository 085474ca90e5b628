"""The inventory: all endpoints of a cluster, from its pods, nodes and Services."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from concurrent.futures import Executor

from msgspec import Struct, field

from ko_tui.backend.cluster.endpoints import Endpoint, node_endpoint, pod_endpoints, service_endpoint
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import (
    NODES,
    PODS,
    SERVICES,
    Cancel,
    Listing,
    RequestCancelledError,
    Resource,
    Source,
)
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.util.clock import now

ENDPOINTS_OF: Mapping[Resource, Callable[[KubeObject], Iterable[Endpoint]]] = {
    PODS: pod_endpoints,
    NODES: lambda node: (node_endpoint(node),),
    SERVICES: lambda service: (service_endpoint(service),),
}


class Inventory(Struct, frozen=True):
    """Pods, their NICs, VMs, nodes and Services.

    ``taken_at`` is the time of ``clock.now`` at which the listing began. ``problems`` has the kinds that could not be
    listed, with the reason. ``versions`` has the resourceVersion of each kind that can be watched, by its plural.
    """

    endpoints: tuple[Endpoint, ...]
    taken_at: float
    complete: bool = True
    problems: tuple[str, ...] = ()
    versions: Mapping[str, str] = field(default_factory=dict)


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
    cancel: Cancel | None = None,
    on_progress: Callable[[Sequence[Endpoint]], None] | None = None,
) -> Inventory:
    """List pods, nodes and Services in parallel. ``on_progress`` gets the growing list of the pods' endpoints.

    Raises ClusterError if the pods cannot be listed. Other failures make the inventory incomplete.
    """
    taken_at = now()
    endpoints: list[Endpoint] = []

    def add_pods(page: Sequence[KubeObject]) -> None:
        # Convert each page at once: all pods of a large cluster take hundreds of megabytes.
        if not page:
            endpoints.clear()
        for pod in page:
            endpoints.extend(pod_endpoints(pod))
        if on_progress:
            on_progress(endpoints)

    nodes = pool.submit(_list_or_error, source, NODES, cancel)
    services = pool.submit(_list_or_error, source, SERVICES, cancel)
    pods = source.list(PODS, cancel=cancel, on_page=add_pods, whole=False)
    if pods.items:  # the source has also returned the pages, which the loop below adds
        endpoints = []
    problems = []
    versions = {}
    for resource, listing in ((PODS, pods), (NODES, nodes.result()), (SERVICES, services.result())):
        kind = resource.plural.capitalize()
        if isinstance(listing, KoError):
            problems.append(f"{kind}: {listing.what}")
            continue
        versions[resource.plural] = listing.resource_version
        for item in listing.items:
            endpoints += ENDPOINTS_OF[resource](item)
        if not listing.complete:
            problems.append(f"{kind}: {listing.reason}")
    return Inventory(tuple(endpoints), taken_at, not problems, tuple(problems), versions)


def _list_or_error(source: Source, resource: Resource, cancel: Cancel | None) -> Listing | KoError:
    """Return a listing, or the error that prevented it. Raises RequestCancelledError."""
    try:
        return source.list(resource, cancel=cancel)
    except RequestCancelledError:
        raise
    except KoError as error:
        return error
