"""A packet inside a Linux network stack."""

from __future__ import annotations

from typing import Literal

from msgspec import Struct

from ko_tui.ovn.packet import with_port


class KernelPacket(Struct, frozen=True):
    """The first request of a connection, or its reply, with what routes and rules match on.

    ``port`` is that of the destination. ``interface`` is the outgoing one, and "" before routing. ``asked`` is the
    original destination if DNAT has changed it. ``state`` is that of conntrack, as iptables names it.
    """

    source: str
    destination: str
    protocol: str
    port: int
    interface: str = ""
    asked: str = ""
    mark: int = 0
    source_port: int = 0
    in_interface: str = ""
    state: str = "NEW"
    is_reply: bool = False
    phase: Literal["nd", "open", "ack"] = "open"  # in the order of a connection

    @property
    def family(self) -> int:
        return 6 if ":" in self.destination else 4

    @property
    def origin(self) -> str:
        """The source as ``ADDRESS[:PORT]``."""
        return with_port(self.source, self.source_port or None)

    @property
    def target(self) -> str:
        """The destination as ``ADDRESS[:PORT]``."""
        return with_port(self.destination, self.port or None)

    def headers(self) -> KernelPacket:
        """Return the packet as it is sent, without the metadata of a kernel."""
        return KernelPacket(
            self.source,
            self.destination,
            self.protocol,
            self.port,
            source_port=self.source_port,
            is_reply=self.is_reply,
        )

    def reply(self) -> KernelPacket:
        """Return the headers of the reply."""
        return KernelPacket(
            self.destination,
            self.source,
            self.protocol,
            self.source_port,
            source_port=self.port,
            is_reply=True,
        )


def in_range(port: int, ranges: str) -> bool:
    """Return whether a port is in a list such as ``80,6000:6100`` or ``80-90``."""
    bounds = (part.replace("-", ":").split(":") for part in ranges.split(","))
    return any(int(ends[0]) <= port <= int(ends[-1]) for ends in bounds)


def split_mark(text: str) -> tuple[int, int]:
    """Return the value and the mask of ``VALUE[/MASK]``."""
    value, _, mask = text.partition("/")
    return int(value, 0), int(mask or "0xffffffff", 0)


def has_mark(packet: KernelPacket, text: str) -> bool:
    """Return whether the mark of a packet matches ``VALUE[/MASK]``."""
    value, mask = split_mark(text)
    return packet.mark & mask == value
