"""Lists in pages, straight into structs, and watches that follow them.

Of pods, which a cluster has by the ten thousand, only the parts of ``spec`` and ``status`` that ko-tui reads are
decoded: fifty thousand cost under a second of processor time, as whole JSON seven.
"""

from __future__ import annotations

import contextlib
import gc
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any, Generic, Literal, TypedDict, TypeVar, cast

import msgspec
from msgspec import Struct

from ko_tui.backend import source
from ko_tui.backend.kube import http
from ko_tui.backend.kube.cancel import Abort
from ko_tui.backend.kube.http import content
from ko_tui.backend.objects import KubeObject, ManagedFields, Metadata
from ko_tui.errors import KoError
from ko_tui.i18n import tr

PAGE = 500
RESTARTS = 2
LIST_LIMIT = 1 << 30  # bytes of all pages
PAGE_BYTES = 100_000  # that a smaller page counts as: a list of empty pages ends too


class _Port(TypedDict, total=False):
    name: str
    containerPort: int
    protocol: str


class _Container(TypedDict, total=False):
    name: str
    image: str
    ports: list[_Port]


class _PodSpec(TypedDict, total=False):
    nodeName: str
    hostNetwork: bool
    serviceAccountName: str
    containers: list[_Container]


class _Address(TypedDict, total=False):
    ip: str


class _Condition(TypedDict, total=False):
    type: str
    status: str
    reason: str
    message: str
    lastTransitionTime: str | None


class _ContainerStatus(TypedDict, total=False):
    name: str
    ready: bool
    restartCount: int
    state: dict[str, Any]
    lastState: dict[str, Any]


class _PodStatus(TypedDict, total=False):
    phase: str
    reason: str
    message: str
    hostIP: str
    podIP: str
    podIPs: list[_Address]
    conditions: list[_Condition]
    containerStatuses: list[_ContainerStatus]


class _Pod(KubeObject, frozen=True, rename="camel", gc=False):
    spec: _PodSpec = {}  # type: ignore[assignment]
    status: _PodStatus = {}  # type: ignore[assignment]


class _Metadata(Metadata, frozen=True, rename="camel"):
    managed_fields: list[ManagedFields] = []


class _Object(KubeObject, frozen=True, rename="camel"):
    metadata: _Metadata = msgspec.field(default_factory=_Metadata)


class _ListMetadata(
    msgspec.Struct, frozen=True, rename={"resource_version": "resourceVersion", "more": "continue"}
):
    resource_version: str = ""
    more: str = ""


T = TypeVar("T")


class _Page(msgspec.Struct, Generic[T], frozen=True):
    """A page of a list. A bookmark reads as one too: it has a version, and null where other objects have more."""

    kind: str = ""
    metadata: _ListMetadata = msgspec.field(default_factory=_ListMetadata)
    items: list[T] | None = None


_PAGES = msgspec.json.Decoder(_Page[KubeObject])
_POD_PAGES = msgspec.json.Decoder(_Page[_Pod])
_POD = msgspec.json.Decoder(_Pod)
_OBJECT = msgspec.json.Decoder(_Object)


def read_object(content: bytes, what: str) -> KubeObject:
    """Return the object in a response. Raises ApiUnavailableError when the body is not a Kubernetes object."""
    item = http.decoded(_OBJECT, content, what)
    if not item.kind:
        raise http.unreadable(what, tr("it is not a Kubernetes object"))
    return item


_decoding = 0
_decoding_lock = threading.Lock()


@contextlib.contextmanager
def _without_collections() -> Iterator[None]:
    """Suspend garbage collection while a page is decoded.

    What a page makes lives on and holds no cycles; looking through it over and over costs as much as decoding it.
    """
    global _decoding
    with _decoding_lock:
        _decoding += 1
        gc.disable()
    try:
        yield
    finally:
        with _decoding_lock:
            _decoding -= 1
            if not _decoding:
                gc.enable()


