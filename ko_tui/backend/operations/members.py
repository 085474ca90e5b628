"""All members of a Raft database side by side, and removing one of them for good.

kubectl-ko asks the leader only; many faults show only in what the other members report.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from typing import Any

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.cluster.all_nodes import map_parallel
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.databases import SCHEMA, DatabaseName
from ko_tui.backend.cluster.leader import role_command
from ko_tui.backend.cluster.pods import CENTRAL, is_ready, node_of, tool_container, why_not_running
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import (
    ENDPOINT_SLICES,
    ContainerNotFoundError,
    ForbiddenError,
    advice_for_inconclusive,
)
from ko_tui.errors import ClusterError, KoError, UsageError
from ko_tui.i18n import N_, tr
from ko_tui.ovn.output.cluster_status import NOT_RUNNING, RaftStatus, parse_status, quorum

SECONDS = 8.0
SLOW_MS = 2000  # a member that takes so long to respond is shown as slow
LEADER_SERVICES = ("ovn-nb", "ovn-sb", "ovn-northd")
REMOVED = tr(
    "it was removed from the cluster and has closed its database; without its database file "
    "its pod can join as a new member"
)


class KickRefused(ClusterError):
    """Removing that member would do harm."""

    title = N_("That member is not removed")

    exit_code = 2


class Member(Struct, frozen=True):
    """One ovn-central pod's word about a database. ``problem`` is empty when it answered."""

    pod: str
    node: str
    ready: bool
    status: RaftStatus
    storage: str = ""
    problem: str = ""
    said: str = ""  # the server's own words, both answers
    forbidden: bool = False  # it could not be asked, for the cluster does not let this user
    unreached: str = ""  # nothing is known of its server, which may be well: what to do about that
    ended: bool = False  # its server does not run, by the word of Kubernetes or of its socket
    slow: bool = False  # it responded, but late: not a fault

    @property
    def well(self) -> bool:
        """Return whether it responds and belongs to its cluster."""
        status = self.status
        return not self.problem and (status.kind == "standalone" or status.status == "cluster member")

    def facts(self) -> dict[str, Any]:
        """Return what ``--json`` prints."""
        s = self.status
        names = ("kind", "server_id", "nick", "address", "status", "role", "term")
        counts = ("not_committed", "not_applied", "disconnections")
        return {
            "pod": self.pod,
            "node": self.node,
            "ready": self.ready,
            **{name: getattr(s, name) for name in names},
            "leader": s.leader_nick,
            "log": [s.log_first, s.log_next],
            **{name: getattr(s, name) for name in counts},
            "servers": [each.nick for each in s.servers],
            "storage": self.storage,
            "problem": self.problem,
            "slow": self.slow,
        }


class KickPlan(Struct, frozen=True):
    """What removing a member means: ``effect`` is said to the person before."""

    database: DatabaseName
    server_id: str
    nick: str
    address: str
    effect: str


def ask_members(cluster: Cluster, database: DatabaseName) -> list[Member]:
    """Return the state of every ovn-central pod, sorted by name; ``problem`` says why one did not respond.

    Each command gets its whole time limit, however fast the other members are.
    """
    pods = cluster.app_pods(CENTRAL, max_age=2.0)
    members = []
    for pod, answer in map_parallel(pods, lambda p: _ask(cluster, database, p)):
        if isinstance(answer, KoError):
            why = why_not_running(pod) if isinstance(answer, ContainerNotFoundError) else ""
            answer = _member(
                pod,
                RaftStatus("silent", problem=why or answer.what),
                problem=why or f"{answer.title}: {answer.what}",
                forbidden=isinstance(answer, ForbiddenError),
                unreached="" if why else advice_for_inconclusive(answer) or answer.next_step,
                ended=bool(why),
            )
        members.append(answer)
    if any(m.status.kind == "clustered" for m in members):
        members = [replace(m, problem=REMOVED) if m.status.kind == "unknown cluster" else m for m in members]
    return sorted(members, key=lambda m: m.pod)


def silent_members(members: Sequence[Member]) -> str:
    """Return how many members did not respond, whatever the reason; "" for none."""
    missing = sum(bool(m.unreached) for m in members)
    if not missing:
        return ""
    return tr("{missing} of {count} members did not respond", missing=missing, count=len(members))


def _member(pod: KubeObject, status: RaftStatus, **more: Any) -> Member:
    return Member(pod.name, node_of(pod), is_ready(pod), status, **more)


