"""The connections that the applications of a pod or node have made, as its sockets and its conntrack zone show them.

A socket shows an attempt while it lasts, and conntrack for 30 s (userspace) or 120 s (kernel) afterwards. Neither has
the time at which a connection began. Ages are those at the reading, which no other model shares.
An attempt is not visible if it has no route or no free source port, nor on the kernel datapath if it is refused.
Sources: tcp(7), nf_conntrack-sysctl.rst of Linux, lib/conntrack-tcp.c of OVS.
"""

from collections import Counter
from collections.abc import Collection, Container, Iterable, Iterator, Mapping, Sequence
from enum import Enum, auto
from functools import partial
from typing import NamedTuple

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.cluster.tool_errors import require_success
from ko_tui.backend.access.guard.modes import STRICT
from ko_tui.backend.access.guard.probe import FIRST_SOURCE_PORT
from ko_tui.backend.access.guard.tables import (
    LIST_CONNTRACK,
    LIST_SOCKETS,
    MAX_ALIKE_SOCKETS,
    MAX_CONNTRACK_ENTRIES,
    MAX_SOCKETS_OF_PEER,
)
from ko_tui.backend.access.progress import current_cancel
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.model.facts.nodes import TIMEOUT, node_fact
from ko_tui.backend.model.facts.pods import pod_netns
from ko_tui.backend.model.facts.routes import in_netns
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.slow_reads import SlowRead
from ko_tui.backend.model.unread import SkippedError, UnreadError
from ko_tui.ovn.addresses import in_networks
from ko_tui.ovn.linux.sockets import Socket, parse_sockets
from ko_tui.ovn.output.conntrack import ConntrackEntry, parse_connections
from ko_tui.ovn.packet import host_of, with_port
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex

MIN_RETRANSMISSIONS = 3  # of data, which take at least 1.4 s
WAIT_SECONDS = 2  # after which a request counts as not read, or not answered
SMALL_BYTES = 1000  # of data that fits into one packet on any path
DNS_PORT = 53  # the only UDP port on which each packet must get a reply
_LOCAL = "127.0.0.0/8,::1/128,fe80::/10"
_SETTING = regex(r"(?m)^(?:\S*conntrack_)?(\w+):(\d+)$")
_CLOSED = ("FIN-WAIT-1", "CLOSING", "LAST-ACK")  # by the application, with data or a FIN outstanding
_USERSPACE_SECONDS = 30  # the timeout of a TCP entry that opens or has ended
_KERNEL_CLOSE_SECONDS = 10  # the default timeout of an entry after a reset
_KERNEL_TIMEOUTS = {"tcp_timeout_syn_sent": 120, "tcp_timeout_syn_recv": 60, "tcp_timeout_time_wait": 120}


class State(Enum):
    """How far a connection has come."""

    CONNECTING = auto()  # for less than a second
    UNANSWERED = auto()
    REFUSED = auto()  # only the userspace datapath keeps such an entry
    OPEN = auto()
    WAITING = auto()  # open, but the server has not responded or closed; a long poll looks the same
    UNACKNOWLEDGED = auto()  # its data is being retransmitted
    ABANDONED = (
        auto()
    )  # the same for a small packet after the application has closed it; its age is that of the loss
    UNACCEPTED = auto()  # its request waits in the queue of a listener
    COMPLETED = auto()  # both ends have closed it, or a UDP request got its reply
    RESET = auto()  # after its handshake, as by a health check
    STREAMING = auto()  # UDP from a socket that is still open
    OTHER = auto()


_NOT_OPEN = (State.CONNECTING, State.UNANSWERED, State.REFUSED, State.COMPLETED, State.RESET)


class _Reading(NamedTuple):
    """One of several reads of the same command, which begins after a ``delay`` in seconds."""

    number: int
    delay: float = 0.0


_FIRST = _Reading(0)
_AGAIN = _Reading(1)
_LATER = _Reading(2)
_AFTER_RETRANSMISSION = _Reading(3, 1.2)  # Linux first repeats a SYN after 1 s
_Key = tuple[str, int, str]  # the protocol, the client's port and the target


