"""Changes."""

from __future__ import annotations

import heapq
from contextlib import suppress
from datetime import datetime
from functools import partial
from typing import Any

from msgspec.structs import replace

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.kinds import KINDS
from ko_tui.backend.cluster.southbound import AHEAD_MB
from ko_tui.backend.database_log.log import DELAY, DatabaseLog, read_database_log
from ko_tui.backend.database_log.times import cluster_time, parse_time
from ko_tui.backend.source import SERVICES
from ko_tui.errors import KoError
from ko_tui.ovn.explain.changes import ChangeSet, ObjectChange, find_changes, find_learned_macs, find_moves
from ko_tui.ovn.explain.model import ObjectRef


def changes_since(
    cluster: Cluster, since: str = "", about: str = "", *, everything: bool = False, **options: Any
) -> tuple[ChangeSet, DatabaseLog]:
    """Return what changed, all of it or after a time: what concerns the pod ``about``, or whose name contains that.

    Ports that changed their node are included if the southbound log is small, or with ``everything``; not with a
    ``limit``, which asks for a quick look: then only the newest change names its writer.
    """
    start = parse_time(since, cluster_time(cluster)) if since else 0.0
    known = read_database_log(cluster, "nb", **options)
    if start:
        known = replace(known, history=known.history.after(start))
    ends = cluster.inventory().endpoints if "/" in about else ()
    port = next((end.lsp for end in ends if about in (end.key, end.short_key)), "")
    with_pods = everything or bool(about and not port)
    found = find_changes(known.history, services(cluster), everything=with_pods, port=port)
    found.without_moves = True
    if "limit" not in options:
        with suppress(KoError):
            south = read_database_log(cluster, "sb", limit=0 if everything else AHEAD_MB, **options).history
            south = south.after(known.history.since)
            macs = [] if port else find_learned_macs(south)
            lists = found.listed, find_moves(south, port), macs if everything else []
            found.listed = [*heapq.merge(*lists, key=lambda change: -change.time)]
            found.learned = len(macs)
            found.without_moves = False
    wanted = "" if port else about.lower().replace("svc/", "service/")
    found.listed = [c for c in found.listed if wanted in f"{c.object.kind}/{c.object.path}".lower()]
    _add_writers(cluster, found.listed[:1] if "limit" in options else found.listed)
    return found, known


def in_namespace(listed: list[ObjectChange], namespace: str) -> list[ObjectChange]:
    """Return the changes that may concern a namespace, all for "". A Subnet or a Vpc has none, and may concern each."""
    return [change for change in listed if not namespace or change.object.namespace in ("", namespace)]


def _add_writers(cluster: Cluster, listed: list[ObjectChange]) -> None:
    """Name the writer of each object's latest change. That takes a request for each object."""
    latest = {(c.object.kind, c.object.path): c for c in reversed(listed) if not c.commands}
    for change, writer in zip(
        latest.values(), cluster.pool.map(partial(_writer, cluster), latest.values()), strict=True
    ):
        change.writer = writer


def _writer(cluster: Cluster, change: ObjectChange) -> str:
    """Return the program that wrote an object just before OVN's databases changed; "" when it is not known."""
    if change.object.kind not in KINDS:
        return ""
    try:
        item = cluster.source.get(KINDS[change.object.kind], change.object.namespace, change.object.name)
    except KoError:  # it is gone, or may not be read
        return ""
    written = [
        (datetime.fromisoformat(each.time).timestamp(), each.manager)
        for each in item.metadata.managed_fields
        if each.time and not each.subresource and not each.manager.startswith("kube-ovn")
    ]
    time, manager = max(written, default=(0.0, ""))
    return manager if abs(change.time - time) < DELAY else ""


def services(cluster: Cluster) -> dict[str, ObjectRef]:
    """Return the Services by their addresses; none where they cannot be listed."""
    try:
        services = cluster.source.list(SERVICES).items
    except KoError:
        return {}
    return {
        address: ObjectRef("Service", service.name, namespace=service.namespace)
        for service in services
        for address in [*(service.spec.get("clusterIPs") or ()), *(service.spec.get("externalIPs") or ())]
    }
