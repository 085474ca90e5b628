"""Read Kubernetes manifests in the formats that ``kubectl apply`` accepts."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, TextIO

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.backend.objects import KubeObject
from ko_tui.errors import KoError, UsageError, reason_of
from ko_tui.i18n import N_, tr
from ko_tui.util.yaml_reader import YAMLError, read_yaml

_NAMESPACED_KINDS = ("NetworkPolicy", "Service", "Pod")


class UnsupportedChangeError(KoError):
    """what-if cannot predict the effect of a kind or field, so it compares nothing."""

    title = N_("Not supported")
    exit_code = 2


def cannot_apply(part: str) -> UnsupportedChangeError:
    """Return the error for an object or field, such as ``Subnet join: spec.gateway``."""
    return UnsupportedChangeError(
        tr("what-if cannot apply {part}.", part=part), tr("No comparison was made.")
    )


class ObjectManifest(Struct, frozen=True):
    """One object of a manifest file. ``namespace`` is "" for cluster-scoped kinds.

    ``old`` is the object of the cluster that it replaces, and ``status`` is the status that Kube-OVN would give it.
    """

    kind: str
    name: str
    namespace: str = ""
    spec: Mapping[str, Any] = field(default_factory=dict)
    annotations: Mapping[str, str] = field(default_factory=dict)
    labels: Mapping[str, str] = field(default_factory=dict)
    old: KubeObject = field(default_factory=KubeObject)
    status: dict[str, Any] = field(default_factory=dict)
    api_version: str = ""

    @classmethod
    def of(cls, kind: str, item: KubeObject) -> ObjectManifest:
        """Return the manifest of an object of the cluster."""
        return cls(kind, item.name, item.namespace, item.spec, item.annotations, item.labels)

    @property
    def key(self) -> str:
        """``namespace/name``, or only the name of a cluster-scoped object."""
        return f"{self.namespace}/{self.name}" if self.namespace else self.name

    @property
    def title(self) -> str:
        """The kind and key: ``NetworkPolicy prod/np1``."""
        return f"{self.kind} {self.key}"

    def as_object(self) -> KubeObject:
        """Return the object as the API server would store it."""
        metadata = replace(
            self.old.metadata,
            name=self.name,
            namespace=self.namespace,
            labels=dict(self.labels),
            annotations=dict(self.annotations),
        )
        return KubeObject(metadata, self.kind, spec=dict(self.spec), status=self.status or self.old.status)


def read_manifests(text: str, file_name: str, namespace: str) -> list[ObjectManifest]:
    """Return the objects in a YAML or JSON text. Those without a namespace get ``namespace``.

    ``file_name`` appears in errors. Raises UsageError.
    """
    manifests = [
        _manifest(content, file_name, namespace)
        for document in _read_documents(text, file_name)
        for content in _objects_in(document)
    ]
    if not manifests:
        raise UsageError(
            tr("{name} holds no object.", name=file_name), tr("Give a file that kubectl apply takes.")
        )
    return manifests


def read_text(path: str, stdin: TextIO | None = None) -> str:
    """Return the text of a file, or of ``stdin`` for the path "-". Raises UsageError."""
    try:
        return stdin.read() if stdin and path == "-" else Path(path).read_text(encoding="utf-8")
    except (OSError, UnicodeError) as error:
        raise UsageError(tr("{path} cannot be read: {reason}.", path=path, reason=reason_of(error))) from None


def _read_documents(text: str, file_name: str) -> list[Any]:
    try:
        return [document for document in read_yaml(text, file_name) if document]
    except YAMLError as error:
        problem = getattr(error, "problem", None) or tr("unexpected content")
        mark = getattr(error, "problem_mark", None)
        raise UsageError(
            tr("{name} is not valid YAML: {problem}.", name=file_name, problem=problem),
            tr("See line {line}.", line=mark.line + 1 if mark else 1),
        ) from None


def _objects_in(document: Any) -> Sequence[Any]:
    """Return the items of a List, or the document itself."""
    if isinstance(document, dict) and str(document.get("kind", "")).endswith("List"):
        return document.get("items") or ()
    return [document]


def _manifest(content: Any, file_name: str, default_namespace: str) -> ObjectManifest:
    if not _has_kind_and_name(content):
        raise UsageError(
            tr("{name} is not a Kubernetes manifest.", name=file_name),
            tr("Each object needs kind and metadata.name."),
        )
    kind = str(content["kind"])
    metadata = content["metadata"]
    spec = content.get("spec") or {}
    if not isinstance(spec, dict):
        raise UsageError(
            tr("{file}: the spec of {name} is not a mapping.", file=file_name, name=metadata["name"])
        )
    namespace = metadata.get("namespace") or default_namespace
    return ObjectManifest(
        kind=kind,
        name=str(metadata["name"]),
        namespace=str(namespace) if kind in _NAMESPACED_KINDS else "",
        spec=spec,
        annotations=metadata.get("annotations") or {},
        labels=metadata.get("labels") or {},
        api_version=str(content.get("apiVersion") or ""),
    )


def _has_kind_and_name(content: Any) -> bool:
    if not isinstance(content, dict) or not isinstance(content.get("metadata"), dict):
        return False
    return bool(content.get("kind") and content["metadata"].get("name"))