class SeenConnection(NamedTuple):
    """A connection from ``source``:``port`` to the ``ADDRESS:PORT`` ``target``. Its last event was ``age`` s ago.

    ``backend`` is the target after a load balancer of OVN; "" without a conntrack entry.
    ``is_at_server`` means that the server's socket shows the state.
    """

    protocol: str
    source: str
    port: int
    target: str
    state: State
    age: int
    backend: str = ""
    has_socket: bool = True
    is_at_server: bool = False

    @property
    def is_probe(self) -> bool:
        return self.port >= FIRST_SOURCE_PORT

    @property
    def key(self) -> _Key:
        return self.protocol, self.port, self.target


class Traffic(NamedTuple):
    """The ``connections`` that were seen, and the errors of the reads that could have shown more."""

    connections: Sequence[SeenConnection]
    unread: Sequence[UnreadError] = ()

    def has_all_open(self, to_target: Iterable[SeenConnection]) -> bool:
        """Return whether no open connection to a target can be missing. ``to_target`` are those that were seen."""
        alike, total = (
            sum(each.state not in _NOT_OPEN for each in some) for some in (to_target, self.connections)
        )
        return not self.unread and alike < MAX_SOCKETS_OF_PEER and total < MAX_ALIKE_SOCKETS

    def by_target(self) -> dict[tuple[str, str], list[SeenConnection]]:
        """Return the connections to other hosts, by their protocol and target."""
        groups: dict[tuple[str, str], list[SeenConnection]] = {}
        for each in self.connections:
            if not in_networks(host_of(each.target), _LOCAL):
                groups.setdefault((each.protocol, each.target), []).append(each)
        return groups


def outgoing_traffic(model: Model, nic: Endpoint, target: str = "", *, is_again: bool = False) -> Traffic:
    """Return the connections that a pod, VM or node has opened. ``is_again`` reads them a second time.

    An attempt without a conntrack entry shows only while it lasts. So the sockets are listed again if one to the
    ``target`` has only just begun; and always without a target, since a client may be between two attempts.
    """
    unread: list[UnreadError] = []
    reading = _AGAIN if is_again else _FIRST
    sockets = _noting(unread, partial(_sockets, model, nic, reading))
    listening = {(each.protocol, each.port) for each in sockets if not each.peer_port}
    seen = _opened(sockets, listening)
    ended: dict[_Key, SeenConnection] = {}
    for later in (_LATER, _AFTER_RETRANSMISSION):
        is_needed = _is_unsettled(seen.values(), target) if later.delay else not target
        if is_needed and not unread and model.cluster.live and not is_again:
            ended |= {key: seen.pop(key) for key, each in [*seen.items()] if each.state is State.CONNECTING}
            seen |= _opened(_noting(unread, partial(_sockets, model, nic, later)), listening)
    for entry in _noting(unread, partial(_tracked, model, nic, reading)):
        is_bound = (entry.protocol, entry.port) in listening
        seen[entry.key] = _merged(seen.get(entry.key), entry, is_bound=is_bound)
    seen |= {each.key: each for each in _given_up(ended.values(), seen)}
    return Traffic([each for each in seen.values() if not _is_failed_probe(each)], unread)


def _given_up(
    earlier: Iterable[SeenConnection], seen: Mapping[_Key, SeenConnection]
) -> Iterator[SeenConnection]:
    """Return the attempts that ended before their SYN was repeated, if all to their target were only seen waiting."""
    settled = _settled_targets(seen.values())
    gone = [each for each in earlier if each.key not in seen and each.target not in settled]
    attempts = Counter(each.target for each in (*gone, *seen.values()))
    return (each._replace(state=State.UNANSWERED, age=1) for each in gone if attempts[each.target] > 1)


def _is_failed_probe(connection: SeenConnection) -> bool:
    has_failed = connection.state in (State.UNANSWERED, State.REFUSED) and not connection.has_socket
    return has_failed and connection.is_probe


def _opened(sockets: Iterable[Socket], listening: Container[tuple[str, int]]) -> dict[_Key, SeenConnection]:
    opened = (each for each in sockets if each.peer_port and (each.protocol, each.port) not in listening)
    return {each.key: each for each in map(_of_client, opened)}


def _is_unsettled(seen: Collection[SeenConnection], target: str) -> bool:
    """Return whether all attempts to a target, or to any, have only just begun."""
    waiting = {each.target for each in seen if each.state is State.CONNECTING} - _settled_targets(seen)
    return target in waiting if target else bool(waiting)


