"""Kubernetes manifests, as kubectl apply takes them."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.backend.objects import KubeObject
from ko_tui.errors import KoError, UsageError
from ko_tui.i18n import N_, tr
from ko_tui.util.yaml_reader import YAMLError, read_yaml


class UnsupportedChangeError(KoError):
    """A kind or a field whose effect on the databases is not known here: nothing is tried without it."""

    title = N_("Not supported")

    exit_code = 2


def cannot_apply(part: str) -> UnsupportedChangeError:
    """Return the error for a kind or a field, named by its path."""
    return UnsupportedChangeError(
        tr("what-if cannot apply {part}.", part=part), tr("No comparison was made.")
    )


class ObjectManifest(Struct, frozen=True):
    """An object of a file; ``namespace`` is "" for cluster-scoped kinds. ``old`` is the object that it changes."""

    kind: str
    name: str
    namespace: str = ""
    spec: Mapping[str, Any] = field(default_factory=dict)
    annotations: Mapping[str, str] = field(default_factory=dict)
    labels: Mapping[str, str] = field(default_factory=dict)
    old: KubeObject = field(default_factory=KubeObject)
    status: dict[str, Any] = field(default_factory=dict)  # that Kube-OVN would give it
    api_version: str = ""

    @classmethod
    def of(cls, kind: str, thing: KubeObject) -> ObjectManifest:
        """Return an object of the API as one of a file."""
        return cls(kind, thing.name, thing.namespace, thing.spec, thing.annotations, thing.labels)

    @property
    def key(self) -> str:
        """``namespace/name``, or the name alone."""
        return f"{self.namespace}/{self.name}" if self.namespace else self.name

    def as_object(self) -> KubeObject:
        """Return the object as the API would have it."""
        labels = dict(self.labels)
        annotations = dict(self.annotations)
        place = replace(self.old.metadata, name=self.name, namespace=self.namespace)
        metadata = replace(place, labels=labels, annotations=annotations)
        return KubeObject(metadata, self.kind, spec=dict(self.spec), status=self.status or self.old.status)


def read_manifests(text: str, name: str, namespace: str) -> list[ObjectManifest]:
    """Return the objects of a YAML or JSON file; those without a namespace get ``namespace``. Raises UsageError."""
    try:
        documents = read_yaml(text, name)
    except YAMLError as error:
        where = getattr(error, "problem_mark", None)
        raise UsageError(
            tr(
                "{name} is not valid YAML: {problem}.",
                name=name,
                problem=getattr(error, "problem", None) or N_("unexpected content"),
            ),
            tr("See line {line}.", line=where.line + 1 if where else 1),
        ) from None
    found = [
        _manifest(each, name, namespace) for document in documents if document for each in _items(document)
    ]
    if not found:
        raise UsageError(
            tr("{name} holds no object.", name=name), tr("Give a file that kubectl apply takes.")
        )
    return found


def read_text(path: str) -> str:
    """Return a file's text; "-" is standard input. Raises UsageError."""
    import sys

    try:
        return sys.stdin.read() if path == "-" else Path(path).read_text(encoding="utf-8")
    except (OSError, UnicodeError) as error:
        reason = getattr(error, "strerror", None) or tr("it is not UTF-8 text")
        raise UsageError(tr("{path} cannot be read: {reason}.", path=path, reason=reason)) from None


def _items(document: Any) -> Iterator[Any]:
    if isinstance(document, dict) and str(document.get("kind", "")).endswith("List"):
        yield from document.get("items") or ()
    else:
        yield document


def _manifest(content: Any, name: str, namespace: str) -> ObjectManifest:
    metadata = content.get("metadata") if isinstance(content, dict) else None
    spec = content.get("spec") or {} if isinstance(content, dict) else None
    if not isinstance(metadata, dict) or not metadata.get("name") or not content.get("kind"):
        raise UsageError(
            tr("{name} is not a Kubernetes manifest.", name=name),
            tr("Each object needs kind and metadata.name."),
        )
    if not isinstance(spec, dict):
        raise UsageError(
            tr("{name}: the spec of {thing} is not a mapping.", name=name, thing=metadata["name"])
        )
    namespaced = content["kind"] in ("NetworkPolicy", "Service", "Pod")
    return ObjectManifest(
        str(content["kind"]),
        str(metadata["name"]),
        str(metadata.get("namespace") or namespace) if namespaced else "",
        spec,
        metadata.get("annotations") or {},
        metadata.get("labels") or {},
        api_version=str(content.get("apiVersion") or ""),
    )
