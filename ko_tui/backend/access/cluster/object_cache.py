"""One copy of the Kubernetes objects, below every feature.

Within a question, a list is requested once, and then answers the gets and the narrower lists that it covers. A small
request never becomes a large one. In a long session, watches keep the lists current between questions. A list whose
watch is lost or refused is not used: each question then requests what it needs.

Outside of a question, and after a write, every read goes to the API server.
"""

import threading
from collections.abc import Callable
from functools import partial
from math import inf
from typing import Any, NamedTuple, Protocol, Unpack, cast

from ko_tui.backend.access.cluster.background import is_background_work
from ko_tui.backend.access.cluster.cache import TtlCache
from ko_tui.backend.access.cluster.object_list import ObjectList, ObjectScope
from ko_tui.backend.access.cluster.object_watch import ObjectWatch
from ko_tui.backend.access.cluster.question import current_question, fresh_facts
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import (
    CRDS,
    EVENTS,
    PODS,
    Cancel,
    ForbiddenError,
    Listing,
    ListOptions,
    NotFoundError,
    Resource,
    Source,
)
from ko_tui.errors import KoError
from ko_tui.texts.i18n import tr
from ko_tui.util.clock import now, time_limit

MAX_WATCHES = 64  # of selections; each takes a connection
MAX_REMEMBERED = 1000  # selections that were read once
REFUSAL_SECONDS = 300.0  # until a refused watch, or a refused list of background work, is tried again
_NEVER_WATCHED = (
    EVENTS,
    CRDS,
)  # the first has no bookmarks to show that a watch is alive, the second is large
_Refusal = NotFoundError | ForbiddenError


class CachedSource(Source, Protocol):
    """A source with an :class:`ObjectCache`, which describes these methods."""

    def keep_current(self) -> None: ...

    def expect(
        self, resource: Resource, namespace: str | None, seconds: float, cancel: Cancel | None
    ) -> Callable[[], object]: ...

    def has_listed(self, resource: Resource, namespace: str) -> bool: ...

    def watch_from(self, listed: ObjectList) -> ObjectWatch: ...

    def reopen_silent_watches(self) -> int: ...

    def forget(self, *resources: Resource) -> None: ...


def with_object_cache(source: Source) -> CachedSource:
    """Return a source that has an object cache: this one, if it or a source below it has one."""
    return cast(CachedSource, source if hasattr(source, "keep_current") else ObjectCache(source))


def whole_object(source: Source, resource: Resource, namespace: str, name: str) -> KubeObject:
    """Return an object as it is now, with the fields that lists leave out. Raises NotFoundError."""
    with fresh_facts():
        return source.get(resource, namespace, name)


class _ExpectedList(NamedTuple):
    """A list that was requested. The ``deadline`` is by ``clock.now``."""

    has_ended: threading.Event
    deadline: float

    def wait(self) -> None:
        self.has_ended.wait(time_limit(self.deadline - now()))


