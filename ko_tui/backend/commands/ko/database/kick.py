"""Remove a member from a Raft cluster, if that is safe (``kubectl ko nb|sb kick``)."""

from collections.abc import Mapping, Sequence

from msgspec import Struct

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.sent_writes import result_of_error, result_of_exit
from ko_tui.backend.access.replicas.databases import SCHEMA, DatabaseName
from ko_tui.backend.model.facts.members import RaftMember, control_socket, probe_members
from ko_tui.backend.model.finding import OnText
from ko_tui.errors import ClusterError, UsageError
from ko_tui.ovn.output.cluster_status import RaftServer, RaftStatus, quorum
from ko_tui.texts.i18n import N_, plural, tr


class UnsafeKickError(ClusterError):
    """Removing the member would do harm."""

    title = N_("The member was not removed")
    exit_code = 2


class KickPlan(Struct, frozen=True):
    """The server to remove. ``nick`` is the first four digits of its ID; ``effect`` is the text to confirm."""

    database: DatabaseName
    server_id: str
    nick: str
    effect: str


def plan_kick(cluster: Cluster, database: DatabaseName, server: str) -> KickPlan:
    """Return the plan to remove ``server``, which is an ID or its first digits.

    Raises UsageError for an unknown server. Raises UnsafeKickError for the leader, and if the remaining servers that
    respond would not form a quorum.
    """
    members = probe_members(cluster, database)
    schema = SCHEMA[database]
    leader = _single_leader(members, schema)
    full_ids = {member.status.nick: member.status.server_id for member in members if member.status.server_id}
    target = _find_server(leader, full_ids, server, schema)
    if target.is_self:
        raise UnsafeKickError(
            tr("{nick} is the leader of {schema}.", nick=target.nick, schema=schema),
            tr("Stop this member first, so that another is elected leader."),
        )
    effect = _check_quorum(leader, target, schema)
    return KickPlan(database, full_ids.get(target.nick, target.nick), target.nick, effect)


def _single_leader(members: Sequence[RaftMember], schema: str) -> RaftStatus:
    if any(member.status.kind == "standalone" for member in members):
        raise UsageError(
            tr("{schema} is a standalone database here.", schema=schema),
            tr("There are no members to remove."),
        )
    leaders = [
        member.status for member in members if member.status.is_leader and member.status.leader == "self"
    ]
    if len(leaders) != 1:
        raise UnsafeKickError(
            tr("{count} members of {schema} report themselves as leader.", count=len(leaders), schema=schema),
            tr("Members can only be removed through a single leader. ko-tui status shows the role of each."),
        )
    return leaders[0]


def _find_server(leader: RaftStatus, full_ids: Mapping[str, str], given: str, schema: str) -> RaftServer:
    """Return the server whose ID begins with ``given``. Beyond four digits, only a known full ID is compared."""
    prefix = given.lower().strip()
    for server in leader.servers:
        if server.nick == prefix[:4] and full_ids.get(server.nick, prefix).startswith(prefix):
            return server
    listed = [
        tr("{nick} at {address}", nick=server.nick, address=server.address) for server in leader.servers
    ]
    raise UsageError(
        tr("{schema} has no server {server!r}.", schema=schema, server=given),
        tr("Its servers: {listed}.", listed=", ".join(listed)),
    )


def _check_quorum(leader: RaftStatus, target: RaftServer, schema: str) -> str:
    """Return the effect of removing ``target``. Raises UnsafeKickError if the quorum would be lost."""
    alive = {leader.nick} | {peer.nick for peer in leader.peers if leader.connected(peer.nick)}
    left = len(leader.servers) - 1
    counts = {"left": left, "alive_left": len(alive - {target.nick}), "needed": quorum(left)}
    if counts["alive_left"] < counts["needed"]:
        raise UnsafeKickError(
            tr(
                "Without {nick} the cluster has {left} servers and needs {needed}, but only {alive_left} respond.",
                nick=target.nick,
                **counts,
            ),
            tr("Bring another member back first."),
        )
    return tr(
        "Remove server {nick} ({address}, which {state}) from {schema}. {left} servers remain, {alive_left}"
        " of them alive; {needed} are needed. A server that was removed cannot rejoin under its old "
        "identity: its database file must be removed first.",
        nick=target.nick,
        address=target.address,
        state=tr("responds") if target.nick in alive else tr("does not respond"),
        schema=schema,
        **counts,
    )


def kick(cluster: Cluster, plan: KickPlan, on_text: OnText) -> list[RaftMember]:
    """Remove a member through the leader, and return the state of all members afterwards. Needs --allow-write.

    The confirmation may have taken minutes, so the plan is checked again. Raises UnsafeKickError.
    ``on_text`` gets a message if the result of the removal is unknown.
    """
    plan_kick(cluster, plan.database, plan.server_id)
    cluster.forget_leader(plan.database)
    leader = cluster.leader(plan.database)
    appctl = ("ovn-appctl", "-T", "20", "-t", control_socket(plan.database))
    doubt = tr(
        "Server {nick} may have been removed. Check with: ko-tui {database} status",
        nick=plan.nick,
        database=plan.database,
    )
    try:
        run = cluster.run(
            leader.pod, (*appctl, "cluster/kick", SCHEMA[plan.database], plan.nick), timeout=30, writes=True
        )
    except BaseException as error:
        if result_of_error(error) == "unknown":
            on_text(doubt)
        raise
    if result_of_exit(run.exit_code) == "unknown":
        raise ClusterError(tr("The leader did not confirm the removal in time."), doubt)
    if run.exit_code != 0:
        raise UnsafeKickError(
            (run.stderr or run.stdout).strip() or tr("The leader refused."),
            tr("To run it manually: {run}", run=run.kubectl()),
        )
    return probe_members(cluster, plan.database)


def describe_kick(plan: KickPlan, members: Sequence[RaftMember]) -> str:
    """Return the outcome of a kick. Raft takes a moment to commit it, so members may still list the server."""
    listed = {
        member.pod: {server.nick for server in member.status.servers}
        for member in members
        if member.is_healthy
    }
    if behind := [pod for pod, nicks in listed.items() if plan.nick in nicks]:
        return plural(
            len(behind),
            "The removal of server {nick} has begun; {pods} still lists it.",
            "The removal of server {nick} has begun; {pods} still list it.",
            nick=plan.nick,
            pods=", ".join(behind),
        )
    return plural(
        len(set[str]().union(*listed.values())),
        "Server {nick} was removed; {schema} has {count} server now.",
        "Server {nick} was removed; {schema} has {count} servers now.",
        nick=plan.nick,
        schema=SCHEMA[plan.database],
    )
