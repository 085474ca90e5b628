"""List objects that a result can do without, and record the kinds that could not be read."""

from __future__ import annotations

from collections.abc import Sequence

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.kinds import KINDS
from ko_tui.backend.finding import Finding, unread
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import NotFoundError, NotInSnapshotError
from ko_tui.errors import KoError


def list_objects(
    cluster: Cluster, kind: str, findings: list[Finding], *, namespace: str | None = None
) -> Sequence[KubeObject] | None:
    """Return the objects of a kind, or None if they cannot be listed.

    A failure adds a finding of severity UNKNOWN to ``findings``, once for each kind. A kind that is not installed, or
    not part of a snapshot, is not a failure.
    """
    try:
        return cluster.source.list(KINDS[kind], namespace=namespace).items
    except (NotFoundError, NotInSnapshotError):
        return None
    except KoError as error:
        if all(finding.object != kind for finding in findings):
            findings.append(unread(kind, error.what, error.next_step, about=kind))
        return None
