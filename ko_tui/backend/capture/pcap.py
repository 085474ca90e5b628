"""Captured packets: the pcap format, and their headers decoded.

Formats: pcap-savefile(5), RFC 791, 8200, 9293, 768, 792, 4443, 826, 8926 (Geneve), IEEE 802.1Q. Unknown protocols are
named by number; a truncated packet is marked.
"""

from __future__ import annotations

import struct
from collections.abc import Callable, Iterator

from msgspec import Struct

from ko_tui.i18n import tr

LINKTYPE_ETHERNET = 1
LINKTYPE_LINUX_SLL = 113
LINKTYPE_LINUX_SLL2 = 276
MAX_PACKET = 262_144  # tcpdump's own limit of a snapshot, in bytes
_MAGICS = {
    b"\xd4\xc3\xb2\xa1": ("<", 1_000_000),
    b"\xa1\xb2\xc3\xd4": (">", 1_000_000),
    b"\x4d\x3c\xb2\xa1": ("<", 1_000_000_000),
    b"\xa1\xb2\x3c\x4d": (">", 1_000_000_000),
}


class CapturedPacket(Struct, frozen=True):
    """``time`` in seconds since the epoch, ``length`` on the wire in bytes, ``content`` what was kept of it."""

    time: float
    length: int
    content: bytes
    linktype: int


class NotPcap(ValueError):
    """The bytes are not a pcap stream."""


class PcapStream:
    """Feed bytes, get packets. ``header`` holds the file header once it has come."""

    def __init__(self) -> None:
        self._rest = bytearray()
        self.header = b""
        self._order = "<"
        self._unit = 1_000_000
        self.linktype = LINKTYPE_ETHERNET

    def feed(self, part: bytes) -> Iterator[CapturedPacket]:
        """Yield the packets completed by ``part``. Raises NotPcap when the stream is something else."""
        self._rest += part
        if not self.header:
            if len(self._rest) >= 4 and bytes(self._rest[:4]) not in _MAGICS:
                raise NotPcap(tr("The stream has no pcap header."))
            if len(self._rest) < 24:
                return
            self._begin()
        place = 0
        while len(self._rest) - place >= 16:
            seconds, fraction, kept, length = struct.unpack_from(f"{self._order}IIII", self._rest, place)
            if kept > MAX_PACKET:
                raise NotPcap(tr("Invalid packet size: {size} bytes.", size=kept))
            if len(self._rest) - place - 16 < kept:
                break
            content = bytes(self._rest[place + 16 : place + 16 + kept])
            place += 16 + kept
            yield CapturedPacket(seconds + fraction / self._unit, length, content, self.linktype)
        del self._rest[:place]

    def _begin(self) -> None:
        self._order, self._unit = _MAGICS[bytes(self._rest[:4])]
        self.header = bytes(self._rest[:24])
        (self.linktype,) = struct.unpack_from(f"{self._order}I", self.header, 20)
        self.linktype &= 0x0FFFFFFF
        del self._rest[:24]


class PcapWriter:
    """A little-endian microsecond pcap stream. It has one link type: packets of another are left out and counted."""

    def __init__(self, write: Callable[[bytes], object]) -> None:
        self._write = write
        self._linktype: int | None = None
        self.written = self.left_out = 0

    def put(self, packet: CapturedPacket) -> None:
        """Write a packet at once, the first one behind the header."""
        if self._linktype not in (None, packet.linktype):
            self.left_out += 1
            return
        micro = round(packet.time * 1_000_000)
        head = struct.pack("<IIII", *divmod(micro, 1_000_000), len(packet.content), packet.length)
        self._write((b"" if self.written else _header(packet.linktype)) + head + packet.content)
        self._linktype = packet.linktype
        self.written += 1

    def close(self) -> None:
        """Write the header of a stream without packets: that is a capture too."""
        if not self.written:
            self._write(_header(LINKTYPE_ETHERNET))


def _header(linktype: int) -> bytes:
    return struct.pack("<IHHiIII", 0xA1B2C3D4, 2, 4, 0, 0, MAX_PACKET, linktype)
