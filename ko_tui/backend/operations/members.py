"""All members of a Raft database side by side, and removing one of them for good.

kubectl-ko asks the leader only; many faults show only in what the other members report.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from typing import Any

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.cluster.all_nodes import ask_all
from ko_tui.backend.cluster.connection import Connection
from ko_tui.backend.cluster.pods import (
    CENTRAL,
    SCHEMA,
    Database,
    is_ready,
    node_of,
    ref,
    role_command,
    why_down,
)
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import ENDPOINT_SLICES, Forbidden, NoSuchContainer, advice_for_inconclusive
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.ovn.output.cluster_status import NOT_RUNNING, RaftStatus, parse_status

SECONDS = 8.0
SLOW_MS = 2000  # a member that takes so long to respond is shown as slow
LEADER_SERVICES = ("ovn-nb", "ovn-sb", "ovn-northd")
REMOVED = tr(
    "it was removed from the cluster and has closed its database; without its database file "
    "its pod can join as a new member"
)


class RaftMember(Struct, frozen=True):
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


def probe_members(cluster: Connection, database: Database) -> list[RaftMember]:
    """Return the state of every ovn-central pod, sorted by name; ``problem`` says why one did not respond.

    Each command gets its whole time limit, however fast the other members are.
    """
    pods = cluster.app_pods(CENTRAL, max_age=2.0)
    members = []
    for pod, answer in ask_all(pods, lambda p: _ask(cluster, database, p)):
        if isinstance(answer, KoError):
            why = why_down(pod) if isinstance(answer, NoSuchContainer) else ""
            answer = _member(
                pod,
                RaftStatus("silent", problem=why or answer.what),
                problem=why or f"{answer.title}: {answer.what}",
                forbidden=isinstance(answer, Forbidden),
                unreached="" if why else advice_for_inconclusive(answer) or answer.next_step,
                ended=bool(why),
            )
        members.append(answer)
    if any(m.status.kind == "clustered" for m in members):
        members = [replace(m, problem=REMOVED) if m.status.kind == "unknown cluster" else m for m in members]
    return sorted(members, key=lambda m: m.pod)


def describe_unreached(members: Sequence[RaftMember]) -> str:
    """Return how many members did not respond, whatever the reason; "" for none."""
    missing = sum(bool(m.unreached) for m in members)
    if not missing:
        return ""
    return tr("{missing} of {count} members did not respond", missing=missing, count=len(members))


def _member(pod: KubeObject, status: RaftStatus, **more: Any) -> RaftMember:
    return RaftMember(pod.name, node_of(pod), is_ready(pod), status, **more)


def _ask(cluster: Connection, database: Database, pod: KubeObject) -> RaftMember:
    where = ref(pod)
    answer = cluster.run(where, role_command(database), timeout=SECONDS)
    status = parse_status(answer.stdout, answer.stderr)
    if status.kind == "silent":  # it would not answer the next question either, and that takes as long
        return _member(pod, status, problem=status.problem, ended=status.problem.startswith(NOT_RUNNING))
    if status.kind == "unknown cluster":
        return _member(pod, status, said=answer.stderr.rstrip())
    daemon = ("ovn-appctl", "-T", "5", "-t", control_socket(database))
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


def control_socket(database: Database) -> str:
    return f"/var/run/ovn/ovn{database}_db.ctl"


def _listed(members: Sequence[RaftMember]) -> list[tuple[str, str, RaftMember | None]]:
    """Return nickname, address and member of each server that others list; None when it does not respond."""
    answering = {m.status.nick: m for m in members if m.status.nick and not m.problem}
    addresses = {server.nick: server.address for m in answering.values() for server in m.status.servers}
    return [(nick, address, answering.get(nick)) for nick, address in addresses.items()]


def describe_servers(cluster: Connection, database: Database) -> list[tuple[str, str]]:
    """Return the ID and a description of every known server, those that do not respond first."""
    rows = []
    for nick, address, member in _listed(probe_members(cluster, database)):
        role = (
            f"{member.status.role or member.status.kind} {member.pod}" if member else tr("does not respond")
        )
        rows.append((member is not None, nick, f"{role}  {address}"))
    return [(nick, what) for _, nick, what in sorted(rows)]


def missing_servers(members: Sequence[RaftMember]) -> dict[str, str]:
    """Return the address by nickname of listed servers that do not respond. Their pods may be gone."""
    return {nick: address for nick, address, member in _listed(members) if member is None}


def leader_endpoints(cluster: Connection) -> dict[str, tuple[str, ...]]:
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
