"""The past of a cluster's databases, from the files of its ovn-central members or of a saved cluster.

A member's file has its last compaction and every transaction since, and each member compacts at another time.
"""

from __future__ import annotations

import gzip
import io
import zlib
from math import inf
from typing import Any

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.databases import SCHEMA, DatabaseName
from ko_tui.backend.cluster.pods import CENTRAL, tool_container
from ko_tui.backend.database_log.consistency import differing_rows, is_far_from_saved
from ko_tui.backend.database_log.files import (
    NoHistory,
    _appended,
    database_path,
    fetch_log,
)
from ko_tui.backend.database_log.times import cluster_time
from ko_tui.backend.source import NotInSnapshotError
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.ovn.explain.northbound import HINT_LENGTH
from ko_tui.ovn.ovsdb.history import JUMP, History, read_history
from ko_tui.util.regex import regex

MAX_AGE = 60.0
DELAY = 10.0
"""Seconds that Kube-OVN may take to bring an object's change into OVN's databases."""
_WRITTEN = regex(rb'"([\da-f]{8})-[\da-f-]{27}": ?{')
_HINT = regex(rb'"stage-hint", ?"([\da-f]{8})"')


class DatabaseLog(Struct, frozen=True):
    """A history, and the pod whose file it is from: "" for a file of this machine."""

    history: History
    pod: str = ""
    packed: bytes = b""  # the file
    skew: float = 0.0  # of a southbound one: seconds by which its clock is ahead of the northbound one
    unverified: bool = False  # its end could not be compared with the database


def read_database_log(cluster: Cluster, database: DatabaseName, **options: Any) -> DatabaseLog:
    """Return the history of a database, read at most a minute ago. Raises DatabaseFileError, and as ``fetch_log``."""

    def read() -> DatabaseLog:
        if (path := getattr(cluster.source, "log_file", None)) is not None:
            with path.open("rb") as stream:
                history = read_history(stream, path.name)
            if history.begin.name != SCHEMA[database]:
                cluster.source.database(database)  # type: ignore[attr-defined]  # raises an error that says what it holds
            return DatabaseLog(history)
        try:
            pod, packed = fetch_log(cluster, database, **options)
        except NotInSnapshotError:
            raise NoHistory(
                tr("{name} has no history.", name=cluster.info.label),
                tr("ko-tui snapshot save keeps it in new snapshots."),
            ) from None
        try:
            with gzip.open(io.BytesIO(packed)) as stream:
                history = read_history(stream, database_path(database))  # type: ignore[arg-type]
        except (OSError, EOFError, zlib.error) as error:
            raise NoHistory(
                tr("The log of {pod} did not arrive whole: {error}", pod=pod, error=error),
                tr("Run the command again."),
            ) from None
        return _verified(cluster, database, DatabaseLog(history, pod, packed))

    def ask() -> DatabaseLog:
        known = read()
        root = f"{database.upper()}_Global"
        for saved in sorted(cluster.earlier_snapshots, key=cluster_time, reverse=True):
            older = read_database_log(saved, database, limit=inf).history
            roots = {uuid for each in (older, known.history) for uuid in each.at(1).table(root)}
            if len(roots) > 1 or cluster_time(saved) > cluster_time(cluster):
                raise NoHistory(
                    tr("{name} is not an earlier snapshot of these databases.", name=saved.info.label),
                    tr("Give --history only older snapshots of the same cluster."),
                )
            known = replace(known, history=older.continued(cluster_time(saved), known.history))
        return known

    age = MAX_AGE if cluster.live else inf
    return cluster.cache.get(("history", database), ask, max_age=age).value


def _verified(cluster: Cluster, database: DatabaseName, known: DatabaseLog) -> DatabaseLog:
    """Return a history whose end is the database of now, or mark it ``unverified``. Raises NoHistory if they differ."""
    try:
        differs = _differs(cluster, database, known)
    except KoError:
        differs = None
    if differs:
        raise NoHistory(
            tr(
                "The log of {schema} on {pod} does not match the database, so its history is not used.",
                schema=SCHEMA[database],
                pod=known.pod,
            ),
            tr("Check the members with ko-tui status, then run the command again."),
        )
    return replace(known, unverified=differs is None)


def _differs(cluster: Cluster, database: DatabaseName, known: DatabaseLog) -> bool | None:
    """Return whether the end of a history differs from the database; None when that is unknown. Raises KoError."""
    if not cluster.live:
        return is_far_from_saved(cluster, database, known.history)
    differing = differing_rows(cluster, database, known.history)
    if not differing:
        return False
    # The database was read after the file: rows that were written meanwhile are no difference.
    pod = next((tool_container(pod) for pod in cluster.app_pods(CENTRAL) if pod.name == known.pod), None)
    new = _appended(cluster, pod, database, gzip.decompress(known.packed)) if pod else None
    return None if new is None else any(uuid.encode() not in new for uuid in differing)


def read_database_logs(cluster: Cluster, **options: Any) -> tuple[DatabaseLog, DatabaseLog]:
    """Return the histories of the northbound and of the southbound database, read at the same time.

    The times of both are by the northbound clock.
    """
    north = cluster.pool.submit(read_database_log, cluster, "nb", **options)
    south = read_database_log(cluster, "sb", **options)
    if skew := _skew(north.result().history, old := south.history):
        moved = [replace(each, time=each.time - skew) for each in old.transactions]
        south = replace(south, history=replace(old, since=old.since - skew, transactions=moved), skew=skew)
    return north.result(), south


def _skew(north: History, south: History) -> float:
    """Return how far the southbound clock is ahead: by the least time from a new row to its flows, if three agree."""
    made = {uuid[:HINT_LENGTH].encode(): 0.0 for table in north.begin.tables.values() for uuid in table}
    for each in north.transactions:
        for hint in _WRITTEN.findall(each.data):
            made.setdefault(hint, each.time)
    lags = []
    for each in south.transactions:
        if row := max([made.pop(hint, 0.0) for hint in _HINT.findall(each.data)], default=0.0):
            lags.append(each.time - row)
    least, _, third, *_ = *sorted(lags), inf, inf, inf
    return least - JUMP / 10 if third - least < JUMP and not -JUMP < least < DELAY else 0.0
