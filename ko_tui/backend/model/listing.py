"""List objects that a result can do without, and record the kinds that could not be read."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from functools import partial

from ko_tui.backend.access.cluster.all_nodes import map_parallel
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.inventory import Inventory, describe_incomplete
from ko_tui.backend.access.kinds.base import ObjectT, UndecodableError
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.progress import current_cancel
from ko_tui.backend.access.source import NotFoundError, NotInSnapshotError
from ko_tui.backend.model.finding import Finding, Severity, unread
from ko_tui.errors import KoError

PARALLEL_LISTS = 8


def list_objects(
    cluster: Cluster, kind: str, findings: list[Finding], *, namespace: str | None = None
) -> Sequence[KubeObject] | None:
    """Return the objects of a kind, or None if they cannot be listed.

    A failure, or a partial list, adds a finding of severity UNKNOWN to ``findings``, once for each kind. A kind
    that is not installed, or not part of a snapshot, is not a failure.
    """
    try:
        listing = cluster.source.list(KINDS[kind].resource, namespace=namespace)
    except (NotFoundError, NotInSnapshotError):
        return None
    except KoError as error:
        _add_unread(findings, kind, error.what, error.next_step)
        return None
    if not listing.complete:
        _add_unread(findings, kind, listing.reason)
    return listing.items


def list_decoded(cluster: Cluster, kind: type[ObjectT], findings: list[Finding]) -> list[ObjectT]:
    """Return the objects of :func:`list_objects` with typed fields. One that does not decode is a failure."""
    decoded = []
    for item in list_objects(cluster, kind.kind, findings) or ():
        try:
            decoded.append(kind(item))
        except UndecodableError as error:
            _add_unread(findings, kind.kind, error.what, error.next_step)
    return decoded


def _add_unread(findings: list[Finding], kind: str, reason: str, advice: str = "") -> None:
    if all(finding.object != kind for finding in findings):
        findings.append(unread(kind, reason, advice, about=kind))


def inventory_findings(inventory: Inventory) -> list[Finding]:
    """Return a finding if endpoints are missing, since their connections are then not tested."""
    if inventory.complete:
        return []
    return [Finding(Severity.UNKNOWN, "inventory.incomplete", describe_incomplete(inventory))]


def list_in_parallel(cluster: Cluster, kinds: Iterable[str]) -> None:
    """List kinds of a live cluster at the same time, and skip names that are not kinds.

    The question keeps the lists, and answers later gets from them. Errors are left to the code that needs the objects.
    """
    resources = [KINDS[kind].resource for kind in kinds if kind in KINDS and cluster.live]
    request = partial(cluster.source.list, cancel=current_cancel())
    list(map_parallel(resources, request, parallel=PARALLEL_LISTS))
