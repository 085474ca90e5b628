"""Objects without the fields that change all the time, so that a writer runs again only if its rows may change."""

from collections.abc import Iterator, Mapping, Sequence
from functools import partial

import msgspec

from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.objects import KubeObject, Metadata
from ko_tui.backend.model.model import Index, Model
from ko_tui.util.decoders import json_decoder

# Prefixes of fields in a Subnet's status.
_COUNTERS = ("v4availableIP", "v6availableIP", "v4usingIP", "v6usingIP")
_NODE_STATUS = ("addresses",)


def _essentials(item: TypedObject, *, is_node: bool) -> Iterator[tuple[str, bytes]]:
    """Yield a Subnet or Node as JSON, without what changes with each pod or heartbeat, under "" and its name."""
    status = {
        name: value
        for name, value in item.raw.status.items()
        if (name in _NODE_STATUS if is_node else not name.startswith(_COUNTERS))
    }
    status["conditions"] = [
        {"type": condition.type, "status": condition.status}
        for condition in item.conditions
        if condition.type in ("Ready", "Validated")
    ]
    annotations = {key: value for key, value in item.annotations.items() if key.startswith("ovn.")}
    metadata = Metadata(
        item.name,
        deletion_timestamp=item.metadata.deletion_timestamp,
        labels=item.labels,
        annotations=annotations,
    )
    text = msgspec.json.encode(KubeObject(metadata, spec={} if is_node else item.raw.spec, status=status))
    yield from (("", text), (item.name, text))


_ESSENTIALS: Mapping[str, Index[bytes]] = {
    kind: Index(kind, partial(_essentials, is_node=kind == "Node")) for kind in ("Node", "Subnet")
}


def _decode_essentials[ObjectT: TypedObject](model: Model, kind: type[ObjectT], name: str) -> list[ObjectT]:
    items = (
        kind(json_decoder(KubeObject).decode(text)) for text in model.lookup(_ESSENTIALS[kind.kind], name)
    )
    return sorted(items, key=lambda item: item.name)


def stable_objects[ObjectT: TypedObject](model: Model, kind: type[ObjectT]) -> Sequence[ObjectT]:
    """Return the objects of a kind. The counters of a Subnet and the heartbeats of a Node do not repeat the caller."""
    return (
        model.shared(_decode_essentials, kind, "") if kind.kind in _ESSENTIALS else list(model.objects(kind))
    )


def stable_object[ObjectT: TypedObject](model: Model, kind: type[ObjectT], key: str) -> ObjectT | None:
    """Return one of :func:`stable_objects`, or None."""
    if kind.kind not in _ESSENTIALS or not key:
        return model.object(kind, key)
    return next(iter(model.shared(_decode_essentials, kind, key)), None)