def _settled_targets(seen: Iterable[SeenConnection]) -> set[str]:
    """Return the targets with a failed attempt, or with a connection that has just been active."""
    return {
        each.target
        for each in seen
        if each.state is State.UNANSWERED or (each.state is not State.CONNECTING and each.age < WAIT_SECONDS)
    }


def incoming_traffic(model: Model, nic: Endpoint) -> Traffic:
    """Return the TCP connections to the listeners of a pod or node."""
    unread: list[UnreadError] = []
    sockets = [
        each for each in _noting(unread, partial(_sockets, model, nic, _FIRST)) if each.protocol == "tcp"
    ]
    ports = {each.port for each in sockets if each.state == "LISTEN"}
    queued = {each.port for each in sockets if each.state == "LISTEN" and each.unread}
    accepted = (each for each in sockets if each.peer_port and each.port in ports)
    return Traffic([_of_server(each, has_queue=each.port in queued) for each in accepted], unread)


def traffic_reads(model: Model, client: Endpoint, servers: Sequence[Endpoint] = ()) -> Iterator[SlowRead]:
    """Yield the reads of a client and its servers. Only that of conntrack needs an exec of its own."""
    yield SlowRead(partial(_tracked, model, client, _FIRST))
    yield from (SlowRead(partial(_sockets, model, nic, _FIRST), nic.node) for nic in (client, *servers))


def _noting[T](unread: list[UnreadError], read: partial[Sequence[T]]) -> Sequence[T]:
    try:
        return read()
    except UnreadError as error:
        if not (isinstance(error, SkippedError) or error.is_not_saved):
            unread.append(error.detached())
        return ()


def _sockets(model: Model, nic: Endpoint, reading: _Reading) -> Sequence[Socket]:
    netns = "" if nic.kind == "node" else pod_netns(model, nic)
    return _list_sockets(model, nic.node, netns, model.updated_at, reading)


def _tracked(model: Model, nic: Endpoint, reading: _Reading) -> Sequence[SeenConnection]:
    return _dump_zone(model, nic.node, nic.lsp, " ".join(nic.ips), model.updated_at, reading)


@node_fact
def _list_sockets(
    cluster: Cluster, node: str, netns: str, _model_time: float, reading: _Reading
) -> Sequence[Socket]:
    if cluster.options.mode == STRICT:
        raise SkippedError
    (current_cancel() or Cancel()).wait(reading.delay)
    run = cluster.run_on_node(node, in_netns(netns, *LIST_SOCKETS), timeout=TIMEOUT)
    try:
        return list(parse_sockets(_output(run)))
    except ValueError:
        raise UnreadError(tr("The output of {program} has an unknown format.", program="ss")) from None


@node_fact
def _dump_zone(
    cluster: Cluster, node: str, port: str, addresses: str, _model_time: float, reading: _Reading
) -> Sequence[SeenConnection]:
    if cluster.options.mode == STRICT or not (port and addresses):
        raise SkippedError
    text = _output(cluster.run(cluster.ovs(node), (*LIST_CONNTRACK, port, addresses), timeout=TIMEOUT))
    settings = _KERNEL_TIMEOUTS | {name: int(value) for name, value in _SETTING.findall(text)}
    if (count := settings.get("count", 0)) > MAX_CONNTRACK_ENTRIES:
        raise UnreadError(
            tr(
                "The conntrack table of {node} is too large to dump: {count:,} entries.",
                node=node,
                count=count,
            )
        )
    return [
        _of_entry(entry, settings) for entry in parse_connections(text) if entry.protocol in ("tcp", "udp")
    ]


def _output(run: CommandRun) -> str:
    """Return the output of a script. A program that fails inside its pipeline shows only on stderr."""
    if error := require_success(run).stderr.strip():
        raise UnreadError(error.splitlines()[0], is_error=True)
    return run.stdout


def _of_entry(entry: ConntrackEntry, timeouts: Mapping[str, int]) -> SeenConnection:
    state, timeout = _kernel_state(entry, timeouts) if entry.flags else _userspace_state(entry)
    age = max(timeout - 1 - entry.timeout, 0)
    request = entry.original
    return SeenConnection(
        entry.protocol,
        request.source,
        request.source_port or 0,
        with_port(request.destination, request.destination_port),
        State.CONNECTING if state is State.UNANSWERED and not age else state,
        age,
        with_port(entry.reply.source, entry.reply.source_port),
        has_socket=False,
    )