def object_decoder(resource: source.Resource) -> msgspec.json.Decoder[Any]:
    """Return the decoder for one object of a kind, with the fields that lists and watches keep."""
    return _POD if (resource.group, resource.plural) == ("", "pods") else _OBJECT


def collection(resource: source.Resource, namespace: str | None) -> str:
    """Return the path of the list of a kind."""
    from urllib.parse import quote

    scope = f"/namespaces/{quote(namespace, safe='')}" if resource.namespaced and namespace else ""
    return f"{resource.path}{scope}/{resource.plural}"


def list_all(
    rest: http.ApiClient,
    resource: source.Resource,
    *,
    namespace: str | None = None,
    label_selector: str = "",
    field_selector: str = "",
    cancel: source.Cancel | None = None,
    on_page: Callable[[Sequence[KubeObject]], None] | None = None,
    whole: bool = True,
) -> source.Listing:
    """Return all pages of a list; see ListOptions.

    A ``continue`` token that expires under way (410) starts the list again, RESTARTS times at most. Raises
    ApiUnavailableError after that: part of a list is never returned as the whole.
    """
    pods = (resource.group, resource.plural) == ("", "pods")
    decoder: msgspec.json.Decoder[Any] = _POD_PAGES if pods else _PAGES
    query = {"limit": str(PAGE)}
    if label_selector:
        query["labelSelector"] = label_selector
    if field_selector:
        query["fieldSelector"] = field_selector
    path = collection(resource, namespace)
    what = f"list {resource.plural}"
    for restart in range(RESTARTS + 1):
        items: list[KubeObject] = []
        more = ""
        size = 0
        if restart and on_page is not None:
            on_page(())
        try:
            while True:
                parameters = {**query, "continue": more} if more else query
                content = rest.call("GET", path, parameters, what=what, cancel=cancel)
                size += max(len(content), PAGE_BYTES)
                if size > LIST_LIMIT:
                    raise http.too_large(what, LIST_LIMIT)
                with _without_collections():
                    page = http.decoded(decoder, content, what)
                if not page.kind.endswith("List"):
                    raise http.unreadable(what, tr("it is not a list"))
                objects: list[KubeObject] = page.items or []
                if whole or on_page is None:
                    items += objects
                more = page.metadata.more
                if on_page is not None and objects:
                    on_page(objects)
                if not more:
                    return source.Listing(items, page.metadata.resource_version)
        except http.GoneError as gone:
            if restart == RESTARTS or not more:
                raise source.ApiUnavailableError(
                    tr(
                        "The list of {plural} expired before all pages were read: {problem}.",
                        plural=resource.plural,
                        problem=gone.what,
                    ),
                    tr("Try again, over a faster connection if there is one."),
                    title=tr("Incomplete list"),
                ) from None
        except source.NotFoundError:
            raise source.NotFoundError(
                tr(
                    "This cluster does not have {plural} of {group}/{version}.",
                    plural=resource.plural,
                    group=resource.group or tr("the core group"),
                    version=resource.version,
                )
            ) from None
    raise AssertionError("unreachable")


# -- Watches --


class Backoff(Struct, frozen=True):
    """Seconds. A connection that held for ``healthy`` resets the back-off."""

    first: float = 0.8
    most: float = 30.0
    healthy: float = 60.0
    read: float = 90.0
    server: int = 240


LINE_LIMIT = 64 * 1024 * 1024  # etcd takes objects of 1.5 MiB, by default


class _Line(msgspec.Struct, frozen=True):
    type: str = ""
    object: msgspec.Raw = msgspec.Raw(b"{}")


_LINE = msgspec.json.Decoder(_Line)


