"""Captured packets as plain text, in tcpdump's vocabulary."""

import time

from ko_tui.backend.model.packets.pcap import LINKTYPE_ETHERNET
from ko_tui.render.page import Block, Page, Verbatim
from ko_tui.util.escaping import visible
lazy from ko_tui.backend.commands.ko.tcpdump.options import TimeFormat
lazy from ko_tui.backend.commands.ko.tcpdump.query import ListedPacket, Tcpdump
lazy from ko_tui.backend.model.packets.decode import EndpointPacket

_BYTES_PER_ROW = 16
_TRACEABLE = frozenset({"tcp", "udp", "sctp", "icmp", "icmp6"})


def render_tcpdump(item: ListedPacket, query: Tcpdump, page: Page) -> list[Block]:
    """Return the line of a packet as tcpdump would print it, followed by its bytes with ``--hex``."""
    packet = item.captured.packet
    parts = [_format_time(item, query.time)]
    if query.also:
        parts.append(f"{item.captured.endpoint.key}:")
    if query.macs and packet.linktype == LINKTYPE_ETHERNET and len(packet.content) >= 12:
        parts.append(f"{packet.content[6:12].hex(':')} > {packet.content[:6].hex(':')},")
    parts.append(item.captured.decoded.line())
    lines = [" ".join(filter(None, parts))]
    if query.hex:
        lines += [f"    {row}" for row in hexdump(packet.content)]
    return [Verbatim("".join(f"{visible(line)}\n" for line in lines))]


def packet_details(captured: EndpointPacket) -> str:
    """Return a packet's fields, one on each line, followed by its bytes."""
    packet = captured.packet
    decoded = captured.decoded
    endpoint = captured.endpoint
    kept = len(packet.content)
    truncation = f", {kept} of them kept" if kept < packet.length else ""
    fields = {
        "time": time_of_day(packet.time),
        "seen at": f"{endpoint.key} on {endpoint.node}" if endpoint.node else endpoint.key,
        "length": f"{packet.length} bytes{truncation}",
        "tunnel": str(decoded.tunnel or ""),
        "vlan": "" if decoded.vlan is None else str(decoded.vlan),
        "protocol": decoded.protocol,
        "from": decoded.source,
        "to": decoded.destination,
        "says": decoded.info,
    }
    lines = [f"{name:<9} {value}" for name, value in fields.items() if value]
    return "\n".join([*lines, "", *hexdump(packet.content)]) + "\n"


def hexdump(content: bytes) -> list[str]:
    """Return rows of offset, hexadecimal bytes and ASCII."""
    hex_width = _BYTES_PER_ROW * 2 + _BYTES_PER_ROW // 2
    rows = []
    for offset in range(0, len(content), _BYTES_PER_ROW):
        row = content[offset : offset + _BYTES_PER_ROW]
        printable = "".join(chr(byte) if 32 <= byte < 127 else "." for byte in row)
        rows.append(f"{offset:04x}  {row.hex(' ', 2):<{hex_width}} {printable}")
    return rows


def time_of_day(seconds: float) -> str:
    """Return a Unix time as the local time of day: ``13:05:59.000120``."""
    # Rounding comes first, because a float is often just below the microsecond that it stands for.
    whole, microseconds = divmod(round(seconds * 1_000_000), 1_000_000)
    return f"{time.strftime('%H:%M:%S', time.localtime(whole))}.{microseconds:06d}"


def trace_line(captured: EndpointPacket, source: str) -> str:
    """Return the arguments of a trace of this packet from the endpoint ``source``; "" if it cannot be traced."""
    decoded = captured.decoded
    if decoded.protocol not in _TRACEABLE:
        return ""
    protocol = "icmp" if decoded.protocol == "icmp6" else decoded.protocol
    return f"{source} -> {decoded.destination} {protocol}"


def _format_time(item: ListedPacket, time_format: TimeFormat) -> str:
    seconds = item.captured.packet.time
    match time_format:
        case "none":
            return ""
        case "epoch":
            return f"{seconds:.6f}"
        case "delta":
            return f"{seconds - item.previous_time:.6f}"
        case "since":
            return f"{seconds - item.first_time:.6f}"
        case "date":
            return f"{time.strftime('%Y-%m-%d', time.localtime(seconds))} {time_of_day(seconds)}"
        case _:
            return time_of_day(seconds)
