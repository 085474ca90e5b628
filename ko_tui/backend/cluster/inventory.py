"""Inventory."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import TYPE_CHECKING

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

if TYPE_CHECKING:
    from concurrent.futures import Executor


class Inventory(Struct, frozen=True):
    """Pods, their NICs, VMs, nodes and Services. ``taken_at`` is that of the oldest part, by ``clock.now``.

    ``versions`` are the lists' own, by the kind's plural: those of kinds that can be followed.
    """

    endpoints: tuple[Endpoint, ...]
    taken_at: float
    complete: bool = True
    problems: tuple[str, ...] = ()
    versions: Mapping[str, str] = field(default_factory=dict)


# How an object of each kind becomes rows.
ENDPOINTS_OF: Mapping[Resource, Callable[[KubeObject], Iterable[Endpoint]]] = {
    PODS: pod_endpoints,
    NODES: lambda node: (node_endpoint(node),),
    SERVICES: lambda service: (service_endpoint(service),),
}


def describe_incomplete(inventory: Inventory) -> str:
    """Return which kinds of object could not be listed, and why."""
    return tr("Incomplete list: {problems}", problems="; ".join(inventory.problems))


def object_id(endpoint: Endpoint) -> str:
    """Return what identifies the object of an endpoint: all NICs of a pod have the same."""
    return endpoint.uid or endpoint.key.partition("@")[0]


def list_inventory(
    source: Source,
    pool: Executor,
    *,
    cancel: Cancel | None = None,
    on_progress: Callable[[Sequence[Endpoint]], None] | None = None,
) -> Inventory:
    """List pods, nodes and Services side by side.

    ``on_progress`` gets the pods' rows so far, in a list that grows. A kind that could not be listed is named in
    ``problems`` and makes the inventory incomplete; when pods cannot be listed the error is raised.
    """
    taken_at = now()
    endpoints: list[Endpoint] = []

    def page(items: Sequence[KubeObject]) -> None:
        # Rows at once: all pods of a large cluster together are hundreds of megabytes.
        if not items:
            endpoints.clear()
        for pod in items:
            endpoints.extend(pod_endpoints(pod))
        if on_progress:
            on_progress(endpoints)

    nodes = pool.submit(_try_list, source.list, NODES, cancel)
    services = pool.submit(_try_list, source.list, SERVICES, cancel)
    listing = source.list(PODS, cancel=cancel, on_page=page, whole=False)
    if listing.items:  # a source that has them all at hand
        endpoints = []
    problems = list[str]()
    versions = dict[str, str]()
    for resource, listed in ((PODS, listing), (NODES, nodes.result()), (SERVICES, services.result())):
        name = resource.plural.capitalize()
        if isinstance(listed, RequestCancelledError):
            raise listed
        if isinstance(listed, KoError):
            problems.append(f"{name}: {listed.what}")
            continue
        versions[resource.plural] = listed.resource_version
        for item in listed.items:
            endpoints += ENDPOINTS_OF[resource](item)
        if not listed.complete:
            problems.append(f"{name}: {listed.reason}")
    return Inventory(tuple(endpoints), taken_at, not problems, tuple(problems), versions)


def _try_list(list_: Callable[..., Listing], resource: object, cancel: Cancel | None) -> Listing | KoError:
    try:
        return list_(resource, cancel=cancel)
    except KoError as error:
        return error
