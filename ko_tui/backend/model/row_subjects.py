"""Northbound rows as subjects: the rows that an object should have, and each row that exists.

Their checks need a copy of that database, so no other subject depends on them.
"""

from bisect import insort
from collections import defaultdict
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Sequence
from functools import cache
from typing import Any, NoReturn, Self
from zlib import crc32

from msgspec import Struct

from ko_tui.backend.access.kinds.registry import KINDS, KUBE_OVN_KINDS
from ko_tui.backend.model.checks import CheckResult
from ko_tui.backend.model.model import NORTHBOUND, Index, Model
from ko_tui.backend.model.object_subject import ObjectSubject
from ko_tui.backend.model.problem import Check, Cost, ObjectKey, Problem, Subject, load_checks, module_of
from ko_tui.backend.model.slow_reads import list_in_parallel
from ko_tui.backend.model.unread import UnreadError
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.ovsdb.rows import Row

RowCheck = Callable[[Model, "TableRow", Row], Iterable[Problem]]

BATCHES = 256  # of each kind or table; a change repeats the checks of its batch

_CHECKS: dict[str, list[Check[Any]]] = defaultdict(list)
_OWNERS: dict[str, set[str]] = defaultdict(set)  # the kinds of objects that a table's rows can belong to


class ObjectRows(ObjectSubject, frozen=True):
    """The rows that kube-ovn-controller should have written for an object."""

    cost = Cost.EXTRA_READS

    @classmethod
    def all(cls, model: Model) -> Iterator[Self]:
        """Yield none: a :class:`RowBatch` stands for them."""
        return iter(())


class TableRow(Subject, frozen=True):
    """The row with the UUID ``name`` in the table ``kind``. Its checks look for an object that needs it."""

    kind: str

    @classmethod
    def all(cls, model: Model) -> Iterable[Self]:
        """Return none: a :class:`RowBatch` stands for them."""
        return ()

    @classmethod
    def of(cls, table: str, uuid: str) -> Self:
        return cls(uuid, "", table)

    @classmethod
    def check(cls, function: Check[Self]) -> NoReturn:
        """Raise TypeError, since such a check would never run."""
        raise TypeError(f"Register {function.__name__} with TableRow.check_table.")

    @classmethod
    def check_table(
        cls, table: str, *columns: str, owners: Collection[str] = (*KUBE_OVN_KINDS, "Node")
    ) -> Callable[[RowCheck], RowCheck]:
        """Register a check for each row of a table. It gets these columns, or all.

        ``owners`` are the kinds of existing objects that its problems can belong to. For those, ``why`` checks the
        whole table. For a pod it never does; see ``network.row_checks.pod_subjects``.
        """

        def register(function: RowCheck) -> RowCheck:
            def check(model: Model, subject: TableRow) -> Iterable[Problem]:
                row = model.row(table, subject.name, columns)
                return () if row is None else function(model, subject, row)

            check.__module__ = function.__module__
            insort(_CHECKS[table], check, key=module_of)
            _OWNERS[table].update(owners)
            return function

        return register

    def checks(self) -> Sequence[Check[Self]]:
        load_checks()
        return _CHECKS.get(self.kind, ())

    @property
    def group(self) -> Hashable:
        return TableRow, self.kind

    @property
    def owner(self) -> ObjectRef:
        return ObjectRef(self.kind, self.name[:8], self.name)


class RowBatch(Subject, frozen=True, cache_hash=True):
    """One of BATCHES parts of the objects of a ``kind``, or of the rows of that table.

    If the kind or table cannot be read, it has one batch, with the ``number`` 0.
    """

    kind: str
    number: int

    @classmethod
    def all(cls, model: Model) -> Iterator[Self]:
        return cls.of(model, compared_kinds())

    @classmethod
    def of_objects(cls, model: Model, keys: Collection[ObjectKey], cost: Cost) -> Iterable[Self]:
        """Return whole tables, since the owner of a row is known only after its check. See ``owners`` there."""
        kinds = {kind for kind, _ in keys}
        tables = sorted(table for table, owners in _OWNERS.items() if owners & kinds)
        return cls.of(model, [*tables, "Pod"] if "Subnet" in kinds else tables)  # its pods share port groups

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
    def object(self) -> ObjectKey:
        return self.kind, ""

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
    """Return the kinds whose rows were not compared. If the database was not read, return only that."""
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
    load_checks()
    return [*(kind for kind in KINDS if ObjectRows("", "", kind).checks()), *sorted(_CHECKS)]


@cache
def _batches(kind: str) -> Index[Any]:
    """Return the index of the keys or UUIDs by the number of their batch, and of those numbers by None."""

    def entries(item: Any) -> Iterable[tuple[int | None, str | int]]:
        key = item.key if kind in KINDS else item["_uuid"]
        number = crc32(key.encode()) % BATCHES
        return (number, key), (None, number)

    return Index(kind, entries, () if kind in KINDS else ("_uuid",))
