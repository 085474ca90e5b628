"""The objects of a real API server, read and written where it keeps them: in etcd, as JSON.

Written so, an object keeps its uid and status, and needs no controller manager or scheduler to be accepted.
"""

import base64
import contextlib
import http.client
import json
import threading
import uuid
from collections.abc import Callable, Iterable
from typing import Any

import msgspec

from tests.support.lab.api.kinds import Catalogue, Kind
from tests.support.lab.api.status import already_exists, conflict
from tests.support.lab.api.store import Change, Entry, Key, Object, Store, at, now

ROOT = "/registry/"
# Kinds that kube-apiserver keeps under another name than that of their resource.
_FOLDERS = {
    "nodes": "minions",
    "services": "services/specs",
    "endpoints": "services/endpoints",
    "customresourcedefinitions": "apiextensions.k8s.io/customresourcedefinitions",
}
OPERATIONS = 100  # etcd takes 128 in one transaction


class EtcdStore(Store):
    """A Store whose objects are in the etcd that listens on ``port`` of this machine.

    Versions are etcd's revisions, as they are for the API server. Listeners are called in a thread of the store.
    """

    def __init__(self, catalogue: Catalogue) -> None:
        super().__init__()
        self._catalogue = catalogue
        self._thread = threading.local()
        self._watching: http.client.HTTPConnection | None = None
        self.port = 0

    # -- reading ------------------------------------------------------------------------------------------

    @property
    def version(self) -> int:
        return int(self._call("kv/range", key=_coded(ROOT), keys_only=True)["header"]["revision"])

    def find(self, kind: Kind, namespace: str, name: str) -> Entry | None:
        found = self._call("kv/range", key=_coded(_key(kind, namespace, name))).get("kvs")
        return self._read(kind, found[0]) if found else None

    def all(self, kind: Kind, namespace: str = "", after: Key | None = None) -> tuple[list[Entry], int]:
        folder = _folder(kind) + (f"{namespace}/" if namespace else "")
        answer = self._call("kv/range", key=_coded(folder), range_end=_coded(_end(folder)))
        return [self._read(kind, kv) for kv in answer.get("kvs") or []], int(answer["header"]["revision"])

    # -- changing -----------------------------------------------------------------------------------------

    def create(self, kind: Kind, item: Object) -> Entry:
        meta = item.setdefault("metadata", {})
        if not meta.get("name") and meta.get("generateName"):
            meta["name"] = meta["generateName"] + uuid.uuid4().hex[:5]
        entry = self._replace(kind, _whole(kind, item), 0)
        if entry is None:
            raise already_exists(kind, meta["name"])
        return entry

    def load(self, kind: Kind, items: Iterable[Object]) -> None:
        puts = [
            {"request_put": {"key": _coded(_key_of(kind, whole)), "value": _content(whole)}}
            for whole in (_whole(kind, item) for item in items)
        ]
        for first in range(0, len(puts), OPERATIONS):
            self._call("kv/txn", success=puts[first : first + OPERATIONS])

    def update(
        self, kind: Kind, namespace: str, name: str, change: Callable[[Object], Object | None]
    ) -> Entry:
        while True:
            before = self.get(kind, namespace, name)
            old, item = before.object, before.object
            item = change(item) or item
            if item["metadata"].get("resourceVersion", str(before.version)) != str(before.version):
                raise conflict(kind, name)
            if item == old:
                return before
            if item.get("spec") != old.get("spec"):
                item["metadata"]["generation"] = int(old["metadata"].get("generation", 0)) + 1
            if (written := self._replace(kind, item, before.version)) is not None:
                return written

    def delete(self, kind: Kind, namespace: str, name: str) -> Entry:
        before = self.get(kind, namespace, name)
        self._call("kv/deleterange", key=_coded(_key(kind, namespace, name)))
        return before

    # -- watching -----------------------------------------------------------------------------------------

    def follow(self) -> None:
        """Tell the listeners of every change from now on, until :meth:`close`."""
        connection = http.client.HTTPConnection("127.0.0.1", self.port)
        wanted = {
            "key": _coded(ROOT), "range_end": _coded(_end(ROOT)), "prev_kv": True,
            "start_revision": self.version + 1,
        }  # fmt: skip
        connection.request("POST", "/v3/watch", json.dumps({"create_request": wanted}))
        stream = connection.getresponse()
        stream.readline()  # the watch is there
        self._watching = connection
        threading.Thread(target=self._follow, args=(stream,), name="lab-etcd", daemon=True).start()

    def close(self) -> None:
        if self._watching is not None:
            with contextlib.suppress(OSError, AttributeError):
                self._watching.sock.shutdown(2)

    def _follow(self, stream: http.client.HTTPResponse) -> None:
        kinds = {_folder(kind): kind for kind in self._catalogue}
        with contextlib.suppress(OSError, ValueError, http.client.HTTPException):
            while line := stream.readline():
                for event in json.loads(line).get("result", {}).get("events", ()):
                    path = base64.b64decode(event["kv"]["key"]).decode()
                    kind = next((k for folder, k in kinds.items() if path.startswith(folder)), None)
                    if kind is not None:
                        self._tell(kind, event)

    def _tell(self, kind: Kind, event: dict[str, Any]) -> None:
        version = int(event["kv"]["mod_revision"])
        before = self._read(kind, event["prev_kv"]) if event.get("prev_kv") else None
        if event.get("type") == "DELETE":
            if before is None:
                return
            change = Change(version, "DELETED", kind, before, before)
        else:
            change = Change(
                version, "MODIFIED" if before else "ADDED", kind, self._read(kind, event["kv"]), before
            )
        with self._lock:
            listeners = list(self._listeners)
        for listener in listeners:
            listener(change)

    # -- within -------------------------------------------------------------------------------------------

    def _replace(self, kind: Kind, item: Object, version: int) -> Entry | None:
        """Write ``item`` if the present one has ``version`` (0: there is none); None when it has another."""
        key = _coded(_key_of(kind, item))
        answer = self._call(
            "kv/txn",
            compare=[{"key": key, "target": "MOD", "mod_revision": str(version)}],
            success=[{"request_put": {"key": key, "value": _content(item)}}],
        )
        if not answer.get("succeeded"):
            return None
        return self._entry_at(kind, item, int(answer["header"]["revision"]))

    def _read(self, kind: Kind, kv: dict[str, Any]) -> Entry:
        return self._entry_at(
            kind, msgspec.json.decode(base64.b64decode(kv["value"])), int(kv["mod_revision"])
        )

    def _entry_at(self, kind: Kind, item: Object, version: int) -> Entry:
        meta = item["metadata"]
        meta["resourceVersion"] = str(version)
        fields = {path: at(item, path) for path in kind.fields}
        return Entry(
            meta.get("namespace", ""), meta["name"], meta["uid"], version, meta.get("labels") or {},
            {p: str(v).lower() if isinstance(v, bool) else str(v) for p, v in fields.items() if v is not None},
            msgspec.json.encode(item),
        )  # fmt: skip

    def _call(self, method: str, **parameters: Any) -> dict[str, Any]:
        """One call through etcd's JSON gateway, on a connection of this thread."""
        connection = getattr(self._thread, "connection", None)
        if connection is None:
            connection = self._thread.connection = http.client.HTTPConnection(
                "127.0.0.1", self.port, timeout=30
            )
        try:
            connection.request("POST", f"/v3/{method}", json.dumps(parameters))
            answer = connection.getresponse()
            content = answer.read()
        except OSError, http.client.HTTPException:
            connection.close()  # opened again by the next call
            raise
        if answer.status != 200:
            raise OSError(f"etcd refused {method}: {content.decode()}")
        return json.loads(content)  # type: ignore[no-any-return]


