"""A small client of the Kubernetes API, and a cache of objects that watches keep current."""

import contextlib
import ssl
import threading
from collections.abc import Callable, Iterator
from typing import Any

import msgspec
import urllib3

from tests.support.lab.api.status import ApiError
from tests.support.lab.api.store import Object
from tests.support.recordings import object_key

_FIELD_MANAGER = "kubectl-client-side-apply"


class Client:
    """Requests raise ApiError. A kind is named as in manifests, and used in its preferred version."""

    def __init__(self, url: str, tls: ssl.SSLContext) -> None:
        self._url = url
        self._pool = urllib3.PoolManager(maxsize=100, ssl_context=tls, retries=False)
        self.kinds: dict[str, tuple[str, Object]] = {}  # kind -> apiVersion, APIResource

    def discover(self) -> None:
        """Read which kinds the API server has."""
        groups = self.request("GET", "/apis")["groups"]
        kinds: dict[str, tuple[str, Object]] = {}
        for version in ["v1", *(v["groupVersion"] for group in groups for v in group["versions"])]:
            with contextlib.suppress(ApiError):  # the version of a new CRD is listed before it is served
                for resource in self.request("GET", _root(version))["resources"]:
                    if "/" not in resource["name"]:
                        kinds.setdefault(resource["kind"], (version, resource))
        self.kinds = kinds

    def request(self, method: str, path: str, body: Object | None = None) -> Any:
        """Return the decoded response. PATCH is a JSON merge patch."""
        content = "application/merge-patch+json" if method == "PATCH" else "application/json"
        data = None if body is None else msgspec.json.encode(body)
        response = self._pool.request(
            method, self._url + path, body=data, headers={"Content-Type": content}, timeout=60
        )
        if response.status >= 400:
            raise ApiError(response.status, f"{method} {path}: {response.data.decode()}")
        return msgspec.json.decode(response.data)

    def path(self, kind: str, name: str = "", namespace: str = "") -> str:
        """Return the path of an object, or of a collection."""
        version, resource = self.kinds[kind]
        scope = f"/namespaces/{namespace}" if namespace and resource["namespaced"] else ""
        return f"{_root(version)}{scope}/{resource['name']}/{name}".rstrip("/")

    def path_of(self, item: Object) -> str:
        return self.path(item["kind"], item["metadata"]["name"], item["metadata"].get("namespace", "default"))

    def get(self, kind: str, name: str, namespace: str = "") -> Object:
        return self.request("GET", self.path(kind, name, namespace))

    def create(self, item: Object) -> Object:
        preferred = _root(self.kinds[item["kind"]][0])
        collection = _root(item["apiVersion"]) + self.path_of(item).rpartition("/")[0].removeprefix(preferred)
        return self.request(
            "POST", f"{collection}?fieldManager={_FIELD_MANAGER}&fieldValidation=Strict", item
        )

    def patch(self, item: Object, change: Object, subresource: str = "") -> Object:
        return self.request("PATCH", f"{self.path_of(item)}/{subresource}".rstrip("/"), change)

    def delete(self, item: Object, **options: Any) -> None:
        """Delete an object, unless it is gone."""
        try:
            self.request("DELETE", self.path_of(item), options)
        except ApiError as error:
            if error.code != 404:
                raise

    def watch(self, kind: str, version: str) -> Iterator[Object]:
        """Yield the watch events after a resource version, until the connection ends."""
        url = f"{self._url}{self.path(kind)}?watch=true&resourceVersion={version}"
        rest = b""
        for chunk in self._pool.request("GET", url, preload_content=False, timeout=None).read_chunked():
            *lines, rest = (rest + chunk).split(b"\n")
            yield from map(msgspec.json.decode, lines)


class ObjectCache:
    """The objects of the watched kinds. ``changes`` counts their changes, except repeats of an Event."""

    def __init__(self, client: Client, on_change: Callable[[], None]) -> None:
        self._client, self._on_change = client, on_change
        self._kinds: dict[str, dict[str, Object]] = {}
        self._closed = threading.Event()
        self.changes = 0

    def watch(self, *kinds: str) -> None:
        """Start to follow kinds. Those that the API server lacks are ignored."""
        for kind in kinds:
            if kind in self._client.kinds and kind not in self._kinds:
                threading.Thread(target=self._follow, args=(kind, self._list(kind)), daemon=True).start()

    def close(self) -> None:
        """Let the watches end with their connections."""
        self._closed.set()

    def of_kind(self, kind: str) -> list[Object]:
        return list(self._kinds.get(kind, {}).values())

    def get(self, key: str) -> Object | None:
        """Return the object with an ``object_key``."""
        return self._kinds.get(key.partition("/")[0], {}).get(key)

    def everything(self) -> dict[str, Object]:
        return {key: item for items in list(self._kinds.values()) for key, item in items.copy().items()}

    def _list(self, kind: str) -> str:
        listing = self._client.request("GET", self._client.path(kind))
        items = [{**item, "apiVersion": listing["apiVersion"], "kind": kind} for item in listing["items"]]
        self._kinds[kind] = {object_key(item): item for item in items}
        self._on_change()
        return listing["metadata"]["resourceVersion"]

    def _follow(self, kind: str, version: str) -> None:
        while not self._closed.is_set():
            with contextlib.suppress(urllib3.exceptions.HTTPError, OSError, ApiError):
                for event in self._client.watch(kind, version or self._list(kind)):
                    if event["type"] == "ERROR":
                        break
                    self._take(kind, event["type"], event["object"])
            version = ""
            self._closed.wait(0.2)

    def _take(self, kind: str, change: str, item: Object) -> None:
        if change == "DELETED":
            self._kinds[kind].pop(object_key(item), None)
        else:
            self._kinds[kind][object_key(item)] = item
        self.changes += kind != "Event" or change == "ADDED"
        self._on_change()


def _root(version: str) -> str:
    return "/api/v1" if version == "v1" else f"/apis/{version}"
