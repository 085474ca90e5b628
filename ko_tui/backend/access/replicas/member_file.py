"""Download the database file of one ovn-central member, and later only what its server has appended.

ovsdb-server does no work for this. It replaces the file when it compacts it, and each member does so at its own times.
"""

import zlib
from collections.abc import Iterator
from contextlib import contextmanager

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.tool_errors import require_success
from ko_tui.backend.access.extended_wait import waiting_longer
from ko_tui.backend.access.progress import step
from ko_tui.backend.access.replicas.cluster_access import ClusterAccess
from ko_tui.backend.access.replicas.databases import SCHEMA, DatabaseName, database_path
from ko_tui.backend.access.source import Cancel, ExecOutputLimitError, OnBytes, PodRef
from ko_tui.ovn.ovsdb.records import damaged_file_error
from ko_tui.texts.i18n import N_, tr

DOWNLOAD_SECONDS = 180.0
MAX_BYTES = 2 << 30  # of a database in memory
_OVERLAP_BYTES = 4096
_PART_BYTES = 1 << 16
_GZIP = 31  # the window bits with which zlib reads and writes that format
_GZIP_WARNING = 2  # exit status when the file grew while it was compressed
_COMPRESSION = 5  # the whole file, compressed, is at most a fifth of its size
_MIN_TAIL_BYTES = 1 << 20
_STANDALONE_HEADER = b"\nOVSDB JSON "


class CopiedFile(Struct, frozen=True):
    """The first ``size`` bytes of a member's file.

    ``packed`` has them in gzip format. ``overlap`` is their end, which is read again to detect a compaction. ``head``
    is the start of a standalone file, up to the checksum of its second record.
    """

    pod: PodRef
    size: int
    packed: bytes
    overlap: bytes
    head: bytes


@contextmanager
def receiving(database: DatabaseName, content: bytearray) -> Iterator[OnBytes]:
    """Yield a callback that adds output to ``content``, and shows the progress."""
    with step(N_("Copying {schema}: {megabytes:.1f} MB"), schema=SCHEMA[database]) as copying:

        def receive(chunk: bytes) -> None:
            content.extend(chunk)
            copying.update(len(content))

        yield receive


def download(
    cluster: ClusterAccess, database: DatabaseName, pod: PodRef, cancel: Cancel | None
) -> tuple[CopiedFile, bytearray]:
    """Return a member's file and its content. Raises ClusterError and DatabaseFileError."""
    path = database_path(database)
    packed = bytearray()
    argv = ("nice", "gzip", "-c", path)
    with receiving(database, packed) as on_stdout:
        run = cluster.run(pod, argv, timeout=DOWNLOAD_SECONDS, cancel=cancel, on_stdout=on_stdout)
    if run.exit_code != _GZIP_WARNING or not packed:
        require_success(run)
    content = _unpack(packed, path)
    return CopiedFile(
        pod, len(content), bytes(packed), bytes(content[-_OVERLAP_BYTES:]), _head(content)
    ), content


@waiting_longer(None)  # another member can replace this one sooner
def read_appended(
    cluster: ClusterAccess, database: DatabaseName, file: CopiedFile, cancel: Cancel | None
) -> tuple[CopiedFile, bytes] | None:
    """Return a member's file as it is now, and its new bytes. Raises ClusterError.

    Returns None if the file was replaced, or has grown so much that a download is smaller.
    """
    tail = bytearray()
    argv = ("tail", "-c", f"+{file.size - len(file.overlap) + 1}", database_path(database))
    limit = max(_MIN_TAIL_BYTES, file.size // _COMPRESSION)
    try:
        require_success(cluster.run(file.pod, argv, cancel=cancel, on_stdout=tail.extend, max_output=limit))
    except ExecOutputLimitError:
        return None
    if not tail.startswith(file.overlap) or not _has_same_head(cluster, database, file, cancel):
        return None
    appended = bytes(tail[len(file.overlap) :])
    if not appended:
        return file, b""
    packed = file.packed + zlib.compress(appended, 1, _GZIP)
    overlap = bytes(tail[-_OVERLAP_BYTES:])
    return replace(file, size=file.size + len(appended), packed=packed, overlap=overlap), appended


def _has_same_head(
    cluster: ClusterAccess, database: DatabaseName, file: CopiedFile, cancel: Cancel | None
) -> bool:
    """Return whether a standalone file was not compacted, if its overlap has no checksum that would show it.

    Two compactions can give files of one size with the same end. In a Raft log, the indexes then differ.
    """
    if not file.head or _STANDALONE_HEADER in file.overlap:
        return True
    head = bytearray()
    argv = ("head", "-c", str(len(file.head)), database_path(database))
    require_success(cluster.run(file.pod, argv, cancel=cancel, on_stdout=head.extend))
    return head == file.head


def _head(content: bytearray) -> bytes:
    if not content.startswith(_STANDALONE_HEADER[1:]):
        return b""
    second_header = content.find(_STANDALONE_HEADER) + 1
    return bytes(content[: content.find(b"\n", second_header) + 1])


def _unpack(packed: bytearray, name: str) -> bytearray:
    """Decompress in parts, since zlib needs twice the memory of what it returns."""
    decompressor = zlib.decompressobj(_GZIP)
    content = bytearray()
    try:
        for start in range(0, len(packed), _PART_BYTES):
            if len(content) <= MAX_BYTES:
                content += decompressor.decompress(packed[start : start + _PART_BYTES])
    except zlib.error as error:
        raise damaged_file_error(name, str(error)) from None
    if not decompressor.eof:
        raise damaged_file_error(name, tr("it is incomplete or too large"))
    return content
