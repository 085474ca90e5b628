"""The objects that the checks read, by kind. A kind is listed when a check first needs it."""

from __future__ import annotations

import shlex
from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime

from ko_tui.backend.cluster.all_nodes import map_parallel
from ko_tui.backend.cluster.clock import cluster_now
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.kinds import KINDS
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import Cancel, ForbiddenError, NotFoundError, NotInSnapshotError
from ko_tui.backend.status.clock import STARTUP_SECONDS
from ko_tui.errors import ClusterError, KoError
from ko_tui.i18n import tr

PARALLEL_LISTS = 4


class ObjectLists:
    """The objects of a cluster. ``errors`` has the reasons why some were not listed."""

    def __init__(self, cluster: Cluster, cancel: Cancel | None = None) -> None:
        self.cluster = cluster
        self._now = cluster_now(cluster)
        self.errors: list[KoError] = []
        self._cancel = cancel
        self._objects: dict[str, Mapping[str, KubeObject]] = {}
        self._annotation_keys: dict[str, set[str]] = {}
        self._complete: set[str] = set()
        self._absent: set[str] = set()

    def load(self, kinds: Iterable[str]) -> None:
        """List several kinds in parallel. Raises KoError, except for a refusal, which is added to ``errors``."""
        for _, outcome in map_parallel(kinds, self.by_key, parallel=PARALLEL_LISTS, cancel=self._cancel):
            if isinstance(outcome, KoError):
                raise outcome

    def by_key(self, kind: str) -> Mapping[str, KubeObject]:
        """Return the objects of a kind by ``namespace/name``; none if they cannot be listed."""
        if kind not in self._objects:
            self._objects[kind] = {item.key: item for item in self._list(kind)}
        return self._objects[kind]

    def of_kind(self, kind: str) -> Iterable[KubeObject]:
        """Return the objects of a kind; none if they cannot be listed."""
        return self.by_key(kind).values()

    def annotation_keys(self, kind: str, suffixes: tuple[str, ...]) -> list[str]:
        """Return the annotations with one of some suffixes that any object of a kind has."""
        if kind not in self._annotation_keys:
            self._annotation_keys[kind] = set[str]().union(
                *(item.metadata.annotations for item in self.of_kind(kind))
            )
        return sorted(key for key in self._annotation_keys[kind] if key.endswith(suffixes))

    def is_missing(self, kind: str, key: str) -> bool:
        """Return whether an object is known not to exist, in a cluster that has its kind."""
        return key not in self.by_key(kind) and kind in self._complete

    def has_all(self, kinds: Sequence[str]) -> bool:
        """Return whether no object of some kinds can have been left out."""
        for kind in kinds:
            self.by_key(kind)
        return all(kind in self._complete or kind in self._absent for kind in kinds)

    def age(self, timestamp: str | None) -> float:
        """Return the seconds since an RFC 3339 timestamp; infinity without one."""
        return self._now - datetime.fromisoformat(timestamp).timestamp() if timestamp else float("inf")

    def is_settled(self, item: KubeObject) -> bool:
        """Return whether an object is neither new nor being deleted."""
        metadata = item.metadata
        return not metadata.deletion_timestamp and self.age(metadata.creation_timestamp) >= STARTUP_SECONDS

    def _list(self, kind: str) -> Sequence[KubeObject]:
        try:
            listing = self.cluster.source.list(KINDS[kind], cancel=self._cancel)
        except NotFoundError:  # an older release lacks this kind
            self._absent.add(kind)
            return ()
        except (ForbiddenError, NotInSnapshotError) as error:
            self.errors.append(error)
            return ()
        if listing.complete:
            self._complete.add(kind)
        else:
            self.errors.append(ClusterError(tr("{name}: {text}", name=kind, text=listing.reason)))
        return listing.items


def kubectl_command(verb: str, kind: str, key: str) -> str:
    """Return a command such as ``kubectl edit subnets.kubeovn.io join`` for the object ``namespace/name``."""
    namespace, _, name = key.rpartition("/")
    resource = f"{KINDS[kind].plural}.{KINDS[kind].group}".rstrip(".")
    return shlex.join(["kubectl", verb, *(["-n", namespace] if namespace else []), resource, name])
