"""Merge a manifest into an existing object, as client-side ``kubectl apply`` does."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from msgspec.structs import replace

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.kinds import KINDS, LAST_APPLIED
from ko_tui.backend.source import NotFoundError
from ko_tui.backend.what_if.manifests import ObjectManifest, UnsupportedChangeError, cannot_apply
from ko_tui.i18n import tr


def merge_with_existing(
    cluster: Cluster, manifest: ObjectManifest, mutable_fields: Sequence[str]
) -> ObjectManifest:
    """Return an object as ``kubectl apply`` would leave it.

    If there are ``mutable_fields``, the object must exist and no other field of its spec may change. Otherwise
    raises UnsupportedChangeError.
    """
    try:
        old = cluster.source.get(KINDS[manifest.kind], manifest.namespace, manifest.name)
    except NotFoundError:
        if mutable_fields:
            raise UnsupportedChangeError(
                tr("{kind} {name} does not exist yet.", kind=manifest.kind, name=manifest.key),
                tr("what-if can only change existing ones."),
            ) from None
        return manifest
    last_applied = json.loads(old.annotations.get(LAST_APPLIED, "{}"))
    last_spec = last_applied.get("spec") or {}
    last_metadata = last_applied.get("metadata", {})
    spec = dict(manifest.spec)
    if mutable_fields:
        # A value that is applied again keeps the defaults that the server has added to it.
        for name in last_spec.keys() - mutable_fields:
            if spec.get(name) == last_spec[name]:
                spec[name] = old.spec.get(name)
    merged = replace(
        manifest,
        spec=_merge(old.spec, spec, last_spec),
        labels=_merge(old.labels, manifest.labels, last_metadata.get("labels")),
        annotations=_merge(old.annotations, manifest.annotations, last_metadata.get("annotations")),
        old=old,
    )
    if mutable_fields:
        _check_only_changes(merged, mutable_fields)
    return merged


def _merge(
    old: Mapping[str, Any], new: Mapping[str, Any], last_applied: Iterable[str] | None
) -> dict[str, Any]:
    """Return ``old`` updated from ``new``, without null values and without keys that only the last manifest had."""
    merged = {**old, **dict.fromkeys(last_applied or ()), **new}
    return {name: value for name, value in merged.items() if value is not None}


def _check_only_changes(manifest: ObjectManifest, mutable_fields: Sequence[str]) -> None:
    old = manifest.old.spec
    for name in sorted(manifest.spec.keys() | old.keys()):
        if name not in mutable_fields and (manifest.spec.get(name) or None) != (old.get(name) or None):
            raise cannot_apply(f"{manifest.kind} {manifest.name}: spec.{name}")
