"""A source with the Kubernetes objects of a cluster, but with other OVN databases."""

import math
from collections.abc import Mapping
from functools import partial
from typing import Any, NoReturn

from msgspec.structs import replace

from ko_tui.backend.access.cluster.cache import TtlCache
from ko_tui.backend.access.cluster.label_selectors import parse_field_selector, parse_label_selector
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import (
    Listing,
    NotFoundError,
    NotInSnapshotError,
    Resource,
    Source,
    SourceInfo,
)
from ko_tui.ovn.ovsdb.database import Database

ChangedObjects = Mapping[tuple[Resource, str], KubeObject | None]
"""The objects after a change, by kind and key. A deleted object is None."""


class CopiedSource:
    """Behaves as a saved cluster. It has the objects of another source, except those that are ``changed``."""

    clock_ahead = 0.0
    silent_for = 0.0

    def __init__(self, objects: Source, databases: Mapping[str, Database], changed: ChangedObjects) -> None:
        self._objects = objects
        self._databases = databases
        self._changed = changed
        self._lists = TtlCache()
        self._info = SourceInfo(
            "snapshot",
            objects.info.label,
            namespace=objects.info.namespace,
        )

    def list(self, resource: Resource, **options: Any) -> Listing:
        """See Source.list."""
        changed = {key: item for (kind, key), item in self._changed.items() if kind == resource}
        if not changed:
            return self._unchanged_list(resource, options)
        on_page = options.pop("on_page", None)
        listing = self._unchanged_list(resource, options)
        items: dict[str, KubeObject | None] = {item.key: item for item in listing.items}
        matches_labels = parse_label_selector(options.get("label_selector", ""))
        matches_fields = parse_field_selector(options.get("field_selector", ""))
        for key, item in changed.items():
            is_selected = (
                item
                and options.get("namespace") in (None, "", item.namespace)
                and matches_labels(item)
                and matches_fields(item)
            )
            items[key] = item if is_selected else None
        current = [item for item in items.values() if item is not None]
        if on_page:
            on_page(current)
        return replace(listing, items=current)

    def _unchanged_list(self, resource: Resource, options: Mapping[str, Any]) -> Listing:
        read = partial(self._objects.list, resource, **options)
        if options.get("on_page"):
            return read()
        return self._lists.get((resource, *options.items()), read, max_age=math.inf).value

    @property
    def info(self) -> SourceInfo:
        return self._info

    def get(self, resource: Resource, namespace: str, name: str) -> KubeObject:
        """See Source.get."""
        key = f"{namespace}/{name}" if namespace else name
        if (resource, key) not in self._changed:
            return self._objects.get(resource, namespace, name)
        item = self._changed[resource, key]
        if item is None:
            raise NotFoundError(f"The snapshot contains no {resource.plural} {key}.")
        return item

    def database(self, name: str) -> Database:
        """Return the northbound (``nb``) or southbound (``sb``) database."""
        return self._databases[name]

    def _unavailable(self, *_: Any, **__: Any) -> NoReturn:
        raise NotInSnapshotError("Commands cannot run on a copy of the databases.")

    exec = logs = watch = create = patch = delete = _unavailable

    def close(self) -> None:
        """Do nothing: the objects belong to another session."""
