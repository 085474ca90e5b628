"""Split an OVSDB file into records: a header line with length and SHA-1, then JSON. Source: ovsdb(5)."""

import hashlib
import os
from collections.abc import Iterator
from contextlib import suppress
from typing import BinaryIO, Literal, NamedTuple

from ko_tui.errors import KoError
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.regex import regex

MAX_RECORD = 8 << 30
HEADER_LIMIT = 256
_MIN_RECORDS = 2  # a truncated file is usable only with this many complete records
_HEADER = regex(rb"OVSDB (JSON|CLUSTER) (\d{1,12}) ([0-9a-f]{40})\n")
Magic = Literal["JSON", "CLUSTER"]


class DatabaseFileError(KoError):
    """A file is not an OVSDB file, is truncated, or is damaged."""

    title = N_("The database file cannot be read")

    exit_code = 2


def records(stream: BinaryIO, name: str, *, is_whole: bool = False) -> Iterator[tuple[Magic, bytes]]:
    """Yield the magic and the JSON bytes of each record. ``name`` is the file name for error messages.

    A truncated last record is skipped, as ovsdb-server does, if complete records precede it and ``is_whole`` is not
    set. Raises DatabaseFileError if the stream is not an OVSDB file, is damaged, or has no complete record.
    """
    position = 0
    count = 0
    while header := stream.readline(HEADER_LIMIT):
        fields = _HEADER.fullmatch(header)
        if fields is None:
            _check_header_is_truncated(header, name, position, is_whole)
            break
        length = int(fields[2])
        body = _read_body(stream, length, name, position)
        if len(body) < length:
            if is_whole or count < _MIN_RECORDS:
                raise DatabaseFileError(
                    tr(
                        "{name} is truncated: its record at byte {position} has {count} of {length} bytes.",
                        name=name,
                        position=position,
                        count=len(body),
                        length=length,
                    ),
                    tr("Copy the file again."),
                )
            break
        _check_sum(body, fields[3], name, position)
        position += len(header) + length
        count += 1
        yield ("JSON" if fields[1] == b"JSON" else "CLUSTER"), body
    if count == 0:
        raise DatabaseFileError(tr("{name} is empty.", name=name), tr("Copy the file again."))


def _read_body(stream: BinaryIO, length: int, name: str, position: int) -> bytes:
    if length <= MAX_RECORD:
        with suppress(MemoryError):  # the declared length is allocated at once
            return stream.read(length)
    problem = tr("the record at byte {position} declares {length} bytes", position=position, length=length)
    raise damaged_file_error(name, problem)


class FileRecord(NamedTuple):
    """A record in a buffer. ``start`` is the offset of its header, and ``end`` that of the next one."""

    magic: Magic
    body: memoryview
    start: int
    end: int


def complete_records(content: bytes | bytearray, name: str) -> Iterator[FileRecord]:
    """Yield the records in a part of a file that starts with one, without copying them.

    The part may end within a record. Raises DatabaseFileError if it is damaged.
    """
    view = memoryview(content)
    start = 0
    while header_end := content.find(b"\n", start) + 1:
        fields = _HEADER.fullmatch(content, start, header_end)
        if fields is None:
            raise _missing_header_error(name, start)
        end = header_end + int(fields[2])
        if end > len(content):
            return
        body = view[header_end:end]
        _check_sum(body, fields[3], name, start)
        yield FileRecord("JSON" if fields[1] == b"JSON" else "CLUSTER", body, start, end)
        start = end


def _check_sum(body: bytes | memoryview, expected: bytes, name: str, position: int) -> None:
    if hashlib.sha1(body, usedforsecurity=False).hexdigest().encode() != expected:
        problem = tr("the checksum of the record at byte {position} is wrong", position=position)
        raise damaged_file_error(name, problem)


def _missing_header_error(name: str, position: int) -> DatabaseFileError:
    return damaged_file_error(name, tr("the record header at byte {position} is missing", position=position))


def _check_header_is_truncated(header: bytes, name: str, position: int, is_whole: bool) -> None:
    """Raise DatabaseFileError for an invalid header, unless the server stopped while writing it."""
    if position == 0:
        raise DatabaseFileError(
            tr("{name} is not an OVSDB file.", name=name),
            tr("Specify a backup of the northbound or southbound database, or a .kosnap file."),
        )
    if is_whole or header.endswith(b"\n") or len(header) >= HEADER_LIMIT:
        raise _missing_header_error(name, position)


def truncation_warning(stream: BinaryIO, name: str) -> str:
    """Return a warning if a file is readable but ends within a record, else "".

    A server that stops while writing also leaves such a file. Reads only the headers. Raises OSError.
    """
    size = stream.seek(0, os.SEEK_END)
    position = stream.seek(0)
    count = 0
    while header := stream.readline(HEADER_LIMIT):
        fields = _HEADER.fullmatch(header)
        if fields is None and header.endswith(b"\n"):
            return ""  # damaged, not cut off
        end = position + len(header) + (int(fields[2]) if fields else 1)
        if end > size:
            if count < _MIN_RECORDS:
                return ""  # nothing can be read
            return tr(
                "{name} is truncated: it ends within a record, at byte {size}. The latest changes are "
                "missing, perhaps whole rows. Copy the file again.",
                name=name,
                size=size,
            )
        stream.seek(end)
        position = end
        count += 1
    return ""


def damaged_file_error(name: str, problem: str) -> DatabaseFileError:
    """Return the error for a damaged file."""
    return DatabaseFileError(
        tr("{name} is damaged: {problem}.", name=name, problem=problem),
        tr("Copy the file again, or take another backup."),
    )
