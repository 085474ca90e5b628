"""Follow the ``references`` of the kinds. Source: Kube-OVN 1.14 to 1.16, its CRDs and pkg/controller.

The namespaces of a Subnet, Vpc or IPPool and the nodes that a ProviderNetwork excludes are not references.
"""

from collections.abc import Collection, Hashable, Iterable, Iterator, Sequence
from functools import lru_cache
from itertools import chain
from typing import Any, NamedTuple

from ko_tui.backend.access.kinds.attachments import parse_attachments
from ko_tui.backend.access.kinds.base import ReferenceField, TypedObject
from ko_tui.backend.access.kinds.pods import DEFAULT_NETWORK_ANNOTATION, NETWORK_ANNOTATIONS, Pod
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.access.source import NotFoundError
from ko_tui.backend.model.model import Index, Model
from ko_tui.backend.model.unread import UnreadError
from ko_tui.errors import KoError


class ObjectLink(NamedTuple):
    """The object ``name`` of a ``kind``, which a ``field`` of another object names."""

    kind: str
    name: str
    field: str
    reference: ReferenceField


def links_of(item: TypedObject) -> list[ObjectLink]:
    """Return the objects that an object refers to, whether or not they exist."""
    return [
        ObjectLink(reference.target, name, field, reference)
        for reference, field in _fields(item.kind, tuple(item.annotations))
        for name in _names(item, reference, field)
    ]


@lru_cache(maxsize=1024)
def _fields(kind: str, annotations: tuple[str, ...]) -> Sequence[tuple[ReferenceField, str]]:
    """Return the fields and annotations that have references. Most pods have the same annotations."""
    fields = []
    for reference in KINDS[kind].references:
        names = annotations if reference.is_annotation else (reference.field,)
        fields += [(reference, name) for name in names if name.endswith(reference.field)]
    return fields


def _names(item: TypedObject, reference: ReferenceField, field: str) -> Iterable[str]:
    if not reference.is_annotation:
        return chain.from_iterable(map(reference.parse, _spec_values(item.raw.spec, field, reference.when)))
    if reference.field in NETWORK_ANNOTATIONS:
        return map("/".join, parse_attachments(Pod(item.raw), reference.field) or ())
    return reference.parse(item.annotations[field])


def _spec_values(fields: Any, path: str, when: Sequence[str]) -> list[str]:
    """Return the texts at a path, which may pass through lists."""
    name, _, rest = path.partition(".")
    value = fields.get(name) if isinstance(fields, dict) else None
    if not value:
        return []
    values = value if isinstance(value, list) else [value]
    if rest:
        return [text for entry in values for text in _spec_values(entry, rest, when)]
    applies = not when or _has_value(fields, *when)
    return [str(entry) for entry in values if entry and applies]


def _has_value(fields: Any, name: str, *values: str) -> bool:
    value = str(fields.get(name) or "")
    return value in values if values else bool(value)


def _entries(item: TypedObject) -> Iterator[tuple[Hashable, Any]]:
    """Yield an object under each of its targets, and those that must exist under None."""
    for reference, field in _fields(item.kind, tuple(item.metadata.annotations)):
        for name in _names(item, reference, field):
            target = reference.target, name
            yield target, item.key
            if reference.effect:
                yield None, target


_INDEXES = {kind: Index(name, _entries) for name, kind in KINDS.items() if kind.references}


def referrers(model: Model, kind: type[TypedObject], target: str, name: str) -> Collection[str]:
    """Return the keys of the objects of a kind that refer to the object ``name`` of the kind ``target``."""
    return model.lookup(_INDEXES[kind], (target, name))


def all_targets(model: Model, kind: type[TypedObject]) -> Collection[tuple[str, str]]:
    """Return the kind and the name of each object that must exist for some object of a kind."""
    return model.lookup(_INDEXES[kind], None)


def broken_link(model: Model, item: TypedObject) -> ObjectLink | None:
    """Return the first reference of an object to one that does not exist, or None."""
    for link in links_of(item):
        is_required = link.reference.effect and not _is_found_by_multus(model, item, link)
        if is_required and is_missing(model, link.kind, link.name):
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
