"""Find the objects and rows that changed between two comparisons."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import filterfalse
from typing import Any, NamedTuple

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.kinds import KINDS
from ko_tui.backend.drift.difference import NotCheckedError
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.progress import current_cancel
from ko_tui.backend.source import ForbiddenError, NotFoundError, NotInSnapshotError, RequestCancelledError
from ko_tui.errors import KoError
from ko_tui.ovn.ovsdb.database import Table


class Change(NamedTuple):
    """An object or row before and after, with its key or UUID. None stands for one that does not exist."""

    key: str
    old: Any
    new: Any


class ObjectStore:
    """The objects of a kind at the last :meth:`update` that could list them. ``failure`` is why the last could not."""

    def __init__(self, kind: str) -> None:
        self.kind = kind
        self.by_key: dict[str, KubeObject] = {}
        self.by_namespace: dict[str, dict[str, KubeObject]] = {}
        self._items: Sequence[KubeObject] = ()
        self.failure: NotCheckedError | None = None
        self._listed: dict[
            int, KubeObject
        ] = {}  # by id(), since a watch keeps the objects that did not change

    def update(self, cluster: Cluster) -> list[Change]:
        """List the objects, and return those that changed."""
        try:
            items = list_kind(cluster, self.kind)
        except NotCheckedError as error:
            self.failure = error
            return []
        self.failure = None
        if items is self._items:
            return []
        self._items = items
        listed = dict(zip(map(id, items), items, strict=True))
        current: dict[str, KubeObject | None] = {
            self._listed[number].key: None for number in filterfalse(listed.__contains__, self._listed)
        }
        added = map(listed.__getitem__, filterfalse(self._listed.__contains__, listed))
        current |= {item.key: item for item in added}
        self._listed = listed
        changes = [self._put(key, item) for key, item in current.items()]
        return [change for change in changes if change.old != change.new]

    def _put(self, key: str, item: KubeObject | None) -> Change:
        change = Change(key, self.by_key.get(key), item)
        for objects in (self.by_key, self.by_namespace.setdefault(key.rpartition("/")[0], {})):
            if item is None:
                del objects[key]
            else:
                objects[key] = item
        return change


def list_kind(cluster: Cluster, kind: str, namespace: str | None = None) -> Sequence[KubeObject]:
    """Return all objects of a kind; none if it is not installed. Raises NotCheckedError."""
    try:
        listing = cluster.source.list(
            KINDS[kind], namespace=namespace, cancel=current_cancel() if cluster.live else None
        )
    except NotFoundError:
        return ()
    except KoError as error:
        raise not_checked(error) from None
    if not listing.complete:
        raise NotCheckedError(listing.reason, is_error=cluster.live)
    return listing.items


def not_checked(error: KoError) -> NotCheckedError:
    """Return the reason for a failed read. Raises the error itself if the request was cancelled."""
    if isinstance(error, RequestCancelledError):
        raise error
    return NotCheckedError(error.what, is_error=not isinstance(error, (ForbiddenError, NotInSnapshotError)))


def row_changes(old: Table, new: Table) -> list[Change]:
    """Return the rows that differ between two states of a table."""
    if old is new:
        return []
    uuids = list(new.without(old))
    if len(old) + sum(uuid not in old for uuid in uuids) > len(new):
        uuids += set(old).difference(new)
    changes = (Change(uuid, old.get(uuid), new.get(uuid)) for uuid in uuids)
    return [change for change in changes if change.old != change.new]