def _ask(cluster: Cluster, database: DatabaseName, pod: KubeObject) -> Member:
    where = tool_container(pod)
    answer = cluster.run(where, role_command(database), timeout=SECONDS)
    status = parse_status(answer.stdout, answer.stderr)
    if status.kind == "silent":  # it would not answer the next question either, and that takes as long
        return _member(pod, status, problem=status.problem, ended=status.problem.startswith(NOT_RUNNING))
    if status.kind == "unknown cluster":
        return _member(pod, status, said=answer.stderr.rstrip())
    daemon = ("ovn-appctl", "-T", "5", "-t", ctl(database))
    storage_status = (*daemon, "ovsdb-server/get-db-storage-status", SCHEMA[database])
    problem = status.problem if status.kind == "unreadable" else ""
    words = (answer.stdout or answer.stderr).rstrip()
    storage = ""
    with suppress(KoError):  # the first answer stands
        stored = cluster.run(where, storage_status, timeout=SECONDS)
        words += f"\n{(stored.stdout or stored.stderr).rstrip()}"
        if not stored.exit_code:  # "ok", or why it failed
            storage = stored.stdout.strip().partition("\n")[0].removeprefix("status: ")
    slow = answer.duration_ms >= SLOW_MS
    return _member(pod, status, storage=storage, problem=problem, said=words, slow=slow)


def ctl(database: DatabaseName) -> str:
    return f"/var/run/ovn/ovn{database}_db.ctl"


def _listed(members: Sequence[Member]) -> list[tuple[str, str, Member | None]]:
    """Return nickname, address and member of each server that others list; None when it does not respond."""
    answering = {m.status.nick: m for m in members if m.status.nick and not m.problem}
    addresses = {server.nick: server.address for m in answering.values() for server in m.status.servers}
    return [(nick, address, answering.get(nick)) for nick, address in addresses.items()]


def servers(cluster: Cluster, database: DatabaseName) -> list[tuple[str, str]]:
    """Return the ID and a description of every known server, those that do not respond first."""
    rows = []
    for nick, address, member in _listed(ask_members(cluster, database)):
        role = (
            f"{member.status.role or member.status.kind} {member.pod}" if member else tr("does not respond")
        )
        rows.append((member is not None, nick, f"{role}  {address}"))
    return [(nick, what) for _, nick, what in sorted(rows)]


def missing_servers(members: Sequence[Member]) -> dict[str, str]:
    """Return the address by nickname of listed servers that do not respond. Their pods may be gone."""
    return {nick: address for nick, address, member in _listed(members) if member is None}


def leader_endpoints(cluster: Cluster) -> dict[str, tuple[str, ...]]:
    """Return the ready addresses of each leader Service that has EndpointSlices. Raises the source's errors."""
    addresses: dict[str, set[str]] = {}
    for endpoint_slice in cluster.source.list(ENDPOINT_SLICES, namespace=cluster.namespace).items:
        service = endpoint_slice.labels.get("kubernetes.io/service-name", "")
        if service in LEADER_SERVICES:
            ready = addresses.setdefault(service, set())
            for endpoint in endpoint_slice.endpoints or []:
                if (endpoint.get("conditions") or {}).get("ready", True):
                    ready.update(map(str, endpoint.get("addresses") or []))
    return {service: tuple(sorted(addresses[service])) for service in LEADER_SERVICES if service in addresses}


def plan_kick(cluster: Cluster, database: DatabaseName, server: str) -> KickPlan:
    """Check that removing ``server`` (an ID or its first digits) is safe. Raises KickRefused or UsageError.

    Refused: a server that nobody knows, the leader, and any removal after which the servers that are alive now
    would be fewer than a majority.
    """
    members = ask_members(cluster, database)
    schema = SCHEMA[database]
    leaders = [m for m in members if m.status.is_leader and m.status.leader == "self"]
    if any(m.status.kind == "standalone" for m in members):
        raise UsageError(
            tr("{schema} is a standalone database here.", schema=schema),
            tr("There are no members to remove."),
        )
    if len(leaders) != 1:
        raise KickRefused(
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
        raise KickRefused(
            tr("{nick} is the leader of {schema}.", nick=hit.nick, schema=schema),
            tr("Let another member lead first: stop this one, and see who is elected."),
        )
    alive = {leader.nick} | {s.nick for s in leader.peers if leader.connected(s.nick)}
    left = len(leader.servers) - 1
    alive_left = len(alive - {hit.nick})
    if alive_left < quorum(left):
        raise KickRefused(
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


def kick(cluster: Cluster, plan: KickPlan) -> list[Member]:
    """Remove the member through the leader, and give what all members say afterwards. Needs allow-write.

    A person may have thought about it for minutes: the check is made once more. Raises KickRefused.
    """
    plan_kick(cluster, plan.database, plan.server_id)
    cluster.cache.forget(("leader", plan.database))
    leader = cluster.leader(plan.database)
    daemon = ("ovn-appctl", "-T", "20", "-t", ctl(plan.database))
    argv = (*daemon, "cluster/kick", SCHEMA[plan.database], plan.nick)
    run = cluster.run(leader.pod, argv, timeout=30, writes=True)
    if run.exit_code != 0:
        raise KickRefused(
            (run.stderr or run.stdout).strip() or tr("The leader refused."),
            tr("By hand: {run}", run=run.kubectl()),
        )
    return ask_members(cluster, plan.database)


def outcome(plan: KickPlan, members: Sequence[Member]) -> str:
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
