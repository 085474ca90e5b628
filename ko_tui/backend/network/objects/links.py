"""Follow the ``references`` of the kinds. Source: Kube-OVN 1.14 to 1.16, its CRDs and pkg/controller.

Some fields may name an object before it exists, and are left out: the namespaces of a Subnet, Vpc or IPPool, the
nodes that a ProviderNetwork excludes, and the attachment in a Subnet's provider.
"""

from __future__ import annotations

from collections.abc import Collection, Hashable, Iterator, Sequence
from functools import lru_cache
from typing import Any, NamedTuple

from ko_tui.backend.cluster.pod_annotations import parse_attachments
from ko_tui.backend.kinds.base import ReferenceField, TypedObject
from ko_tui.backend.kinds.pods import DEFAULT_NETWORK_ANNOTATION, NETWORK_ANNOTATIONS, Pod
from ko_tui.backend.kinds.registry import KINDS
from ko_tui.backend.model.model import Index, Model
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.source import NotFoundError
from ko_tui.errors import KoError


class ObjectLink(NamedTuple):
    """The object ``name`` of a ``kind``, which a ``field`` of another object names."""

    kind: str
    name: str
    field: str
    reference: ReferenceField


def links_of(item: TypedObject) -> Iterator[ObjectLink]:
    """Yield the objects that an object refers to, whether or not they exist."""
    for reference in item.references:
        for field, name in _targets(reference, item):
            yield ObjectLink(reference.target, name, field, reference)


def _targets(reference: ReferenceField, item: TypedObject) -> list[tuple[str, str]]:
    field = reference.field
    if not reference.is_annotation:
        return [(field, name) for name in _spec_values(item.raw.spec, field, reference.when)]
    annotations = item.metadata.annotations
    if field in NETWORK_ANNOTATIONS:
        networks = parse_attachments(Pod(item.raw), field) if field in annotations else None
        return [(field, f"{namespace}/{name}") for namespace, name in networks or ()]
    keys = keys_with_suffix(tuple(annotations), field)
    return [(key, name) for key in keys for name in map(str.strip, annotations[key].split(",")) if name]


@lru_cache(maxsize=1024)
def keys_with_suffix(keys: tuple[str, ...], suffix: str) -> Sequence[str]:
    """Return the annotations with a suffix. Most pods have the same keys."""
    return [key for key in keys if key.endswith(suffix)]


def _spec_values(fields: Any, path: str, when: Sequence[str]) -> list[str]:
    """Return the texts at a path, which may pass through lists."""
    name, _, rest = path.partition(".")
    value = fields.get(name) if isinstance(fields, dict) else None
    if not value:
        return []
    values = value if isinstance(value, list) else [value]
    if rest:
        return [text for entry in values for text in _spec_values(entry, rest, when)]
    applies = not when or str(fields.get(when[0]) or "") in when[1:]
    return [str(entry) for entry in values if entry and applies]


def _entries(item: TypedObject) -> Iterator[tuple[Hashable, Any]]:
    """Yield an object under each of its targets, and these under None."""
    for link in links_of(item):
        target = link.kind, link.name
        yield target, item.key
        yield None, target


_INDEXES = {kind: Index(name, _entries) for name, kind in KINDS.items() if kind.references}


def referrers(model: Model, kind: type[TypedObject], target: str, name: str) -> Collection[str]:
    """Return the keys of the objects of a kind that refer to the object ``name`` of the kind ``target``."""
    return model.lookup(_INDEXES[kind], (target, name))


def all_targets(model: Model, kind: type[TypedObject]) -> Collection[tuple[str, str]]:
    """Return the kind and the name of each object that some object of a kind refers to."""
    return model.lookup(_INDEXES[kind], None)


def broken_link(model: Model, item: TypedObject) -> ObjectLink | None:
    """Return the first reference of an object to one that does not exist, or None."""
    for link in links_of(item):
        if is_missing(model, link.kind, link.name) and not _is_found_by_multus(model, item, link):
            return link
    return None


def is_missing(model: Model, kind: str, key: str) -> bool:
    """Return whether an object does not exist, in a cluster that has its kind."""
    return model.object(KINDS[kind], key) is None and model.read(_is_installed, kind)


def _is_installed(model: Model, kind: str) -> bool:
    try:
        model.cluster.source.list(KINDS[kind].resource)
    except NotFoundError:
        return False
    except KoError as error:
        raise UnreadError.of(error, kind) from None
    return True


def _is_found_by_multus(model: Model, item: TypedObject, link: ObjectLink) -> bool:
    """Return whether a default network without a namespace exists in any. Multus 4 looks in one of its own choice."""
    if link.field != DEFAULT_NETWORK_ANNOTATION:
        return False
    text = item.annotations[link.field]
    names = (attachment.name for attachment in model.objects(KINDS[link.kind]))
    return "/" not in text and '"namespace"' not in text and link.name.partition("/")[2] in names
