"""Read the transaction history of a cluster's databases, live or saved."""

import gzip
import io
import zlib
from functools import partial
from math import inf

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.replicas.database_size import SMALL_MB
from ko_tui.backend.access.replicas.databases import SCHEMA, DatabaseName, database_path
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.model.database_log.consistency import is_far_from_saved
from ko_tui.backend.model.database_log.files import NoHistory, fetch_log, log_cache_key, prefer_longest_log
from ko_tui.backend.model.facts.clock import cluster_now
from ko_tui.backend.model.unread import read_or
from ko_tui.ovn.ovsdb.history import History, read_history
from ko_tui.texts.i18n import tr
lazy from ko_tui.util.input_files import InputFile

MAX_AGE = 60.0  # seconds for which the log of a live cluster is cached
PROPAGATION_SECONDS = 10.0
"""How long Kube-OVN may take to bring the change of an object into OVN's databases."""


class DatabaseLog(Struct, frozen=True):
    """The history of a database, and where it was read."""

    history: History
    pod: str = ""  # "" for a local file
    unverified: bool = False  # it is not known to end with the database
    size: int = 0  # of the member's file, in bytes


def read_database_log(
    cluster: Cluster, database: DatabaseName, *, limit: float = 0, cancel: Cancel | None = None
) -> DatabaseLog:
    """Return the log of a database, preceded by that of any ``--history`` snapshots.

    For ``limit``, see :func:`fetch_log`; with it, any member's log will do, and not only the longest.
    Raises NoHistory, LargeLog, DatabaseFileError and ClusterError.
    """

    def read() -> DatabaseLog:
        database_file = getattr(cluster.source, "database_file", None)
        if database_file and (file := database_file(database)):
            log = _read_local_file(file)
        else:
            log = _read_member_file(cluster, database, limit, cancel)
        for snapshot in sorted(cluster.earlier_snapshots, key=cluster_now, reverse=True):
            log = replace(log, history=_prepend(snapshot, cluster, database, log.history))
        return log

    if cluster.live and _is_outgrown(cluster, database):
        cluster.cache.forget(log_cache_key(database))
    if cluster.live and not limit:
        cluster.cache.get(
            ("longest log", database), partial(prefer_longest_log, cluster, database), max_age=MAX_AGE
        )
    return cluster.cache.get(log_cache_key(database), read, max_age=MAX_AGE if cluster.live else inf).value


def _is_outgrown(cluster: Cluster, database: DatabaseName) -> bool:
    """Return whether the copy in memory has later transactions than the cached log, and is small enough to reread."""
    log = cluster.cache.peek(log_cache_key(database))
    replica = cluster.known_replica(database)
    if log is None or replica is None or replica.value.file is None or replica.taken_at <= log.taken_at:
        return False
    size: int = replica.value.file.size
    return size != log.value.size and size <= SMALL_MB * 1e6


def _read_local_file(file: InputFile) -> DatabaseLog:
    with file.open() as stream:
        return DatabaseLog(read_history(stream, file.name))


def _read_member_file(
    cluster: Cluster, database: DatabaseName, limit: float, cancel: Cancel | None
) -> DatabaseLog:
    file = fetch_log(cluster, database, limit=limit, cancel=cancel)
    if file.size > SMALL_MB * 1e6 and cluster.live and not cluster.options.is_long_lived:
        cluster.release_database(database)  # the history has the same rows
    name = database_path(database) if cluster.live else f"{cluster.info.label}: {database_path(database)}"
    try:
        with gzip.open(io.BytesIO(file.packed)) as stream:
            history = read_history(stream, name)  # type: ignore[arg-type]
    except (OSError, EOFError, zlib.error) as error:
        raise NoHistory(
            tr("The log of {pod} is incomplete: {error}", pod=file.pod.name, error=error),
            tr("Run the command again."),
        ) from None
    # The copy of the database, live or saved, has only the committed entries too.
    log = DatabaseLog(history.committed(), file.pod.name, unverified=not file.is_current, size=file.size)
    return log if cluster.live else _verified(cluster, database, log)


def _prepend(snapshot: Cluster, cluster: Cluster, database: DatabaseName, history: History) -> History:
    """Return the history of an earlier snapshot, continued by ``history``. Raises NoHistory if they do not fit."""
    older = read_database_log(snapshot, database, limit=inf).history.committed()
    # The UUID of the one row in NB_Global or SB_Global identifies the database.
    roots = {uuid for part in (older, history) for uuid in part.at(1).table(f"{database.upper()}_Global")}
    if len(roots) > 1 or cluster_now(snapshot) > cluster_now(cluster):
        raise NoHistory(
            tr("{name} is not an earlier snapshot of these databases.", name=snapshot.info.label),
            tr("--history accepts only older snapshots of the same cluster."),
        )
    return older.continued(cluster_now(snapshot), history)


def _verified(cluster: Cluster, database: DatabaseName, log: DatabaseLog) -> DatabaseLog:
    """Return a saved log, marked ``unverified`` if it cannot be checked. Raises NoHistory if the database differs."""
    differs = read_or(None, is_far_from_saved, cluster, database, log.history)
    if differs:
        raise NoHistory(
            tr(
                "The log of {schema} on {pod} does not match the database, so its history is not used.",
                schema=SCHEMA[database],
                pod=log.pod,
            ),
            tr("Check the members with ko-tui status, then run the command again."),
        )
    return replace(log, unverified=differs is None)