def _kernel_state(entry: ConntrackEntry, timeouts: Mapping[str, int]) -> tuple[State, int]:
    """Return the state of an entry, and the timeout that its last packet has set; 0 if that is not needed."""
    state = entry.state.partition("/")[0]
    if state in ("SYN_SENT", "SYN_RECV", "TIME_WAIT"):
        result = State.COMPLETED if state == "TIME_WAIT" else State.UNANSWERED
        return result, timeouts[f"tcp_timeout_{state.lower()}"]
    if state == "CLOSED" and "ASSURED" in entry.flags:
        return State.RESET, _KERNEL_CLOSE_SECONDS
    if entry.protocol == "tcp" or "ASSURED" in entry.flags:
        return State.OTHER, 0
    without_reply = State.UNANSWERED if entry.original.destination_port == DNS_PORT else State.OTHER
    return State.COMPLETED if "SEEN_REPLY" in entry.flags else without_reply, timeouts.get("udp_timeout", 30)


def _userspace_state(entry: ConntrackEntry) -> tuple[State, int]:
    """Return the same for the userspace datapath, which has a state for each direction, and none for UDP."""
    match entry.state.split("/"):
        case ["SYN_SENT", _] | ["ESTABLISHED", "SYN_SENT"]:
            return State.UNANSWERED, _USERSPACE_SECONDS
        case ["FIN_WAIT_2", "FIN_WAIT_2"]:
            return State.COMPLETED, _USERSPACE_SECONDS
        case ["TIME_WAIT", "TIME_WAIT"]:  # any reset gives these states
            return State.REFUSED if entry.lacks_reply_options else State.RESET, _USERSPACE_SECONDS
    return State.OTHER, 0


def _merged(socket: SeenConnection | None, entry: SeenConnection, *, is_bound: bool) -> SeenConnection:
    """Return a connection that has an entry. Its socket outranks that, since packets can skip conntrack."""
    if socket is None:
        is_stream = is_bound and entry.protocol == "udp" and entry.state is State.OTHER
        return entry._replace(state=State.STREAMING) if is_stream else entry
    is_request = entry.protocol == "udp" and entry.state is not State.OTHER
    # Entries share one clock, which gives their order.
    is_same = entry.state is socket.state is State.COMPLETED
    return entry if is_request or is_same else socket._replace(backend=entry.backend)


def _of_client(socket: Socket) -> SeenConnection:
    state, age = _state_of(socket)
    target = with_port(socket.peer, socket.peer_port)
    return SeenConnection(socket.protocol, socket.address, socket.port, target, state, int(age))


def _of_server(socket: Socket, *, has_queue: bool) -> SeenConnection:
    state, age = _state_of(socket)
    if has_queue and socket.unread and not socket.has_sent and age > WAIT_SECONDS:
        state = State.UNACCEPTED
    target = with_port(socket.address, socket.port)
    return SeenConnection("tcp", socket.peer, socket.peer_port, target, state, int(age), is_at_server=True)


def _state_of(socket: Socket) -> tuple[State, float]:
    """Return the state of a connected socket, and the age of the event that shows it."""
    if socket.protocol == "udp":
        return State.STREAMING, 0
    if socket.state == "SYN-SENT":
        return State.UNANSWERED if socket.retransmissions else State.CONNECTING, socket.sent_age
    if socket.retransmissions >= MIN_RETRANSMISSIONS and socket.unacknowledged > 1:  # more than a FIN
        is_abandoned = socket.state in _CLOSED and socket.unacknowledged <= SMALL_BYTES
        return (
            (State.ABANDONED, socket.stuck_age) if is_abandoned else (State.UNACKNOWLEDGED, socket.sent_age)
        )
    if (socket.awaits_reply and socket.sent_age > WAIT_SECONDS) or socket.state == "FIN-WAIT-2":
        return State.WAITING, socket.received_age
    states = {"TIME-WAIT": State.COMPLETED, "ESTAB": State.OPEN}
    return states.get(socket.state, State.OTHER), socket.received_age
