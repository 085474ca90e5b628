"""``cluster/status`` of an OVSDB server in a raft cluster (ovsdb-server(1); ovsdb/raft.c prints it)."""

import re
from typing import Literal

from msgspec import Struct

from ko_tui.ovn.addresses import canonical_text
from ko_tui.ovn.output.daemon_errors import silence_kind, why_silent
from ko_tui.util.regex import regex

RaftKind = Literal["clustered", "standalone", "unknown cluster", "silent", "unreadable"]
_SERVER = regex(r"^\s*(?P<nick>\S+) \(\S+ at (?P<address>[^)]*)\)(?P<rest>.*)$")
_ID = regex(r"^(?P<nick>\S+) \((?P<uuid>[0-9a-f-]{36})\)$")
_REMOTE = regex(r"(?:tcp|ssl):\[?(.+?)]?:\d+")
_AGE = regex(r"(\d+) ms ago")


class RaftServer(Struct, frozen=True):
    """One row of ``Servers:``. Indexes are known on the leader only; ``last_message_ms`` is since its last message."""

    nick: str
    address: str
    is_self: bool = False
    match_index: int | None = None
    last_message_ms: int | None = None


class RaftStatus(Struct, frozen=True):
    """What one member reports about itself and the others. Times are in milliseconds.

    A nickname is the first four digits of a server ID. A connection goes from (``<-``) or to (``->``) a peer.
    """

    kind: RaftKind
    name: str = ""
    cluster_id: str = ""
    server_id: str = ""
    nick: str = ""
    address: str = ""
    status: str = ""
    role: str = ""
    term: int = 0
    leader: str = ""
    election_won_ms: int | None = None
    election_reason: str = ""
    election_timer_ms: int = 0
    log_first: int = 0
    log_next: int = 0
    not_committed: int = 0
    not_applied: int = 0
    connections: tuple[tuple[str, str, bool], ...] = ()  # (direction, nickname, up)
    disconnections: int = 0
    servers: tuple[RaftServer, ...] = ()
    problem: str = ""
    stopped: bool = False  # A silent server is not running, as opposed to stuck.
    remotes_for_joining: tuple[str, ...] = ()

    @property
    def is_joining(self) -> bool:
        return self.status == "joining cluster"

    @property
    def hosts(self) -> list[str]:
        """The distinct hosts of the members, sorted."""
        return sorted({_host(server.address) for server in self.servers})

    @property
    def hosts_for_joining(self) -> list[str]:
        """The hosts through which a server tries to join, sorted."""
        return sorted(set(map(_host, self.remotes_for_joining)))

    @property
    def has_connection(self) -> bool:
        return any(up for _, _, up in self.connections)

    @property
    def is_leader(self) -> bool:
        return self.role == "leader"

    @property
    def commit_index(self) -> int:
        """The index of the last entry that this member has seen committed."""
        return self.log_next - self.not_committed - 1

    @property
    def leader_nick(self) -> str:
        """The nickname of this member's leader, which may be itself; "" if it has none."""
        return {"self": self.nick, "unknown": ""}.get(self.leader, self.leader)

    @property
    def peers(self) -> tuple[RaftServer, ...]:
        return tuple(server for server in self.servers if not server.is_self)

    def connected(self, nick: str) -> bool:
        """Return whether a connection to or from this peer is up."""
        return any(up for _, peer, up in self.connections if peer == nick)


def parse_status(text: str, stderr: str = "") -> RaftStatus:
    """Parse a status of any kind; never raises. ``stderr`` identifies a standalone database and a silent server."""
    if "not a valid command" in stderr or "not a valid command" in text:
        return RaftStatus("standalone", problem=stderr.strip())
    if "unknown cluster" in stderr or "unknown cluster" in text:
        return RaftStatus("unknown cluster", problem=stderr.strip())
    if not text.strip():
        return RaftStatus(
            "silent", problem=why_silent(text, stderr), stopped=silence_kind(text, stderr) == "not_running"
        )
    facts, servers = _read_lines(text)
    if "Role" not in facts and "Server ID" not in facts:
        return RaftStatus("unreadable", problem=stderr.strip())
    return _status(facts, servers)


