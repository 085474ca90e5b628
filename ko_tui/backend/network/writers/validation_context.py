"""What a validation rule works with: one object, the other objects of the cluster, and the release of Kube-OVN."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from msgspec import Struct

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.access.source import NAMESPACES, NotFoundError, NotInSnapshotError
from ko_tui.backend.network.writers.manifest_fields import InvalidFieldError, ManifestField
from ko_tui.backend.network.writers.manifests import ObjectManifest
from ko_tui.texts.i18n import tr


class ValidationContext(Struct, frozen=True):
    """The object ``manifest``, which is applied together with the other ``manifests`` of its file.

    ``cluster`` already has those of them that were accepted before it.
    """

    cluster: Cluster
    manifest: ObjectManifest
    manifests: Sequence[ObjectManifest]
    release: tuple[int, int]

    @property
    def spec(self) -> ManifestField:
        return ManifestField("spec", self.manifest.spec)

    @property
    def metadata(self) -> ManifestField:
        manifest = self.manifest
        fields = {"name": manifest.name, "namespace": manifest.namespace, "labels": manifest.labels}
        return ManifestField("metadata", fields)

    def check_exists(self, field: ManifestField, kind: str) -> None:
        """Raise InvalidFieldError if a field names an object that is neither in the cluster nor in the file."""
        if not field.is_set:
            return
        specs = self._specs(kind, self.manifests)
        if specs is not None and field.value not in specs:
            raise InvalidFieldError(
                tr("{path}: {kind} {name} does not exist", path=field.path, kind=kind, name=field.shown)
            )

    def check_unique(self, name: str, *, within: Sequence[str] = ()) -> None:
        """Raise InvalidFieldError if another object of this kind has the same value in ``spec.<name>``.

        Only objects that also have the same values in the fields ``within`` count.
        """
        field = self.spec[name]
        if not field.is_set:
            return
        manifest = self.manifest
        # Of two objects in a file that conflict, the first is created.
        for other, spec in (self._specs(manifest.kind, ()) or {}).items():
            is_same = all(spec.get(key) == manifest.spec.get(key) for key in (name, *within))
            if is_same and other != manifest.name:
                raise InvalidFieldError(
                    tr(
                        "{path} is {value}, which {owner} already uses",
                        path=field.path,
                        value=field.shown,
                        owner=f"{manifest.kind} {other}",
                    )
                )

    def _specs(self, kind: str, manifests: Sequence[ObjectManifest]) -> dict[str, Mapping[str, Any]] | None:
        """Return the specs of a kind by name, including ``manifests``; None if the source lacks the kind."""
        resource = NAMESPACES if kind == "Namespace" else KINDS[kind].resource
        try:
            existing = self.cluster.source.list(resource).items
        except (NotFoundError, NotInSnapshotError):
            return None
        specs: dict[str, Mapping[str, Any]] = {item.name: item.spec for item in existing}
        return specs | {manifest.name: manifest.spec for manifest in manifests if manifest.kind == kind}
