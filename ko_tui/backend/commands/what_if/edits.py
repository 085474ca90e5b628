"""The change to one object in a repair, as a diff, a patch or a manifest."""

from __future__ import annotations

import json
import shlex
from collections.abc import Mapping
from typing import Any

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.access.objects import KubeObject, Metadata
from ko_tui.backend.model.facts.manifests import as_yaml, manifest_of
from ko_tui.backend.model.names.kinds import LAST_APPLIED, PORT_SETTINGS
from ko_tui.backend.paths.diagnosis.cause import Blocker

_OWNER_KEYS = {
    "helm.toolkit.fluxcd.io/name": "Flux HelmRelease",
    "kustomize.toolkit.fluxcd.io/name": "Flux Kustomization",
    "argocd.argoproj.io/tracking-id": "Argo CD application",
    "argocd.argoproj.io/instance": "Argo CD application",
    "meta.helm.sh/release-name": "Helm release",
    "app.kubernetes.io/instance": "application",
}
"""Labels and annotations that name the owner of an object, in order of precedence."""
_FIELD_MANAGERS = {
    "helm-controller": "Flux",
    "kustomize-controller": "Flux",
    "argocd-controller": "Argo CD",
    "argocd-application-controller": "Argo CD",
    "helm": "Helm",
}


class ObjectPatch(Struct, frozen=True):
    """A patch for ``kubectl patch --type merge``, and the object that it applies to."""

    kind: str
    resource: str
    namespace: str
    name: str
    patch: dict[str, Any]


class Edit(Struct, frozen=True):
    """An object before and after a change. ``causes`` are the drops that the change repairs.

    If there are ``nbctl_args``, the change is that command of ovn-nbctl(8), which removes a northbound row.
    """

    kind: str
    original: KubeObject
    changed: KubeObject
    nbctl_args: tuple[str, ...] = ()
    causes: tuple[Blocker, ...] = ()

    def __str__(self) -> str:
        return f"{self.kind} {self.original.key}"

    def is_part_of(self, other: Edit) -> bool:
        """Return whether another edit makes the same change, or removes the same list items and more."""
        if replace(self, causes=(), changed=other.changed) != replace(other, causes=()):
            return False
        return self.changed == other.changed or (
            _only_removes(self.original, self.changed) and _only_removes(self.changed, other.changed)
        )

    @property
    def creates(self) -> bool:
        """Whether the object is new."""
        return not (self.nbctl_args or self.original.spec)

    @property
    def command(self) -> str:
        """The command that makes the change if ``kubectl apply`` cannot; otherwise "".

        If a pod was created by ``kubectl apply``, its next manifest needs the whole spec, including the environment.
        """
        if self.nbctl_args:
            return f"ko-tui --allow-write nbctl {shlex.join(self.nbctl_args)}"
        pod = self.original
        if self.kind != "Pod" or LAST_APPLIED not in pod.annotations:
            return ""
        options = (f"--namespace={pod.namespace}", "--type=merge", "-p", json.dumps(self.patch()))
        return shlex.join(("kubectl", "patch", f"pod/{pod.name}", *options))

    @property
    def owner(self) -> str:
        """What manages the object and would undo the change, such as ``Helm release web``; "" if unknown."""
        metadata = self.original.metadata
        keys = {**metadata.annotations, **metadata.labels}
        for key, kind in _OWNER_KEYS.items():
            if key in keys:
                return f"{kind} {keys[key].split(':')[0]}"
        for fields in metadata.managed_fields:
            if fields.manager in _FIELD_MANAGERS:
                return _FIELD_MANAGERS[fields.manager]
        return next((f"{owner.kind} {owner.name}" for owner in metadata.owner_references), "")

    def texts(self) -> tuple[str, str]:
        """Return the YAML before and after the change. For a northbound row, return the command as a comment."""
        if self.nbctl_args:
            return "", self.manifest()
        before = "" if self.creates else as_yaml(self._content(self.original))
        return before, as_yaml(self._content(self.changed))

    def patch(self) -> dict[str, Any]:
        """Return the fields that change, as a JSON merge patch (RFC 7386)."""
        return merge_patch(self._content(self.original), self._content(self.changed))

    def object_patch(self) -> ObjectPatch:
        resource = KINDS[self.kind].resource
        name = f"{resource.plural}.{resource.group}".rstrip(".")
        return ObjectPatch(self.kind, name, self.original.namespace, self.original.name, self.patch())

    def manifest(self) -> str:
        """Return a document for ``kubectl apply``, or the command as a comment.

        A pod has only the fields that change. Other objects are complete, because kubectl removes omitted fields.
        """
        if self.command:
            return f"# {self.command}\n"
        content = self._content(self.changed)
        if self.kind == "Pod":
            identity = {"name": self.original.name, "namespace": self.original.namespace}
            content["metadata"] = identity | self.patch().get("metadata", {})
        return as_yaml(content)

    def _content(self, item: KubeObject) -> dict[str, Any]:
        """Return an object without the fields that the server sets. A pod keeps only its labels and port settings."""
        if self.kind == "Pod":
            settings = {key: value for key, value in item.annotations.items() if key.endswith(PORT_SETTINGS)}
            item = KubeObject(replace(item.metadata, annotations=settings))
        return manifest_of(self.kind, item, to_apply=True)


def edit_spec(kind: str, item: KubeObject, fields: Mapping[str, Any]) -> Edit:
    """Return an edit that sets fields of an object's spec."""
    return Edit(kind, item, replace(item, spec={**item.spec, **fields}))


def create_object(kind: str, name: str, spec: Mapping[str, Any]) -> Edit:
    """Return an edit that creates a cluster-scoped object."""
    return edit_spec(kind, KubeObject(Metadata(name)), spec)


def edit_pod_metadata(pod: KubeObject, **fields: Mapping[str, str]) -> Edit:
    """Return an edit that replaces the ``labels`` or ``annotations`` of a pod."""
    return Edit("Pod", pod, replace(pod, metadata=replace(pod.metadata, **fields)))


def merge_patch(old: Mapping[str, Any], new: Mapping[str, Any]) -> dict[str, Any]:
    """Return the JSON merge patch from ``old`` to ``new``. Null removes a key, and a list is replaced as a whole."""
    patch: dict[str, Any] = {key: None for key in old if key not in new}
    for key, value in new.items():
        if value == old.get(key):
            continue
        is_nested = isinstance(value, Mapping) and isinstance(old.get(key), Mapping)
        patch[key] = merge_patch(old[key], value) if is_nested else value
    return patch


def _only_removes(before: KubeObject, after: KubeObject) -> bool:
    """Return whether two objects differ at most by items that were removed from lists in the spec."""
    kept = {
        field: [item for item in value if item in (after.spec.get(field) or ())]
        if isinstance(value, list)
        else value
        for field, value in before.spec.items()
    }
    return before.metadata == after.metadata and kept == after.spec
