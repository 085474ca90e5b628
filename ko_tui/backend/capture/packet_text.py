"""Text."""

from __future__ import annotations

import time

from ko_tui.backend.capture.decode import EndpointPacket

ROW = 16  # bytes a line
TRACED = frozenset({"tcp", "udp", "sctp", "icmp", "icmp6"})


def packet_details(seen: EndpointPacket) -> str:
    """Return the packet as text of several lines."""
    packet = seen.packet
    decoded = seen.decoded
    kept = len(packet.content)
    cut = f", {kept} of them kept" if kept < packet.length else ""
    facts = {
        "time": time_of_day(packet.time),
        "seen at": seen.endpoint.key + (f" on {seen.endpoint.node}" if seen.endpoint.node else ""),
        "length": f"{packet.length} bytes{cut}",
        "tunnel": decoded.tunnel,
        "vlan": "" if decoded.vlan is None else str(decoded.vlan),
        "protocol": decoded.protocol,
        "from": decoded.source,
        "to": decoded.destination,
        "says": decoded.info,
    }
    lines = [f"{name:<9} {value}" for name, value in facts.items() if value]
    return "\n".join([*lines, "", *hexdump(packet.content)]) + "\n"


def hexdump(content: bytes) -> list[str]:
    """Return rows of offset, hexadecimal bytes and ASCII."""
    rows = []
    for at in range(0, len(content), ROW):
        part = content[at : at + ROW]
        shown = "".join(chr(byte) if 32 <= byte < 127 else "." for byte in part)
        rows.append(f"{at:04x}  {part.hex(' ', 2):<{ROW * 2 + ROW // 2}} {shown}")
    return rows


def time_of_day(seconds: float) -> str:
    """Return the local time of day in microseconds: ``13:05:59.000120``."""
    whole, micro = divmod(round(seconds * 1_000_000), 1_000_000)  # a float falls just short of some
    return f"{time.strftime('%H:%M:%S', time.localtime(whole))}.{micro:06d}"


def trace_line(seen: EndpointPacket, source: str) -> str:
    """Return the packet as a trace line from the endpoint ``source``; "" when it cannot be traced."""
    decoded = seen.decoded
    if decoded.protocol not in TRACED:
        return ""
    return f"{source} -> {decoded.destination} {'icmp' if decoded.protocol == 'icmp6' else decoded.protocol}"
