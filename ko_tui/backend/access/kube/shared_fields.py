"""Let similar objects share their equal parts in memory. Their fields must then never be changed in place."""

from collections.abc import Iterable, Iterator
from sys import intern
from typing import Any

from msgspec.json import encode
from msgspec.structs import force_setattr

from ko_tui.backend.access.objects import KubeObject
from ko_tui.util.sharing import interned

NUMEROUS = ("pods", "ips", "services", "endpointslices")  # the kinds for which this pays off
_MAX_PARTS = 5000  # the replicas of a workload are neighbours in a list, so older parts are seldom needed


def with_shared_fields(items: Iterable[KubeObject]) -> Iterator[KubeObject]:
    """Yield newly decoded objects, each after replacing its parts with the equal ones of earlier objects."""
    parts: dict[bytes, Any] = {}

    def share[T](part: T) -> T:
        shared: T = parts.setdefault(encode(part), part)
        return shared

    for item in items:
        if len(parts) > _MAX_PARTS:
            parts.clear()
        metadata = item.metadata
        force_setattr(item, "kind", intern(item.kind))
        force_setattr(item, "api_version", intern(item.api_version))
        force_setattr(metadata, "namespace", intern(metadata.namespace))
        force_setattr(metadata, "name", intern(metadata.name))
        force_setattr(metadata, "creation_timestamp", intern(metadata.creation_timestamp))
        labels = {intern(key): intern(value) for key, value in metadata.labels.items()}
        force_setattr(metadata, "labels", share(labels))
        force_setattr(metadata, "owner_references", share(metadata.owner_references))
        annotations = {intern(key): intern(value) for key, value in metadata.annotations.items()}
        force_setattr(metadata, "annotations", annotations)
        for fields in (item.spec, item.status, *(item.endpoints or ())):
            for name, value in fields.items():
                if isinstance(value, str):
                    fields[name] = intern(value)
                elif name == "conditions" and isinstance(value, list):
                    fields[name] = list(map(share, value))
                elif name == "targetRef" and isinstance(value, dict):
                    fields[name] = interned(value)
                else:
                    fields[name] = share(value)
        yield item
