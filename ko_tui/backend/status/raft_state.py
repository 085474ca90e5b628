"""Derive the state of a Raft cluster from its members' reports, some of which may be missing."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence

from msgspec import Struct

from ko_tui.backend.cluster.databases import DatabaseName
from ko_tui.backend.operations.members import RaftMember
from ko_tui.i18n import N_
from ko_tui.ovn.output.cluster_status import RaftServer, RaftStatus, quorum

# Values of "Status:" in the output of cluster/status.
MEMBER = "cluster member"
FAILED = N_("failed")
DISCONNECTED = N_("disconnected from the cluster (election timeout)")


class LostServer(Struct, frozen=True):
    """A server that the leader of ``database`` lists, and that no responding pod runs."""

    database: DatabaseName
    server: RaftServer
    is_only: bool  # no other server of this database is lost
    silent_members: tuple[RaftMember, ...]  # one of these pods may be the server's
    responding: int
    size: int


def clustered(members: Iterable[RaftMember]) -> list[RaftMember]:
    """Return the members that responded as part of a cluster."""
    return [member for member in members if member.status.kind == "clustered"]


def joined(members: Iterable[RaftMember]) -> list[RaftMember]:
    """Return the members that responded as part of a cluster, without those that are still joining it."""
    return [member for member in clustered(members) if not member.status.is_joining]


def responds(member: RaftMember) -> bool:
    """Return whether a member's server responded with a database, clustered or standalone."""
    return member.status.kind in ("clustered", "standalone")


def leads(member: RaftMember) -> bool:
    """Return whether a member is the leader and is in contact with its cluster."""
    return member.status.is_leader and member.status.status not in (FAILED, DISCONNECTED)


def accepts_writes(members: Sequence[RaftMember]) -> bool:
    """Return whether a database has a leader or is standalone; True if that is unknown."""
    return not members or is_unknown(members) or _shows_leader(members)


def is_unknown(members: Sequence[RaftMember]) -> bool:
    """Return whether no leader is known, but the members that were not reached could form a quorum."""
    unreached = sum(bool(member.unreached) for member in members)
    return unreached >= quorum(len(members)) and not _shows_leader(members)


def _shows_leader(members: Sequence[RaftMember]) -> bool:
    if any(leads(member) or member.status.kind == "standalone" for member in members):
        return True
    return any(member.unreached for member in members) and _follows_silent_leader(members)


def _follows_silent_leader(members: Sequence[RaftMember]) -> bool:
    """Return whether a member follows a leader that is not among those that responded."""
    responding = {member.status.nick for member in clustered(members)}
    statuses = (member.status for member in members)
    return any(
        status.role == "follower" and status.status == MEMBER and status.leader_nick not in ("", *responding)
        for status in statuses
    )


def is_down(members: Sequence[RaftMember]) -> bool:
    """Return whether no server of a database responds, and those that were not reached are too few for a quorum."""
    return bool(members) and not any(map(responds, members)) and not is_unknown(members)


def may_be_restored(members: Sequence[RaftMember]) -> bool:
    """Return whether too few members are left for a quorum, and the servers of all others are known to have ended.

    Only then may a finding advise ``nb restore``, which replaces both databases.
    """
    silent = [member for member in members if not responds(member)]
    return len(members) - len(silent) < quorum(len(members)) and all(member.ended for member in silent)


def lost_servers(databases: Mapping[DatabaseName, Sequence[RaftMember]]) -> Iterator[LostServer]:
    """Yield the lost servers of each database that has a leader."""
    for database, members in databases.items():
        responding = clustered(members)
        leader = next((member.status for member in responding if member.status.is_leader), None)
        if leader is None:
            continue
        silent = tuple(member for member in members if member.status.kind != "clustered")
        servers = _unmatched_peers(leader, members)
        for server in servers:
            yield LostServer(
                database, server, len(servers) == 1, silent, len(responding), len(leader.servers)
            )


def _unmatched_peers(leader: RaftStatus, members: Sequence[RaftMember]) -> list[RaftServer]:
    responding = {member.status.nick for member in clustered(members)}
    peers = [server for server in leader.peers if server.nick not in responding]
    if any(member.unreached for member in members):
        # A pod that no command reaches may be healthy, so the leader's view decides.
        return [server for server in peers if not _is_in_contact(leader, server)]
    return peers


def _is_in_contact(leader: RaftStatus, server: RaftServer) -> bool:
    """Return whether the leader has had a message from a server within its election timeout."""
    silence_ms = server.last_message_ms or 0
    return leader.connected(server.nick) and silence_ms <= max(leader.election_timer_ms, 1000)
