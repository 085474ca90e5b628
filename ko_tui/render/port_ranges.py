"""Describe ranges of ports."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ko_tui.backend.paths.reach.port_ranges import PortRange
from ko_tui.ovn.packet import MAX_PORT
from ko_tui.texts.i18n import tr


def ports_text(ranges: Sequence[PortRange]) -> str:
    """Return the sorted ranges of one family, or their complement if that is shorter."""
    included = [_range_text(ports.protocol, ports.low, ports.high) for ports in ranges]
    if all(ports.protocol == "tcp" and ports.low == ports.high for ports in ranges):
        return ", ".join(included)
    excluded = [*_gaps(ranges, "tcp"), *_gaps(ranges, "udp"), *_gaps(ranges, "sctp")]
    if all(ports.protocol != "icmp" for ports in ranges):
        excluded.append("ICMP")
    if not excluded:
        return tr("all traffic")
    if len(excluded) < len(included):
        return tr("all traffic except {ports}", ports=excluded)
    return ", ".join(included)


def _gaps(ranges: Sequence[PortRange], protocol: str) -> Iterator[str]:
    """Yield the ports of a protocol that the sorted ranges do not cover."""
    next_port = 1
    for ports in ranges:
        if ports.protocol == protocol:
            if next_port < ports.low:
                yield _range_text(protocol, next_port, ports.low - 1)
            next_port = ports.high + 1
    if next_port <= MAX_PORT:
        yield _range_text(protocol, next_port, MAX_PORT)


def _range_text(protocol: str, low: int, high: int) -> str:
    name = protocol.upper()
    if protocol == "icmp" or (low, high) == (1, MAX_PORT):
        return name
    return f"{name} {low}" if low == high else f"{name} {low}-{high}"
