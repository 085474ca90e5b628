"""Find references to objects that do not exist. Source: Kube-OVN 1.14 to 1.16, its CRDs and pkg/controller.

Some fields may name an object before it exists, and are left out: the namespaces of a Subnet, Vpc or IPPool, the
nodes that a ProviderNetwork excludes, and the attachment in a Subnet's provider.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterator, Sequence
from typing import Any, NamedTuple

from ko_tui.backend.cluster.pod_annotations import parse_attachments
from ko_tui.backend.finding import Finding
from ko_tui.backend.kinds.base import ReferenceField
from ko_tui.backend.kinds.pods import DEFAULT_NETWORK_ANNOTATION, NETWORK_ANNOTATIONS, Pod
from ko_tui.backend.kinds.registry import KINDS
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.status.faults import make_object_fault
from ko_tui.backend.status.object_states.lists import ObjectLists, kubectl_command
from ko_tui.i18n import tr


class MissingTarget(NamedTuple):
    """The object ``name``, which ``field`` of another object names, and which does not exist."""

    reference: ReferenceField
    field: str
    name: str

    @property
    def reason(self) -> str:
        return tr("{kind} {name} does not exist", kind=self.reference.target, name=self.name)


def reference_faults(objects: ObjectLists) -> Iterator[Finding]:
    """Yield a fault for the first reference of each object to one that does not exist."""
    for kind in (name for name, kind in KINDS.items() if kind.references):
        for item, missing in _missing_targets(objects, kind):
            if objects.is_settled(item) and (kind != "Pod" or needs_network(Pod(item))):
                yield _reference_fault(kind, item, missing)


def _missing_targets(objects: ObjectLists, kind: str) -> Iterator[tuple[KubeObject, MissingTarget]]:
    """Yield the objects of a kind with a missing target. Of pods and IP objects that name the same, one is checked."""
    suffixes = tuple(reference.field for reference in KINDS[kind].references if reference.is_annotation)
    annotations = objects.annotation_keys(kind, suffixes) if suffixes else []
    checked: dict[Hashable, MissingTarget | None] = {}
    for key, item in objects.by_key(kind).items():
        names: Hashable = str(item.spec.get("subnet")) if kind == "IP" else key
        if suffixes:
            names = (item.metadata.namespace, *map(item.metadata.annotations.get, annotations))
        if names not in checked:
            checked[names] = missing_target(objects, kind, item)
        if missing := checked[names]:
            yield item, missing


def needs_network(pod: Pod) -> bool:
    """Return whether a pod is on a node, has not ended, and has a network of its own."""
    return bool(pod.node) and not pod.host_network and not pod.has_ended


def missing_target(objects: ObjectLists, kind: str, item: KubeObject) -> MissingTarget | None:
    """Return the first object that an object refers to and that is known not to exist, or None."""
    for reference in KINDS[kind].references:
        for field, name in targets(reference, item):
            if objects.is_missing(reference.target, name) and not _is_found_by_multus(
                objects, reference, item, name
            ):
                return MissingTarget(reference, field, name)
    return None


def _is_found_by_multus(objects: ObjectLists, reference: ReferenceField, item: KubeObject, key: str) -> bool:
    """Return whether a default network without a namespace exists in any. Multus 4 looks in one of its own choice."""
    if reference.field != DEFAULT_NETWORK_ANNOTATION:
        return False
    text = item.annotations[reference.field]
    names = (attachment.name for attachment in objects.of_kind(reference.target))
    return "/" not in text and '"namespace"' not in text and key.partition("/")[2] in names


def targets(reference: ReferenceField, item: KubeObject) -> list[tuple[str, str]]:
    """Return the field and the key of each object that a reference of an object names."""
    field = reference.field
    if not reference.is_annotation:
        return [(field, name) for name in _spec_values(item.spec, field, reference.when)]
    annotations = item.metadata.annotations
    if field in NETWORK_ANNOTATIONS:
        networks = parse_attachments(Pod(item), field) if field in annotations else None
        return [(field, f"{namespace}/{name}") for namespace, name in networks or ()]
    keys = [key for key in annotations if key.endswith(field)]
    return [(key, name) for key in keys for name in map(str.strip, annotations[key].split(",")) if name]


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


def _reference_fault(kind: str, item: KubeObject, missing: MissingTarget) -> Finding:
    reference = missing.reference
    field = missing.field if reference.is_annotation else f"spec.{missing.field}"
    return make_object_fault(
        "object.reference",
        kind,
        item,
        tr("{field} refers to {name}", field=field, name=missing.name),
        case=f"{kind}-{reference.target}",
        target=reference.target,
        refers_to=missing.name,
        field=field,
        effect=tr(reference.effect),
        command=kubectl_command("edit", kind, item.key),
    )
