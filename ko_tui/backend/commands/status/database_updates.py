"""Keep the copies of both databases current for a status that is repeated, so that their rows cost no command."""

from __future__ import annotations

from collections.abc import Hashable
from contextlib import suppress

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.guard.modes import STRICT
from ko_tui.backend.access.replicas.databases import DatabaseName
from ko_tui.backend.access.replicas.leader import DatabaseLeader
from ko_tui.backend.access.replicas.replica import Replica
from ko_tui.backend.model.state.port_bindings import BINDINGS_KEY
from ko_tui.errors import KoError

CURRENT_AGE = 5.0  # seconds; less than the time between two refreshes
_SEEN_KEY = "databases of the last status"


def update_databases(cluster: Cluster) -> str:
    """Update both copies, and expire what was derived from older ones. Return why a copy may be stale, or "".

    In strict mode an update would be a download, so rows are queried as for a single status.
    """
    if cluster.options.mode == STRICT:
        return ""
    seen = cluster.cache.peek(_SEEN_KEY)
    updating_north = cluster.pool.submit(_update, cluster, "nb")
    south = _update(cluster, "sb")
    north = updating_north.result()
    if _has_changed(seen.value if seen else None, south, "Port_Binding"):
        cluster.cache.forget(BINDINGS_KEY)
    cluster.cache.put(_SEEN_KEY, south)
    return next((replica.doubt for replica in (south, north) if replica and replica.doubt), "")


def _update(cluster: Cluster, name: DatabaseName) -> Replica | None:
    with suppress(KoError):  # the parts of the status that need this database report it
        return cluster.replica(name, max_age=CURRENT_AGE).value
    cluster.cache.forget(("replica", name), ("leader", name))
    return None


def _has_changed(old: Replica | None, new: Replica | None, table: str) -> bool:
    return old is None or new is None or old.database.table(table) is not new.database.table(table)


def raft_version(cluster: Cluster, name: DatabaseName) -> Hashable:
    """Return a value that changes with the leader of a database, and when that loses a follower. No command runs."""
    cached = cluster.cache.peek(("leader", name))
    if cached is None:
        return None
    leader: DatabaseLeader = cached.value
    status = leader.status
    heard = (peer.nick for peer in status.peers if (peer.last_message_ms or 0) <= status.election_timer_ms)
    return leader.pod, leader.certain, status.term, frozenset(heard)