class ObjectCache:
    """A Source that answers :meth:`list` and :meth:`get` from memory where it can, and passes on all other calls."""

    def __init__(self, source: Source) -> None:
        self.uncached = source
        self._keeps_current = False
        self._lock = threading.Lock()
        self._watches: dict[ObjectScope, ObjectWatch] = {}
        self._read_before: set[ObjectScope] = set()
        self._refusals: dict[ObjectScope, tuple[float, _Refusal]] = {}
        self._requests = TtlCache()  # keeps nothing: it lets concurrent questions share a request

    def __getattr__(self, name: str) -> Any:
        return getattr(self.uncached, name)

    def keep_current(self) -> None:
        """From now on, watch each kind that is listed, and each selection that background work reads twice."""
        self._keeps_current = self.uncached.info.kind == "live"

    def list(self, resource: Resource, **options: Unpack[ListOptions]) -> Listing:
        """See Source.list. ``on_page`` is called only if this call makes the request."""
        held = self._held()
        if held is None or options.get("only_pages"):
            return self.uncached.list(resource, **options)
        scope = ObjectScope(
            resource,
            options.get("namespace") or None,
            options.get("label_selector", ""),
            options.get("field_selector", ""),
        )
        objects = self._covering(held, scope) or _hold(held, scope, partial(self._request, scope, options))
        return objects.select(scope)

    def get(self, resource: Resource, namespace: str, name: str) -> KubeObject:
        """See Source.get. The object may have only the fields of a list; see :func:`whole_object`."""
        request = partial(self.uncached.get, resource, namespace, name)
        held = self._held()
        if held is None:
            return request()
        scope = ObjectScope.of_name(resource, namespace, name)
        objects = self._covering(held, scope) or self._list_to_watch(held, scope)
        if objects is not None and (item := objects.find(namespace, name)):
            return item
        if objects is not None and objects.listing.complete and self.uncached.info.kind == "live":
            kind = f"{resource.plural}.{resource.group}".rstrip(".")
            raise NotFoundError(tr('{kind} "{name}" not found', kind=kind, name=name))
        return _hold(held, ("get", scope), request)

    def expect(
        self, resource: Resource, namespace: str | None, seconds: float, cancel: Cancel | None
    ) -> Callable[[], object]:
        """Return the function that lists a kind. For ``seconds``, narrower reads of this question wait for that list.

        Those of pods do not: their list can take minutes.
        """
        expected = _ExpectedList(threading.Event(), now() + seconds)
        if (held := self._held()) is not None and resource != PODS:
            held.put(("expected", ObjectScope(resource, namespace)), expected)

        def request() -> None:
            try:
                self.list(resource, namespace=namespace, cancel=cancel)
            finally:
                expected.has_ended.set()

        return request

    def has_listed(self, resource: Resource, namespace: str) -> bool:
        """Return whether the objects of a namespace are in memory, so that :meth:`get` makes no request."""
        held = self._held()
        if held is not None and (expected := held.peek(("expected", ObjectScope(resource)))):
            expected.value.wait()
        return held is not None and self._covering(held, ObjectScope(resource, namespace or None)) is not None

    def create(self, *arguments: Any, **options: Any) -> KubeObject:
        _end_question()
        return self.uncached.create(*arguments, **options)

    def patch(self, *arguments: Any, **options: Any) -> KubeObject:
        _end_question()
        return self.uncached.patch(*arguments, **options)

    def delete(self, *arguments: Any, **options: Any) -> None:
        _end_question()
        self.uncached.delete(*arguments, **options)

    def watch_from(self, listed: ObjectList) -> ObjectWatch:
        """Return the watch of a scope. If none is running, start one from these objects."""
        with self._lock:
            watch = self._watches.get(listed.scope)
            if watch is None or watch.state.kind == "ended":
                watch = self._watches[listed.scope] = ObjectWatch(self.uncached, listed)
            return watch

    def forget(self, *resources: Resource) -> None:
        """End the watches of these kinds and forget all refusals, so that the next question requests them again."""
        with self._lock:
            self._refusals.clear()
            scopes = [
                scope
                for scope, watch in self._watches.items()
                if scope.resource in resources or watch.state.kind == "ended"
            ]
            watches = [self._watches.pop(scope) for scope in scopes]
        for watch in watches:
            watch.stop()

    def reopen_silent_watches(self) -> int:
        """Reconnect the watches that may have stalled, and return their number. Nothing is listed."""
        return sum(watch.reopen_if_silent() for watch in tuple(self._watches.values()))

    def close(self) -> None:
        self._keeps_current = False
        self.forget(*(scope.resource for scope in tuple(self._watches)))
        self.uncached.close()

    def _held(self) -> TtlCache | None:
        """Return the lists, objects and refusals that the current question has read; None outside of a question."""
        asked = current_question()
        return None if asked is None else asked.facts.setdefault((self, "objects"), TtlCache())

    def _covering(self, held: TtlCache, scope: ObjectScope) -> ObjectList | None:
        """Return a list that covers a scope: one that the question holds, a watched one, or an expected one."""
        scopes = scope.covering()
        for wider in scopes:
            if objects := _held_list(held, wider):
                return objects
        for wider in scopes:
            if (watch := self._watches.get(wider)) is not None and watch.is_current:
                return _hold(held, wider, watch.objects)
        for wider in scopes:
            if wider != scope and (expected := held.peek(("expected", wider))):
                expected.value.wait()
                if objects := _held_list(held, wider):  # otherwise a narrower request may still succeed
                    return objects
        return None

    def _list_to_watch(self, held: TtlCache, scope: ObjectScope) -> ObjectList | None:
        """Return a list of one object if that object should be watched and may be listed; else None."""
        if held.peek(("get", scope)) is not None or not self._should_watch(scope):
            return None
        try:
            return _hold(held, scope, partial(self._request, scope, cast(ListOptions, scope.options)))
        except NotFoundError, ForbiddenError:
            return None

    def _request(self, scope: ObjectScope, options: ListOptions) -> ObjectList:
        """List a scope, and watch it if it should be. Background work does not repeat a refused request."""
        refused_at, refusal = self._refusals.get(scope, (-inf, None))
        if refusal is not None and is_background_work() and now() - refused_at < REFUSAL_SECONDS:
            raise refusal.detached()
        try:
            listing = self._requests.share(scope, partial(self.uncached.list, scope.resource, **options))
        except (NotFoundError, ForbiddenError) as error:
            if self._keeps_current:
                self._refusals[scope] = (now(), error.detached())
            raise
        objects = ObjectList(scope, listing)
        if listing.complete and self._should_watch(scope):
            self.watch_from(objects)
        return objects

    def _should_watch(self, scope: ObjectScope) -> bool:
        """Return whether to start a watch of a scope that is being requested, and remember the request."""
        if not self._keeps_current or scope.resource in _NEVER_WATCHED:
            return False
        with self._lock:
            self._watches = {key: watch for key, watch in self._watches.items() if _is_kept(watch)}
            if scope in self._watches:
                return False
            if scope.is_whole_kind:
                return True
            if not is_background_work():
                return False
            if len(self._read_before) >= MAX_REMEMBERED:
                self._read_before.clear()
            is_repeated = scope in self._read_before
            self._read_before.add(scope)
            return is_repeated and len(self._watches) < MAX_WATCHES


def _is_kept(watch: ObjectWatch) -> bool:
    """Return whether a watch runs, or was refused so recently that another one would be refused too."""
    state = watch.state
    return state.kind != "ended" or (state.error is not None and now() - watch.started_at < REFUSAL_SECONDS)


def _held_list(held: TtlCache, scope: ObjectScope) -> ObjectList | None:
    cached = held.peek(scope)
    return cached.value if cached is not None and isinstance(cached.value, ObjectList) else None


def _hold[T](held: TtlCache, key: Any, request: Callable[[], T]) -> T:
    """Return the result of a request that a question makes only once. A refusal is raised each time."""

    def result_or_refusal() -> T | KoError:
        try:
            return request()
        except (NotFoundError, ForbiddenError) as refusal:
            return refusal.detached()

    result = held.get(key, result_or_refusal, max_age=inf).value
    if isinstance(result, KoError):
        raise result.detached()
    return result


def _end_question() -> None:
    if (asked := current_question()) is not None:
        asked.end()
