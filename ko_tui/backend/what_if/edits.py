"""The change of one object in a repair, as a diff, a patch and a manifest."""

from __future__ import annotations

import json
import shlex
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.cluster.kinds import KINDS, LAST_APPLIED, PORT_SETTINGS
from ko_tui.backend.cluster.manifests import as_yaml, manifest_of
from ko_tui.backend.diagnosis.cause import Blocker
from ko_tui.backend.objects import KubeObject
from ko_tui.util.data_files import load_toml

LABELS = load_toml(Path(__file__).with_name("labels.toml"))


class Edit(Struct, frozen=True):
    """An object as it is, and as it would be; or a northbound row that ``remove``, words for ovn-nbctl(8), removes.

    ``causes`` are the drops that it repairs.
    """

    kind: str
    thing: KubeObject
    changed: KubeObject
    remove: tuple[str, ...] = ()
    causes: tuple[Blocker, ...] = ()

    def __str__(self) -> str:
        return f"{self.kind} {self.thing.key}"

    @property
    def creates(self) -> bool:
        """Whether the object is new."""
        return not (self.remove or self.thing.spec)

    @property
    def command(self) -> str:
        """Return the command that makes the change where ``kubectl apply`` cannot; else "".

        If a pod was created by ``kubectl apply``, its next manifest needs the whole spec, with the environment.
        """
        if self.remove:
            return f"kubectl ko nbctl {shlex.join(self.remove)}"
        if self.kind != "Pod" or LAST_APPLIED not in self.thing.annotations:
            return ""
        target = f"pod/{self.thing.name}"
        options = (f"--namespace={self.thing.namespace}", "--type=merge", "-p", json.dumps(self.patch()))
        return shlex.join(("kubectl", "patch", target, *options))

    def texts(self) -> tuple[str, str]:
        """Return the object before and after as YAML, for a diff; of a row the command as a comment."""
        if self.remove:
            return "", self.manifest()
        before = "" if self.creates else as_yaml(self._content(self.thing))
        return before, as_yaml(self._content(self.changed))

    def patch(self) -> dict[str, Any]:
        """Return the fields that change, as a JSON merge patch (RFC 7386)."""
        return merge_patch(self._content(self.thing), self._content(self.changed))

    def patch_json(self) -> dict[str, Any]:
        """Return the patch with the object that it is for."""
        return {
            "kind": self.kind,
            "resource": f"{KINDS[self.kind].plural}.{KINDS[self.kind].group}".rstrip("."),
            "namespace": self.thing.namespace,
            "name": self.thing.name,
            "patch": self.patch(),
        }

    def manifest(self) -> str:
        """Return a document for ``kubectl apply``, or the command as a comment.

        That of a pod has only the fields that change. Other objects are whole: kubectl removes what a manifest lacks.
        """
        if self.command:
            return f"# {self.command}\n"
        content = self._content(self.changed)
        if self.kind == "Pod":
            identity = {"name": self.thing.name, "namespace": self.thing.namespace}
            content["metadata"] = identity | self.patch().get("metadata", {})
        return as_yaml(content)

    def _content(self, thing: KubeObject) -> dict[str, Any]:
        """Return an object without what the server writes; of a pod only its labels and the settings of its ports."""
        if self.kind == "Pod":
            settings = {key: value for key, value in thing.annotations.items() if key.endswith(PORT_SETTINGS)}
            thing = KubeObject(replace(thing.metadata, annotations=settings))
        return manifest_of(self.kind, thing, to_apply=True)


def merge_patch(old: Mapping[str, Any], new: Mapping[str, Any]) -> dict[str, Any]:
    """Return the JSON merge patch from ``old`` to ``new``: null removes a key, and a list is replaced whole."""
    patch: dict[str, Any] = {key: None for key in old if key not in new}
    for key, value in new.items():
        if value == old.get(key):
            continue
        nested = isinstance(value, Mapping) and isinstance(old.get(key), Mapping)
        patch[key] = merge_patch(old[key], value) if nested else value
    return patch


def owner_of(thing: KubeObject) -> str:
    """Return what manages an object, as ``Helm release web``; "" when nothing is known to."""
    notes = {**thing.annotations, **thing.labels}
    named = (
        f"{kind} {notes[name].split(':')[0]}" for name, kind in LABELS["owners"].items() if name in notes
    )
    writers = (LABELS["managers"].get(each.manager) for each in thing.metadata.managed_fields)
    makers = (f"{each.kind} {each.name}" for each in thing.metadata.owner_references)
    return next(filter(None, (*named, *writers, *makers)), "")
