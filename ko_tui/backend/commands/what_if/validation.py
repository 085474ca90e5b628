"""Find the objects that the API server or kube-ovn-controller would refuse. Such an object changes no connection."""

from __future__ import annotations

from collections.abc import Mapping
from functools import cache
from pathlib import Path
from typing import Any

from msgspec import Struct

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.access.source import ApiUnavailableError, JsonObject, NotFoundError
from ko_tui.backend.commands.what_if.api_rules import API_RULES
from ko_tui.backend.commands.what_if.controller_rules import CONTROLLER_RULES
from ko_tui.backend.commands.what_if.crd_schemas import check_schema, spec_schema
from ko_tui.backend.commands.what_if.edits import merge_patch
from ko_tui.backend.network.writers.manifest_fields import InvalidFieldError, ManifestField
from ko_tui.backend.network.writers.manifests import ObjectManifest, UnsupportedChangeError, cannot_apply
from ko_tui.backend.network.writers.validation_context import ValidationContext
from ko_tui.errors import ClusterError, UsageError
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.data_files import load_toml
from ko_tui.util.decoders import convert


class ObjectRefusedError(UsageError):
    """The object ``manifest`` would not take effect, because ``component`` refuses it."""

    title = N_("No connection changes")

    def __init__(self, manifest: ObjectManifest, component: str, problem: str) -> None:
        super().__init__(
            tr(
                "{component} rejects {name}: {problem}.",
                component=component,
                name=manifest.title,
                problem=problem,
            ),
            tr("Correct the file. What was applied before stays in effect."),
        )


class _KnownFields(Struct, frozen=True, forbid_unknown_fields=True):
    """The ``fields`` that what-if can apply in the mappings at ``paths``, in objects of these ``kinds``."""

    kinds: list[str]
    paths: list[str]
    fields: list[str]


def validate(context: ValidationContext) -> None:
    """Raise ObjectRefusedError if the API server or this release of Kube-OVN would refuse an object."""
    manifest = context.manifest
    try:
        _check_api_version(manifest)
        for check in API_RULES.get(manifest.kind, ()):
            check(context)
    except InvalidFieldError as error:
        raise ObjectRefusedError(manifest, tr("The API server"), error.problem) from None
    try:
        if manifest.kind in CONTROLLER_RULES:
            CONTROLLER_RULES[manifest.kind](context)
    except InvalidFieldError as error:
        raise ObjectRefusedError(manifest, tr("Kube-OVN"), error.problem) from None


def _check_api_version(manifest: ObjectManifest) -> None:
    resource = KINDS[manifest.kind].resource
    if manifest.api_version:
        served = f"{resource.group}/{resource.version}".lstrip("/")
        ManifestField("apiVersion", manifest.api_version).check_choice(served)


def check_against_crd(cluster: Cluster, given: ObjectManifest, merged: ObjectManifest) -> None:
    """Raise ObjectRefusedError if the fields of a manifest break the schema in the cluster's CRD."""
    schema = spec_schema(cluster, merged.kind)
    if schema is not None and given.spec:
        try:
            check_schema(ManifestField("spec", dict(merged.spec)), schema)
        except InvalidFieldError as error:
            raise ObjectRefusedError(merged, tr("The API server"), error.problem) from None


def unknown_fields(cluster: Cluster, manifest: ObjectManifest) -> list[UnsupportedChangeError]:
    """Return an error for each changed field of a custom object's spec that is not in ``known_fields.toml``.

    Raises UnsupportedChangeError for any other unknown field: without it, a rule would have another meaning.
    """
    unchanged = _unknown_values(manifest.kind, manifest.old.spec)
    errors = []
    for path, value in _unknown_values(manifest.kind, manifest.spec).items():
        if path in unchanged and unchanged[path] == value:
            continue
        errors.append(_unknown_field_error(cluster, manifest, path))
        if path.count(".") > 1 or KINDS[manifest.kind].resource.group != "kubeovn.io":
            raise UnsupportedChangeError(
                tr("what-if cannot apply {name} because of {path}.", name=manifest.title, path=path),
                errors[-1].next_step,
            )
    return errors


def _unknown_field_error(cluster: Cluster, manifest: ObjectManifest, path: str) -> UnsupportedChangeError:
    error = cannot_apply(f"{manifest.title}: {path}")
    if spec_schema(cluster, manifest.kind) is not None:
        return error
    return UnsupportedChangeError(
        error.what, tr("If the cluster lacks this field, it rejects the whole object.")
    )


def _unknown_values(kind: str, spec: Mapping[str, Any]) -> dict[str, Any]:
    root = ManifestField("", {"spec": spec})
    return {
        f"{mapping.path}.{name}": mapping.value[name]
        for entry in _known_fields()
        if kind in entry.kinds
        for mapping in root.find(*entry.paths)
        for name in sorted(mapping.value.keys() - entry.fields)
    }


@cache
def _known_fields() -> list[_KnownFields]:
    return convert(load_toml(Path(__file__).with_name("known_fields.toml"))["objects"], list[_KnownFields])


def dry_run(cluster: Cluster, manifest: ObjectManifest) -> list[str]:
    """Have the API server validate an object without saving it. Return a note if it did not.

    As with ``kubectl apply``, a new object is created, and an existing one is patched with the result of the merge.
    The API server validates only the objects that the user may write. Raises ObjectRefusedError.
    """
    resource = KINDS[manifest.kind].resource
    unchecked = [tr("{name} was not checked by the API server.", name=manifest.title)]
    body = _content(manifest)
    if not manifest.is_new:
        body = merge_patch(_content(ObjectManifest.of(manifest.kind, manifest.old)), body)
    verb = "create" if manifest.is_new else "patch"
    try:
        if cluster.options.mode == "strict" or not cluster.source.may(
            verb, resource, namespace=manifest.namespace
        ):
            return unchecked
        cluster.source.check(resource, manifest.namespace, "" if manifest.is_new else manifest.name, body)
    except ApiUnavailableError:
        return unchecked
    except ClusterError as error:
        if isinstance(error, NotFoundError) and manifest.namespace:
            return unchecked  # its namespace is created by the same file
        raise ObjectRefusedError(manifest, tr("The API server"), error.what.removesuffix(".")) from None
    return []


def _content(manifest: ObjectManifest) -> JsonObject:
    resource = KINDS[manifest.kind].resource
    metadata = {"name": manifest.name, "labels": manifest.labels, "annotations": manifest.annotations}
    return {
        "apiVersion": f"{resource.group}/{resource.version}".lstrip("/"),
        "kind": manifest.kind,
        "metadata": metadata,
        **(manifest.spec if manifest.kind == "EndpointSlice" else {"spec": manifest.spec}),
    }
