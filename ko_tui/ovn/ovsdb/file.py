"""Load OVSDB database files, standalone and clustered. Sources: ovsdb(5), ovsdb/file.c, ovsdb/raft-private.c.

A clustered file is read as its server would serve it after winning an election: without the entries that a later leader
replaced, and with those after the last ``commit_index``. The file does not show whether a quorum received the latter.
"""

import io
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, BinaryIO, NamedTuple

import msgspec

from ko_tui.errors import reason_of
from ko_tui.ovn.ovsdb.database import CONVERSION, DECODE_ERRORS, NULL, RAW_OBJECT, Database
from ko_tui.ovn.ovsdb.records import DatabaseFileError, records
from ko_tui.texts.i18n import tr
from ko_tui.util.decoders import json_decoder
from ko_tui.util.input_limits import DATABASE_BYTES, InputError, NoFileError
from ko_tui.util.regex import regex
lazy from ko_tui.util.input_files import Selection, input_file

_SOUTHBOUND = regex(r"(?:sb(?:_db)?\.db(?:\.\w+)?|\.kosnap)$")


def load(path: Path) -> Database:
    """Read a standalone or clustered database file. Raises DatabaseFileError."""
    try:
        with path.open("rb") as stream:
            return read(stream, path.name)
    except OSError as error:
        raise DatabaseFileError(
            tr("{name} cannot be opened: {strerror}.", name=path.name, strerror=error.strerror)
        ) from None


def schema_name(stream: BinaryIO, name: str) -> str:
    """Return the name of a file's database; "" for another kind of file. Raises DatabaseFileError."""
    if not _starts_with(stream, b"OVSDB "):
        return ""
    with reporting_invalid_json(name):
        _, first = next(records(stream, name))
        return str(msgspec.json.decode(RAW_OBJECT.decode(first).get("name", b'""')))


def _starts_with(stream: BinaryIO, start: bytes) -> bool:
    head = stream.read(len(start))
    stream.seek(0)
    return head == start


def load_database(path: str | Path) -> Database:
    """Read a database file, or the southbound database of a saved cluster (.kosnap). Either may be packed.

    Raises DatabaseFileError.
    """
    try:
        file = input_file(
            Path(path), Selection(DATABASE_BYTES, lambda member: bool(_SOUTHBOUND.search(member)))
        )
    except NoFileError:
        raise DatabaseFileError(tr("{name} has no southbound database.", name=Path(path).name)) from None
    except InputError as error:
        raise DatabaseFileError(error.what, error.next_step) from None
    with file.open() as stream:
        return read(stream, Path(path).name)


def loads(content: bytes, name: str) -> Database:
    """Read a database from bytes."""
    return read(io.BytesIO(content), name)


def read(stream: BinaryIO, name: str, *, is_whole: bool = False) -> Database:
    """Read a database from an open stream. With ``is_whole``, a truncated last record is an error."""
    with reporting_invalid_json(name):
        empty, entries = read_log(stream, name, is_whole=is_whole)
        return empty.after(entry.data for entry in entries)


def read_log(stream: BinaryIO, name: str, *, is_whole: bool = False) -> tuple[Database, list[LogEntry]]:
    """Return the empty database and its log: the initial contents, then the transactions.

    The log starts at the last compaction, or at a conversion that rewrote all rows (standalone files, and clustered
    ones before Open vSwitch 3.2). Other conversions are transactions; see CONVERSION. Raises DatabaseFileError.
    """
    with reporting_invalid_json(name):
        schema, entries = _read_entries(records(stream, name, is_whole=is_whole))
        start = max((index for index, entry in enumerate(entries) if entry.schema), default=0)
        schema = schema or (entries[start].schema if entries else None)
        if schema is None:
            raise DatabaseFileError(
                tr("{name} contains no data: its server has not joined a cluster yet.", name=name),
                tr("Use the file of a server that has joined."),
            )
        empty = Database(name, "", {}).converted(schema)
        for table in empty.tables.values():
            table.file = name
        return empty, [entry for entry in entries[start:] if entry.data != NULL]


def count_maybe_uncommitted(stream: BinaryIO, name: str) -> int:
    """Return the number of transactions after the last commit in a file. Raises DatabaseFileError."""
    if not _starts_with(stream, b"OVSDB CLUSTER "):
        return 0
    _, entries = read_log(stream, name)
    return sum(entry.maybe_uncommitted for entry in entries)


def _read_entries(contents: Iterator[tuple[str, bytes]]) -> tuple[Any, list[LogEntry]]:
    """Return the schema of a standalone file (None for a clustered one) and all log entries."""
    schema: Any = None
    entries: list[LogEntry] = []
    commit_index = 0
    for number, (magic, body) in enumerate(contents):
        if magic == "CLUSTER":
            record = json_decoder(RaftRecord).decode(body)
            _add_raft_record(record, entries, is_first=number == 0)
            commit_index = max(commit_index, record.prev_index or record.commit_index)
        elif schema is None:
            schema = msgspec.json.decode(body)
        else:
            entries.append(LogEntry(number, None, msgspec.Raw(body)))
            commit_index = number
    return schema, [
        entry._replace(maybe_uncommitted=True) if entry.number > commit_index else entry for entry in entries
    ]


@contextmanager
def reporting_invalid_json(name: str) -> Iterator[None]:
    """Raise DatabaseFileError for JSON of an unexpected form in a file."""
    try:
        yield
    except DECODE_ERRORS as error:
        raise DatabaseFileError(
            tr("{name} contains an invalid record: {error}.", name=name, error=reason_of(error)),
            tr("Copy the file again, or take another backup."),
        ) from None


class LogEntry(NamedTuple):
    """An entry of a log. One with a schema replaces the database, and ``data`` are its whole contents."""

    number: int
    schema: Any
    data: msgspec.Raw
    maybe_uncommitted: bool = False


class RaftRecord(msgspec.Struct):
    """The fields of all kinds of Raft records. Only the first record has ``prev_index``."""

    cluster_id: str = ""
    prev_index: int | None = None
    prev_data: msgspec.Raw = NULL
    index: int | None = None
    data: msgspec.Raw = NULL
    commit_index: int = 0


def _add_raft_record(record: RaftRecord, entries: list[LogEntry], *, is_first: bool) -> None:
    """Append the entry of a Raft record, if it has one.

    A repeated index means that the log was truncated: the entries from that index on are removed.
    """
    index = record.prev_index if is_first else record.index
    if index is None:
        return  # a vote, a new leader or a commit
    while entries and entries[-1].number >= index:
        entries.pop()
    data = record.prev_data if is_first else record.data
    if data != NULL:
        entries.append(raft_entry(index, data, has_predecessor=bool(entries)))


def raft_entry(index: int, data: msgspec.Raw, *, has_predecessor: bool) -> LogEntry:
    """Return the entry for the schema and rows of a Raft record."""
    schema, contents = json_decoder(tuple[Any, msgspec.Raw]).decode(data)
    if schema and has_predecessor and contents == NULL:  # a conversion: the rows are kept
        Database("", "", {}).converted(schema)  # refuses an invalid schema while the file is read
        return LogEntry(index, None, msgspec.Raw(msgspec.json.encode({CONVERSION: schema})))
    return LogEntry(index, schema, contents)
