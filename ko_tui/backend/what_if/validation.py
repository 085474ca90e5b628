"""Find the objects that the API server or kube-ovn-controller would refuse. Such an object changes no connection."""

from __future__ import annotations

from collections.abc import Sequence
from functools import cache
from pathlib import Path

from msgspec import Struct, convert

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.kinds import KINDS
from ko_tui.backend.cluster.manifests import manifest_of
from ko_tui.backend.source import ApiUnavailableError
from ko_tui.backend.what_if.api_rules import API_RULES
from ko_tui.backend.what_if.controller_rules import CONTROLLER_RULES
from ko_tui.backend.what_if.manifest_fields import InvalidFieldError, ManifestField
from ko_tui.backend.what_if.manifests import ObjectManifest, UnsupportedChangeError
from ko_tui.backend.what_if.validation_context import ValidationContext
from ko_tui.errors import ClusterError, UsageError
from ko_tui.i18n import N_, tr
from ko_tui.util.data_files import load_toml


class ObjectRefusedError(UsageError):
    """The object ``manifest`` would not take effect, because ``component`` refuses it."""

    title = N_("No connection changes")

    def __init__(self, manifest: ObjectManifest, component: str, problem: str) -> None:
        super().__init__(
            tr(
                "{component} refuses {name}: {problem}.",
                component=component,
                name=manifest.title,
                problem=problem,
            ),
            tr("Correct the file. What was applied before stays in effect."),
        )
        self.manifest = manifest


class _KnownFields(Struct, frozen=True, forbid_unknown_fields=True):
    """The ``fields`` that what-if can apply in the mappings at ``paths``, in objects of these ``kinds``."""

    kinds: list[str]
    paths: list[str]
    fields: list[str]


def validate_manifests(
    cluster: Cluster, manifests: Sequence[ObjectManifest], release: tuple[int, int]
) -> None:
    """Raise ObjectRefusedError if the API server or this release of Kube-OVN would refuse an object of a file."""
    for manifest in reversed(manifests):  # of two objects that conflict, the first is created
        context = ValidationContext(cluster, manifest, manifests, release)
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
    resource = KINDS[manifest.kind]
    if manifest.api_version:
        served = f"{resource.group}/{resource.version}".lstrip("/")
        ManifestField("apiVersion", manifest.api_version).check_choice(served)


def check_known_fields(manifest: ObjectManifest) -> None:
    """Raise UnsupportedChangeError for a field that is not in ``known_fields.toml``."""
    root = ManifestField("", {"spec": manifest.spec})
    for entry in _known_fields():
        if manifest.kind not in entry.kinds:
            continue
        for mapping in root.find(*entry.paths):
            if unknown := sorted(mapping.value.keys() - entry.fields):
                raise UnsupportedChangeError(
                    tr(
                        "Unknown field in {name}: {path}.",
                        name=manifest.title,
                        path=f"{mapping.path}.{unknown[0]}",
                    ),
                    tr(
                        "Check its spelling. what-if can apply these fields there: {fields}.",
                        fields=entry.fields,
                    ),
                )


@cache
def _known_fields() -> list[_KnownFields]:
    return convert(load_toml(Path(__file__).with_name("known_fields.toml"))["objects"], list[_KnownFields])


def dry_run(cluster: Cluster, manifests: Sequence[ObjectManifest]) -> list[str]:
    """Have the API server validate the objects without saving them. Return a note for each that it did not validate.

    The API server validates only the objects that the user may write. Raises ObjectRefusedError.
    """
    return [
        tr("{name} was not checked by the API server.", name=manifest.title)
        for manifest in manifests
        if not _dry_run(cluster, manifest)
    ]


def _dry_run(cluster: Cluster, manifest: ObjectManifest) -> bool:
    """Return whether the API server validated an object. Raises ObjectRefusedError."""
    resource = KINDS[manifest.kind]
    body = manifest_of(manifest.kind, manifest.as_object(), to_apply=True)
    try:
        if cluster.options.mode == "strict" or not cluster.source.may(
            "patch", resource, namespace=manifest.namespace
        ):
            return False
        cluster.source.check(resource, manifest.namespace, manifest.name, body)
    except ApiUnavailableError:
        return False
    except ClusterError as error:
        raise ObjectRefusedError(manifest, tr("The API server"), error.what) from None
    return True
