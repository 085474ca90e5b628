"""Reads whose failure is not reported. Use them only for extras, such as a name or a suggestion."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from typing import Any

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import Resource
from ko_tui.errors import KoError


def list_or_empty(cluster: Cluster, resource: Resource, **selectors: Any) -> Sequence[KubeObject]:
    """Return the objects of a kind; none if they cannot be listed."""
    with suppress(KoError):
        return cluster.source.list(resource, **selectors).items
    return ()


def exists(cluster: Cluster, resource: Resource, namespace: str, name: str) -> bool:
    """Return whether an object exists and can be read."""
    with suppress(KoError):
        cluster.source.get(resource, namespace, name)
        return True
    return False
