"""Fetch a whole database from a live cluster: as a backup, or for traces that are simulated locally."""

from __future__ import annotations

from functools import partial
from typing import IO

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.databases import SCHEMA, DatabaseName
from ko_tui.backend.cluster.heavy_reads import is_heavy
from ko_tui.backend.cluster.leader import DatabaseLeader
from ko_tui.backend.cluster.pods import CENTRAL, tool_container
from ko_tui.backend.cluster.runner import MAX_FILE_OUTPUT
from ko_tui.backend.cluster.tool_errors import require_success
from ko_tui.backend.guard.modes import STRICT
from ko_tui.backend.source import Cancel, PodRef
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.file import loads

SOCKETS = {"nb": "unix:/var/run/ovn/ovnnb_db.sock", "sb": "unix:/var/run/ovn/ovnsb_db.sock"}
BACKUP_SECONDS = 180.0
MAX_BYTES = 2 << 30  # of a southbound database in memory
# The limits of read_ahead.
AHEAD_MB = 20
AHEAD_SECONDS = 3.0


def backup_argv(database: str) -> tuple[str, ...]:
    """Return the command that prints a database as a standalone file (ovsdb-client(1), backup)."""
    return ("ovsdb-client", "-t", "120", "backup", SOCKETS[database], SCHEMA[database])


def back_up(
    cluster: Cluster, database: DatabaseName, target: IO[bytes], *, cancel: Cancel | None = None
) -> None:
    """Write a database of a live cluster to a file, in the standalone format. Raises ClusterError."""

    def write(chunk: bytes) -> None:
        target.write(chunk)

    def truncate() -> None:
        target.seek(0)
        target.truncate()

    run, _ = cluster.run_on_leader(
        database,
        lambda _: backup_argv(database),
        begin=truncate,
        timeout=BACKUP_SECONDS,
        cancel=cancel,
        on_stdout=write,
        max_output=MAX_FILE_OUTPUT,
    )
    require_success(run)


def fetch_southbound(cluster: Cluster, *, cancel: Cancel | None = None) -> Database:
    """Return the southbound database of a live or saved cluster. Raises ClusterError."""
    if not cluster.live:
        return cluster.saved_southbound()
    database, _ = fetch_from_leader(cluster, cancel=cancel)
    return database


def fetch_from_leader(cluster: Cluster, *, cancel: Cancel | None = None) -> tuple[Database, str]:
    """Return the southbound database, and why it may be stale or "". Raises ClusterError.

    ovsdb-client also reads from a follower without an error, so the leader is checked afterwards.
    """
    received = bytearray()
    for _attempt in range(2):
        run, leader = cluster.run_on_leader(
            "sb",
            lambda _: backup_argv("sb"),
            begin=received.clear,
            timeout=BACKUP_SECONDS,
            cancel=cancel,
            on_stdout=received.extend,
            max_output=MAX_BYTES,
        )
        why_stale = "" if leader.certain else leader.why
        if why_stale or cluster.is_still_leader("sb", leader):
            break
        why_stale = tr(
            "The lead of OVN_Southbound moved while it was read, so what was read may be out of date."
        )
        if is_heavy(run):  # it may have caused the election, and would cause another
            break
    require_success(run)
    return loads(bytes(received), tr("the southbound database")), why_stale


def read_ahead(cluster: Cluster) -> Database | None:
    """Prefetch the southbound database for a command that would otherwise make many small reads.

    Returns None in strict mode, if no pod is labelled as leader, and beyond AHEAD_MB or AHEAD_SECONDS. The label is
    not verified here: ovn-trace and ovn-sbctl fail by themselves if that pod does not lead.
    """
    if cluster.options.mode == STRICT:
        return None
    try:
        labelled = [pod for pod in cluster.app_pods(CENTRAL) if pod.labels.get("ovn-sb-leader") == "true"]
        return _read_if_small(cluster, tool_container(labelled[0])) if labelled else None
    except KoError:  # only an optimisation: the small reads report their own errors
        return None


def _read_if_small(cluster: Cluster, pod: PodRef) -> Database | None:
    limit = AHEAD_MB << 20
    stat = cluster.run(pod, ("stat", "-c", "%s", "/etc/ovn/ovnsb_db.db"), timeout=AHEAD_SECONDS)
    size = require_success(stat).stdout.strip()
    if not size.isdecimal() or int(size) >= limit:
        return None
    received = bytearray()
    backup = cluster.run(
        pod, backup_argv("sb"), timeout=AHEAD_SECONDS, max_output=limit, on_stdout=received.extend
    )
    require_success(backup)
    cluster.cache.get(("leader", "sb"), partial(DatabaseLeader, pod, True, ""))
    return loads(bytes(received), tr("the southbound database"))
