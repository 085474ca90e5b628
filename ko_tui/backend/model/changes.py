"""Find the objects and rows that changed between two comparisons."""

from collections.abc import Hashable, Mapping, Sequence
from itertools import compress, count, filterfalse
from operator import is_not
from typing import Any, NamedTuple

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.base import TypedObject, UndecodableError
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.progress import current_cancel
from ko_tui.backend.access.source import NotFoundError
from ko_tui.backend.model.facts.controller import predates
from ko_tui.backend.model.unread import UnreadError, noted
from ko_tui.errors import KoError
from ko_tui.ovn.canonical_rows import canonical_row
from ko_tui.ovn.ovsdb.database import Table
from ko_tui.ovn.ovsdb.rows import Row


class Change(NamedTuple):
    """An object or row before and after, with its key or UUID. None stands for one that does not exist."""

    key: str
    old: Any
    new: Any


class ObjectStore[ObjectT: TypedObject]:
    """The objects of a kind at the last :meth:`update` that could read them. ``failure`` is why the last could not."""

    def __init__(self, kind: type[ObjectT]) -> None:
        self.kind = kind
        self.by_key: dict[str, ObjectT] = {}
        self.by_namespace: dict[str, dict[str, ObjectT]] = {}
        self._items: Sequence[KubeObject] = ()
        self.failure: UnreadError | None = None

    def update(self, cluster: Cluster) -> list[Change]:
        """List the objects, and return those that changed."""
        try:
            items = list_kind(cluster, self.kind)
            removed, added = ([], []) if items is self._items else _replaced(self._items, items)
            decoded = decode_all(self.kind, added)
        except UnreadError as error:
            self.failure = error.detached()
            return []
        self.failure = None
        self._items = items
        current: dict[str, ObjectT | None] = dict.fromkeys(item.key for item in removed)
        current |= {item.key: item for item in decoded}
        changes = [self._put(key, item) for key, item in current.items()]
        return [change for change in changes if change.old != change.new]

    def _put(self, key: str, item: ObjectT | None) -> Change:
        change = Change(key, self.by_key.get(key), item)
        for objects in (self.by_key, self.by_namespace.setdefault(key.rpartition("/")[0], {})):
            if item is None:
                del objects[key]
            else:
                objects[key] = item
        return change


def _replaced(
    old: Sequence[KubeObject], new: Sequence[KubeObject]
) -> tuple[list[KubeObject], list[KubeObject]]:
    """Return the objects that only one of two lists has. A watch keeps those that did not change, and their order."""
    start = _count_same(old, new)
    old = old[start:]
    new = new[start:]
    end = _count_same(old[::-1], new[::-1])
    before, after = (
        dict(zip(map(id, part), part, strict=True)) for part in (old[: len(old) - end], new[: len(new) - end])
    )
    return (
        [before[number] for number in filterfalse(after.__contains__, before)],
        [after[number] for number in filterfalse(before.__contains__, after)],
    )


def _count_same(first: Sequence[KubeObject], second: Sequence[KubeObject]) -> int:
    """Return how many objects at the start of two lists are identical."""
    return next(compress(count(), map(is_not, first, second, strict=False)), min(len(first), len(second)))


def list_kind(
    cluster: Cluster, kind: type[TypedObject], namespace: str | None = None
) -> Sequence[KubeObject]:
    """Return all objects of a kind; none if it is not installed. Raises UnreadError."""
    if predates(cluster, kind):
        return ()
    try:
        listing = cluster.source.list(
            kind.resource, namespace=namespace, cancel=current_cancel() if cluster.live else None
        )
    except NotFoundError:
        return ()
    except KoError as error:
        raise noted(UnreadError.of(error, kind.kind)) from None
    if not listing.complete:
        raise UnreadError(listing.reason, is_error=cluster.live, source=kind.kind)
    return listing.items


def changed_keys(old: Mapping[Hashable, Any], new: Mapping[Hashable, Any]) -> list[Hashable]:
    """Return the keys that were added, removed or changed."""
    return [*(old.keys() - new.keys()), *(key for key, value in new.items() if old.get(key) != value)]


def decode_all[ObjectT: TypedObject](kind: type[ObjectT], items: Sequence[KubeObject]) -> list[ObjectT]:
    """Return objects with typed fields. Raises UnreadError if one of them does not decode."""
    try:
        return [kind(item) for item in items]
    except UndecodableError as error:
        raise UnreadError.of(error, kind.kind) from None


def row_changes(old: Table, new: Table) -> list[Change]:
    """Return the rows that differ between two states of a table."""
    if old is new:
        return []
    uuids = list(new.without(old))
    if len(old) + sum(uuid not in old for uuid in uuids) > len(new):
        uuids += set(old).difference(new)
    changes = (Change(uuid, _canonical(old, uuid), _canonical(new, uuid)) for uuid in uuids)
    return [change for change in changes if change.old != change.new]


def _canonical(table: Table, uuid: str) -> Row | None:
    row = table.get(uuid)
    return row and canonical_row(table.name, row)
