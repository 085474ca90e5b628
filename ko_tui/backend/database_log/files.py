"""Files."""

from __future__ import annotations

import gzip
from collections import Counter
from contextlib import suppress

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.databases import SCHEMA, DatabaseName
from ko_tui.backend.cluster.pods import CENTRAL, tool_container
from ko_tui.backend.cluster.southbound import BACKUP_SECONDS
from ko_tui.backend.cluster.tool_errors import require_success
from ko_tui.backend.operations.members import probe_members
from ko_tui.backend.source import Cancel, ForbiddenError, PodRef
from ko_tui.errors import ClusterError, UsageError
from ko_tui.i18n import N_, tr

ASK_MB = 100
"""A larger file is read only after a question."""
OVERLAP = 4096  # bytes that are read again, to see that a file is still the same
BEHIND = 100  # entries by which a member may be behind the others: they are not asked at the same moment


class NoHistory(ClusterError):
    """No member's log can be read."""

    title = N_("The history is not available")


class LargeLog(UsageError):
    """The file is larger than ASK_MB, and nobody has agreed to read it."""

    title = N_("The log is large")


def database_path(database: DatabaseName) -> str:
    return f"/etc/ovn/ovn{database}_db.db"


def fetch_log(
    cluster: Cluster, database: DatabaseName, *, limit: float = 0, cancel: Cancel | None = None
) -> tuple[str, bytes]:
    """Return the name of a member's pod, and the file of its database, compressed.

    Of the file that was read before only what is new is read. Above ASK_MB ``cluster.confirm_large_read`` is asked;
    above a
    ``limit`` in MB nothing is read. Raises ClusterError kinds and LargeLog.
    """
    pod = member_with_longest_log(cluster, database)
    before = cluster.cache.peek(("history", database))
    size = int(require_success(cluster.run(pod, ("stat", "-c", "%s", database_path(database)))).stdout)
    kept = gzip.decompress(before.value.packed) if before and before.value.pod == pod.name else b""
    # else the whole is less to send
    if before and len(kept) > OVERLAP and len(kept) <= size < len(kept) * 1.2:
        new = _appended(cluster, pod, database, kept, cancel)
        if new is not None:
            return pod.name, before.value.packed + gzip.compress(new, 1)
    if size > (limit or ASK_MB) * 1e6 and (limit or not cluster.confirm_large_read(size, pod.name)):
        raise LargeLog(
            tr(
                "The log of {schema} on {pod} has {size:.0f} MB.",
                schema=SCHEMA[database],
                pod=pod.name,
                size=size / 1e6,
            ),
            tr("To read it, add --large on the command line, or confirm the question."),
        )
    packed = bytearray()
    argv = ("nice", "gzip", "-c", database_path(database))
    run = cluster.run(pod, argv, timeout=BACKUP_SECONDS, cancel=cancel, on_stdout=packed.extend)
    if run.exit_code != 2 or not packed:  # a warning: the file grew meanwhile
        require_success(run)
    return pod.name, bytes(packed)


def _appended(
    cluster: Cluster, pod: PodRef, database: DatabaseName, kept: bytes, cancel: Cancel | None = None
) -> bytes | None:
    """Return what a member's file has behind ``kept``; None when it was compacted or may not be read in part."""
    overlap = kept[-OVERLAP:]
    new = bytearray()
    tail = ("tail", "-c", f"+{len(kept) - len(overlap) + 1}", database_path(database))
    with suppress(ForbiddenError):  # by an older admission policy
        require_success(cluster.run(pod, tail, cancel=cancel, on_stdout=new.extend))
    return bytes(new[len(overlap) :]) if new.startswith(overlap) else None


def member_with_longest_log(cluster: Cluster, database: DatabaseName) -> PodRef:
    """Return the member whose log reaches back farthest, a follower if it will do.

    By the numbers in the log, not by clocks: all members of a cluster give an entry the same one.
    """
    members = [m for m in probe_members(cluster, database) if m.is_healthy]
    clusters = Counter(member.status.cluster_id for member in members)
    own = [
        member for member in members if member.status.cluster_id == max(clusters, key=clusters.__getitem__)
    ]
    if not own:
        raise NoHistory(
            tr("No member of {schema} responds, so its log cannot be read.", schema=SCHEMA[database]),
            tr("See ko-tui status."),
        )
    current = max(member.status.log_next for member in own) - BEHIND
    best = min(own, key=lambda m: (m.status.log_next < current, m.status.log_first, m.status.is_leader))
    return next(tool_container(pod) for pod in cluster.app_pods(CENTRAL) if pod.name == best.pod)
