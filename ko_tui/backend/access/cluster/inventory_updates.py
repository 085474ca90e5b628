"""Keep an inventory current, from the watches of its kinds."""

import threading
from collections.abc import Iterator, Mapping
from itertools import chain
from typing import Literal

from msgspec import Struct, field

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.cluster.inventory import ENDPOINTS_OF, Inventory, object_id
from ko_tui.backend.access.cluster.object_cache import CachedSource
from ko_tui.backend.access.cluster.object_list import ObjectList, ObjectScope
from ko_tui.backend.access.cluster.object_watch import WatchState
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import PODS, Cancel, Listing, Resource
from ko_tui.errors import KoError
from ko_tui.util.clock import now

BATCH_SECONDS = 0.5  # the minimum time between two batches, which limits repainting
BURST_SECONDS = 0.03  # how long a batch waits for more changes
REPORT_ATTEMPTS = 2  # a connection that recovers at the first attempt is not reported

_EndpointsById = dict[str, tuple[Endpoint, ...]]


class InventoryEvent(Struct, frozen=True):
    """A change of an inventory, or of its watches. ``what`` is the plural of a kind, such as "pods".

    - ``changed``: ``objects`` has the endpoints of each changed object by :func:`object_id`; none if it was deleted.
    - ``lost``: the watch of ``what`` failed with ``error``, and is retried in ``retry`` seconds.
    - ``back``: all watches work again.
    - ``unwatched``: ``what`` cannot be watched because of ``error``, and stays as it was listed.
    """

    kind: Literal["changed", "lost", "back", "unwatched"]
    objects: Mapping[str, tuple[Endpoint, ...]] = field(default_factory=dict)
    what: str = ""
    error: KoError | None = None
    retry: float = 0.0


class InventoryWatcher:
    """Yields the events of one inventory. It can be iterated once."""

    def __init__(self, source: CachedSource, inventory: Inventory, cancel: Cancel) -> None:
        self._cancel = cancel
        self._complete = inventory.complete
        self._problems = inventory.problems
        self._endpoints = inventory.endpoints
        self._listings = dict(inventory.listings)
        self._watches = {
            resource: source.watch_from(ObjectList(ObjectScope(resource), listing))
            for resource, listing in inventory.listings.items()
        }
        self._states = dict.fromkeys(self._watches, WatchState())  # as last reported
        self._is_reported_lost = False  # from a "lost" event until the next "back"
        self._objects: _EndpointsById = {}
        for endpoint in inventory.endpoints:
            key = object_id(endpoint)
            self._objects[key] = (*self._objects.get(key, ()), endpoint)

    @property
    def inventory(self) -> Inventory:
        """The inventory with all changes so far."""
        return Inventory(self._endpoints, now(), self._complete, self._problems)

    @property
    def is_current(self) -> bool:
        """Whether the pods are watched, and no other watch is lost."""
        states = [watch.state for watch in self._watches.values()]
        return (
            PODS in self._watches
            and self._watches[PODS].is_current
            and all(state.kind != "lost" for state in states)
        )

    def __iter__(self) -> Iterator[InventoryEvent]:
        has_news = threading.Event()
        has_news.set()  # the watches may be ahead of the inventory
        self._cancel.on_cancel(has_news.set)
        for watch in self._watches.values():
            watch.listeners.add(has_news.set)
        try:
            while self._is_running() and has_news.wait() and not self._cancel.wait(BURST_SECONDS):
                has_news.clear()
                if changes := self._take_changes():
                    yield InventoryEvent("changed", changes)
                yield from self._state_events()
                self._cancel.wait(BATCH_SECONDS if changes else 0.0)
        finally:
            for watch in self._watches.values():
                watch.listeners.discard(has_news.set)

    def _is_running(self) -> bool:
        return not self._cancel.cancelled and any(state.kind != "ended" for state in self._states.values())

    def _take_changes(self) -> _EndpointsById:
        """Apply what the watches have received since the last call, and return it."""
        changes: _EndpointsById = {}
        for resource, watch in self._watches.items():
            listing = watch.objects().listing
            if listing is not self._listings[resource]:
                changes |= _changed_endpoints(resource, self._listings[resource], listing)
                self._listings[resource] = listing
        changes = {
            key: endpoints for key, endpoints in changes.items() if self._objects.get(key, ()) != endpoints
        }
        for key, endpoints in changes.items():
            if endpoints:
                self._objects[key] = endpoints
            else:
                del self._objects[key]
        if changes:
            self._endpoints = tuple(chain.from_iterable(self._objects.values()))
        return changes

    def _state_events(self) -> Iterator[InventoryEvent]:
        for resource, watch in self._watches.items():
            state = watch.state
            if state is self._states[resource] or (state.kind == "lost" and state.attempts < REPORT_ATTEMPTS):
                continue
            self._states[resource] = state
            if state.kind == "lost":
                self._is_reported_lost = True
                yield InventoryEvent("lost", what=resource.plural, error=state.error, retry=state.retry)
            elif state.error is not None:
                yield InventoryEvent("unwatched", what=resource.plural, error=state.error)
        if self._is_reported_lost and self.is_current:
            self._is_reported_lost = False
            yield InventoryEvent("back")


def _changed_endpoints(resource: Resource, before: Listing, after: Listing) -> _EndpointsById:
    """Return the endpoints of the objects that were replaced or added, and none for those that were deleted."""
    changes: _EndpointsById = {}
    for item in _missing_from(after, before):
        changes[object_id(next(iter(ENDPOINTS_OF[resource](item))))] = ()
    for item in _missing_from(before, after):
        endpoints = tuple(ENDPOINTS_OF[resource](item))
        changes[object_id(endpoints[0])] = endpoints
    return changes


def _missing_from(listing: Listing, other: Listing) -> list[KubeObject]:
    """Return the objects of ``other`` that a listing lacks. A watch keeps the identity of unchanged objects."""
    listed = set(map(id, listing.items))
    return [item for item in other.items if id(item) not in listed]
