"""Merge a manifest into an existing object, as client-side ``kubectl apply`` does.

It removes what the last manifest had and this one lacks, sets what this one has, and keeps the rest. Mappings are
merged at every depth. A list is replaced, unless a built-in kind merges its items by a key. Source: the Kubernetes
documentation, "Declarative Management of Kubernetes Objects Using Configuration Files".
"""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from itertools import chain, repeat
from typing import Any

from msgspec.structs import replace

from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.model.names.kinds import LAST_APPLIED
from ko_tui.backend.network.writers.manifests import ObjectManifest
from ko_tui.texts.i18n import tr

_POD_MERGE_KEYS = {
    "containers": "name",
    "initContainers": "name",
    "volumes": "name",
    "env": "name",
    "volumeMounts": "mountPath",
    "ports": "containerPort",
}
_MERGE_KEYS: Mapping[str, Mapping[str, str]] = {
    "Service": {"ports": "port"},
    **dict.fromkeys(("Pod", "Deployment", "StatefulSet", "DaemonSet"), _POD_MERGE_KEYS),
}
"""The field that identifies an item, by kind and by the name of the list."""


def last_applied(item: KubeObject) -> Mapping[str, Any] | None:
    """Return the manifest that was last applied to an object, or None if it has no valid record of one."""
    try:
        content = json.loads(item.annotations.get(LAST_APPLIED, ""))
    except (ValueError, RecursionError):
        return None
    return content if isinstance(content, dict) else None


def merge_with_existing(manifest: ObjectManifest, old: KubeObject, last: Mapping[str, Any]) -> ObjectManifest:
    """Return an object as ``kubectl apply`` would leave it. ``last`` is the manifest that was applied before."""
    existing = ObjectManifest.of(manifest.kind, old)
    metadata = last.get("metadata") or {}
    merge_keys = _MERGE_KEYS.get(manifest.kind, {})
    merged = replace(
        manifest,
        spec=_merge(existing.spec, manifest.spec, last.get("spec", last), merge_keys),
        labels=_merge(old.labels, manifest.labels, metadata.get("labels"), {}),
        annotations=_merge(old.annotations, manifest.annotations, metadata.get("annotations"), {}),
        old=old,
    )
    if not _has_confused_ports(manifest, merged):
        return merged
    return merged.with_note(
        tr(
            "kubectl apply confuses the ports of {name} that have the same number. Use kubectl apply --server-side.",
            name=manifest.title,
        )
    )


def _merge(
    old: Mapping[str, Any], new: Mapping[str, Any], last: Any, merge_keys: Mapping[str, str]
) -> dict[str, Any]:
    last = last if isinstance(last, Mapping) else {}
    merged = {name: value for name, value in old.items() if name in new or name not in last}
    for name, value in new.items():
        existing = old.get(name)
        if isinstance(value, Mapping):
            merged[name] = _merge(existing or {}, value, last.get(name), merge_keys)
        elif name in merge_keys and isinstance(value, list) and existing:
            merged[name] = _merge_items(existing, value, last.get(name) or (), merge_keys[name], merge_keys)
        else:
            merged[name] = value
    return {name: value for name, value in merged.items() if value is not None or old.get(name, "") is None}


def _merge_items(
    old: Sequence[Mapping[str, Any]],
    new: Sequence[Mapping[str, Any]],
    last: Sequence[Mapping[str, Any]],
    key: str,
    merge_keys: Mapping[str, str],
) -> list[Mapping[str, Any]]:
    """Return the items of the manifest, each merged into its old self, and those that others have added.

    Items with the same key are confused, such as a TCP and a UDP port with one number: removing one removes all, and
    every change goes to the first. Source: recordings with kubectl 1.34.
    """
    merged: list[Mapping[str, Any]] = []
    for value in dict.fromkeys(item.get(key) for item in new):
        olds, news, lasts = ([item for item in items if item.get(key) == value] for items in (old, new, last))
        if len(news) < len(lasts):
            continue
        first = _merge(olds[0] if olds else {}, news[0], lasts[0] if lasts else {}, merge_keys)
        for item, existing in zip(news[1:], chain(olds[1:], repeat({})), strict=False):
            first |= {name: field for name, field in item.items() if existing.get(name) != field}
        merged += [first, *olds[1:]]
    managed = [item.get(key) for item in (*new, *last)]
    return [*merged, *(item for item in old if item.get(key) not in managed)]


def _has_confused_ports(given: ObjectManifest, merged: ObjectManifest) -> bool:
    """Return whether a port of a Service is lost, or lacks a value that the manifest gives it."""
    ports = list(filter(None, merged.spec.get("ports") or ()))
    wanted = list(filter(None, given.spec.get("ports") or ())) if given.kind == "Service" else ()
    return any(all(_differs(port, other) for other in ports) for port in wanted)


def _differs(wanted: Mapping[str, Any], port: Mapping[str, Any]) -> bool:
    return any(value is not None and port.get(name) != value for name, value in wanted.items())