def watch(
    rest: http.ApiClient,
    resource: source.Resource,
    resource_version: str,
    cancel: source.Cancel | None,
    pace: Backoff,
) -> Iterator[source.WatchEvent]:
    """Yield events from ``resource_version`` on.

    RESYNC when the server no longer has that history; the watch then continues from the present. LOST and BACK around a
    failed connection. Ends when cancelled. Raises Forbidden, NotFoundError and UnauthorizedError, which a retry does
    not solve.
    """
    import random  # only watches need it

    version = resource_version
    delay = pace.first
    lost = False
    with rest.abort(cancel) as abort:
        while not abort.triggered:
            started = time.monotonic()
            error: KoError | None = None
            try:
                for event in _connection(rest, resource, version, abort, pace):
                    if event is None:  # the server took the watch
                        if lost:
                            lost = False
                            yield source.WatchEvent("BACK", None)
                        continue
                    version = event.resource_version or version
                    yield event
                    if abort.triggered:
                        return
            except http.GoneError:
                version = ""
                yield source.WatchEvent("RESYNC", None)
            except (source.ForbiddenError, source.NotFoundError, source.UnauthorizedError):
                raise
            except source.RequestCancelledError:
                return
            except KoError as failure:
                error = failure  # the API server is away or busy: come back after a pause
            if time.monotonic() - started >= pace.healthy:
                delay = pace.first
            pause = delay * random.uniform(0.75, 1.25)
            if error is not None:
                lost = True
                yield source.WatchEvent("LOST", None, error=error, retry=pause)
            if abort.wait(pause):
                return
            delay = min(pace.most, delay * 2)


def _connection(
    rest: http.ApiClient, resource: source.Resource, version: str, abort: Abort, pace: Backoff
) -> Iterator[source.WatchEvent | None]:
    """Yield None when the server has accepted the watch, then the events of one connection until the server ends it."""
    import random

    query = {
        "watch": "true",
        "allowWatchBookmarks": "true",
        "timeoutSeconds": str(pace.server + random.randint(0, 60)),
    }
    if version:
        query["resourceVersion"] = version
    what = tr("watch {plural}", plural=resource.plural)
    response = rest.open("GET", collection(resource, None), query, read_timeout=pace.read, abort=abort)
    decoder = object_decoder(resource)
    try:
        if response.status >= 300:
            raise http.refusal(response.status, rest.body(response, what), what)
        yield None
        for line in _lines(response):
            yield _event(line, decoder, what)
    except OSError as error:
        raise rest.failure(error, abort) from None
    except http.UNREADABLE as error:
        raise source.ApiUnavailableError(
            tr("The {problem} returned an invalid event: {error}.", problem=what, error=error)
        ) from None
    finally:
        abort.attach(None)
        response.close()


def _lines(response: http.Response) -> Iterator[bytes]:
    """Yield whole lines as they arrive. The pieces of a line are joined once, however many there are."""
    held: list[bytes] = []
    for chunk in content(response):
        if sum(map(len, held)) > LINE_LIMIT:
            raise http.BadResponseError(tr("an event is larger than {limit} MiB", limit=LINE_LIMIT >> 20))
        *whole, rest = chunk.split(b"\n")
        for line in whole:
            if held:
                held.append(line)
                line = b"".join(held)
                held = []
            if line.strip():
                yield line
        if rest:
            held.append(rest)


def _event(line: bytes, decoder: msgspec.json.Decoder[KubeObject], what: str) -> source.WatchEvent:
    read = _LINE.decode(line)
    if read.type == "ERROR":
        status = bytes(read.object)
        raise http.refusal(http.status_of(status).code or 500, status, what)
    if read.type == "BOOKMARK":
        return source.WatchEvent("BOOKMARK", None, _PAGES.decode(read.object).metadata.resource_version)
    if read.type not in ("ADDED", "MODIFIED", "DELETED"):
        raise source.ApiUnavailableError(
            tr("The {problem} returned an event of unknown type {type!r}.", problem=what, type=read.type)
        )
    item = http.decoded(decoder, bytes(read.object), what)
    return source.WatchEvent(
        cast(Literal["ADDED", "MODIFIED", "DELETED"], read.type), item, item.metadata.resource_version
    )
