"""The rows of the northbound database as subjects: those that an object should have, and each row by itself.

Their checks need a copy of that database, so no other subject depends on them. Import ``network/row_checks.py`` first.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Sequence
from functools import cache
from typing import Any, Self
from zlib import crc32

from msgspec import Struct

from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.model.checks import CheckResult
from ko_tui.backend.model.model import NORTHBOUND, Index, Model
from ko_tui.backend.model.object_subject import ObjectSubject
from ko_tui.backend.model.problem import Check, Problem, Subject
from ko_tui.backend.model.slow_reads import list_in_parallel
from ko_tui.backend.model.unread import UnreadError
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.ovsdb.rows import Row

RowCheck = Callable[[Model, "TableRow", Row], Iterable[Problem]]

BATCHES = 256  # of each kind or table; a change repeats the checks of its batch

_CHECKS: dict[str, list[Check[Any]]] = defaultdict(list)


class ObjectRows(ObjectSubject, frozen=True):
    """The rows that kube-ovn-controller should have written for an object."""

    def depends_on(self, model: Model) -> Iterator[Subject]:
        return iter(())


class TableRow(Subject, frozen=True):
    """The row with the UUID ``name`` in the table ``kind``. Its checks look for an object that needs it."""

    kind: str

    @classmethod
    def of(cls, table: str, uuid: str) -> Self:
        return cls(uuid, "", table)

    @classmethod
    def check_table(cls, table: str, *columns: str) -> Callable[[RowCheck], RowCheck]:
        """Register a check for each row of a table. It gets these columns, or all."""

        def register(function: RowCheck) -> RowCheck:
            def check(model: Model, subject: TableRow) -> Iterable[Problem]:
                row = model.row(table, subject.name, columns)
                return () if row is None else function(model, subject, row)

            _CHECKS[table].append(check)
            return function

        return register

    def checks(self) -> Sequence[Check[Self]]:
        return _CHECKS.get(self.kind, ())

    @property
    def group(self) -> Hashable:
        return TableRow, self.kind

    @property
    def owner(self) -> ObjectRef:
        return ObjectRef(self.kind, self.name[:8], self.name)


class RowBatch(Subject, frozen=True, cache_hash=True):
    """A share of the ObjectRows of a ``kind``, or of the rows of that table. An unread one has the ``number`` 0."""

    kind: str
    number: int

    @classmethod
    def all(cls, model: Model) -> Iterator[Self]:
        return cls.of(model, compared_kinds())

    @classmethod
    def of(cls, model: Model, kinds: Collection[str]) -> Iterator[Self]:
        """Yield all batches of some kinds and tables."""
        list_in_parallel(model.cluster, (kind for kind in kinds if kind not in model.kinds))
        for kind in kinds:
            try:
                numbers = sorted(model.lookup(_batches(kind), None))
            except UnreadError:  # its check reports that
                numbers = [0]
            yield from (cls("", "", kind, number) for number in numbers)

    @property
    def group(self) -> Hashable:
        return self

    def members(self, model: Model) -> Sequence[Subject]:
        return [row_subject(self.kind, key) for key in model.lookup(_batches(self.kind), self.number)]


RowSubject = ObjectRows | TableRow | RowBatch


class UncomparedKind(Struct, frozen=True):
    """The output form of an UnreadError that has kept rows of a ``kind`` from being compared."""

    kind: str
    reason: str
    is_error: bool = False


def uncompared(result: CheckResult) -> list[UncomparedKind]:
    """Return what the checks of rows have left out. If the database could not be read, that is all."""
    kinds = {}
    for subject, errors in result.unread.items():
        if not isinstance(subject, RowSubject):
            continue
        for error in errors:
            if error.source == NORTHBOUND:
                return [UncomparedKind(NORTHBOUND, error.reason, not error.is_not_saved)]
            names_source = error.cause is None or (error.is_error and error.source in KINDS)
            kind = error.source if error.source and names_source else subject.kind
            kinds[kind, error.reason] = UncomparedKind(kind, error.reason, error.is_error)
    return list(kinds.values())


def row_subject(kind: str, key: str) -> ObjectRows | TableRow:
    """Return the subject for a kind and the key of an object, or for a table and a UUID."""
    return ObjectRows(key, "", kind) if kind in KINDS else TableRow.of(kind, key)


def compared_kinds() -> list[str]:
    """Return the kinds and tables that have checks."""
    return [*(kind for kind in KINDS if ObjectRows("", "", kind).checks()), *sorted(_CHECKS)]


@cache
def _batches(kind: str) -> Index[Any]:
    """Return the index of the keys or UUIDs by the number of their batch, and of those numbers by None."""

    def entries(item: Any) -> Iterable[tuple[int | None, str | int]]:
        key = item.key if kind in KINDS else item["_uuid"]
        number = crc32(key.encode()) % BATCHES
        return (number, key), (None, number)

    return Index(kind, entries, () if kind in KINDS else ("_uuid",))
