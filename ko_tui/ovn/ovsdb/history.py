"""The history in a database file: the contents at its last compaction, and every transaction since.

Sources: ovsdb/file.c (``_date``, ``_comment``), ovsdb/storage.c (when a server compacts its file).
"""

from collections.abc import Iterator, Sequence
from functools import cached_property
from typing import Annotated, Any, BinaryIO

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from ko_tui.ovn.ovsdb.database import CONVERSION, RAW_OBJECT, Database, Table
from ko_tui.ovn.ovsdb.file import LogEntry, read_log, reporting_invalid_json
from ko_tui.util.decoders import json_decoder

_MILLISECONDS = 1 << 31  # larger dates are in milliseconds; old releases write seconds
MAX_CLOCK_SKEW = 1.0  # seconds; smaller differences between server clocks are ignored


class _Metadata(Struct):
    date: Annotated[int, msgspec.Meta(ge=0, lt=1 << 47)] = msgspec.field(name="_date", default=0)
    comment: str = msgspec.field(name="_comment", default="")


_METADATA = json_decoder(_Metadata)
_CHANGE = json_decoder(dict[str, msgspec.Raw] | None)


class Transaction(Struct, frozen=True):
    """A transaction of a log.

    ``number`` is its index in the Raft log, the same on all members, or its position in a standalone file. ``time`` is
    in seconds since the epoch by the committing server's clock, 0 if unknown. ``comment`` is from the client:
    ovn-nbctl writes its command line, ovn-northd its name, kube-ovn-controller nothing.
    ``maybe_uncommitted`` is set after the last commit that the file records: the cluster may have discarded it.
    """

    number: int
    time: float
    comment: str
    data: msgspec.Raw
    maybe_uncommitted: bool = False

    def rows(self, only: Sequence[str] = ()) -> Iterator[tuple[str, str, msgspec.Raw]]:
        """Yield the table, UUID and raw change of each changed row, in all tables or ``only`` these."""
        for table, rows in RAW_OBJECT.decode(self.data).items():
            is_selected = table in only if only else not table.startswith("_")
            if is_selected:
                yield from ((table, uuid, row) for uuid, row in RAW_OBJECT.decode(rows).items())


class History(Struct, frozen=True, dict=True):
    """The states of a database over time: ``begin``, then ``transactions`` in log order."""

    begin: Database
    since: float  # the time of ``begin``, 0 when unknown
    transactions: Sequence[Transaction]
    gaps: tuple[tuple[float, float], ...] = ()  # periods for which only the net change is known

    def at(self, count: int | None = None) -> Database:
        """Return the database after the first ``count`` transactions, or after all."""
        return self.begin.after(transaction.data for transaction in self.transactions[:count])

    def committed(self) -> History:
        """Return the history without the transactions that may be uncommitted."""
        kept = [transaction for transaction in self.transactions if not transaction.maybe_uncommitted]
        return replace(self, transactions=kept)

    def count_until(self, time: float) -> int:
        """Return the number of transactions before the first that is newer than ``time``."""
        return next(
            (index for index, transaction in enumerate(self.transactions) if transaction.time > time),
            len(self.transactions),
        )

    def after(self, time: float) -> History:
        """Return the part of the history after a time; all of it when it begins later."""
        count = self.count_until(time)
        rest = self.transactions[count:]
        since = max(time, self.since)
        return History(self.at(count), since, rest, self.gaps) if count else self

    def continued(self, until: float, later: History) -> History:
        """Return this history, read at ``until``, joined with a later one of the same database.

        The changes between them become one transaction at the start of the later one.
        """
        if later.since <= self.since:
            return later
        last = self.transactions[-1] if self.transactions else Transaction(0, self.since, "", msgspec.Raw())
        later = later.after(last.time)
        end = self.at()
        gaps = self.gaps
        rest = [*later.transactions]
        if changes := _difference(end, later.begin):
            data = msgspec.Raw(msgspec.json.encode({**changes, "_is_whole": True}))
            rest.insert(0, Transaction(last.number + 1, later.since, "", data))
            if until < later.since:
                gaps += ((until, later.since),)
        for index, transaction in enumerate(
            rest
        ):  # a standalone file restarts its numbers when it is compacted
            last = rest[index] = replace(transaction, number=max(transaction.number, last.number + 1))
        return History(self.begin, self.since, [*self.transactions, *rest], gaps)

    @cached_property
    def clock_error(self) -> float:
        """Return the largest backward step of transaction times in seconds, or 0.0 up to MAX_CLOCK_SKEW."""
        newest = max_skew = 0.0
        for transaction in self.transactions:
            max_skew = max(max_skew, newest - transaction.time if transaction.time else 0.0)
            newest = max(newest, transaction.time)
        return max_skew if max_skew > MAX_CLOCK_SKEW else 0.0


def read_history(stream: BinaryIO, name: str) -> History:
    """Read the history of a database file. Raises DatabaseFileError."""
    with reporting_invalid_json(name):
        return _history(*read_log(stream, name))


def _history(empty: Database, entries: Sequence[LogEntry]) -> History:
    transactions: list[Transaction] = []
    for number, _, data, maybe_uncommitted in entries:
        metadata = _METADATA.decode(data)
        time = metadata.date / 1000 if metadata.date > _MILLISECONDS else float(metadata.date)
        if transactions and not time:  # a conversion has no time of its own
            time = transactions[-1].time
        transactions.append(Transaction(number, time, metadata.comment, data, maybe_uncommitted))
    for transaction in transactions[1:]:  # they are applied later, where the file is not known
        for _, _, row in transaction.rows():
            _CHANGE.decode(row)
    since = next((transaction.time for transaction in transactions if transaction.time), 0.0)
    return History(empty.after(transaction.data for transaction in transactions[:1]), since, transactions[1:])


def _difference(old: Database, new: Database) -> dict[str, Any]:
    """Return the schema and the rows that differ, as a transaction has them; empty when both are equal."""
    changes: dict[str, Any] = {}
    if old.schema != new.schema:
        old = old.converted(new.schema)
        changes[CONVERSION] = new.schema
    for name, table in new.tables.items():
        if rows := _changed_rows(old.table(name), table):
            changes[name] = rows
    return changes


def _changed_rows(old: Table, new: Table) -> dict[str, msgspec.Raw]:
    """Return the new contents of the rows that differ, with null for deleted rows."""
    return {uuid: msgspec.Raw(new.raw(uuid) or b"null") for uuid in old.differing_rows(new)}
