"""Which packets are watched where too many pass: about one of so many, the same ones at all places."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence

from msgspec import Struct

from ko_tui.backend.follow.model import ObservedPacket
from ko_tui.i18n import tr
from ko_tui.ovn.packet import PORT_PROTOCOLS, Packet, Protocol

SECONDS = 5.0  # in which so many packets of the share pass:
PACKETS = 100
TRANSPORT6 = 40  # bytes of an IPv6 header; pcap-filter(7) has no tcp[] and udp[] for IPv6
PRIMES = (3, 7, 13, 31, 61, 127, 251, 509, 1021, 2039, 4093, 8191, 16381, 32749)


class Share(Struct, frozen=True):
    """About one of ``one_of`` packets (a prime, which no regular sender is in step with).

    Those that begin a TCP connection are chosen by their sequence, which the reply acknowledges, the others by their
    timestamps (RFC 7323): all segments that a network card joins have the same, and an answer repeats that of its
    request.
    """

    one_of: int

    @property
    def note(self) -> str:
        return tr("Many packets pass: about 1 of {count} was watched.", count=self.one_of)

    def condition(self, packet: Packet, server_port: int | str = "") -> str:
        """Return the pcap-filter(7) for the packets to and from a port, or for echo requests and replies."""
        six = packet.family == 6
        rest = f"% {self.one_of} = 0"
        if packet.protocol not in PORT_PROTOCOLS:
            return f"icmp6 and ip6[{TRANSPORT6 + 6}:2] {rest}" if six else f"icmp and icmp[6:2] {rest}"
        words = f"{packet.protocol} port {server_port} and "
        if packet.protocol is Protocol.TCP:
            sequence, acknowledged, kind, value, echo = (
                f"ip6[{TRANSPORT6 + at}:4]" if six else f"tcp[{at}:4]" for at in (4, 8, 20, 24, 28)
            )
            flags = f"ip6[{TRANSPORT6 + 13}]" if six else "tcp[13]"
            begins = f"{flags} & 18 = 2 and {sequence} {rest}"  # SYN without ACK
            replies = f"{flags} & 6 != 0 and {flags} & 16 != 0 and ({acknowledged} + {2**32 - 1}) {rest}"  # SYN or RST
            later = f"{flags} & 6 = 0 and {kind} = 0x0101080a and ({value} {rest} or {echo} {rest})"
            return f"({words}({begins} or {replies} or {later}))"
        payload = f"(ip6[{TRANSPORT6 + 8}:4] + ip6[{TRANSPORT6 + 12}:4])"
        return f"({words}{payload if six else 'ip[4:2]'} {rest})"


def share_of(sightings: Sequence[ObservedPacket], before: Share | None = None) -> Share | None:
    """Return a share of which about PACKETS pass in SECONDS; None when there is none.

    ``before``: the one that was seen, of which too many passed.
    """
    node = Counter(one.node for one in sightings if one.time).most_common(1)
    own = [one for one in sightings if one.time and one.node == node[0][0]]
    if not own or (before and before.one_of == PRIMES[-1]):
        return None
    span = max(own[-1].time - own[0].time, 0.0001)
    expected = SECONDS * len({one.mark for one in own}) / span
    least = before.one_of if before else 1
    fitting = (prime for prime in PRIMES if prime > least and expected * least / prime <= PACKETS)
    return Share(next(fitting, PRIMES[-1]))
