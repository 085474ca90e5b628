"""The packets that the other protocols and ports of a block would have at one point of its trace."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from itertools import pairwise

from msgspec.structs import replace

from ko_tui.backend.paths.reach.port_partition import PortRange
from ko_tui.backend.paths.trace.return_path import TCP_SYN_ACK
from ko_tui.ovn.packet import DEFAULT_SOURCE_PORT, TCP_SYN, Protocol
from ko_tui.ovn.simulate.packet_state import Proto, State

ECHO_TYPES = {4: (8, 0), 6: (128, 129)}
"""The ICMP types of a ping and of its reply, by IP family."""
TRAFFIC_KEYS = ("nw_proto", "tp_src", "tp_dst", "tcp_flags", "ct_nw_proto", "ct_tp_src", "ct_tp_dst")
_NUMBERS = {Protocol.TCP: Proto.TCP, Protocol.UDP: Proto.UDP}

Boundaries = Mapping[Protocol, Sequence[int]]
"""The ports at which a match can have another result than for the port before, in order."""


def packets_of(
    traffic: Sequence[PortRange], boundaries: Boundaries, state: State
) -> Iterator[tuple[PortRange, State]]:
    """Divide the traffic at the boundaries, and yield each range with its packet.

    ``state`` is a request or reply for the lowest port of the first range, which must not be the client's port.
    """
    is_reply = state["tp_dst"] != traffic[0].low
    for ports in traffic:
        starts = [
            ports.low,
            *(port for port in boundaries.get(ports.protocol, ()) if ports.low < port <= ports.high),
        ]
        for start, end in pairwise([*starts, ports.high + 1]):
            part = ports if len(starts) == 1 else replace(ports, low=start, high=end - 1)
            yield (
                part,
                state
                if part.low == traffic[0].low and ports is traffic[0]
                else _packet(state, part, is_reply),
            )


def _packet(state: State, ports: PortRange, is_reply: bool) -> State:
    if ports.protocol is Protocol.ICMP:
        protocol = Proto.ICMP if ports.family == 4 else Proto.ICMPV6
        request, reply = ((icmp_type, 0) for icmp_type in ECHO_TYPES[ports.family])
    else:
        protocol = _NUMBERS[ports.protocol]
        request = (DEFAULT_SOURCE_PORT, ports.low)
        reply = (ports.low, DEFAULT_SOURCE_PORT)
    tcp_flags = TCP_SYN_ACK if is_reply else TCP_SYN
    flags = tcp_flags if ports.protocol is Protocol.TCP else 0
    connection = (protocol, *request) if state["ct_nw_proto"] else (0, 0, 0)
    return state | dict(
        zip(TRAFFIC_KEYS, (protocol, *(reply if is_reply else request), flags, *connection), strict=True)
    )
