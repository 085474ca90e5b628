"""Write a database as a standalone file, as ``ovsdb-client backup`` does. Source: ovsdb(5)."""

import hashlib
from collections.abc import Iterator, Sequence
from itertools import islice

import msgspec

from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.records import Magic

_ROWS_PER_RECORD = 2000


def standalone_file(database: Database) -> list[bytes]:
    """Return the parts of a file with two records: the schema, and all rows."""
    rows = [b'{"_comment":"produced by ko-tui"']
    for name, table in database.tables.items():
        if len(table):
            rows += (b",", msgspec.json.encode(name), b":", table.json())
    return [*file_record([msgspec.json.encode(database.schema), b"\n"]), *file_record([*rows, b"}\n"])]


def small_records(database: Database) -> Iterator[bytes]:
    """Yield the parts of a file with a few rows in each record, which takes little memory to write.

    ovsdb-server would reject it, since a row can refer to one in a later record.
    """
    yield from file_record([msgspec.json.encode(database.schema), b"\n"])
    for name, table in database.tables.items():
        uuids = iter(table)
        while rows := {uuid: msgspec.Raw(table.raw(uuid)) for uuid in islice(uuids, _ROWS_PER_RECORD)}:
            yield from file_record([msgspec.json.encode({name: rows}), b"\n"])


def file_record(body: Sequence[bytes], magic: Magic = "JSON") -> list[bytes]:
    """Return the parts of a record: its header, then ``body``."""
    checksum = hashlib.sha1(usedforsecurity=False)
    for part in body:
        checksum.update(part)
    return [f"OVSDB {magic} {sum(map(len, body))} {checksum.hexdigest()}\n".encode(), *body]
