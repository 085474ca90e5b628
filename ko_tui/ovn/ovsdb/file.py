"""OVSDB database files, standalone and clustered, as tables of rows.

Made for large southbound databases: a row stays in the bytes that were read until somebody asks for it, so that
a database costs little more memory than its file. Facts: ovsdb(5), ovsdb/file.c, ovsdb/raft-private.c.
"""

from __future__ import annotations

import hashlib
import io
import re
import zlib
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any, BinaryIO, Literal, NamedTuple, TypeVar

import msgspec

from ko_tui.errors import KoError, reason_of
from ko_tui.i18n import N_, tr
from ko_tui.ovn.ovsdb.rows import Column, columns_of, many
from ko_tui.util.regex import regex

# -- Records of an OVSDB file --


DEMO = Path(__file__).parents[2] / "demo" / "demo.kosnap"
"""The saved cluster that comes with ko-tui."""
SAVED_SOUTHBOUND = "db/sb.db"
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
            raise _damaged(name, tr("the record header at byte {position} is missing", position=position))
        length = int(fields[2])
        if length > MAX_RECORD:
            raise _damaged(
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
            raise _damaged(
                name, tr("the checksum of the record at byte {position} is wrong", position=position)
            )
        position += len(header) + length
        count += 1
        yield ("JSON" if fields[1] == b"JSON" else "CLUSTER"), body
    if count == 0:
        raise DatabaseFileError(tr("{name} is empty.", name=name), tr("Copy the file again."))


def missing_end(path: Path) -> str:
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


def _damaged(name: str, what: str) -> DatabaseFileError:
    return DatabaseFileError(
        tr("{name} is damaged: {problem}.", name=name, problem=what),
        tr("Copy the file again, or take another backup."),
    )


Row = dict[str, Any]
"""Column name -> value, every column of the table present, and the row's UUID as ``_uuid``."""
T = TypeVar("T")
_RawRows = msgspec.json.Decoder(dict[str, msgspec.Raw])
_NULL = b"null"
CONVERSION = "_schema"
"""The key of a transaction that converts the database: its value is the new schema."""
UNREADABLE = (ValueError, TypeError, LookupError, AttributeError, RecursionError)
"""What JSON of an unexpected form raises, while it is decoded or used."""


class Table:
    """The rows of one table. Iterating gives UUIDs in the file's order."""

    def __init__(self, name: str, columns: dict[str, Column]) -> None:
        self.name = name
        self.columns = columns
        # A row is its bytes as read, or a dict of raw JSON values once a later record has changed it.
        self._rows: dict[str, msgspec.Raw | dict[str, Any]] = {}

    def __len__(self) -> int:
        return len(self._rows)

    def __iter__(self) -> Iterator[str]:
        return iter(self._rows)

    def __contains__(self, uuid: object) -> bool:
        return uuid in self._rows

    def get(self, uuid: str, columns: Sequence[str] = ()) -> Row | None:
        """Return the row, or None. Raises DatabaseFileError when its bytes are not a valid row."""
        stored = self._rows.get(uuid)
        return None if stored is None else self._typed(uuid, stored, columns)

    def rows(self, columns: Sequence[str] = ()) -> Iterator[Row]:
        """Yield every row, decoded one at a time; with ``columns`` only these."""
        for uuid, stored in self._rows.items():
            yield self._typed(uuid, stored, columns)

    def containing(self, text: str) -> Iterator[Row]:
        """Yield the rows in whose stored form ``text`` stands somewhere, in any case: others are not decoded."""
        wanted = text.lower().encode()
        for uuid, stored in self._rows.items():
            if wanted in self.raw(uuid).lower():
                yield self._typed(uuid, stored)

    def raw(self, uuid: str) -> bytes:
        """Return a row in its stored form, b"" when there is none."""
        stored = self._rows.get(uuid, b"")
        return msgspec.json.encode(stored) if isinstance(stored, dict) else bytes(stored)

    def without(self, other: Table) -> Table:
        """Return the rows that another state of the table does not have, or has in another form."""
        found = Table(self.name, self.columns)
        theirs = other._rows.get
        found._rows = {uuid: row for uuid, row in self._rows.items() if row != theirs(uuid)}
        return found

    def structs(self, kind: type[T]) -> Iterator[tuple[str, T]]:
        """Yield UUID and row for every row, decoded as ``kind`` (a msgspec.Struct in the file's own spelling)."""
        decode = msgspec.json.Decoder(kind).decode
        uuid = ""
        try:
            for uuid, stored in self._rows.items():
                yield uuid, (msgspec.convert(stored, kind) if isinstance(stored, dict) else decode(stored))
        except UNREADABLE as error:
            raise self._invalid(uuid, error) from None

    def struct(self, uuid: str, decoder: msgspec.json.Decoder[T]) -> T:
        """Return one row as ``structs`` gives it; the row must exist."""
        try:
            return decoder.decode(self.raw(uuid))
        except UNREADABLE as error:
            raise self._invalid(uuid, error) from None

    def copy(self) -> Table:
        """Return a copy that can be changed independently."""
        other = Table(self.name, self.columns)
        other._rows = self._rows.copy()
        return other

    def converted(self, columns: dict[str, Column]) -> Table:
        """Return a copy with the columns of another schema. Values of columns that it lacks are dropped."""
        other = self.copy()
        other.columns = columns
        if self.columns.keys() - columns.keys():
            for uuid in self:
                row = msgspec.json.decode(self.raw(uuid))
                other.put(uuid, {name: value for name, value in row.items() if name in columns})
        return other

    def put(self, uuid: str, row: Row | None) -> None:
        """Set a whole row, columns as a file spells them; None deletes it."""
        if row is None:
            self._rows.pop(uuid, None)
        else:
            self._rows[uuid] = msgspec.Raw(msgspec.json.encode(row))

    def apply(self, raw: msgspec.Raw, is_diff: bool, is_whole: bool = False) -> None:
        """Apply one transaction's changes to this table; with ``is_whole`` its rows replace those that are there."""
        for uuid, change in _RawRows.decode(raw).items():
            if bytes(change) == _NULL:
                self._rows.pop(uuid, None)
            elif is_whole or uuid not in self._rows:
                self._rows[uuid] = change
            else:
                self._change(uuid, msgspec.json.decode(change), is_diff)

    def _change(self, uuid: str, change: dict[str, Any], is_diff: bool) -> None:
        stored = self._rows[uuid]
        row = dict(stored) if isinstance(stored, dict) else msgspec.json.decode(stored)  # copies share it
        for name, value in change.items():
            column = self.columns.get(name)
            row[name] = column.changed(row.get(name), value) if is_diff and column else value
        self._rows[uuid] = row

    def _typed(self, uuid: str, stored: msgspec.Raw | dict[str, Any], columns: Sequence[str] = ()) -> Row:
        try:
            json = stored if isinstance(stored, dict) else msgspec.json.decode(stored)
            row: Row = {"_uuid": uuid}
            for name in columns or self.columns:
                column = self.columns[name]
                row[name] = column.typed(json[name]) if name in json else column.default()
            return row
        except UNREADABLE as error:
            raise self._invalid(uuid, error) from None

    def _invalid(self, uuid: str, error: Exception) -> DatabaseFileError:
        return DatabaseFileError(
            tr(
                "Row {uuid} of table {name} cannot be read: {error}.",
                uuid=uuid[:8],
                name=self.name,
                error=reason_of(error),
            )
        )


class Database:
    """A database read from a file. ``name`` is OVN_Northbound, OVN_Southbound or Open_vSwitch."""

    def __init__(self, name: str, version: str, tables: dict[str, Table], schema: Any = None) -> None:
        self.name = name
        self.version = version
        self.tables = tables
        self.schema = schema  # as decoded JSON

    def table(self, name: str) -> Table:
        """Return a table; an empty one when this release's schema does not have it."""
        table = self.tables.get(name)
        return Table(name, {}) if table is None else table

    def after(self, transactions: Iterable[msgspec.Raw], only: Sequence[str] = ()) -> Database:
        """Return this database after these transactions, or ``only`` some tables. What did not change is shared."""
        base = self
        tables = dict(self.tables)
        for transaction in transactions:
            changes = _RawRows.decode(transaction)
            if CONVERSION in changes:
                base = Database(self.name, "", tables).converted(msgspec.json.decode(changes[CONVERSION]))
                tables = dict(base.tables)
            is_diff = "_is_diff" in changes and bytes(changes["_is_diff"]) == b"true"
            for name in changes.keys() & tables.keys() & {*(only or changes)}:
                if tables[name] is base.tables[name]:
                    tables[name] = tables[name].copy()
                tables[name].apply(changes[name], is_diff, "_is_whole" in changes)
        return Database(self.name, base.version, tables, base.schema)

    def converted(self, schema: Any) -> Database:
        """Return the rows in another schema, as ``ovsdb-client convert`` does: what that lacks is dropped."""
        specs = schema["tables"].items()
        tables = {name: self.table(name).converted(columns_of(spec)) for name, spec in specs}
        return Database(schema["name"], schema.get("version", ""), tables, schema)

    def changed(self, changes: Iterable[tuple[str, str, Row | None]]) -> Database:
        """Return another database with these rows: table, UUID, and columns as a file spells them (None: deleted).

        This one stays as it is; what did not change is shared.
        """
        tables = dict(self.tables)
        for name, uuid, row in changes:
            table = tables.get(name)
            if table is None:
                continue
            if table is self.tables[name]:
                table = tables[name] = table.copy()
            table.put(uuid, row)
        return Database(self.name, self.version, tables, self.schema)

    def find(
        self, table: str, columns: Sequence[str] = (), where: Sequence[str] = (), record: str = ""
    ) -> list[Row]:
        """Return rows as ``ovn-sbctl list|find`` does, in the file's order; see Connection.rows for the parameters."""
        from ko_tui.ovn.ovsdb.query import find_rows

        found = self.table(table)
        named = {*columns, *(re.split(r"\W", text, maxsplit=1)[0] for text in where)} - {"_uuid"}
        alone = columns and not record and found.columns.keys() >= named
        return find_rows(
            found.rows([*named] if alone else ()), found.columns, found.name, columns, where, record
        )


def load(path: Path) -> Database:
    """Read a database file of either form. Raises DatabaseFileError."""
    try:
        with path.open("rb") as stream:
            return read(stream, path.name)
    except OSError as error:
        raise DatabaseFileError(
            tr("{name} cannot be opened: {strerror}.", name=path.name, strerror=error.strerror)
        ) from None


def load_database(path: str | Path) -> Database:
    """Read a database file, or the southbound database of a saved cluster (.kosnap). Raises DatabaseFileError."""
    import zipfile  # a live cluster needs none

    path = Path(path)
    if not zipfile.is_zipfile(path):
        return load(path)
    try:
        with zipfile.ZipFile(path) as archive, archive.open(SAVED_SOUTHBOUND) as stream:
            return read(stream, path.name)  # type: ignore[arg-type]  # a BinaryIO in all but name
    except KeyError:
        raise DatabaseFileError(tr("{name} has no southbound database.", name=path.name)) from None
    except (OSError, zipfile.BadZipFile, zlib.error) as error:
        raise _damaged(path.name, str(error)) from None


def loads(content: bytes, name: str) -> Database:
    """Read a database from bytes."""
    return read(io.BytesIO(content), name)


def read(stream: BinaryIO, name: str) -> Database:
    """Read a database from an open stream."""
    with _valid(name):
        empty, entries = read_log(stream, name)
        return empty.after(entry.data for entry in entries)


def read_log(stream: BinaryIO, name: str) -> tuple[Database, list[_Entry]]:
    """Return the database without rows, and what was written to it, in order: first its contents, then transactions.

    That is all since the last compaction, or since a conversion that wrote all rows again (standalone files, and
    clustered ones before Open vSwitch 3.2). Other conversions are transactions; see CONVERSION.
    """
    schema: Any = None
    entries: list[_Entry] = []
    with _valid(name):
        for number, (magic, body) in enumerate(records(stream, name)):
            if magic == "CLUSTER":
                _add_raft_record(body, entries, first=number == 0)
            elif schema is None:
                schema = msgspec.json.decode(body)
            else:
                entries.append(_Entry(number, None, msgspec.Raw(body)))
        replaced = max((place for place, entry in enumerate(entries) if entry.schema), default=0)
        schema = schema or (entries[replaced].schema if entries else None)
        if schema is None:
            raise DatabaseFileError(
                tr("{name} holds no data: its server has not joined a cluster yet.", name=name),
                tr("Take the file of a server that has joined."),
            )
        empty = Database(name, "", {}).converted(schema)
        return empty, [entry for entry in entries[replaced:] if bytes(entry.data) != _NULL]


@contextmanager
def _valid(name: str) -> Iterator[None]:
    """Raise DatabaseFileError for JSON of an unexpected form in a file."""
    try:
        yield
    except UNREADABLE as error:
        raise DatabaseFileError(
            tr("{name} holds an invalid record: {error}.", name=name, error=reason_of(error))
        ) from None


class _Entry(NamedTuple):
    """An entry of a log. One with a schema replaces the database, and ``data`` are its whole contents."""

    number: int
    schema: Any
    data: msgspec.Raw


def _add_raft_record(body: bytes, entries: list[_Entry], *, first: bool) -> None:
    """Add what a record of a Raft log has.

    An entry with an index that was seen before replaces what came from there on: the log was cut back.
    """
    record = _RawRows.decode(body)
    number = record.get("prev_index" if first else "index")
    if number is None:
        return  # a vote, a new leader or a commit
    index = int(bytes(number))
    while entries and entries[-1].number >= index:
        entries.pop()
    data = record.get("prev_data" if first else "data")
    if data is not None and bytes(data) != _NULL:
        entries.append(_raft_entry(index, data, follows=bool(entries)))


def _raft_entry(index: int, data: msgspec.Raw, *, follows: bool) -> _Entry:
    """Return the entry for the schema and rows of a Raft record. ``follows``: it is not the first of its log."""
    schema, contents = msgspec.json.decode(data, type=tuple[Any, msgspec.Raw])
    if schema and follows and bytes(contents) == _NULL:  # a conversion: the rows live on
        Database("", "", {}).converted(schema)  # refuses an invalid schema while the file is read
        return _Entry(index, None, msgspec.Raw(msgspec.json.encode({CONVERSION: schema})))
    return _Entry(index, schema, contents)


# -- The datapaths of a logical flow, by itself or in a group --


def datapath_groups(database: Database) -> dict[str, tuple[str, ...]]:
    """Return the members of every datapath group (since OVN 20.12)."""
    if "Logical_DP_Group" not in database.tables:
        return {}
    rows = database.table("Logical_DP_Group").rows()
    return {str(row["_uuid"]): tuple(map(str, many(row["datapaths"]))) for row in rows}


def datapaths_of(flow: Row, groups: Mapping[str, tuple[str, ...]]) -> Iterator[str]:
    """Yield the UUIDs of the datapaths that a row of Logical_Flow belongs to."""
    yield from map(str, many(flow["logical_datapath"]))
    for group in many(flow.get("logical_dp_group")):
        yield from groups.get(str(group), ())