def _read_lines(text: str) -> tuple[dict[str, str], list[RaftServer]]:
    """Return the value of each ``Name: value`` line, and the rows below ``Servers:``."""
    facts: dict[str, str] = {}
    servers: list[RaftServer] = []
    in_servers = False
    for line in text.splitlines():
        # ovsdb-server prints this one name without a colon.
        key, colon, value = line.replace("Election started ", "Election started: ").partition(":")
        if in_servers and (row := _SERVER.match(line)):
            servers.append(_server(row))
        elif key == "Servers":
            in_servers = True
        elif colon and not key.startswith(" "):
            facts[key] = value.strip()
    return facts, servers


def _status(facts: dict[str, str], servers: list[RaftServer]) -> RaftStatus:
    server = _ID.match(facts.get("Server ID", ""))
    cluster = _ID.match(facts.get("Cluster ID", ""))
    log = re.match(r"\[(\d+), (\d+)\]", facts.get("Log", ""))
    started = facts.get("Last Election started", "")
    reason = re.search(r"reason: (.+)", started)
    return RaftStatus(
        kind="clustered",
        name=facts.get("Name", ""),
        cluster_id=cluster["uuid"] if cluster else "",
        server_id=server["uuid"] if server else "",
        nick=server["nick"] if server else "",
        address=facts.get("Address", ""),
        status=facts.get("Status", ""),
        role=facts.get("Role", ""),
        term=_number(facts.get("Term", "")),
        leader=facts.get("Leader", ""),
        election_won_ms=_age(facts.get("Last Election won", "")),
        election_reason=reason[1] if reason else "",
        election_timer_ms=_number(facts.get("Election timer", "")),
        log_first=int(log[1]) if log else 0,
        log_next=int(log[2]) if log else 0,
        not_committed=_number(facts.get("Entries not yet committed", "")),
        not_applied=_number(facts.get("Entries not yet applied", "")),
        connections=_connections(facts.get("Connections", "")),
        disconnections=_number(facts.get("Disconnections", "")),
        servers=tuple(servers),
        remotes_for_joining=tuple(facts.get("Remotes for joining", "").split()),
    )


def _host(remote: str) -> str:
    """Return the host of ``tcp:HOST:PORT`` or ``ssl:[HOST]:PORT``; any other remote as it is."""
    match = _REMOTE.fullmatch(remote)
    return canonical_text(match[1]) if match else remote


def _server(row: re.Match[str]) -> RaftServer:
    rest = row["rest"]
    match_index = re.search(r"match_index=(\d+)", rest)
    last = re.search(r"last msg (\d+) ms ago", rest)
    return RaftServer(
        nick=row["nick"],
        address=row["address"],
        is_self="(self)" in rest,
        match_index=int(match_index[1]) if match_index else None,
        last_message_ms=int(last[1]) if last else None,
    )


def _connections(text: str) -> tuple[tuple[str, str, bool], ...]:
    """Parse ``<-72be ->72be (->03cb)``: parentheses mean down."""
    connections = []
    for word in text.split():
        down = word.startswith("(")
        arrow = re.match(r"(<-|->)(\S+)", word.strip("()"))
        if arrow:
            connections.append((arrow[1], arrow[2], not down))
    return tuple(connections)


def _number(text: str) -> int:
    digits = re.match(r"\d+", text)
    return int(digits[0]) if digits else 0


def _age(text: str) -> int | None:
    age = _AGE.search(text)
    return int(age[1]) if age else None


def quorum(members: int) -> int:
    """Return how many of ``members`` a Raft cluster needs alive."""
    return members // 2 + 1
