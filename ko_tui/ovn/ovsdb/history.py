"""What a database file remembers: the contents at its last compaction, and every transaction since.

Facts: ovsdb/file.c (``_date``, ``_comment``), ovsdb/storage.c (when a server compacts its file).
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import cached_property
from typing import Any, BinaryIO

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from ko_tui.ovn.ovsdb.database import CONVERSION, Database, Table
from ko_tui.ovn.ovsdb.file import read_log

_MILLISECONDS = 1 << 31  # files of old releases have seconds
MAX_CLOCK_SKEW = 1.0  # seconds by which the clocks of servers may differ unnoticed


class _Head(Struct):
    date: int = msgspec.field(name="_date", default=0)
    comment: str = msgspec.field(name="_comment", default="")


_head = msgspec.json.Decoder(_Head)
_tables = msgspec.json.Decoder(dict[str, msgspec.Raw])


class Transaction(Struct, frozen=True):
    """``time`` in seconds since the epoch by the clock of the server that took it, 0 when unknown. ``comment`` is what
    the client wrote: ovn-nbctl its command line, ovn-northd its name, kube-ovn-controller nothing. ``number`` is its
    index in the Raft log, the same for all members; in a standalone file its place."""

    number: int
    time: float
    comment: str
    data: msgspec.Raw

    def rows(self, only: Sequence[str] = ()) -> Iterator[tuple[str, str, msgspec.Raw]]:
        """Yield table, UUID and what is written of each row that changes, in all tables or ``only`` these."""
        for table, rows in _tables.decode(self.data).items():
            if table in only if only else not table.startswith("_"):
                yield from ((table, uuid, row) for uuid, row in _tables.decode(rows).items())


class History(Struct, frozen=True, dict=True):
    """A database at each time that its file remembers. ``transactions`` are in the order of the log."""

    begin: Database
    since: float  # the time of ``begin``, 0 when unknown
    transactions: Sequence[Transaction]
    gaps: tuple[tuple[float, float], ...] = ()  # times of which only the sum of the changes is known

    def at(self, count: int | None = None) -> Database:
        """Return the database after the first ``count`` transactions, or after all."""
        return self.begin.after(each.data for each in self.transactions[:count])

    def count_until(self, time: float) -> int:
        """Return how many transactions there were before the first that is newer than a time."""
        return next(
            (n for n, each in enumerate(self.transactions) if each.time > time), len(self.transactions)
        )

    def count_to(self, number: int) -> int:
        """Return how many transactions there are up to that with a number."""
        return sum(each.number <= number for each in self.transactions)

    def after(self, time: float) -> History:
        """Return the part of the history after a time; all of it when it begins later."""
        count = self.count_until(time)
        rest = self.transactions[count:]
        since = max(time, self.since)
        return History(self.at(count), since, rest, self.gaps) if count else self

    def known_from(self, time: float) -> float:
        """Return a time itself if the database of then is known, else the next at which it is."""
        return next((end for begin, end in ((0.0, self.since), *self.gaps) if begin < time < end), time)

    def continued(self, until: float, later: History) -> History:
        """Return this history, read at ``until``, with a later one of the same database.

        What changed between them is one transaction at the begin of the later one.
        """
        if later.since <= self.since:
            return later
        last = self.transactions[-1] if self.transactions else Transaction(0, self.since, "", msgspec.Raw())
        later = later.after(last.time)
        end = self.at()
        gaps = self.gaps
        rest = [*later.transactions]
        if written := _difference(end, later.begin):
            data = msgspec.Raw(msgspec.json.encode({**written, "_is_whole": True}))
            rest.insert(0, Transaction(last.number + 1, later.since, "", data))
            gaps += ((until, later.since),) * (until < later.since)
        for place, each in enumerate(rest):  # those of a standalone file begin again
            last = rest[place] = replace(each, number=max(each.number, last.number + 1))
        return History(self.begin, self.since, [*self.transactions, *rest], gaps)

    @cached_property
    def clock_error(self) -> float:
        """Return by how many seconds a transaction seems older than one before it; 0.0 for no more than JUMP."""
        newest = worst = 0.0
        for each in self.transactions:
            worst = max(worst, newest - each.time if each.time else 0.0)
            newest = max(newest, each.time)
        return worst if worst > MAX_CLOCK_SKEW else 0.0


def read_history(stream: BinaryIO, name: str) -> History:
    """Read a database file with its past. Raises DatabaseFileError."""
    empty, entries = read_log(stream, name)
    made: list[Transaction] = []
    for number, _, data in entries:
        head = _head.decode(data)
        time = head.date / 1000 if head.date > _MILLISECONDS else float(head.date)
        if made and not time:  # a conversion has no time of its own
            time = made[-1].time
        made.append(Transaction(number, time, head.comment, data))
    since = next((each.time for each in made if each.time), 0.0)
    return History(empty.after(each.data for each in made[:1]), since, made[1:])


def _difference(old: Database, new: Database) -> dict[str, Any]:
    """Return the schema and the rows that differ, as a transaction has them; empty when both are equal."""
    written: dict[str, Any] = {}
    if old.schema != new.schema:
        old = old.converted(new.schema)
        written[CONVERSION] = new.schema
    for name, table in new.tables.items():
        if rows := _other(old.table(name), table):
            written[name] = rows
    return written


def _other(old: Table, new: Table) -> dict[str, msgspec.Raw]:
    """Return the rows that differ, as they are in the new table: null for those that are gone."""
    differing = {*old.without(new), *new.without(old)}
    return {u: msgspec.Raw(new.raw(u) or b"null") for u in differing if old.get(u) != new.get(u)}
