"""Get the database file of an ovn-central member: that of the live copy, or the one in a snapshot.

The file holds the member's last compaction and every transaction since. Each member compacts at its own times.
"""

from collections import Counter
from contextlib import suppress
from math import inf
from typing import NamedTuple

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.pods import CENTRAL, tool_container
from ko_tui.backend.access.cluster.tool_errors import require_success
from ko_tui.backend.access.replicas.databases import SCHEMA, DatabaseName, database_path
from ko_tui.backend.access.replicas.followers import find_reader
from ko_tui.backend.access.source import Cancel, NotInSnapshotError, PodRef
from ko_tui.backend.model.facts.members import probe_members
from ko_tui.errors import ClusterError, UsageError
from ko_tui.texts.i18n import N_, tr

ASK_MB = 100
"""A larger file is downloaded only after a confirmation."""
_MAX_LAG = (
    100  # log entries by which a member may seem behind, since the members are not read at the same moment
)


class NoHistory(ClusterError):
    """The log of a database cannot be read, or does not reach back far enough."""

    title = N_("The history is not available")


class LargeLog(UsageError):
    """The file is too large to be read without a confirmation."""

    title = N_("The log is large")


class LogFile(NamedTuple):
    """The file in a ``pod``, of ``size`` bytes, compressed with gzip.

    ``is_current`` is whether it has all that the leader had committed; None for a saved file.
    """

    pod: PodRef
    size: int
    packed: bytes
    is_current: bool | None = None


def log_cache_key(database: DatabaseName) -> tuple[str, str]:
    """Return the key of a database's log in the cluster's cache."""
    return "history", database


def size_argv(database: DatabaseName) -> tuple[str, ...]:
    """Return the command that prints the size of a database's file."""
    return "stat", "-c", "%s", database_path(database)


def content_argv(database: DatabaseName) -> tuple[str, ...]:
    """Return the command under which a snapshot has a database's file."""
    return "nice", "gzip", "-c", database_path(database)


def fetch_log(
    cluster: Cluster, database: DatabaseName, *, limit: float = 0, cancel: Cancel | None = None
) -> LogFile:
    """Return a member's file. Raises NoHistory, LargeLog and other kinds of ClusterError.

    A file above ``limit`` MB is not read; without a limit, the download of one above ASK_MB needs the user's
    confirmation. Of a file that is in memory or in the disk cache, only the new part is downloaded.
    """
    if not cluster.live:
        return _saved_file(cluster, database, limit)
    replicator = cluster.replicators[database]
    if limit and (known := replicator.replica) is not None and known.file is not None:
        _check_size(cluster, database, known.file.pod, known.size, limit)
    elif limit != inf and (limit or not cluster.has_database(database)):
        pod = replicator.preferred[0] if replicator.preferred else find_reader(cluster, database)
        _check_size(cluster, database, pod, _size(cluster, database, pod, cancel), limit)
    replica = cluster.replica(database, cancel=cancel).value
    if replica.file is not None and replicator.preferred and replica.file.pod not in replicator.preferred:
        replica = cluster.replica(database, cancel=cancel, max_age=0.0).value
    if replica.file is None:
        raise NoHistory(
            tr("The file of {schema} cannot be read in the ovn-central pods.", schema=SCHEMA[database]),
            tr("The history needs gzip and tail there, which strict mode does not allow."),
        )
    return LogFile(replica.file.pod, replica.file.size, replica.file.packed, not replica.doubt)


def _saved_file(cluster: Cluster, database: DatabaseName, limit: float) -> LogFile:
    with suppress(NotInSnapshotError):
        for pod in central_pods(cluster).values():
            with suppress(NotInSnapshotError):
                size = _size(cluster, database, pod, None)
                _check_size(cluster, database, pod, size, limit)
                packed = bytearray()
                cluster.run(pod, content_argv(database), on_stdout=packed.extend)
                return LogFile(pod, size, bytes(packed))
    raise NoHistory(
        tr("{name} has no history.", name=cluster.info.label),
        tr("ko-tui snapshot save FILE includes it in new snapshots."),
    )


def _size(cluster: Cluster, database: DatabaseName, pod: PodRef, cancel: Cancel | None) -> int:
    size = require_success(cluster.run(pod, size_argv(database), cancel=cancel)).stdout.strip()
    if not size.isdecimal():
        raise NoHistory(tr("stat did not print the size of {file}.", file=database_path(database)))
    return int(size)


def _check_size(cluster: Cluster, database: DatabaseName, pod: PodRef, size: int, limit: float) -> None:
    if size > (limit or ASK_MB) * 1e6 and (limit or not cluster.confirm_large_read(size, pod.name)):
        raise LargeLog(
            tr(
                "The log of {schema} on {pod} is {size:.0f} MB.",
                schema=SCHEMA[database],
                pod=pod.name,
                size=size / 1e6,
            ),
            tr("To read it, add --large on the command line, or confirm the prompt."),
        )


def prefer_longest_log(cluster: Cluster, database: DatabaseName) -> None:
    """Make the copy of a live database come from a member whose log reaches back farthest. Raises NoHistory."""
    replicator = cluster.replicators[database]
    replicator.preferred = members_with_longest_log(cluster, database)
    file = replicator.replica and replicator.replica.file
    if file and file.pod not in replicator.preferred:
        cluster.cache.forget(log_cache_key(database))


def members_with_longest_log(cluster: Cluster, database: DatabaseName) -> list[PodRef]:
    """Return the up-to-date members whose logs reach back farthest, followers first. Raises NoHistory.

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
    statuses = {pod: status for pod, status in statuses.items() if status.log_next >= current}
    first = min(status.log_first for status in statuses.values())
    longest = [pod for pod, status in statuses.items() if status.log_first == first]
    pods = central_pods(cluster)
    return [pods[pod] for pod in sorted(longest, key=lambda pod: statuses[pod].is_leader)]


def central_pods(cluster: Cluster) -> dict[str, PodRef]:
    """Return the ovn-central pods by name."""
    return {pod.name: tool_container(pod) for pod in cluster.app_pods(CENTRAL)}
