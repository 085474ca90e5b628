"""Records."""

from __future__ import annotations

import hashlib
from collections.abc import Iterator
from pathlib import Path
from typing import BinaryIO, Literal

from ko_tui.errors import KoError
from ko_tui.i18n import N_, tr
from ko_tui.util.regex import regex

MAX_RECORD = 8 << 30
HEADER_LIMIT = 256
_HEADER = regex(rb"OVSDB (JSON|CLUSTER) (\d{1,12}) ([0-9a-f]{40})\n")
Magic = Literal["JSON", "CLUSTER"]


class DatabaseFileError(KoError):
    """A database file that cannot be read: not one, cut short, or damaged."""

    title = N_("The database file cannot be read")

    exit_code = 2


def records(stream: BinaryIO, name: str) -> Iterator[tuple[Magic, bytes]]:
    """Yield each record's magic and JSON bytes, in order. ``name`` is the file's, for errors.

    A last record that was cut off in writing is left out, as ovsdb-server does, if whole records precede it.
    Raises DatabaseFileError when the file is none, is damaged before its end, or holds not one whole record.
    """
    position = 0
    count = 0
    while True:
        header = stream.readline(HEADER_LIMIT)
        if not header:
            break
        fields = _HEADER.fullmatch(header)
        if fields is None:
            if count == 0:
                raise DatabaseFileError(
                    tr("{name} is not an OVSDB file.", name=name),
                    tr("Give a backup of the northbound or southbound database, or a .kosnap file."),
                )
            if not header.endswith(b"\n") and len(header) < HEADER_LIMIT:
                break  # a header that was being written when the server stopped
            raise damaged_file_error(
                name, tr("the record header at byte {position} is missing", position=position)
            )
        length = int(fields[2])
        if length > MAX_RECORD:
            raise damaged_file_error(
                name,
                tr("the record at byte {position} claims {length} bytes", position=position, length=length),
            )
        body = stream.read(length)
        if len(body) < length:
            if count < 2:
                raise DatabaseFileError(
                    tr(
                        "{name} is cut off: its record at byte {position} has {count} of {length} bytes.",
                        name=name,
                        position=position,
                        count=len(body),
                        length=length,
                    ),
                    tr("Copy the file again."),
                )
            break
        if hashlib.sha1(body, usedforsecurity=False).hexdigest().encode() != fields[3]:
            raise damaged_file_error(
                name, tr("the checksum of the record at byte {position} is wrong", position=position)
            )
        position += len(header) + length
        count += 1
        yield ("JSON" if fields[1] == b"JSON" else "CLUSTER"), body
    if count == 0:
        raise DatabaseFileError(tr("{name} is empty.", name=name), tr("Copy the file again."))


def truncation_warning(path: Path) -> str:
    """Return what is missing when a file can be read but ends within a record, else "". Reads the headers only.

    A server that was stopped while it wrote leaves such a file too. Raises OSError.
    """
    size = path.stat().st_size
    position = 0
    whole = 0
    with path.open("rb") as stream:
        while header := stream.readline(HEADER_LIMIT):
            fields = _HEADER.fullmatch(header)
            if fields is None and header.endswith(b"\n"):
                return ""  # damaged, not cut off
            end = position + len(header) + (int(fields[2]) if fields else 1)
            if end > size:
                if whole < 2:
                    return ""  # nothing can be read
                return tr(
                    "{name} is cut off: it ends within a record, at byte {size}. The latest changes are "
                    "missing, perhaps whole rows. Copy the file again.",
                    name=path.name,
                    size=size,
                )
            stream.seek(end)
            position = end
            whole = whole + 1
    return ""


def damaged_file_error(name: str, what: str) -> DatabaseFileError:
    return DatabaseFileError(
        tr("{name} is damaged: {problem}.", name=name, problem=what),
        tr("Copy the file again, or take another backup."),
    )
