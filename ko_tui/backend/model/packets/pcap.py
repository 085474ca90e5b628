"""Read and write the pcap format (pcap-savefile(5))."""

import struct
from collections.abc import Callable, Iterator

from msgspec import Struct

from ko_tui.texts.i18n import tr

LINKTYPE_ETHERNET = 1
LINKTYPE_LINUX_SLL = 113
LINKTYPE_LINUX_SLL2 = 276
MAX_PACKET = 262_144  # tcpdump's limit for the snapshot length, in bytes
_FILE_HEADER_BYTES = 24
_RECORD_HEADER_BYTES = 16
# Magic number -> byte order, and timestamp units per second.
_FORMATS = {
    b"\xd4\xc3\xb2\xa1": ("<", 1_000_000),
    b"\xa1\xb2\xc3\xd4": (">", 1_000_000),
    b"\x4d\x3c\xb2\xa1": ("<", 1_000_000_000),
    b"\xa1\xb2\x3c\x4d": (">", 1_000_000_000),
}


class CapturedPacket(Struct, frozen=True):
    """One record of a pcap stream."""

    time: float  # seconds since the epoch
    length: int  # bytes on the wire
    content: bytes  # the part that was kept
    linktype: int


class NotPcap(ValueError):
    """The bytes are not a pcap stream."""


class PcapStream:
    """An incremental parser of a pcap stream. ``header`` is the file header, and empty until it has arrived."""

    def __init__(self) -> None:
        self.header = b""
        self.linktype = LINKTYPE_ETHERNET
        self._buffer = bytearray()
        self._byte_order = "<"
        self._units_per_second = 1_000_000

    def feed(self, chunk: bytes) -> Iterator[CapturedPacket]:
        """Yield the packets that ``chunk`` completes. Raises NotPcap if the stream has another format."""
        self._buffer += chunk
        if not self.header:
            self._read_header()
        if not self.header:
            return
        offset = 0
        while len(self._buffer) - offset >= _RECORD_HEADER_BYTES:
            seconds, fraction, kept, length = struct.unpack_from(
                f"{self._byte_order}IIII", self._buffer, offset
            )
            if kept > MAX_PACKET:
                raise NotPcap(tr("Invalid packet size: {size} bytes.", size=kept))
            start = offset + _RECORD_HEADER_BYTES
            if len(self._buffer) < start + kept:
                break
            offset = start + kept
            time = seconds + fraction / self._units_per_second
            yield CapturedPacket(time, length, bytes(self._buffer[start:offset]), self.linktype)
        del self._buffer[:offset]

    def _read_header(self) -> None:
        """Consume the file header, if the buffer holds all of it."""
        magic = bytes(self._buffer[:4])
        if len(magic) == 4 and magic not in _FORMATS:
            raise NotPcap(tr("The stream has no pcap header."))
        if len(self._buffer) < _FILE_HEADER_BYTES:
            return
        self._byte_order, self._units_per_second = _FORMATS[magic]
        self.header = bytes(self._buffer[:_FILE_HEADER_BYTES])
        self.linktype = struct.unpack_from(f"{self._byte_order}I", self.header, 20)[0] & 0x0FFFFFFF
        del self._buffer[:_FILE_HEADER_BYTES]


class PcapWriter:
    """Writes a little-endian pcap stream with microsecond timestamps.

    A stream has one link type, that of its first packet. Packets of another type are only counted, in ``left_out``.
    """

    def __init__(self, write: Callable[[bytes], object]) -> None:
        self._write = write
        self._linktype: int | None = None
        self.written = 0
        self.left_out = 0

    def put(self, packet: CapturedPacket) -> None:
        """Write a packet in one call of ``write``; the first one together with the file header."""
        if self._linktype not in (None, packet.linktype):
            self.left_out += 1
            return
        seconds, microseconds = divmod(round(packet.time * 1_000_000), 1_000_000)
        record = (
            struct.pack("<IIII", seconds, microseconds, len(packet.content), packet.length) + packet.content
        )
        self._write(record if self.written else _file_header(packet.linktype) + record)
        self._linktype = packet.linktype
        self.written += 1

    def close(self) -> None:
        """Write the file header if there was no packet, so that an empty capture is valid too."""
        if not self.written:
            self._write(_file_header(LINKTYPE_ETHERNET))


def _file_header(linktype: int) -> bytes:
    return struct.pack("<IHHiIII", 0xA1B2C3D4, 2, 4, 0, 0, MAX_PACKET, linktype)
