"""Fetch the database file of an ovn-central member.

The file holds the member's last compaction and every transaction since. Each member compacts at its own times.
"""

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
"""A larger file is read only after a confirmation."""
_OVERLAP_BYTES = 4096  # that are read again, to check that the file was not compacted
_MAX_GROWTH = 1.2  # beyond this factor, the whole file in compressed form is smaller than its new part
_MAX_LAG = (
    100  # log entries by which a member may seem behind, since the members are not read at the same moment
)
_GZIP_WARNING = 2  # exit status when the file grew while it was compressed


class NoHistory(ClusterError):
    """The log of a database cannot be read, or does not reach back far enough."""

    title = N_("The history is not available")


class LargeLog(UsageError):
    """The file is too large to be read without a confirmation."""

    title = N_("The log is large")


def database_path(database: DatabaseName) -> str:
    """Return the path of a database's file in an ovn-central pod."""
    return f"/etc/ovn/ovn{database}_db.db"


def log_cache_key(database: DatabaseName) -> tuple[str, str]:
    """Return the key of a database's log in the cluster's cache."""
    return "history", database


def fetch_log(
    cluster: Cluster, database: DatabaseName, *, limit: float = 0, cancel: Cancel | None = None
) -> tuple[str, bytes]:
    """Return the name of a member's pod, and its database file compressed with gzip.

    If the file was fetched before, only its new part is read. A file above ``limit`` MB is not read; without a limit,
    one above ASK_MB needs the user's confirmation. Raises ClusterError and LargeLog.
    """
    pod = member_with_longest_log(cluster, database)
    size = int(
        require_success(cluster.run(pod, ("stat", "-c", "%s", database_path(database)), cancel=cancel)).stdout
    )
    if (updated := _update_cached_file(cluster, pod, database, size, cancel)) is not None:
        return pod.name, updated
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
    compressed = bytearray()
    argv = ("nice", "gzip", "-c", database_path(database))
    run = cluster.run(pod, argv, timeout=BACKUP_SECONDS, cancel=cancel, on_stdout=compressed.extend)
    if run.exit_code != _GZIP_WARNING or not compressed:
        require_success(run)
    return pod.name, bytes(compressed)


def read_appended(
    cluster: Cluster, pod: PodRef, database: DatabaseName, earlier: bytes, cancel: Cancel | None = None
) -> bytes | None:
    """Return what was appended to a member's file since it had the content ``earlier``.

    Returns None if the file was compacted since, or if it may not be read in part.
    """
    overlap = earlier[-_OVERLAP_BYTES:]
    tail = bytearray()
    argv = ("tail", "-c", f"+{len(earlier) - len(overlap) + 1}", database_path(database))
    with suppress(ForbiddenError):  # the admission policy of an older ko-tui does not allow tail
        require_success(cluster.run(pod, argv, cancel=cancel, on_stdout=tail.extend))
    return bytes(tail[len(overlap) :]) if tail.startswith(overlap) else None


def member_with_longest_log(cluster: Cluster, database: DatabaseName) -> PodRef:
    """Return the up-to-date member whose log reaches back farthest, preferring a follower. Raises NoHistory.

    Members are compared by their log indexes, which unlike clocks are the same across a Raft cluster.
    """
    statuses = {member.pod: member.status for member in probe_members(cluster, database) if member.is_healthy}
    if not statuses:
        raise NoHistory(
            tr("No member of {schema} responds, so its log cannot be read.", schema=SCHEMA[database]),
            tr("See ko-tui status."),
        )
    [(cluster_id, _)] = Counter(status.cluster_id for status in statuses.values()).most_common(1)
    statuses = {pod: status for pod, status in statuses.items() if status.cluster_id == cluster_id}
    current = max(status.log_next for status in statuses.values()) - _MAX_LAG

    def rank(pod: str) -> tuple[bool, int, bool]:
        status = statuses[pod]
        return status.log_next < current, status.log_first, status.is_leader

    return central_pods(cluster)[min(statuses, key=rank)]


def central_pods(cluster: Cluster) -> dict[str, PodRef]:
    """Return the ovn-central pods by name."""
    return {pod.name: tool_container(pod) for pod in cluster.app_pods(CENTRAL)}


def _update_cached_file(
    cluster: Cluster, pod: PodRef, database: DatabaseName, size: int, cancel: Cancel | None
) -> bytes | None:
    """Return the cached file with its new part added; None if the whole file of ``size`` bytes must be read."""
    cached = cluster.cache.peek(log_cache_key(database))
    if cached is None or cached.value.pod != pod.name:
        return None
    compressed: bytes = cached.value.packed
    earlier = gzip.decompress(compressed)
    if not _OVERLAP_BYTES < len(earlier) <= size < len(earlier) * _MAX_GROWTH:
        return None
    appended = read_appended(cluster, pod, database, earlier, cancel)
    return None if appended is None else compressed + gzip.compress(appended, 1)
