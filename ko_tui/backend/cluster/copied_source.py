"""A cluster with other OVN databases."""

from __future__ import annotations

import math
from collections.abc import Mapping
from functools import partial
from typing import Any, NoReturn

from msgspec.structs import replace

from ko_tui.backend.cluster.cache import TtlCache
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import Listing, NotFoundError, NotInSnapshotError, Resource, Source, SourceInfo
from ko_tui.i18n import tr
from ko_tui.ovn.ovsdb.file import Database

ChangedObjects = Mapping[tuple[Resource, str], KubeObject | None]
"""Kind and key -> the object as a change leaves it; None when it is deleted."""


class CopiedSource:
    """A cluster's Kubernetes objects, some of them ``changed``, with other OVN databases: like a saved cluster."""

    clock_ahead = 0.0
    silent_for = 0.0

    def __init__(
        self, objects: Source, databases: Mapping[str, Database], changed: ChangedObjects, taken_at: str = ""
    ) -> None:
        self._objects = objects
        self._databases = databases
        self._changed = changed
        self._lists = TtlCache()
        self._info = SourceInfo(
            "snapshot", objects.info.label, taken_at=taken_at, namespace=objects.info.namespace
        )

    def list(self, resource: Resource, **options: Any) -> Listing:
        """See Source.list."""
        ask = partial(self._objects.list, resource, **options)
        key = (resource, *options.items())
        found = ask() if options.get("on_page") else self._lists.get(key, ask, max_age=math.inf).value
        changed = {key: thing for (kind, key), thing in self._changed.items() if kind == resource}
        if any(options.values()):  # of a part of the objects, those that it has
            changed = {each.key: changed[each.key] for each in found.items if each.key in changed}
        items = ({each.key: each for each in found.items} | changed).values() if changed else found.items
        return replace(found, items=[thing for thing in items if thing is not None])

    @property
    def info(self) -> SourceInfo:
        return self._info

    def get(self, resource: Resource, namespace: str, name: str) -> KubeObject:
        """See Source.get."""
        key = f"{namespace}/{name}" if namespace else name
        found = self._changed.get((resource, key), missing := KubeObject())
        if found is None:
            raise NotFoundError(
                tr("The snapshot holds no {plural} {where}.", plural=resource.plural, where=key)
            )
        return self._objects.get(resource, namespace, name) if found is missing else found

    def database(self, name: str) -> Database:
        """Return the northbound (``nb``) or southbound (``sb``) database."""
        return self._databases[name]

    def _not_here(self, *_: Any, **__: Any) -> NoReturn:
        if self._info.taken_at:
            raise NotInSnapshotError(
                tr("Only OVN's databases are recorded for an earlier time."),
                tr("Type :at to return to now."),
                title=tr("Not recorded"),
            )
        raise NotInSnapshotError(tr("A copy of the databases runs no commands."))

    exec = logs = watch = create = patch = delete = _not_here

    def close(self) -> None:
        """Do nothing: the objects belong to another session."""
