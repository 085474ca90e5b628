"""Derive the state of a Raft cluster from its members' reports, some of which may be missing."""

from collections.abc import Iterable, Mapping, Sequence

from ko_tui.backend.access.replicas.databases import SCHEMA, DatabaseName
from ko_tui.backend.model.facts.members import RaftMember
from ko_tui.ovn.output.cluster_status import RaftServer, RaftStatus, quorum
from ko_tui.texts.i18n import N_

# Values of "Status:" in the output of cluster/status.
MEMBER = "cluster member"
FAILED = N_("failed")
DISCONNECTED = N_("disconnected from the cluster (election timeout)")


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


def are_all_down(databases: Mapping[DatabaseName, Sequence[RaftMember]]) -> bool:
    """Return whether no server of any database responds. Other faults of ovn-central then follow from that."""
    return bool(databases) and all(map(is_down, databases.values()))


def are_unknown(databases: Mapping[DatabaseName, Sequence[RaftMember]]) -> bool:
    """Return whether the state of either database is unknown."""
    return len(databases) < len(SCHEMA) or any(
        not members or is_unknown(members) for members in databases.values()
    )


def reported_leader(members: Iterable[RaftMember]) -> RaftMember | None:
    """Return the first member that reports itself as leader, even if it has lost contact."""
    return next((member for member in clustered(members) if member.status.is_leader), None)


def silent_members(members: Iterable[RaftMember]) -> list[RaftMember]:
    """Return the members that did not respond as part of a cluster."""
    return [member for member in members if member.status.kind != "clustered"]


def lost_servers(leader: RaftStatus, members: Sequence[RaftMember]) -> list[RaftServer]:
    """Return the servers that the leader lists, and that no responding pod runs."""
    responding = {member.status.nick for member in clustered(members)}
    peers = [server for server in leader.peers if server.nick not in responding]
    if any(member.unreached for member in members):
        # A pod that no command reaches may be healthy, so the leader's view decides.
        return [server for server in peers if not _is_in_contact(leader, server)]
    return peers


def _is_in_contact(leader: RaftStatus, server: RaftServer) -> bool:
    """Return whether the leader has had a message from a server within its election timeout."""
    if server.last_message_ms is None:  # the list of connections can show a peer as 0000, so it comes second
        return leader.connected(server.nick)
    return server.last_message_ms <= max(leader.election_timer_ms, 1000)
