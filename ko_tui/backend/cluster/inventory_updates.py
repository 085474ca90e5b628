"""The inventory as it changes.

One thread watches each kind. After an expired watch (410) the kind is listed again and compared.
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
from ko_tui.backend.source import Cancel, Resource, Source
from ko_tui.errors import ClusterError, KoError
from ko_tui.i18n import tr
from ko_tui.util.clock import now

BATCH_SECONDS = 0.5  # between two batches: the screen is not painted more often
BURST_SECONDS = 0.03  # for which a batch waits for more changes
RELIST_SECONDS = 5.0  # after which a failed list is repeated
REPORT_ATTEMPTS = 2  # a connection that is back at the first attempt is not reported


class InventoryEvent(Struct, frozen=True):
    """What happened to an inventory.

    ``changed``: ``objects`` are the endpoints of each changed object now, by :func:`object_of`; none when it is gone.
    ``lost``: the connection of the kind ``what`` failed for ``error`` and is tried again after ``retry`` seconds;
    ``back``: all hold again. ``unwatched``: that kind cannot be watched, for ``error``; it stays as it was listed.
    """

    kind: Literal["changed", "lost", "back", "unwatched"]
    objects: Mapping[str, tuple[Endpoint, ...]] = field(default_factory=dict)
    what: str = ""
    error: KoError | None = None
    retry: float = 0.0


class InventoryWatcher:
    """Follows one inventory; iterate over it once. :attr:`inventory` is the newest, with all changes so far."""

    def __init__(self, source: Source, inventory: Inventory, cancel: Cancel) -> None:
        self._source = source
        self._cancel = cancel
        self._versions = inventory.versions
        self._first = inventory
        self._known: dict[str, tuple[Endpoint, ...]] = {}
        self._news: SimpleQueue[InventoryEvent | None] = SimpleQueue()
        self._lock = threading.Lock()
        self._down: set[str] = set()
        self._newest: tuple[Endpoint, ...] | None = None
        self._begun = False

    @property
    def inventory(self) -> Inventory:
        """All endpoints as they are now."""
        with self._lock:
            if self._newest is None:
                self._newest = tuple(chain.from_iterable(self._known.values()))
            return Inventory(self._newest, now(), self._first.complete, self._first.problems)

    @property
    def holds(self) -> bool:
        """Whether every kind that can be watched has a working connection."""
        return self._begun and not self._down

    def __iter__(self) -> Iterator[InventoryEvent]:
        for endpoint in self._first.endpoints:
            name = object_id(endpoint)
            known = self._known.get(name)
            self._known[name] = (endpoint,) if known is None else (*known, endpoint)
        self._begun = True
        watched = [r for r in ENDPOINTS_OF if r.plural in self._versions]
        for resource in watched:
            threading.Thread(
                target=self._watch, args=(resource,), name=f"watch-{resource.plural}", daemon=True
            ).start()
        self._cancel.on_cancel(lambda: self._news.put(None))
        ended = 0
        shown = 0.0
        held: list[InventoryEvent | None] = []  # what ended a batch
        while ended < len(watched) and not self._cancel.cancelled:
            news = held.pop() if held else self._news.get()
            if news is None:
                ended += 1
                continue
            if news.kind != "changed":
                yield news
                continue
            objects = dict(news.objects)
            deadline = max(time.monotonic() + BURST_SECONDS, shown + BATCH_SECONDS)
            while (left := deadline - time.monotonic()) > 0 and not held:
                try:
                    more = self._news.get(timeout=left)
                except Empty:
                    break
                if more is not None and more.kind == "changed":
                    objects.update(more.objects)
                else:
                    held.append(more)
            with self._lock:
                for name, endpoints in objects.items():
                    if endpoints:
                        self._known[name] = endpoints
                    else:
                        self._known.pop(name, None)
                self._newest = None
            shown = time.monotonic()
            yield InventoryEvent("changed", objects)

    # -- one kind, in its own thread --------------------------------------------------------------------------

    def _watch(self, resource: Resource) -> None:
        version: str | None = self._versions[resource.plural]
        try:
            while version is not None and not self._cancel.cancelled:
                version = self._follow(resource, version)
        except Exception as error:  # a thread's own error would only reach the terminal
            if not isinstance(error, KoError):
                error = ClusterError(tr("{name}: {error}", name=type(error).__name__, error=error))
            if not self._cancel.cancelled:
                self._news.put(InventoryEvent("unwatched", what=resource.plural, error=error))
        finally:
            self._news.put(None)

    def _follow(self, resource: Resource, version: str) -> str | None:
        """Watch from a version on; return the version of a new list after an expired watch, None at the end."""
        attempts = 0
        for event in self._source.watch(resource, resource_version=version, cancel=self._cancel):
            if event.type == "RESYNC":
                return self._list_again(resource)
            if event.type == "LOST":
                attempts += 1
                if attempts >= REPORT_ATTEMPTS:
                    self._lost(resource, event.error, event.retry)
            elif event.type == "BACK":
                attempts = 0
                self._back(resource)
            elif event.object is not None:
                endpoints = tuple(ENDPOINTS_OF[resource](event.object))
                gone = event.type == "DELETED"
                name = object_id(endpoints[0])
                self._news.put(InventoryEvent("changed", {name: () if gone else endpoints}))
        return None

    def _lost(self, resource: Resource, error: KoError | None, retry: float) -> None:
        with self._lock:
            self._down.add(resource.plural)
        self._news.put(InventoryEvent("lost", what=resource.plural, error=error, retry=retry))

    def _back(self, resource: Resource) -> None:
        with self._lock:
            was = resource.plural in self._down
            self._down.discard(resource.plural)
            all_hold = not self._down
        if was and all_hold:
            self._news.put(InventoryEvent("back"))

    def _list_again(self, resource: Resource) -> str | None:
        """List the kind, report what has changed, and return the new version; None when cancelled."""
        while not self._cancel.cancelled:
            try:
                listing = self._source.list(resource, cancel=self._cancel)
            except KoError as error:
                self._lost(resource, error, RELIST_SECONDS)
                if self._cancel.wait(RELIST_SECONDS):
                    return None
                continue
            now: dict[str, tuple[Endpoint, ...]] = {}
            for item in listing.items:
                endpoints = tuple(ENDPOINTS_OF[resource](item))
                now[object_id(endpoints[0])] = endpoints
            with self._lock:
                known = {n: e for n, e in self._known.items() if _kind(e[0]) == resource.plural}
            changed = {name: endpoints for name, endpoints in now.items() if known.get(name) != endpoints}
            if listing.complete:
                changed |= dict.fromkeys(known.keys() - now.keys(), ())
            if changed:
                self._news.put(InventoryEvent("changed", changed))
            self._back(resource)
            return listing.resource_version
        return None


def _kind(endpoint: Endpoint) -> str:
    return {"node": "nodes", "service": "services"}.get(endpoint.kind, "pods")
