"""Manifests."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from typing import Any

import msgspec

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.kinds import KINDS, LAST_APPLIED, PORT_SETTINGS, kubernetes_owner
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import (
    VMIS,
    NotFoundError,
)
from ko_tui.errors import ClusterError
from ko_tui.i18n import tr
from ko_tui.ovn.explain.model import ObjectRef


def read_manifest(cluster: Cluster, thing: ObjectRef) -> tuple[str, str]:
    """Return title and YAML of an object: of the nearest owner in Kubernetes, else of its northbound row.

    Raises ClusterError kinds.
    """
    owner = kubernetes_owner(thing)
    title, content = _from_kubernetes(cluster, owner, may_miss=bool(thing.uuid)) if owner else ("", {})
    if not content:
        title, content = _from_northbound(cluster, thing)
    return title, as_yaml(content)


def as_yaml(content: Mapping[str, Any]) -> str:
    """Return an object as YAML, its fields in their own order."""
    import yaml

    text = yaml.safe_dump(content, sort_keys=False, allow_unicode=True, default_flow_style=False, width=100)
    return str(text)


def _from_kubernetes(cluster: Cluster, owner: ObjectRef, *, may_miss: bool) -> tuple[str, dict[str, Any]]:
    """Return title and content of a Kubernetes object; empty ones when it is missing and ``may_miss``."""
    resource = KINDS[owner.kind]
    try:
        thing = cluster.source.get(resource, owner.namespace if resource.namespaced else "", owner.name)
    except NotFoundError:
        if not may_miss:
            raise
        return "", {}
    return f"{owner.kind} {thing.key}", manifest_of(owner.kind, thing)


def manifest_of(kind: str, thing: KubeObject, *, to_apply: bool = False) -> dict[str, Any]:
    """Return an object as the API has it; with ``to_apply`` without what only the server writes."""
    resource = KINDS[kind]
    notes = thing.annotations
    own = thing.metadata
    last = KubeObject()  # kubectl apply removes what the last file had and this one lacks
    with suppress(msgspec.MsgspecError):
        last = msgspec.json.decode(notes.get(LAST_APPLIED, "{}"), type=KubeObject)
    metadata = {
        "name": thing.name,
        "namespace": thing.namespace,
        "uid": "" if to_apply else own.uid,
        "creationTimestamp": "" if to_apply else own.creation_timestamp,
        "labels": thing.labels,
        "annotations": {
            k: v
            for k, v in notes.items()
            if not to_apply
            or (k.endswith(PORT_SETTINGS) or k in last.annotations if kind == "Pod" else k != LAST_APPLIED)
        },
    }
    content = {
        "apiVersion": f"{resource.group}/{resource.version}".lstrip("/"),
        "kind": kind if resource is not VMIS else "VirtualMachineInstance",
        "metadata": {name: value for name, value in metadata.items() if value},
        "spec": {} if to_apply and kind == "Pod" and not last.spec else thing.spec,
        "status": {} if to_apply else thing.status,
    }
    return {name: value for name, value in content.items() if value}


def _from_northbound(cluster: Cluster, thing: ObjectRef) -> tuple[str, dict[str, Any]]:
    rows = cluster.rows("nb", thing.kind, record=thing.uuid).value if thing.uuid else []
    if not rows:
        raise ClusterError(
            tr("{kind} {uuid} no longer exists in the northbound database.")
            if thing.uuid
            else tr("Unsupported kind of object: {kind}."),
            tr("Trace again.") if thing.uuid else tr("See the Console."),
            title=tr("The object cannot be shown"),
            kind=thing.kind,
            uuid=thing.uuid,
        )
    return f"{thing.kind} {thing.name or thing.uuid[:8]}", {thing.kind: msgspec.to_builtins(rows[0])}