def _whole(kind: Kind, item: Object) -> Object:
    """``item`` with what the API server fills in."""
    item.setdefault("apiVersion", kind.api_version)
    item.setdefault("kind", kind.kind)
    meta = item["metadata"]
    meta.setdefault("uid", str(uuid.uuid4()))
    meta.setdefault("creationTimestamp", now())
    if "spec" in item:
        meta.setdefault("generation", 1)
    return item


def _content(item: Object) -> str:
    kept = {key: value for key, value in item["metadata"].items() if key != "resourceVersion"}
    return base64.b64encode(msgspec.json.encode({**item, "metadata": kept})).decode()


def _folder(kind: Kind) -> str:
    name = f"{kind.group}/{kind.plural}" if kind.custom else _FOLDERS.get(kind.plural, kind.plural)
    return f"{ROOT}{name}/"


def _key(kind: Kind, namespace: str, name: str) -> str:
    return _folder(kind) + (f"{namespace}/{name}" if kind.namespaced else name)


def _key_of(kind: Kind, item: Object) -> str:
    return _key(kind, item["metadata"].get("namespace", ""), item["metadata"]["name"])


def _end(prefix: str) -> str:
    """The first key behind all that begin with ``prefix``."""
    return prefix[:-1] + chr(ord(prefix[-1]) + 1)


def _coded(key: str) -> str:
    return base64.b64encode(key.encode()).decode()
