"""Check a custom object against the schema in the cluster's CRD, as the API server does for ``kubectl apply``.

Patterns and CEL rules are left to the dry run. Source: the Kubernetes documentation, "Extend the Kubernetes API with
CustomResourceDefinitions".
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.access.source import CRDS
from ko_tui.backend.model.names.kinds import CUSTOM_GROUPS
from ko_tui.backend.model.shared_facts import object_fact
from ko_tui.backend.network.writers.manifest_fields import InvalidFieldError, ManifestField
from ko_tui.errors import ClusterError
from ko_tui.texts.i18n import tr

_TYPES: Mapping[str, tuple[type, ...]] = {
    "object": (dict,),
    "array": (list,),
    "string": (str,),
    "boolean": (bool,),
    "integer": (int,),
    "number": (int, float),
}
_MAX_INTEGER = 2**63 - 1


@object_fact
def spec_schema(cluster: Cluster, kind: str) -> Mapping[str, Any] | None:
    """Return the OpenAPI schema of a kind's spec; None for a built-in kind, or if its CRD cannot be read."""
    resource = KINDS[kind].resource
    if resource.group not in CUSTOM_GROUPS:
        return None
    try:
        definition = cluster.source.get(CRDS, "", f"{resource.plural}.{resource.group}")
    except ClusterError:
        return None
    for version in definition.spec.get("versions") or ():
        if version.get("name") == resource.version:
            root = (version.get("schema") or {}).get("openAPIV3Schema") or {}
            schema: Mapping[str, Any] | None = (root.get("properties") or {}).get("spec")
            return schema
    return None


def check_schema(field: ManifestField, schema: Mapping[str, Any]) -> None:
    """Raise InvalidFieldError for an unknown or missing field, or a value of the wrong type or outside its limits."""
    value = field.value
    if value is None:
        return
    if type(value) not in _TYPES.get(schema.get("type", ""), (type(value),)):
        raise InvalidFieldError(tr("{path} must be of type {type}", path=field.path, type=schema["type"]))
    if schema.get("enum"):
        field.check_choice(*schema["enum"])
    if isinstance(value, dict):
        _check_properties(field, schema)
    elif isinstance(value, list):
        field.check_length(int(schema.get("maxItems", len(value))))
        for item in field.entries():
            check_schema(item, schema.get("items") or {})
    elif type(value) is int:
        field.check_range(int(schema.get("minimum", -_MAX_INTEGER)), int(schema.get("maximum", _MAX_INTEGER)))


def _check_properties(field: ManifestField, schema: Mapping[str, Any]) -> None:
    properties = schema.get("properties") or {}
    others = schema.get("additionalProperties")
    is_closed = properties and not others and not schema.get("x-kubernetes-preserve-unknown-fields")
    for name in field.value:
        if name in properties:
            check_schema(field[name], properties[name])
        elif isinstance(others, dict):
            check_schema(field[name], others)
        elif is_closed:
            raise InvalidFieldError(
                tr(
                    "{path} is not in the cluster's CRD, which has {fields}",
                    path=field[name].path,
                    fields=sorted(properties),
                )
            )
    for name in schema.get("required") or ():
        if field.value.get(name) is None and "default" not in properties.get(name, {}):
            field[name].required()
