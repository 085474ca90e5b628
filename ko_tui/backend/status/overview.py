"""What the Status screen shows: the health of the control plane, what is already known of DNS, and recent changes."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import Struct

from ko_tui.backend.cluster.cache import Answer
from ko_tui.backend.cluster.connection import Connection
from ko_tui.backend.cluster.southbound import AHEAD_MB
from ko_tui.backend.history.database_log import changes_since, present
from ko_tui.backend.source import Cancel
from ko_tui.backend.status.collect import collect
from ko_tui.backend.status.dns_check import DnsCheck, last_dns_check
from ko_tui.backend.status.model import Health
from ko_tui.ovn.explain.changes import ObjectChange

Period = tuple[float, float]
"""From when to when, in time.time() seconds."""


class Overview(Struct, frozen=True):
    """A cluster at ``time``, by its own clock. An earlier time has no ``health``; ``dns`` is None unless traced."""

    time: float
    health: Health | None
    dns: Answer[DnsCheck] | None = None


class RecentChanges(Struct, frozen=True):
    """The changes in the northbound log, newest first, and the periods that the log covers."""

    listed: Sequence[ObjectChange] = ()
    covered: Sequence[Period] = ()


def read_overview(cluster: Connection, cancel: Cancel | None = None) -> Overview:
    """Return the state of a cluster, by the reads of ``status`` alone. Raises when the cluster is unreachable."""
    health = None if cluster.is_past else collect(cluster, cancel=cancel)
    return Overview(present(cluster), health, last_dns_check(cluster))


def read_changes(cluster: Connection, cancel: Cancel | None = None) -> RecentChanges:
    """Return the changes up to the time of the cluster. Raises KoError kinds, also for a large log."""
    changes, past = changes_since(cluster, limit=AHEAD_MB, cancel=cancel)
    end = present(cluster)
    if cluster.live and (log := cluster.answers.peek(("history", "nb"))) is not None:
        end -= log.age
    edges = [past.history.since, *(edge for gap in past.history.gaps for edge in gap), end]
    covered = list(zip(edges[::2], edges[1::2], strict=True))
    listed = [change for change in changes.listed if change.time <= end or not cluster.is_past]
    return RecentChanges(listed, covered)
