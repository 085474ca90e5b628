"""An OVSDB database in memory, as tables of rows.

A row is kept as the bytes that were read and is decoded on access, so a large southbound database takes little more
memory than its file. "File notation" is the JSON of RFC 7047, section 5.1. Sources: ovsdb(5), ovsdb/file.c.
"""

import re
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cache
from itertools import compress
from operator import is_not
from typing import Any, TypedDict

import msgspec

from ko_tui.errors import reason_of
from ko_tui.ovn.ovsdb.query import UUID, find_rows
from ko_tui.ovn.ovsdb.records import DatabaseFileError
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.ovn.ovsdb.schema import ColumnType, columns_of
from ko_tui.texts.i18n import tr
from ko_tui.util.decoders import convert, json_decoder
from ko_tui.util.regex import regex

RAW_OBJECT = json_decoder(dict[str, msgspec.Raw])
NULL = msgspec.Raw(b"null")
CONVERSION = "_schema"
"""The key of a transaction that converts the database: its value is the new schema."""
DECODE_ERRORS = (ValueError, TypeError, LookupError, AttributeError, RecursionError)
"""The exceptions that decoding or using JSON of an unexpected shape can raise."""
_SMALL_ROW_BYTES = 2000
# A condition that only a row with this text in its JSON can meet.
_EQUALS_TEXT = regex(r'(?:name|logical_port|ip|external_ids:[\w-]+)="([A-Za-z0-9_.:-]+)"')


@cache
def _decoder(columns: tuple[str, ...]) -> Callable[[msgspec.Raw], Any]:
    """Return a function that decodes the JSON of a row, and skips all but ``columns`` if there are any."""
    if not columns:
        return msgspec.json.decode
    make_type: Any = TypedDict
    return json_decoder(make_type("Columns", dict.fromkeys(columns, Any), total=False)).decode


