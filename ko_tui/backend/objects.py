"""Kubernetes objects, with the fields that ko-tui reads.

One loose struct serves every kind, so that objects with more or fewer fields still decode. ``spec`` and ``status`` stay
plain JSON; ``views.py`` has typed access to the common kinds.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import msgspec

Spec = Mapping[str, Any]  # the spec of an object as it is written, or a part of it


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


class ManagedFields(msgspec.Struct, frozen=True):
    """An entry of ``metadata.managedFields``: ``manager`` last wrote the object at ``time``."""

    manager: str = ""
    time: str = ""
    subresource: str = ""


class KubeObject(msgspec.Struct, frozen=True, rename="camel"):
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

    @property
    def name(self) -> str:
        return self.metadata.name

    @property
    def namespace(self) -> str:
        return self.metadata.namespace

    @property
    def key(self) -> str:
        """``namespace/name``, or the name alone for cluster-scoped objects."""
        return f"{self.namespace}/{self.name}" if self.namespace else self.name

    def values(self, names: str) -> list[str]:
        """Return the distinct values of some fields, first from the status and then from the spec.

        ``names`` are separated by spaces. Comma-separated values are split.
        """
        texts = (str(fields.get(name) or "") for fields in (self.status, self.spec) for name in names.split())
        return list(dict.fromkeys(value for text in texts for value in text.split(",") if value))

    @property
    def annotations(self) -> dict[str, str]:
        return self.metadata.annotations

    @property
    def labels(self) -> dict[str, str]:
        return self.metadata.labels
