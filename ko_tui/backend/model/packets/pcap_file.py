"""A pcap file that stays valid when the disk fills up."""

import os
from contextlib import suppress
from pathlib import Path

from ko_tui.backend.model.packets.errors import CaptureFailed
from ko_tui.backend.model.packets.pcap import PcapWriter
from ko_tui.texts.i18n import tr
from ko_tui.util.files import NewFile, writable


class PcapFile:
    """A pcap file that appears under its name with the first packet, and never holds part of a packet."""

    def __init__(self, path: Path) -> None:
        with writable(path):
            self._file = NewFile(path)
        self._path = path
        self._failure = ""  # why it cannot be written any more
        self.pcap = PcapWriter(self._append)

    def _append(self, content: bytes) -> None:
        """Write all of ``content`` or none of it. After one failure, every call raises CaptureFailed."""
        if self._failure:
            raise CaptureFailed(self._failure)
        descriptor = self._file.out.fileno()  # a buffered file would retry the failed write when it closes
        previous_size = os.lseek(descriptor, 0, os.SEEK_CUR)
        try:
            rest = memoryview(content)
            while rest:  # a write to a nearly full disk may be partial
                rest = rest[os.write(descriptor, rest) :]
            if not previous_size:
                self._file.finish(lasting=False)
        except OSError as error:
            with suppress(OSError):
                os.lseek(descriptor, previous_size, os.SEEK_SET)
                os.ftruncate(descriptor, previous_size)
            self._failure = tr(
                "{path} can no longer be written: {strerror}.", path=self._path, strerror=error.strerror
            )
            raise CaptureFailed(self._failure, tr("Free disk space or choose another path.")) from error

    def close(self) -> None:
        """Close the file. Without packets it holds only the header. Raises CaptureFailed if that cannot be written."""
        with self._file:
            if not self._failure:
                self.pcap.close()

    def summary(self, name: str, *, partial: bool) -> str:
        """Return what the file holds. ``name`` is the path as the user wrote it."""
        packets = self.pcap.written
        if not partial:
            return tr("written to {file}", file=name)
        if not packets:
            return tr("{file}: no packets were captured before that", file=name)
        count = tr("1 packet") if packets == 1 else tr("{packets:,} packets", packets=packets)
        return tr("{file} is partial: it contains {count}, none truncated", file=name, count=count)
