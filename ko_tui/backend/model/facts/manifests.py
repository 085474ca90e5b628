"""Kubernetes objects and northbound rows as YAML."""

import re
from collections.abc import Mapping
from itertools import pairwise
from typing import Any

import msgspec
from msgspec.structs import replace
lazy import yaml

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.object_cache import whole_object
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import VMIS, JsonObject, NotFoundError
from ko_tui.backend.model.names.kinds import LAST_APPLIED, kubernetes_owner
from ko_tui.errors import ClusterError
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.texts.i18n import tr
from ko_tui.util.decoders import json_decoder


def read_manifest(cluster: Cluster, reference: ObjectRef) -> tuple[str, str]:
    """Return the title and YAML of an object's Kubernetes owner, or else of its northbound row. Raises ClusterError."""
    owner = kubernetes_owner(reference)
    if owner is not None:
        resource = KINDS[owner.kind].resource
        try:
            item = whole_object(
                cluster.source, resource, owner.namespace if resource.namespaced else "", owner.name
            )
            return f"{owner.kind} {item.key}", as_yaml(manifest_of(owner.kind, _safe_to_show(item)))
        except NotFoundError:
            if not reference.uuid:
                raise
    row = _northbound_row(cluster, reference)
    return f"{reference.kind} {reference.name or reference.uuid[:8]}", as_yaml({reference.kind: row})


def _safe_to_show(item: KubeObject) -> KubeObject:
    """Return an object without the BGP password of a BgpConf or VpcNatGateway, which kubectl's record also has."""
    annotations = {
        key: value
        for key, value in item.annotations.items()
        if key != LAST_APPLIED or "password" not in value.lower()
    }
    return replace(
        item, metadata=replace(item.metadata, annotations=annotations), spec=without_passwords(item.spec)
    )


def without_passwords(value: Any) -> Any:
    """Return a part of a spec, or a log line, with asterisks in place of BGP passwords."""
    if isinstance(value, str):
        return re.sub(r"(-password[= ]|\bPassword:)\S+", r"\1***", value)
    if isinstance(value, list):
        return [
            "***" if before == "--auth-password" else without_passwords(child)
            for before, child in pairwise([None, *value])
        ]
    if not isinstance(value, dict):
        return value
    if value.get("name") == "BGP_PASSWORD" and value.get("value"):  # in the pod of an egress gateway
        return value | {"value": "***"}
    return {
        key: "***" if key == "password" and child else without_passwords(child)
        for key, child in value.items()
    }


def _northbound_row(cluster: Cluster, reference: ObjectRef) -> Any:
    title = tr("The object cannot be shown")
    if not reference.uuid:
        raise ClusterError(
            tr("Unsupported kind of object: {kind}.", kind=reference.kind),
            tr("Type :console to query it."),
            title=title,
        )
    rows = cluster.rows("nb", reference.kind, record=reference.uuid).value
    if not rows:
        raise ClusterError(
            tr(
                "{kind} {uuid} no longer exists in the northbound database.",
                kind=reference.kind,
                uuid=reference.uuid,
            ),
            tr("Trace again."),
            title=title,
        )
    return msgspec.to_builtins(rows[0])


def as_yaml(content: Mapping[str, Any]) -> str:
    """Return an object as YAML, without sorting its fields."""
    return str(
        yaml.safe_dump(content, sort_keys=False, allow_unicode=True, default_flow_style=False, width=100)
    )


def manifest_of(kind: str, item: KubeObject) -> JsonObject:
    """Return an object in the form of the API."""
    resource = KINDS[kind].resource
    metadata = {
        "name": item.name,
        "namespace": item.namespace,
        "uid": item.metadata.uid,
        "creationTimestamp": item.metadata.creation_timestamp,
        "labels": item.labels,
        "annotations": dict(item.annotations),
    }
    manifest = {
        "apiVersion": f"{resource.group}/{resource.version}".lstrip("/"),
        "kind": "VirtualMachineInstance" if resource is VMIS else kind,
        "metadata": _without_empty(metadata),
        "spec": item.spec,
        "status": item.status,
    }
    return _without_empty(manifest)


def applied_manifest(item: KubeObject) -> KubeObject:
    """Return the manifest that ``kubectl apply`` has recorded in an object; an empty one if there is none."""
    try:
        return json_decoder(KubeObject).decode(item.annotations.get(LAST_APPLIED, "{}"))
    except msgspec.MsgspecError:
        return KubeObject()


def _without_empty(fields: Mapping[str, Any]) -> JsonObject:
    return {name: value for name, value in fields.items() if value}
