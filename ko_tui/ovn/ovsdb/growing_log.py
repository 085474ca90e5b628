"""Read the file of a running ovsdb-server, and then what the server appends to it.

Only committed entries are applied. A Raft member writes an entry when it arrives, and a ``commit_index`` record when a
quorum has it. Until then, a new leader may replace the entry. Sources: ovsdb(5), ovsdb/raft.c (2.17 to 3.7).
"""

from collections import deque
from typing import Any, NamedTuple

import msgspec
from msgspec import Struct

from ko_tui.errors import reason_of
from ko_tui.ovn.ovsdb.database import DECODE_ERRORS, NULL, Database
from ko_tui.ovn.ovsdb.file import RaftRecord, raft_entry
from ko_tui.ovn.ovsdb.records import FileRecord, complete_records, damaged_file_error
from ko_tui.texts.i18n import tr
from ko_tui.util.decoders import json_decoder


class LogPosition(Struct, frozen=True):
    """How far a log has been applied.

    ``index`` is the last committed Raft index. A standalone file has no ``cluster_id``, and counts its records.
    ``rest`` is the end of the file, from the first entry that is not committed or not complete.
    """

    cluster_id: str = ""
    index: int = 0
    rest: bytes = b""


class _Entry(NamedTuple):
    number: int
    start: int  # of its record
    data: msgspec.Raw


def read_start(content: bytes | bytearray, name: str) -> tuple[Database, LogPosition]:
    """Return the committed contents of a file. Raises DatabaseFileError."""
    return read_more(Database(name, "", {}), LogPosition(), content, name)


def read_more(
    database: Database, position: LogPosition, appended: bytes | bytearray, name: str
) -> tuple[Database, LogPosition]:
    """Return a database after the next bytes of its file; the same object if they commit no transaction.

    Raises DatabaseFileError, also if the bytes do not continue the log.
    """
    content = position.rest + appended if position.rest else appended
    replay = _Replay(database, position)
    end = 0
    try:
        for record in complete_records(content, name):
            replay.add(record)
            end = record.end
        database = replay.database()
    except DECODE_ERRORS as error:
        raise damaged_file_error(name, reason_of(error)) from None
    if database.schema is None:
        raise damaged_file_error(name, tr("it has no schema"))
    rest = bytes(content[replay.pending[0].start if replay.pending else end :])
    return database, LogPosition(replay.cluster_id, replay.index, rest)


class _Replay:
    """Collects the committed transactions of consecutive records. Its methods raise one of DECODE_ERRORS."""

    def __init__(self, database: Database, position: LogPosition) -> None:
        self.cluster_id = position.cluster_id
        self.index = position.index
        self.pending = deque[_Entry]()
        self._base = database
        self._transactions: list[msgspec.Raw] = []

    def database(self) -> Database:
        return self._base.after(self._transactions) if self._transactions else self._base

    def add(self, record: FileRecord) -> None:
        if record.magic == "CLUSTER":
            self._add_raft(json_decoder(RaftRecord).decode(record.body), record.start)
            return
        if self.index:
            self._transactions.append(json_decoder(msgspec.Raw).decode(record.body))
        else:
            self._begin(msgspec.json.decode(record.body))
        self.index += 1

    def _add_raft(self, record: RaftRecord, start: int) -> None:
        if record.prev_index is not None:
            self.cluster_id = record.cluster_id
            self._commit(_Entry(record.prev_index, start, record.prev_data))
        elif record.index is not None:
            self._append(_Entry(record.index, start, record.data))
        while self.pending and self.pending[0].number <= record.commit_index:
            self._commit(self.pending.popleft())

    def _append(self, entry: _Entry) -> None:
        """Add an uncommitted entry. It replaces those from its index on."""
        while self.pending and self.pending[-1].number >= entry.number:
            self.pending.pop()
        expected = self.index + len(self.pending) + 1
        if entry.number != expected:
            raise ValueError(f"entry {entry.number} in place of {expected}")
        self.pending.append(entry)

    def _commit(self, entry: _Entry) -> None:
        self.index = entry.number
        if entry.data == NULL:  # a change of the members or of the election timer
            return
        committed = raft_entry(entry.number, entry.data, has_predecessor=self._base.schema is not None)
        if committed.schema:
            self._begin(committed.schema)
        if committed.data != NULL:
            self._transactions.append(committed.data)

    def _begin(self, schema: Any) -> None:
        self._base = Database("", "", {}).converted(schema)
        self._transactions = []
