"""x"""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import Struct

from ko_tui.backend.cluster.connection import Connection
from ko_tui.backend.cluster.pods import (
    SCHEMA,
    Database,
)
from ko_tui.backend.operations.members import RaftMember, control_socket, probe_members
from ko_tui.errors import ClusterError, UsageError
from ko_tui.i18n import N_, tr
from ko_tui.ovn.output.cluster_status import quorum


class UnsafeKickError(ClusterError):
    """Removing that member would do harm."""

    title = N_("That member is not removed")

    exit_code = 2


class KickPlan(Struct, frozen=True):
    """What removing a member means: ``effect`` is said to the person before."""

    database: Database
    server_id: str
    nick: str
    address: str
    effect: str


def plan_kick(cluster: Connection, database: Database, server: str) -> KickPlan:
    """Check that removing ``server`` (an ID or its first digits) is safe. Raises KickRefused or UsageError.

    Refused: a server that nobody knows, the leader, and any removal after which the servers that are alive now
    would be fewer than a majority.
    """
    members = probe_members(cluster, database)
    schema = SCHEMA[database]
    leaders = [m for m in members if m.status.is_leader and m.status.leader == "self"]
    if any(m.status.kind == "standalone" for m in members):
        raise UsageError(
            tr("{schema} is a standalone database here.", schema=schema),
            tr("There are no members to remove."),
        )
    if len(leaders) != 1:
        raise UnsafeKickError(
            tr("{count} members of {schema} report themselves as leader.", count=len(leaders), schema=schema),
            tr("Members can only be removed through a single leader. ko-tui status shows the role of each."),
        )
    leader = leaders[0].status
    prefix = server.lower().strip()
    ids = {m.status.nick: m.status.server_id for m in members if m.status.server_id}
    # A nickname is the first four digits of an ID; a longer one must be that of the server.
    hit = next(
        (s for s in leader.servers if s.nick == prefix[:4] and ids.get(s.nick, prefix).startswith(prefix)),
        None,
    )
    if hit is None:
        listed = ", ".join(tr("{nick} at {address}", nick=s.nick, address=s.address) for s in leader.servers)
        raise UsageError(
            tr("{schema} has no server {server!r}.", schema=schema, server=server),
            tr("Its servers: {listed}.", listed=listed),
        )
    if hit.is_self:
        raise UnsafeKickError(
            tr("{nick} is the leader of {schema}.", nick=hit.nick, schema=schema),
            tr("Let another member lead first: stop this one, and see who is elected."),
        )
    alive = {leader.nick} | {s.nick for s in leader.peers if leader.connected(s.nick)}
    left = len(leader.servers) - 1
    alive_left = len(alive - {hit.nick})
    if alive_left < quorum(left):
        raise UnsafeKickError(
            tr(
                "Without {nick} the cluster has {left} servers and needs {needed}, but only {alive_left} "
                "respond.",
                nick=hit.nick,
                left=left,
                needed=quorum(left),
                alive_left=alive_left,
            ),
            tr("Bring another member back first."),
        )
    state = "responds" if hit.nick in alive else tr("does not respond")
    effect = tr(
        "Remove server {nick} ({address}, which {state}) from {schema}. {left} servers remain, "
        "{alive_left} of them alive; {needed} are needed. A server that was removed cannot come "
        "back under its old identity: its database file must be removed first.",
        nick=hit.nick,
        address=hit.address,
        state=state,
        schema=schema,
        left=left,
        alive_left=alive_left,
        needed=quorum(left),
    )
    return KickPlan(database, ids.get(hit.nick, hit.nick), hit.nick, hit.address, effect)


def kick(cluster: Connection, plan: KickPlan) -> list[RaftMember]:
    """Remove the member through the leader, and give what all members say afterwards. Needs allow-write.

    A person may have thought about it for minutes: the check is made once more. Raises KickRefused.
    """
    plan_kick(cluster, plan.database, plan.server_id)
    cluster.answers.forget(("leader", plan.database))
    leader = cluster.leader(plan.database)
    daemon = ("ovn-appctl", "-T", "20", "-t", control_socket(plan.database))
    argv = (*daemon, "cluster/kick", SCHEMA[plan.database], plan.nick)
    run = cluster.run(leader.pod, argv, timeout=30, writes=True)
    if run.exit_code != 0:
        raise UnsafeKickError(
            (run.stderr or run.stdout).strip() or tr("The leader refused."),
            tr("By hand: {run}", run=run.kubectl()),
        )
    return probe_members(cluster, plan.database)


def describe_kick(plan: KickPlan, members: Sequence[RaftMember]) -> str:
    """Return the result of a kick in words; raft commits a removal only after a moment."""
    listing = [m.pod for m in members if m.well and any(s.nick == plan.nick for s in m.status.servers)]
    if listing:
        still = tr("still lists it") if len(listing) == 1 else tr("still list it")
        return tr(
            "The removal of server {nick} has begun; {listing} {still}.",
            nick=plan.nick,
            listing=", ".join(listing),
            still=still,
        )
    left = {s.nick for m in members if m.well for s in m.status.servers}
    servers = "1 server" if len(left) == 1 else tr("{count} servers", count=len(left))
    return tr(
        "Server {nick} is removed; {schema} has {servers} now.",
        nick=plan.nick,
        schema=SCHEMA[plan.database],
        servers=servers,
    )
