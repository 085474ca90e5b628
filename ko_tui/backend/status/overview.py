"""What the Status screen shows: the health of the control plane, the last trace to DNS, and recent changes."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import Struct

from ko_tui.backend.cluster.cache import Cached
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.database_size import SMALL_MB
from ko_tui.backend.database_log.changes import changes_since
from ko_tui.backend.database_log.times import cluster_time
from ko_tui.backend.source import Cancel
from ko_tui.backend.status.collect import collect_health
from ko_tui.backend.status.dns_check import DnsCheck, last_dns_check
from ko_tui.backend.status.model import Health
from ko_tui.ovn.explain.changes import ObjectChange

_CHANGES_KEY = "recent changes"

Period = tuple[float, float]
"""A start and an end, as Unix times."""


class Overview(Struct, frozen=True):
    """A cluster at ``time``, by its own clock. An earlier time has no ``health``; ``dns`` is None until traced."""

    time: float
    health: Health | None
    dns: Cached[DnsCheck] | None = None


class RecentChanges(Struct, frozen=True):
    """The changes in the northbound log, newest first, and the periods that the log covers."""

    listed: Sequence[ObjectChange] = ()
    covered: Sequence[Period] = ()


def read_overview(cluster: Cluster, cancel: Cancel | None = None) -> Overview:
    """Return the state of a cluster, reading only what ``status`` reads. Raises KoError if it is unreachable."""
    health = None if cluster.is_past else collect_health(cluster, cancel=cancel)
    return Overview(cluster_time(cluster), health, last_dns_check(cluster))


def read_changes(cluster: Cluster, cancel: Cancel | None = None) -> RecentChanges:
    """Return the changes up to the time of the cluster. Raises KoError, also if the log is too large."""
    replica = cluster.cache.peek(("replica", "nb")) if cluster.live else None
    last = cluster.cache.peek(_CHANGES_KEY)
    end = cluster_time(cluster)
    if replica and last and last.value[0] is replica.value.database:  # the status has seen no write since
        _, changes, log = last.value
        end -= replica.age
    else:
        changes, log = changes_since(cluster, limit=SMALL_MB, cancel=cancel)
        cluster.cache.put(_CHANGES_KEY, (replica.value.database if replica else None, changes, log))
        end = cluster_time(cluster)
        if cluster.live and (cached := cluster.cache.peek(("history", "nb"))) is not None:
            end -= cached.age  # later changes have not been read
    # The log covers the time from its start to its end, except for its gaps.
    edges = [log.history.since, *(edge for gap in log.history.gaps for edge in gap), end]
    covered = list(zip(edges[::2], edges[1::2], strict=True))
    listed = [change for change in changes.listed if change.time <= end or not cluster.is_past]
    return RecentChanges(listed, covered)
