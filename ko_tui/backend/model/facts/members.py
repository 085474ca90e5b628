"""The state of every member of a Raft database.

kubectl-ko only queries the leader, but many faults only show in what the other members report.
"""

from collections.abc import Mapping, Sequence
from functools import partial
from typing import Any

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.missed_reads import note_missed
from ko_tui.backend.access.cluster.pods import CENTRAL, tool_container, why_not_running
from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.replicas.databases import SCHEMA, DatabaseName
from ko_tui.backend.access.replicas.leader import role_command
from ko_tui.backend.access.source import (
    ContainerNotFoundError,
    ForbiddenError,
    advice_for_inconclusive,
)
from ko_tui.errors import KoError
from ko_tui.ovn.output.cluster_status import RaftStatus, parse_status
from ko_tui.texts.i18n import tr

SECONDS = 8.0
SLOW_MS = 2000  # A member that takes this long to respond is shown as slow.


class PodRuns(Struct, frozen=True):
    """An ovn-central pod, and the result or error of each command in it."""

    pod: KubeObject
    runs: Mapping[tuple[str, ...], CommandRun | KoError]


class RaftMember(Struct, frozen=True):
    """What one ovn-central pod reports about a database. ``problem`` is empty if it responded."""

    pod: str
    node: str
    ready: bool
    status: RaftStatus
    storage: str = ""  # "ok", or the storage error
    problem: str = ""
    output: str = ""  # what the server printed for its status and its storage
    forbidden: bool = False  # RBAC does not let this user query it
    unreached: str = ""  # the next step, if its state is unknown; it may be healthy
    ended: bool = False  # its server is not running, according to Kubernetes or its socket
    slow: bool = False  # it responded late, which is not a fault
    removed: bool = False  # it was removed from the cluster

    @property
    def is_healthy(self) -> bool:
        """Whether it responds and belongs to its cluster."""
        return not self.problem and (
            self.status.kind == "standalone" or self.status.status == "cluster member"
        )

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


def probe_members(cluster: Cluster, database: DatabaseName) -> list[RaftMember]:
    """Return the state of every ovn-central pod, sorted by name. A failed query becomes the member's ``problem``.

    Each query gets its whole time limit, however fast the other members are.
    """
    pods = cluster.current_pods(CENTRAL)
    return members_in(query_pods(cluster, pods, member_commands(database)), database)


def member_commands(database: DatabaseName) -> list[tuple[str, ...]]:
    """Return the commands that print a member's Raft status and its storage status."""
    appctl = ("ovn-appctl", "-T", "5", "-t", control_socket(database))
    return [role_command(database), (*appctl, "ovsdb-server/get-db-storage-status", SCHEMA[database])]


def query_pods(
    cluster: Cluster, pods: Sequence[KubeObject], commands: Sequence[tuple[str, ...]]
) -> list[PodRuns]:
    """Run small reads in ovn-central pods, with one exec for each pod."""

    def run(pod: KubeObject, argv: tuple[str, ...]) -> CommandRun:
        return cluster.run(tool_container(pod), argv, timeout=SECONDS)

    outcomes = iter(cluster.runner.gather([partial(run, pod, argv) for pod in pods for argv in commands]))
    return [PodRuns(pod, {argv: next(outcomes) for argv in commands}) for pod in pods]


def members_in(pods: Sequence[PodRuns], database: DatabaseName) -> list[RaftMember]:
    """Return :func:`probe_members` from the results of :func:`member_commands`."""
    status, storage = member_commands(database)
    members = [_parse_member(queried.pod, queried.runs[status], queried.runs[storage]) for queried in pods]
    if any(member.status.kind == "clustered" for member in members):
        members = [
            _as_removed(member) if member.status.kind == "unknown cluster" else member for member in members
        ]
    return sorted(members, key=lambda member: member.pod)


def _parse_member(
    pod: KubeObject, run: CommandRun | KoError, storage_run: CommandRun | KoError
) -> RaftMember:
    if isinstance(run, KoError):
        return _failed_member(pod, run)
    status = parse_status(run.stdout, run.stderr)
    if status.kind == "silent":
        return _member(pod, status, problem=status.problem, ended=status.stopped)
    if status.kind == "unknown cluster":
        return _member(pod, status, output=run.stderr.rstrip())
    if isinstance(storage_run, KoError):
        note_missed(storage_run)
    storage, storage_output = _parse_storage(storage_run)
    return _member(
        pod,
        status,
        storage=storage,
        problem=status.problem if status.kind == "unreadable" else "",
        output=(run.stdout or run.stderr).rstrip() + storage_output,
        slow=run.duration_ms >= SLOW_MS,
    )


def _parse_storage(run: CommandRun | KoError) -> tuple[str, str]:
    """Return the storage status of a server ("" if it is unknown), and its output after a line break."""
    if isinstance(run, KoError):  # The Raft status is still valid.
        return "", ""
    first_line = run.stdout.strip().partition("\n")[0]
    storage = "" if run.exit_code else first_line.removeprefix("status: ")
    return storage, f"\n{(run.stdout or run.stderr).rstrip()}"


def _member(pod: KubeObject, status: RaftStatus, **fields: Any) -> RaftMember:
    return RaftMember(pod.name, Pod(pod).node, Pod(pod).is_ready, status, **fields)


def _failed_member(pod: KubeObject, error: KoError) -> RaftMember:
    """Return the member for a failed query. It only counts as ended if Kubernetes reports why it is down."""
    if isinstance(error, ContainerNotFoundError) and (reason := why_not_running(pod)):
        return _member(pod, RaftStatus("silent", problem=reason), problem=reason, ended=True)
    return _member(
        pod,
        RaftStatus("silent", problem=error.what),
        problem=f"{error.title}: {error.what}",
        forbidden=isinstance(error, ForbiddenError),
        unreached=advice_for_inconclusive(error) or error.next_step,
    )


def _as_removed(member: RaftMember) -> RaftMember:
    problem = tr(
        "it was removed from the cluster and has closed its database; without its database file "
        "its pod can join as a new member"
    )
    return replace(member, problem=problem, removed=True)


def control_socket(database: DatabaseName) -> str:
    """Return the path of a server's control socket in an ovn-central pod."""
    return f"/var/run/ovn/ovn{database}_db.ctl"


def describe_unreached(members: Sequence[RaftMember]) -> str:
    """Return a text with the number of members whose state is unknown; "" if there are none."""
    missing = sum(bool(member.unreached) for member in members)
    if not missing:
        return ""
    return tr("{missing} of {count} members did not respond", missing=missing, count=len(members))


def missing_servers(members: Sequence[RaftMember]) -> dict[str, str]:
    """Return the addresses, by short ID, of servers that are listed and do not respond. Their pods may be gone."""
    responding = {
        member.status.nick: member for member in members if member.status.nick and not member.problem
    }
    addresses = {
        server.nick: server.address for member in responding.values() for server in member.status.servers
    }
    return {nick: address for nick, address in addresses.items() if nick not in responding}
