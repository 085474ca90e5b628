"""Keep the copies of both databases current for a status that is repeated, so that their rows cost no command."""

from collections.abc import Hashable

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.guard.modes import STRICT
from ko_tui.backend.access.replicas.databases import DatabaseName
from ko_tui.backend.model.facts.port_bindings import forget_bindings, port_bindings
from ko_tui.backend.model.unread import read_or


def update_databases(cluster: Cluster) -> str:
    """Update both copies, and the ports that were derived from them. Return why a copy may be stale, or "".

    In strict mode an update would be a download, so rows are queried as for a single status.
    """
    if cluster.options.mode == STRICT:
        return ""
    updating_north = cluster.pool.submit(cluster.follow_replica, "nb")
    south = cluster.follow_replica("sb")
    north = updating_north.result()
    if south is None or south.delay or read_or(None, port_bindings, cluster, contents=south.database) is None:
        forget_bindings(cluster)
    return next((replica.doubt for replica in (south, north) if replica and replica.doubt), "")


def raft_version(cluster: Cluster, name: DatabaseName) -> Hashable:
    """Return a value that changes with the leader of a database, and when that loses a follower. No command runs."""
    leader = cluster.known_leader(name)
    if leader is None:
        return None
    status = leader.status
    heard = (peer.nick for peer in status.peers if (peer.last_message_ms or 0) <= status.election_timer_ms)
    return leader.pod, leader.certain, status.term, frozenset(heard)