class Table:
    """The rows of one table. Iterating yields UUIDs in file order.

    A decoded row has every column of the table, and its UUID as ``_uuid``.
    """

    def __init__(self, name: str, columns: dict[str, ColumnType], file: str = "") -> None:
        self.name = name
        self.file = file  # for errors
        self.columns = columns
        # A row is its JSON. A large row that has changed stays decoded, because it tends to change often.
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
        return None if stored is None else self._decode_row(uuid, stored, columns)

    def rows(self, columns: Sequence[str] = ()) -> Iterator[Row]:
        """Yield every row, decoded one at a time. ``columns`` limits what is decoded."""
        for uuid, stored in self._rows.items():
            yield self._decode_row(uuid, stored, columns)

    def containing(self, *texts: str) -> Iterator[Row]:
        """Yield the rows whose stored JSON contains one of the texts, ignoring case. Others are not decoded."""
        needles = [text.lower().encode() for text in texts]
        if not needles:
            return
        for uuid, stored in self._rows.items():
            if any(map(self.raw(uuid).lower().__contains__, needles)):
                yield self._decode_row(uuid, stored)

    def raw(self, uuid: str) -> bytes:
        """Return the stored JSON of a row, or b"" if it does not exist."""
        stored = self._rows.get(uuid, b"")
        return msgspec.json.encode(stored) if isinstance(stored, dict) else bytes(stored)

    def json(self) -> bytes:
        """Return all rows by their UUIDs, in file notation."""
        return msgspec.json.encode(self._rows)

    def without(self, other: Table) -> Table:
        """Return a table of the rows that ``other`` lacks or stores differently."""
        difference = Table(self.name, self.columns, self.file)
        other_row = other._rows.get
        # The copies of a table share their unchanged rows.
        unshared = compress(
            self._rows.items(), map(is_not, self._rows.values(), map(other_row, self._rows), strict=False)
        )
        difference._rows = {uuid: row for uuid, row in unshared if row != other_row(uuid)}
        return difference

    def differing_rows(self, other: Table) -> set[str]:
        """Return the UUIDs of the rows that only one table has, or whose values differ. Notation does not count."""
        candidates = {*self.without(other), *other.without(self)}
        return {uuid for uuid in candidates if self._unordered(uuid) != other._unordered(uuid)}

    def differences(self, other: Table) -> Iterator[str]:
        """Yield ``TABLE`` for each row that only one table has, and ``TABLE.COLUMN`` for each value that differs."""
        for uuid in self.differing_rows(other):
            row = self._unordered(uuid)
            other_row = other._unordered(uuid)
            if row.keys() != other_row.keys():
                yield self.name
            else:
                yield from (f"{self.name}.{name}" for name in row if row[name] != other_row[name])

    def _unordered(self, uuid: str) -> Row:
        row = self.get(uuid) or {}
        return {name: set(value) if isinstance(value, tuple) else value for name, value in row.items()}

    def structs[T](self, row_type: type[T]) -> Iterator[tuple[str, T]]:
        """Yield the UUID and contents of every row, decoded as a msgspec type in file notation."""
        decode = json_decoder(row_type).decode
        uuid = ""
        try:
            for uuid, stored in self._rows.items():
                yield (
                    uuid,
                    (convert(stored, row_type) if isinstance(stored, dict) else decode(stored)),
                )
        except DECODE_ERRORS as error:
            raise self._row_error(uuid, error) from None

    def struct[T](self, uuid: str, decoder: msgspec.json.Decoder[T]) -> T:
        """Return one row as ``structs`` gives it; the row must exist."""
        stored = self._rows.get(uuid, b"")
        try:
            return decoder.decode(msgspec.json.encode(stored) if isinstance(stored, dict) else stored)
        except DECODE_ERRORS as error:
            raise self._row_error(uuid, error) from None

    def copy(self) -> Table:
        """Return a copy that can be changed independently."""
        other = Table(self.name, self.columns, self.file)
        other._rows = self._rows.copy()
        return other

    def converted(self, columns: dict[str, ColumnType]) -> Table:
        """Return a copy with the columns of another schema. Values of columns that it lacks are dropped."""
        other = self.copy()
        other.columns = columns
        if self.columns.keys() - columns.keys():
            for uuid in self:
                row = msgspec.json.decode(self.raw(uuid))
                other.put(uuid, {name: value for name, value in row.items() if name in columns})
        return other

    def put(self, uuid: str, row: Row | None) -> None:
        """Set a whole row, given in file notation. None deletes it."""
        if row is None:
            self._rows.pop(uuid, None)
        else:
            self._rows[uuid] = msgspec.Raw(msgspec.json.encode(row))

    def apply(self, raw: msgspec.Raw, is_diff: bool, is_whole: bool = False) -> None:
        """Apply one transaction's changes to this table.

        With ``is_diff``, sets and maps hold differences. With ``is_whole``, each row replaces the existing one.
        """
        for uuid, change in RAW_OBJECT.decode(raw).items():
            if change == NULL:
                self._rows.pop(uuid, None)
            elif is_whole or uuid not in self._rows:
                self._rows[uuid] = change
            else:
                try:
                    self._update_row(uuid, msgspec.json.decode(change), is_diff)
                except DECODE_ERRORS as error:
                    raise self._row_error(uuid, error) from None

    def _update_row(self, uuid: str, change: dict[str, Any], is_diff: bool) -> None:
        stored = self._rows[uuid]
        # Copies of the table share the stored dict.
        row = dict(stored) if isinstance(stored, dict) else msgspec.json.decode(stored)
        for name, value in change.items():
            column = self.columns.get(name)
            row[name] = column.apply_diff(row.get(name), value) if is_diff and column else value
        is_small = not isinstance(stored, dict) and len(stored) < _SMALL_ROW_BYTES
        self._rows[uuid] = msgspec.Raw(msgspec.json.encode(row)) if is_small else row

    def _decode_row(
        self, uuid: str, stored: msgspec.Raw | dict[str, Any], columns: Sequence[str] = ()
    ) -> Row:
        try:
            json = stored if isinstance(stored, dict) else _decoder(tuple(columns))(stored)
            row: Row = {"_uuid": uuid}
            for name in columns or self.columns:
                column = self.columns[name]
                row[name] = column.decode(json[name]) if name in json else column.default()
            return row
        except DECODE_ERRORS as error:
            raise self._row_error(uuid, error) from None

    def _row_error(self, uuid: str, error: Exception) -> DatabaseFileError:
        return DatabaseFileError(
            tr(
                "Row {uuid} of table {name} cannot be read: {error}.",
                uuid=uuid[:8],
                name=f"{self.name} ({self.file})" if self.file else self.name,
                error=reason_of(error),
            ),
            tr("Copy the file again, or take another backup."),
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

    def differences(self, other: Database) -> Counter[str]:
        """Count the :meth:`Table.differences` of all tables; empty if both databases have the same contents."""
        counts = Counter[str]()
        for name in {*self.tables, *other.tables}:
            counts.update(self.table(name).differences(other.table(name)))
        return counts

    def after(self, transactions: Iterable[msgspec.Raw], only: Sequence[str] = ()) -> Database:
        """Return the database after the transactions. Unchanged tables are shared.

        If ``only`` names tables, changes to the others are ignored.
        """
        base = self
        tables = dict(self.tables)
        for transaction in transactions:
            changes = RAW_OBJECT.decode(transaction)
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
        """Return the database in another schema, as ``ovsdb-client convert`` does. Drops what that schema lacks."""
        specs = schema["tables"].items()
        tables = {name: self.table(name).converted(columns_of(spec)) for name, spec in specs}
        return Database(schema["name"], schema.get("version", ""), tables, schema)

    def changed(self, changes: Iterable[tuple[str, str, Row | None]]) -> Database:
        """Return a copy with rows replaced. Unchanged tables are shared.

        Each change is a table name, a UUID, and the row in file notation or None to delete it.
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
        """Return rows as ``ovn-sbctl list|find`` does, in file order. See ``query.find_rows`` for the parameters."""
        contents = self.table(table)
        needed = {*columns, *(re.split(r"\W", condition, maxsplit=1)[0] for condition in where)} - {"_uuid"}
        # Decode only the needed columns, unless one is abbreviated or a record must be looked up by name.
        is_partial = columns and not record and contents.columns.keys() >= needed
        if not record and (texts := [match[1] for text in where if (match := _EQUALS_TEXT.fullmatch(text))]):
            rows = contents.containing(texts[0])
        elif UUID.fullmatch(record):
            rows = filter(None, [contents.get(record.lower())])
        else:
            rows = contents.rows([*needed] if is_partial else ())
        return find_rows(rows, contents.columns, contents.name, columns, where, record)
