"""Parse the TCP and UDP sockets that ``ss -HOatuoni`` prints (ss(8), iproute2 5.1 or later)."""

from collections.abc import Iterator
from typing import NamedTuple

from ko_tui.util.regex import regex

_NUMBER = regex(r" (\w+):(\d+)")
# 3.5 s is 3.500ms, and since iproute2 6.11 it is 3.500sec.
_TIMER = regex(
    r"timer:\((\w+),(?:(\d+)min)?(?:(\d+)(?:sec|\.(?=\d{3}\D)))?(?:(\d+)(?:ms|(?<=\.\d{3})sec))?,(\d+)\)"
)
_UNKNOWN_FORM = regex(r" (?:lastsnd|lastrcv|lastack|data_segs_out|rto):(?!\d+(?:\.\d+)?(?: |$))")
_TIME_WAIT_SECONDS = 60  # fixed in Linux


class Socket(NamedTuple):
    """A socket in a ``state`` such as ESTAB. Times are seconds before the reading.

    ``unread`` and ``unacknowledged`` are bytes; for a listener, ``unread`` is the connections that wait.
    ``retransmissions`` counts the timeouts since the last acknowledgement.
    """

    protocol: str
    state: str
    address: str
    port: int
    peer: str
    peer_port: int
    unread: int
    unacknowledged: int
    retransmissions: int
    sent_age: float  # of its last data, or of its last SYN
    received_age: float  # of the last packet from the peer
    stuck_age: float  # of the first transmission of the data that is being retransmitted
    has_sent: bool
    awaits_reply: bool  # it has received no data since it last sent some


def parse_sockets(text: str) -> Iterator[Socket]:
    """Yield the socket in each line. Raises ValueError for another format."""
    for line in text.splitlines():
        protocol, state, unread, unacknowledged, local, peer, *_ = line.split()
        numbers = {name: int(value) for name, value in _NUMBER.findall(line)}
        timer, *parts = match.groups("0") if (match := _TIMER.search(line)) else ("", 0, 0, 0, 0)
        if ("timer:" in line and not timer) or _UNKNOWN_FORM.search(line):
            raise ValueError(line)
        minutes, seconds, milliseconds, retries = map(int, parts)
        remaining = 60 * minutes + seconds + milliseconds / 1000
        sent, received = (numbers.get(name, 0) / 1000 for name in ("lastsnd", "lastack"))
        if state == "SYN-SENT":  # its lastsnd is the uptime of the kernel
            sent = numbers.get("rto", 0) / 1000 - remaining
        elif timer == "timewait":  # above 9 s, ss omits the fraction
            received = _TIME_WAIT_SECONDS - 1 - remaining
        yield Socket(
            protocol,
            state,
            *_split_address(local),
            *_split_address(peer),
            int(unread),
            int(unacknowledged),
            retries if timer == "on" else 0,  # the others count probes of a window or of an idle peer
            max(sent, 0),
            max(received, 0),
            sent
            + numbers.get("rto", 0) / 1000,  # each timeout doubles, so the next is the sum of those before it
            "data_segs_out" in numbers,
            "data_segs_out" in numbers and numbers.get("lastrcv", 0) >= numbers.get("lastsnd", 0),
        )


def _split_address(text: str) -> tuple[str, int]:
    host, _, port = text.rpartition(":")
    address = host.partition("%")[0].strip("[]")
    return address.removeprefix("::ffff:"), int(port) if port.isdecimal() else 0
