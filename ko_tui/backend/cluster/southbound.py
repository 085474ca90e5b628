"""The southbound database of a live cluster: its contents, and the changes to them, for traces that run here."""

from __future__ import annotations

from contextlib import suppress
from functools import partial
from typing import IO

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.databases import SCHEMA
from ko_tui.backend.cluster.databases import DatabaseName as Name
from ko_tui.backend.cluster.heavy_reads import is_heavy
from ko_tui.backend.cluster.leader import DatabaseLeader
from ko_tui.backend.cluster.pods import CENTRAL, tool_container
from ko_tui.backend.cluster.runner import MAX_FILE_OUTPUT, RunOptions
from ko_tui.backend.cluster.tool_errors import require_success
from ko_tui.backend.guard.modes import STRICT
from ko_tui.backend.source import Cancel, PodRef
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.ovn.ovsdb.file import Database, loads

SOCKETS = {"nb": "unix:/var/run/ovn/ovnnb_db.sock", "sb": "unix:/var/run/ovn/ovnsb_db.sock"}
BACKUP_SECONDS = 180.0
MAX_BYTES = 2 << 30  # of a southbound database that is held in memory
LEADER_CHANGED = tr(
    "The lead of OVN_Southbound moved while it was read, so what was read may be out of date."
)


def backup_argv(database: str) -> tuple[str, ...]:
    """Return the command that streams a database as a standalone file (ovsdb-client(1), backup)."""
    return ("ovsdb-client", "-t", "120", "backup", SOCKETS[database], SCHEMA[database])


def back_up(cluster: Cluster, database: Name, target: IO[bytes], *, cancel: Cancel | None = None) -> None:
    """Write a database of a live cluster to a file, as a standalone one. Raises ClusterError kinds."""

    def take(part: bytes) -> None:
        target.write(part)

    def begin() -> None:
        target.seek(0)
        target.truncate()

    options = RunOptions(timeout=BACKUP_SECONDS, cancel=cancel, on_stdout=take, max_output=MAX_FILE_OUTPUT)
    require_success(
        cluster.run_on_leader(database, lambda _: backup_argv(database), begin=begin, **options)[0]
    )


def fetch_southbound(cluster: Cluster, *, cancel: Cancel | None = None) -> Database:
    """Return the contents of a cluster's southbound database, live or saved. Raises ClusterError kinds."""
    if not cluster.live:
        return cluster.saved_southbound()
    return fetch_from_leader(cluster, cancel=cancel)[0]


def fetch_from_leader(cluster: Cluster, *, cancel: Cancel | None = None) -> tuple[Database, str]:
    """Return the contents, and why they may be out of date, "" when they are not.

    ovsdb-client reads a follower as readily as the leader, so the leader is checked afterwards.
    """
    received = bytearray()
    for _attempt in range(2):
        run, leader = cluster.run_on_leader(
            "sb",
            lambda _: backup_argv("sb"),
            timeout=BACKUP_SECONDS,
            cancel=cancel,
            on_stdout=received.extend,
            begin=received.clear,
            max_output=MAX_BYTES,
        )
        doubt = "" if leader.certain else leader.why
        if doubt or cluster.is_still_leader("sb", leader):
            break
        doubt = LEADER_CHANGED
        if is_heavy(run):  # it may have caused the election
            break
    require_success(run)
    return loads(bytes(received), tr("the southbound database")), doubt


AHEAD_MB = 20
AHEAD_SECONDS = 3.0


def read_ahead(cluster: Cluster) -> Database | None:
    """Return the southbound contents for one command that reads many of them.

    None when they are larger than AHEAD_MB, take longer than AHEAD_SECONDS, or no pod is labelled as leader, and with
    ``--read-only-strict``. Whether that pod leads, ovn-trace and ovn-sbctl find out themselves.
    """
    if cluster.options.mode == STRICT:
        return None
    with suppress(KoError):
        for pod in cluster.app_pods(CENTRAL):
            if pod.labels.get("ovn-sb-leader") == "true":
                return _read_if_small(cluster, tool_container(pod))
    return None


def _read_if_small(cluster: Cluster, pod: PodRef) -> Database | None:
    limit = AHEAD_MB << 20
    stat = cluster.run(pod, ("stat", "-c", "%s", "/etc/ovn/ovnsb_db.db"), timeout=AHEAD_SECONDS)
    size = require_success(stat).stdout.strip()
    if not size.isdecimal() or int(size) >= limit:
        return None
    received = bytearray()
    options = RunOptions(timeout=AHEAD_SECONDS, max_output=limit, on_stdout=received.extend)
    require_success(cluster.run(pod, backup_argv("sb"), **options))
    cluster.cache.get(("leader", "sb"), partial(DatabaseLeader, pod, True, ""))
    return loads(bytes(received), tr("the southbound database"))
