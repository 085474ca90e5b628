"""Keep an inventory current.

One thread watches each kind. If a watch expires (410), the kind is listed again and compared with the last state.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Iterator, Mapping
from itertools import chain
from queue import Empty, SimpleQueue
from typing import Literal

from msgspec import Struct, field

from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.inventory import ENDPOINTS_OF, Inventory, object_id
from ko_tui.backend.source import NODES, PODS, SERVICES, Cancel, Listing, Resource, Source
from ko_tui.errors import ClusterError, KoError
from ko_tui.i18n import tr
from ko_tui.util.clock import now

BATCH_SECONDS = 0.5  # the minimum time between two batches, which limits repainting
BURST_SECONDS = 0.03  # how long a batch waits for more changes
RELIST_SECONDS = 5.0  # the delay before a failed list is repeated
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

    def __init__(self, source: Source, inventory: Inventory, cancel: Cancel) -> None:
        self._source = source
        self._cancel = cancel
        self._initial = inventory
        self._events: SimpleQueue[InventoryEvent | None] = SimpleQueue()  # None: a watch has ended
        self._lock = threading.Lock()
        self._objects: _EndpointsById = {}
        self._endpoints: tuple[Endpoint, ...] | None = None  # those of _objects, computed on demand
        self._lost_kinds: set[Resource] = set()
        self._started = False

    @property
    def inventory(self) -> Inventory:
        """The inventory with all changes so far."""
        with self._lock:
            if self._endpoints is None:
                self._endpoints = tuple(chain.from_iterable(self._objects.values()))
            return Inventory(self._endpoints, now(), self._initial.complete, self._initial.problems)

    @property
    def is_current(self) -> bool:
        """Whether every kind that can be watched has a working connection."""
        return self._started and not self._lost_kinds

    def __iter__(self) -> Iterator[InventoryEvent]:
        running_watches = self._start()
        last_batch_at = 0.0
        postponed: list[InventoryEvent | None] = []
        while running_watches and not self._cancel.cancelled:
            event = postponed.pop() if postponed else self._events.get()
            if event is None:
                running_watches -= 1
            elif event.kind != "changed":
                yield event
            else:
                changes = dict(event.objects)
                deadline = max(time.monotonic() + BURST_SECONDS, last_batch_at + BATCH_SECONDS)
                postponed = self._collect_changes(changes, deadline)
                self._apply(changes)
                last_batch_at = time.monotonic()
                yield InventoryEvent("changed", changes)

    def _start(self) -> int:
        """Start the watches, and return their number."""
        for endpoint in self._initial.endpoints:
            key = object_id(endpoint)
            self._objects[key] = (*self._objects.get(key, ()), endpoint)
        self._started = True
        kinds = [resource for resource in ENDPOINTS_OF if resource.plural in self._initial.versions]
        for resource in kinds:
            threading.Thread(
                target=self._watch, args=(resource,), name=f"watch-{resource.plural}", daemon=True
            ).start()
        self._cancel.on_cancel(lambda: self._events.put(None))
        return len(kinds)

    def _collect_changes(self, changes: _EndpointsById, deadline: float) -> list[InventoryEvent | None]:
        """Add queued changes to ``changes`` until the deadline. Stop at any other event, and return it in a list."""
        while (seconds := deadline - time.monotonic()) > 0:
            try:
                event = self._events.get(timeout=seconds)
            except Empty:
                break
            if event is None or event.kind != "changed":
                return [event]
            changes.update(event.objects)
        return []

    def _apply(self, changes: _EndpointsById) -> None:
        with self._lock:
            for key, endpoints in changes.items():
                if endpoints:
                    self._objects[key] = endpoints
                else:
                    self._objects.pop(key, None)
            self._endpoints = None

    def _watch(self, resource: Resource) -> None:
        """Queue the events of one kind until cancelled. This runs in its own thread."""
        version: str | None = self._initial.versions[resource.plural]
        try:
            while version is not None and not self._cancel.cancelled:
                version = self._watch_from(resource, version)
        except Exception as error:  # an uncaught error of a thread would only be printed to the terminal
            if not isinstance(error, KoError):
                error = ClusterError(tr("{name}: {error}", name=type(error).__name__, error=error))
            if not self._cancel.cancelled:
                self._events.put(InventoryEvent("unwatched", what=resource.plural, error=error))
        finally:
            self._events.put(None)

    def _watch_from(self, resource: Resource, version: str) -> str | None:
        """Watch from a version on. Return the version of a new list if the watch expires, and None if it ends."""
        failed_attempts = 0
        for event in self._source.watch(resource, resource_version=version, cancel=self._cancel):
            if event.type == "RESYNC":
                return self._relist(resource)
            if event.type == "LOST":
                failed_attempts += 1
                if failed_attempts >= REPORT_ATTEMPTS:
                    self._report_lost(resource, event.error, event.retry)
            elif event.type == "BACK":
                failed_attempts = 0
                self._report_back(resource)
            elif event.object is not None:
                endpoints = tuple(ENDPOINTS_OF[resource](event.object))
                change = {object_id(endpoints[0]): () if event.type == "DELETED" else endpoints}
                self._events.put(InventoryEvent("changed", change))
        return None

    def _relist(self, resource: Resource) -> str | None:
        """List a kind, queue what has changed, and return the new version; None if cancelled."""
        while not self._cancel.cancelled:
            try:
                listing = self._source.list(resource, cancel=self._cancel)
            except KoError as error:
                self._report_lost(resource, error, RELIST_SECONDS)
                self._cancel.wait(RELIST_SECONDS)
                continue
            if changes := self._changes_in(resource, listing):
                self._events.put(InventoryEvent("changed", changes))
            self._report_back(resource)
            return listing.resource_version
        return None

    def _changes_in(self, resource: Resource, listing: Listing) -> _EndpointsById:
        listed: _EndpointsById = {}
        for item in listing.items:
            endpoints = tuple(ENDPOINTS_OF[resource](item))
            listed[object_id(endpoints[0])] = endpoints
        with self._lock:
            previous = {key: nics for key, nics in self._objects.items() if _resource_of(nics[0]) == resource}
        changes = {key: endpoints for key, endpoints in listed.items() if previous.get(key) != endpoints}
        if listing.complete:
            changes |= dict.fromkeys(previous.keys() - listed.keys(), ())
        return changes

    def _report_lost(self, resource: Resource, error: KoError | None, retry: float) -> None:
        with self._lock:
            self._lost_kinds.add(resource)
        self._events.put(InventoryEvent("lost", what=resource.plural, error=error, retry=retry))

    def _report_back(self, resource: Resource) -> None:
        with self._lock:
            was_last_lost_kind = self._lost_kinds == {resource}
            self._lost_kinds.discard(resource)
        if was_last_lost_kind:
            self._events.put(InventoryEvent("back"))


def _resource_of(endpoint: Endpoint) -> Resource:
    return {"node": NODES, "service": SERVICES}.get(endpoint.kind, PODS)
