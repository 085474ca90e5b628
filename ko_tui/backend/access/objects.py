"""Kubernetes objects, with the fields that ko-tui reads.

One loose struct serves every kind, so that objects with more or fewer fields still decode. ``spec`` and ``status`` stay
plain JSON; the classes in ``kinds/`` decode them.
"""

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

import msgspec

Spec = Mapping[str, Any]  # the spec of an object as it is written, or a part of it

DEFAULT_PROVIDER = "ovn"


class OwnerReference(msgspec.Struct, frozen=True, gc=False):
    kind: str = ""
    name: str = ""
    uid: str = ""
    controller: bool = False


class Metadata(msgspec.Struct, frozen=True, rename="camel"):
    name: str = ""
    namespace: str = ""
    uid: str = ""
    resource_version: str = ""
    creation_timestamp: str = ""
    deletion_timestamp: str | None = None
    generation: int = 0
    labels: dict[str, str] = {}
    annotations: dict[str, str] = {}
    owner_references: list[OwnerReference] = []
    finalizers: tuple[str, ...] = ()

    @property
    def managed_fields(self) -> list[ManagedFields]:
        """The writers of the object. Listed pods and other numerous kinds have none, to save memory."""
        return []


class _OwnedSpec(msgspec.Struct, frozen=True):
    """The fields of a spec that a manager owns. They are not decoded."""


class _OwnedFields(msgspec.Struct, frozen=True, omit_defaults=True):
    spec: _OwnedSpec | None = msgspec.field(default=None, name="f:spec")


class ManagedFields(msgspec.Struct, frozen=True, omit_defaults=True):
    """An entry of ``metadata.managedFields``: ``manager`` last wrote the object at ``time``."""

    manager: str = ""
    time: str = ""
    subresource: str = ""
    owned: _OwnedFields | None = msgspec.field(default=None, name="fieldsV1")

    @property
    def may_own_spec(self) -> bool:
        """False if the manager has written only labels, annotations or other metadata."""
        return self.owned is None or self.owned.spec is not None


class HasMetadata:
    """The metadata of an object, whether or not its spec is decoded."""

    __slots__ = ()

    if TYPE_CHECKING:

        @property
        def metadata(self) -> Metadata: ...

    @property
    def name(self) -> str:
        return self.metadata.name

    @property
    def namespace(self) -> str:
        return self.metadata.namespace

    @property
    def key(self) -> str:
        """``namespace/name``, or the name alone for cluster-scoped objects."""
        metadata = self.metadata
        return f"{metadata.namespace}/{metadata.name}" if metadata.namespace else metadata.name

    @property
    def uid(self) -> str:
        return self.metadata.uid

    @property
    def annotations(self) -> dict[str, str]:
        return self.metadata.annotations

    @property
    def labels(self) -> dict[str, str]:
        return self.metadata.labels

    @property
    def is_terminating(self) -> bool:
        return bool(self.metadata.deletion_timestamp)

    def ovn_annotation(self, name: str, provider: str = DEFAULT_PROVIDER) -> str:
        """Return the annotation ``<provider>.kubernetes.io/<name>``, or "" (kube-ovn pkg/util/const.go)."""
        return self.metadata.annotations.get(f"{provider}.kubernetes.io/{name}", "")


class KubeObject(msgspec.Struct, HasMetadata, frozen=True, rename="camel"):
    """Any object of the API. Missing fields are empty."""

    metadata: Metadata = msgspec.field(default_factory=Metadata)
    kind: str = ""
    api_version: str = ""
    spec: dict[str, Any] = {}
    status: dict[str, Any] = {}
    # Some kinds, such as EndpointSlice and Event, have their content outside of spec and status.
    endpoints: list[dict[str, Any]] | None = None
    ports: list[dict[str, Any]] | None = None
    data: dict[str, Any] | None = None
    reason: str = ""
    message: str = ""
    type: str | None = None
    count: int | None = None
    last_timestamp: str | None = None
    involved_object: dict[str, Any] | None = None
    source: dict[str, Any] | None = None
