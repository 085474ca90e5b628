"""Read Kubernetes manifests in the formats that ``kubectl apply`` accepts."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, TextIO

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.model.finding import Finding, Severity
from ko_tui.backend.model.names.kinds import LAST_APPLIED
from ko_tui.errors import KoError, UsageError, reason_of
from ko_tui.texts.i18n import N_, tr

LEFT_OUT = "what_if.left_out"
_SLICE_FIELDS = ("addressType", "endpoints", "ports")  # an EndpointSlice has these in place of a spec


class UnsupportedChangeError(KoError):
    """what-if cannot predict the effect of a kind or field."""

    title = N_("Not supported")
    exit_code = 2


def cannot_apply(part: str) -> UnsupportedChangeError:
    """Return the error for an object or field, such as ``Subnet join: spec.gateway``."""
    return UnsupportedChangeError(tr("what-if cannot apply {part}.", part=part), tr("Its effect is unknown."))


def left_out(manifest: ObjectManifest, error: UnsupportedChangeError) -> Finding:
    """Return the finding that the comparison lacks the effect of an object or field."""
    return Finding(
        Severity.UNKNOWN,
        LEFT_OUT,
        error.what,
        next_step=error.next_step,
        object=manifest.title,
    )


def outside_ovn(manifest: ObjectManifest, causes: Sequence[str]) -> Finding:
    """Return the finding that the rows are predicted, but fields or flags move a part of the effect to the nodes."""
    title = tr(
        "{name} also takes effect outside OVN ({causes}). That part is not compared.",
        name=manifest.title,
        causes=causes,
    )
    return Finding(Severity.UNKNOWN, "what_if.outside_ovn", title, object=manifest.title)


class ObjectManifest(Struct, frozen=True):
    """One object of a manifest file. ``namespace`` is "" for cluster-scoped kinds.

    ``old`` is the object of the cluster that it replaces, and ``status`` is the status that Kube-OVN would give it.
    With ``is_whole``, it replaces that object instead of being merged into it. ``notes`` are for the user.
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
    is_whole: bool = False
    notes: tuple[str, ...] = ()

    @classmethod
    def of(cls, kind: str, item: KubeObject) -> ObjectManifest:
        """Return the manifest of an object of the cluster."""
        spec = _spec_of(kind, item)
        return cls(kind, item.name, item.namespace, spec, item.annotations, item.labels, is_whole=True)

    @property
    def is_new(self) -> bool:
        return not self.old.name

    @property
    def changed_fields(self) -> set[str]:
        """The fields of the spec that differ from those of ``old``. An empty value equals a missing one."""
        old = _spec_of(self.kind, self.old)
        return {
            name for name in {*old, *self.spec} if (old.get(name) or None) != (self.spec.get(name) or None)
        }

    @property
    def is_unchanged(self) -> bool:
        """Whether it equals ``old``, so that no controller has anything to do."""
        changed_annotations = {key for key, _ in self.annotations.items() ^ self.old.annotations.items()}
        has_same_metadata = self.labels == self.old.labels and changed_annotations <= {LAST_APPLIED}
        has_same_spec = _spec_of(self.kind, self.as_object()) == _spec_of(self.kind, self.old)
        return not self.is_new and has_same_metadata and has_same_spec

    def with_note(self, note: str) -> ObjectManifest:
        return replace(self, notes=(*self.notes, note))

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
        if self.kind == "EndpointSlice":
            return KubeObject(
                metadata, self.kind, endpoints=self.spec.get("endpoints"), ports=self.spec.get("ports")
            )
        return KubeObject(metadata, self.kind, spec=dict(self.spec), status=self.status or self.old.status)


def _spec_of(kind: str, item: KubeObject) -> dict[str, Any]:
    if kind == "EndpointSlice":
        return {
            name: value
            for name, value in (("endpoints", item.endpoints), ("ports", item.ports))
            if value is not None
        }
    return item.spec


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
            tr("{name} contains no object.", name=file_name), tr("Specify a file that kubectl apply accepts.")
        )
    return manifests


def read_text(path: str, stdin: TextIO | None = None) -> str:
    """Return the text of a file, or of ``stdin`` for the path "-". Raises UsageError."""
    try:
        return stdin.read() if stdin and path == "-" else Path(path).read_text(encoding="utf-8")
    except (OSError, UnicodeError) as error:
        raise UsageError(tr("{path} cannot be read: {reason}.", path=path, reason=reason_of(error))) from None


def _read_documents(text: str, file_name: str) -> list[Any]:
    from ko_tui.util.yaml_reader import YAMLError, read_yaml  # slow to import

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
    if kind == "EndpointSlice":
        spec = {name: content[name] for name in _SLICE_FIELDS if name in content}
    elif kind == "Endpoints":
        spec = {"subsets": content.get("subsets") or []}
    if not isinstance(spec, dict):
        raise UsageError(
            tr("{file}: the spec of {name} is not a mapping.", file=file_name, name=metadata["name"])
        )
    is_namespaced = (
        KINDS[kind].resource.namespaced if kind in KINDS else kind == "Endpoints" or "namespace" in metadata
    )
    return ObjectManifest(
        kind=kind,
        name=str(metadata["name"]),
        namespace=str(metadata.get("namespace") or default_namespace) if is_namespaced else "",
        spec=spec,
        annotations=metadata.get("annotations") or {},
        labels=metadata.get("labels") or {},
        api_version=str(content.get("apiVersion") or ""),
    )


def _has_kind_and_name(content: Any) -> bool:
    if not isinstance(content, dict) or not isinstance(content.get("metadata"), dict):
        return False
    return bool(content.get("kind") and content["metadata"].get("name"))
