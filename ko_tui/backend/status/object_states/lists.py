"""The objects that the checks read, by kind. A kind is listed when a check first needs it."""

from __future__ import annotations

import shlex
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from datetime import datetime
from math import inf
from typing import Any, NamedTuple

from msgspec import Struct

from ko_tui.backend.cluster.all_nodes import map_parallel
from ko_tui.backend.cluster.clock import STARTUP_SECONDS, cluster_now
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.kinds.base import ObjectT
from ko_tui.backend.kinds.registry import KINDS
from ko_tui.backend.objects import HasMetadata, KubeObject
from ko_tui.backend.source import Cancel, ForbiddenError, NotFoundError, NotInSnapshotError
from ko_tui.errors import ClusterError, KoError
from ko_tui.i18n import tr

PARALLEL_LISTS = 4


class _Listed(NamedTuple):
    """The objects of a kind. A kind ``is_absent`` if the cluster does not have it."""

    items: Sequence[KubeObject] = ()
    is_complete: bool = False
    is_absent: bool = False


class CheckInputs(Struct):
    """What a check has read: the lists by kind, and the age of the newest object in seconds."""

    lists: dict[str, _Listed] = {}
    least_age: float = inf


class ObjectLists:
    """The objects of a cluster. ``errors`` has the reasons why some were not listed."""

    def __init__(self, cluster: Cluster, cancel: Cancel | None = None) -> None:
        self.cluster = cluster
        self._now = cluster_now(cluster)
        self.errors: list[KoError] = []
        self._cancel = cancel
        self._objects: dict[str, Mapping[str, KubeObject]] = {}
        self._decoded: dict[str, list[Any]] = {}
        self._annotation_keys: dict[str, set[str]] = {}
        self._lists: dict[str, _Listed] = {}
        self._inputs = CheckInputs()

    @contextmanager
    def recording(self) -> Iterator[CheckInputs]:
        """Collect what the block reads."""
        self._inputs = CheckInputs()
        try:
            yield self._inputs
        finally:
            self._inputs = CheckInputs()

    def is_unchanged(self, inputs: CheckInputs) -> bool:
        """Return whether a check would read the same objects again, and none of them was too new for it."""
        return inputs.least_age >= STARTUP_SECONDS and all(
            self._listed(kind) == listed for kind, listed in inputs.lists.items()
        )

    def count(self, kind: str) -> int:
        """Return the number of objects of a kind."""
        return len(self._listed(kind).items)

    def load(self, kinds: Iterable[str]) -> None:
        """List several kinds in parallel. Raises KoError, except for a refusal, which is added to ``errors``."""
        for _, outcome in map_parallel(kinds, self._listed, parallel=PARALLEL_LISTS, cancel=self._cancel):
            if isinstance(outcome, KoError):
                raise outcome

    def by_key(self, kind: str) -> Mapping[str, KubeObject]:
        """Return the objects of a kind by ``namespace/name``; none if they cannot be listed."""
        items = self._listed(kind).items
        if kind not in self._objects:
            self._objects[kind] = {item.key: item for item in items}
        return self._objects[kind]

    def of_kind(self, kind: str) -> Iterable[KubeObject]:
        """Return the objects of a kind; none if they cannot be listed."""
        return self._listed(kind).items

    def decoded(self, kind: type[ObjectT]) -> Sequence[ObjectT]:
        """Return the objects of a kind with typed fields; none if they cannot be listed. Raises UndecodableError."""
        items = self.of_kind(kind.kind)
        if kind.kind not in self._decoded:
            self._decoded[kind.kind] = [kind(item) for item in items]
        return self._decoded[kind.kind]

    def annotation_keys(self, kind: str, suffixes: tuple[str, ...]) -> list[str]:
        """Return the annotations with one of some suffixes that any object of a kind has."""
        items = self.of_kind(kind)
        if kind not in self._annotation_keys:
            self._annotation_keys[kind] = set[str]().union(*(item.metadata.annotations for item in items))
        return sorted(key for key in self._annotation_keys[kind] if key.endswith(suffixes))

    def is_missing(self, kind: str, key: str) -> bool:
        """Return whether an object is known not to exist, in a cluster that has its kind."""
        return key not in self.by_key(kind) and self._listed(kind).is_complete

    def has_all(self, kinds: Sequence[str]) -> bool:
        """Return whether no object of some kinds can have been left out."""
        lists = list(map(self._listed, kinds))
        return all(listed.is_complete or listed.is_absent for listed in lists)

    def age(self, timestamp: str | None) -> float:
        """Return the seconds since an RFC 3339 timestamp; infinity without one."""
        age = self._now - datetime.fromisoformat(timestamp).timestamp() if timestamp else inf
        self._inputs.least_age = min(self._inputs.least_age, age)
        return age

    def is_settled(self, item: HasMetadata) -> bool:
        """Return whether an object is neither new nor being deleted."""
        metadata = item.metadata
        return not metadata.deletion_timestamp and self.age(metadata.creation_timestamp) >= STARTUP_SECONDS

    def _listed(self, kind: str) -> _Listed:
        if kind not in self._lists:
            self._lists[kind] = self._list(kind)
        listed = self._inputs.lists[kind] = self._lists[kind]
        return listed

    def _list(self, kind: str) -> _Listed:
        try:
            listing = self.cluster.source.list(KINDS[kind].resource, cancel=self._cancel)
        except NotFoundError:  # an older release lacks this kind
            return _Listed(is_absent=True)
        except (ForbiddenError, NotInSnapshotError) as error:
            self.errors.append(error)
            return _Listed()
        if not listing.complete:
            self.errors.append(ClusterError(tr("{name}: {text}", name=kind, text=listing.reason)))
        return _Listed(listing.items, listing.complete)


def kubectl_command(verb: str, kind: str, key: str) -> str:
    """Return a command such as ``kubectl edit subnets.kubeovn.io join`` for the object ``namespace/name``."""
    namespace, _, name = key.rpartition("/")
    resource = f"{KINDS[kind].resource.plural}.{KINDS[kind].resource.group}".rstrip(".")
    return shlex.join(["kubectl", verb, *(["-n", namespace] if namespace else []), resource, name])
