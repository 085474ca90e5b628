"""Keep the copy of a database on disk between commands.

A file has a header, and then the database in the standalone format. One checksum covers both.
It is only ever replaced as a whole, so several programs need no lock. No failure here is an error for the caller.

A copy holds the names, addresses and policies of the whole cluster. It is used only after the cluster confirms it.
"""

import hashlib
import os
import stat
import struct
import time
import zlib
from contextlib import suppress
from pathlib import Path
from typing import BinaryIO

import msgspec
from msgspec import Struct

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.replicas.databases import DatabaseName
from ko_tui.backend.access.replicas.member_file import CopiedFile
from ko_tui.backend.access.replicas.replica import Replica
from ko_tui.backend.access.source import SourceInfo
from ko_tui.ovn.ovsdb.file import read
from ko_tui.ovn.ovsdb.growing_log import LogPosition
from ko_tui.ovn.ovsdb.records import DatabaseFileError
from ko_tui.ovn.ovsdb.writer import small_records
from ko_tui.util.concealed import reveal
from ko_tui.util.decoders import convert
from ko_tui.util.files import NewFile, xdg_path

MAX_AGE = 24 * 3600.0  # seconds since a file was written
MAX_BYTES = 1 << 30  # of all files together
_MAGIC = b"ko-tui replica 3"
_PREFIX = struct.Struct(f"!{len(_MAGIC)}sQQI")  # the magic, the file's size, the header's length, the CRC-32
_CHUNK_BYTES = 1 << 20


class _Header(Struct, frozen=True):
    file: CopiedFile
    position: LogPosition


def cache_path(info: SourceInfo, options: SessionOptions, database: DatabaseName) -> Path:
    """Return the file for a database of one cluster and user. It is named by a hash of the local settings."""
    user: tuple[object, ...] = (info.user, options.as_user, options.as_groups, options.as_uid)
    given = options.overrides
    user += tuple(filter(None, (*options.as_user_extra, reveal(given.token), given.client_certificate)))
    cluster = (info.server, info.cluster, options.central_context, options.central_namespace)
    name = hashlib.sha256(repr((cluster, user)).encode()).hexdigest()[:32]
    folder = Path(options.cache_dir, "ko-tui") if options.cache_dir else xdg_path("XDG_CACHE_HOME", ".cache")
    return folder / "databases" / f"{name}.{database}"


def is_cached(path: Path) -> bool:
    """Return whether a file exists, is private to this user, and is not too old."""
    try:
        status = path.lstat()
    except OSError:
        return False
    is_private = status.st_uid == os.geteuid() and not status.st_mode & 0o077
    return stat.S_ISREG(status.st_mode) and is_private and not _has_expired(status)


def load_replica(path: Path) -> Replica | None:
    """Return the copy in a file, which the caller must check against the cluster. An unusable file is removed."""
    _remove_old_files(path.parent, MAX_BYTES)
    with suppress(OSError, ValueError, struct.error, DatabaseFileError):
        if is_cached(path):
            with path.open("rb") as stream:
                return _read(stream)
    with suppress(OSError):
        path.unlink()
    return None


def save_replica(path: Path, replica: Replica) -> None:
    """Replace a file with a copy, if there is room for it."""
    if replica.file is None:
        return
    header = msgspec.msgpack.encode(_Header(replica.file, replica.position))
    room = MAX_BYTES - len(header) - replica.size  # the rows are no larger than their log
    if room < 0:
        return
    with suppress(OSError):
        path.parent.mkdir(0o700, parents=True, exist_ok=True, parent_mode=0o700)
        _remove_old_files(path.parent, room)
        if not is_cached(path):  # NewFile would keep its mode, or follow a link
            path.unlink(missing_ok=True)
        with NewFile(path) as new:
            new.out.seek(_PREFIX.size)
            new.out.write(header)
            checksum = zlib.crc32(header)
            for record in small_records(replica.database):
                new.out.write(record)
                checksum = zlib.crc32(record, checksum)
            prefix = _PREFIX.pack(_MAGIC, new.out.tell(), len(header), checksum)
            new.out.seek(0)
            new.out.write(prefix)
            new.finish(lasting=False)


def _read(stream: BinaryIO) -> Replica:
    """Return the copy in a stream. Raises ValueError, struct.error or DatabaseFileError if it is damaged."""
    size = os.fstat(stream.fileno()).st_size
    magic, saved_size, length, checksum = _PREFIX.unpack(stream.read(_PREFIX.size))
    if (magic, saved_size, checksum) != (_MAGIC, size, _checksum_of_rest(stream)):
        raise ValueError("wrong size or checksum")
    stream.seek(_PREFIX.size)
    header = convert(msgspec.msgpack.decode(stream.read(min(length, size))), _Header)
    return Replica(read(stream, "cache"), header.position, header.file.size, header.file)


def _checksum_of_rest(stream: BinaryIO) -> int:
    checksum = 0
    while chunk := stream.read(_CHUNK_BYTES):
        checksum = zlib.crc32(chunk, checksum)
    return checksum


def _has_expired(status: os.stat_result) -> bool:
    return abs(time.time() - status.st_mtime) > MAX_AGE


def _remove_old_files(folder: Path, room: int) -> None:
    """Remove the files that have expired, and then the oldest, until the others fit into ``room`` bytes."""
    with suppress(OSError):
        files = {path: path.lstat() for path in folder.iterdir()}
        for path, status in sorted(files.items(), key=lambda file: -file[1].st_mtime):
            room -= status.st_size
            if room < 0 or _has_expired(status):
                path.unlink(missing_ok=True)
