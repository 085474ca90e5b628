"""Limit the saved sockets and conntrack entries to those of the recorded connections."""

from collections.abc import Container, Sequence

from ko_tui.backend.access.guard.tables import LIST_CONNTRACK, LIST_SOCKETS
from ko_tui.backend.model.facts.traffic import SeenConnection
from ko_tui.ovn.linux.sockets import parse_sockets
from ko_tui.ovn.output.conntrack import parse_connections
from ko_tui.ovn.packet import with_port
from ko_tui.util.regex import regex

type Ends = tuple[str, str, str]
"""The protocol of a connection, and the ``ADDRESS:PORT`` of its client and of its target."""

_SETTING = regex(r"[\w/]+:\d+")  # a timeout, or the size of the table
_UNREADABLE = "unreadable"  # a replay reports it as it would the line that it replaces


def ends_of(connection: SeenConnection) -> Ends:
    """Return what identifies a connection in the sockets and in conntrack."""
    return connection.protocol, with_port(connection.source, connection.port), connection.target


def lists_traffic(argv: Sequence[str]) -> bool:
    """Return whether a command prints the connections of a pod or node."""
    return LIST_SOCKETS[2] in argv or LIST_CONNTRACK[2] in argv


def only_own_traffic(argv: Sequence[str], output: bytes, own: Container[Ends]) -> bytes:
    """Return the output of such a command with only the ``own`` connections, listeners and settings."""
    saved_form = _saved_socket if LIST_SOCKETS[2] in argv else _saved_entry
    lines = (saved_form(line, own) for line in output.decode(errors="replace").splitlines())
    return "".join(f"{line}\n" for line in lines if line).encode()


def _saved_socket(line: str, own: Container[Ends]) -> str:
    try:
        [socket] = parse_sockets(line)
    except ValueError:
        return _UNREADABLE
    local = with_port(socket.address, socket.port)
    peer = with_port(socket.peer, socket.peer_port)
    is_own = (socket.protocol, local, peer) in own or (socket.protocol, peer, local) in own
    return line if is_own or not socket.peer_port else ""


def _saved_entry(line: str, own: Container[Ends]) -> str:
    for entry in parse_connections(line):
        request = entry.original
        client = with_port(request.source, request.source_port)
        target = with_port(request.destination, request.destination_port)
        return line if (entry.protocol, client, target) in own else ""
    return line if _SETTING.fullmatch(line) else ""
