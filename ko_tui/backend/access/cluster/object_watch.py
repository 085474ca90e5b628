"""Keep the objects of one scope current with a watch."""

import threading
from collections.abc import Callable, Iterator
from math import inf
from typing import Literal

from msgspec import Struct

from ko_tui.backend.access.cluster.object_list import ObjectList, ObjectScope
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import ApiUnavailableError, Cancel, Listing, Source, WatchEvent
from ko_tui.errors import ClusterError, KoError
from ko_tui.texts.i18n import tr
from ko_tui.util.clock import now

IDLE_SECONDS = 900.0  # a watch whose objects were not read for this long ends
RELIST_SECONDS = 5.0  # the first delay before a failed list is repeated
MAX_RELIST_SECONDS = 60.0
SILENT_SECONDS = 5.0  # without an event, after which a watch may have stalled
REOPEN_SECONDS = 30.0  # at least, between two connections that are opened for that reason


class WatchState(Struct, frozen=True):
    """Whether a watch works. A ``lost`` one has failed ``attempts`` times, and is retried in ``retry`` seconds."""

    kind: Literal["current", "lost", "ended"] = "current"
    error: KoError | None = None
    retry: float = 0.0
    attempts: int = 0


class ObjectWatch:
    """The objects of a scope, from a listing on. They match the cluster only while :attr:`is_current`. Thread-safe.

    ``listeners`` are called in the watch's thread after each change of the objects or of ``state``.
    """

    def __init__(self, source: Source, listed: ObjectList) -> None:
        self.scope: ObjectScope = listed.scope
        self.state = WatchState()
        self.started_at = now()
        self.listeners: set[Callable[[], None]] = set()
        self._source = source
        self._cancel = Cancel()
        self._connection = Cancel()
        self._heard_at = now()
        self._reopened_at = -inf
        self._lock = threading.Lock()
        self._read_at = now()
        self._list: ObjectList | None = None  # made from _items on demand
        self._items: dict[str, KubeObject] = {}
        self._version = ""
        self._reset(listed)
        threading.Thread(target=self._run, name=f"watch-{self.scope.resource.plural}", daemon=True).start()

    @property
    def is_current(self) -> bool:
        return self.state.kind == "current" and not self._cancel.cancelled

    def objects(self) -> ObjectList:
        """Return the objects with all changes so far; the same list as long as nothing changes."""
        with self._lock:
            self._read_at = now()
            if self._list is None:
                items = [self._items[key] for key in sorted(self._items)]  # the order of the API server
                self._list = ObjectList(self.scope, Listing(items, self._version))
            return self._list

    def stop(self) -> None:
        self._cancel.cancel()
        self._connection.cancel()

    def reopen_if_silent(self) -> bool:
        """Continue on a new connection, which brings what a stalled one has missed. Return whether it was silent."""
        is_due = now() > max(self._heard_at + SILENT_SECONDS, self._reopened_at + REOPEN_SECONDS)
        if not (is_due and self.is_current):
            return False
        self._reopened_at = now()
        self._connection.cancel()
        return True

    def _reset(self, listed: ObjectList) -> None:
        with self._lock:
            self._list = listed
            self._items = {item.key: item for item in listed.listing.items}
            self._version = listed.listing.resource_version

    def _run(self) -> None:
        failure = None
        try:
            while self._watch_until_expired():
                self._relist()
        except KoError as error:
            failure = error.detached()
        except Exception as error:  # an uncaught error of a thread would only be printed to the terminal
            failure = ClusterError(tr("{name}: {error}", name=type(error).__name__, error=error))
        self._set_state(WatchState("ended", None if self._cancel.cancelled else failure))

    def _watch_until_expired(self) -> bool:
        """Apply events. Return True if the server no longer has the history (410), and False if the watch ends."""
        for event in self._events():
            if event.type == "RESYNC":
                return True
            self._apply(event)
            if not self.listeners and now() - self._read_at > IDLE_SECONDS:
                self.stop()
        return False

    def _events(self) -> Iterator[WatchEvent]:
        while not self._cancel.cancelled:
            yield from self._source.watch(
                self.scope.resource,
                resource_version=self._version,
                cancel=self._connection,
                **self.scope.options,
            )
            if not self._connection.cancelled:
                return
            self._connection = Cancel()

    def _apply(self, event: WatchEvent) -> None:
        self._heard_at = now()
        if event.type == "LOST":
            self._set_lost(event.error, event.retry)
        elif event.type == "BACK":
            self._set_state(WatchState())
        elif event.object is None:
            self._version = event.resource_version or self._version
        else:
            with self._lock:
                if event.type == "DELETED":
                    self._items.pop(event.object.key, None)
                else:
                    self._items[event.object.key] = event.object
                self._version = event.resource_version
                self._list = None
            self._notify()

    def _relist(self) -> None:
        """List the objects again, until that works or the watch is stopped. Raises what a retry would not mend."""
        self.state = WatchState("lost")
        delay = RELIST_SECONDS
        while not self._cancel.cancelled:
            try:
                listing = self._source.list(self.scope.resource, cancel=self._cancel, **self.scope.options)
            except ApiUnavailableError as error:
                self._set_lost(error, delay)
                self._cancel.wait(delay)
                delay = min(2 * delay, MAX_RELIST_SECONDS)
            else:
                self._reset(ObjectList(self.scope, listing))
                self._set_state(WatchState())
                return

    def _set_lost(self, error: KoError | None, retry: float) -> None:
        self._set_state(WatchState("lost", error, retry, self.state.attempts + 1))

    def _set_state(self, state: WatchState) -> None:
        self.state = state
        self._notify()

    def _notify(self) -> None:
        for listener in tuple(self.listeners):
            listener()
