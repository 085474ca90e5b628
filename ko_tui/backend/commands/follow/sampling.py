"""Sample the packets of a busy connection, so that every point captures the same ones."""

from collections import Counter
from collections.abc import Sequence

from msgspec import Struct

from ko_tui.backend.commands.follow.model import ObservedPacket
from ko_tui.ovn.packet import PORT_PROTOCOLS, Packet, Protocol

_MAX_PACKETS_PER_SECOND = 20
_IPV6_HEADER_BYTES = 40
# Primes, so that no regular sender is in step with the sampling.
_RATES = (3, 7, 13, 31, 61, 127, 251, 509, 1021, 2039, 4093, 8191, 16381, 32749)


class SampleRate(Struct, frozen=True):
    """Selects about one of ``one_in`` packets, by header fields that are the same at every point."""

    one_in: int

    def condition(self, packet: Packet, server_port: int = 0) -> str:
        """Return a pcap-filter(7) expression for the sampled packets to and from a port, or for sampled pings."""
        is_ipv6 = packet.family == 6
        if packet.protocol not in PORT_PROTOCOLS:
            protocol = "icmp6" if is_ipv6 else "icmp"
            return f"{protocol} and {self._selects(_field(packet, 6, 2))}"  # the echo sequence
        port = f"{packet.protocol} port {server_port}"
        if packet.protocol is Protocol.TCP:
            return f"({port} and ({self._tcp_condition(packet)}))"
        # IPv6 has no identification field, so the first eight bytes of data are used.
        identification = f"({_field(packet, 8, 4)} + {_field(packet, 12, 4)})" if is_ipv6 else "ip[4:2]"
        return f"({port} and {self._selects(identification)})"

    def _tcp_condition(self, packet: Packet) -> str:
        """Select a SYN by its sequence number, which its reply acknowledges, and later segments by their timestamps.

        All segments that a network card joins have the same timestamp, and a reply echoes it (RFC 7323).
        """
        flags = f"ip6[{_IPV6_HEADER_BYTES + 13}]" if packet.family == 6 else "tcp[13]"
        sequence, acknowledgement, first_options, timestamp, echoed_timestamp = (
            _field(packet, offset, 4) for offset in (4, 8, 20, 24, 28)
        )
        acknowledged_sequence = f"({acknowledgement} + {2**32 - 1})"
        syn = f"{flags} & 18 = 2 and {self._selects(sequence)}"
        syn_ack_or_rst = f"{flags} & 6 != 0 and {flags} & 16 != 0 and {self._selects(acknowledged_sequence)}"
        timestamps = f"{self._selects(timestamp)} or {self._selects(echoed_timestamp)}"
        later = f"{flags} & 6 = 0 and {first_options} = 0x0101080a and ({timestamps})"
        return f"{syn} or {syn_ack_or_rst} or {later}"

    def _selects(self, expression: str) -> str:
        return f"{expression} % {self.one_in} = 0"


def choose_sample_rate(
    packets: Sequence[ObservedPacket], current: SampleRate | None = None
) -> SampleRate | None:
    """Return a rate at which the captures no longer overflow; None if no lower rate exists.

    ``packets`` were captured at the rate ``current``; None means all packets.
    """
    captured = [packet for packet in packets if packet.time]
    current_rate = current.one_in if current else 1
    if not captured or current_rate == _RATES[-1]:
        return None
    total_per_second = _packets_per_second(captured) * current_rate
    for rate in _RATES:
        if rate > current_rate and total_per_second / rate <= _MAX_PACKETS_PER_SECOND:
            return SampleRate(rate)
    return SampleRate(_RATES[-1])


def _packets_per_second(packets: Sequence[ObservedPacket]) -> float:
    """Return the rate of distinct packets on the busiest node."""
    [(busiest, _)] = Counter(packet.node for packet in packets).most_common(1)
    on_node = [packet for packet in packets if packet.node == busiest]
    seconds = max(on_node[-1].time - on_node[0].time, 0.0001)
    return len({packet.id for packet in on_node}) / seconds


def _field(packet: Packet, offset: int, size: int) -> str:
    """Return the filter expression for bytes of the transport header. tcp[] and icmp[] work only for IPv4."""
    if packet.family == 6:
        return f"ip6[{_IPV6_HEADER_BYTES + offset}:{size}]"
    header = "tcp" if packet.protocol is Protocol.TCP else "icmp"
    return f"{header}[{offset}:{size}]"
