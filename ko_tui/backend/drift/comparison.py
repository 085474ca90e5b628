"""A comparison: a function that is called for each object of a kind, for each row of a table, or once."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import Any, NamedTuple

from ko_tui.backend.drift.difference import Difference, Unchecked
from ko_tui.backend.kinds.base import ObjectT, TypedObject, UndecodableError
from ko_tui.backend.kinds.registry import KINDS
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.unread import UnreadError
from ko_tui.ovn.ovsdb.rows import Row

ComparisonResult = Difference | Unchecked


class Comparison(NamedTuple):
    """``compare`` gets the state, and an object or row of ``source``; None if there is no source.

    ``name`` is the kind or table, as it is shown if it was not checked.
    """

    name: str
    source: str
    compare: Callable[[Model, Any], Iterable[ComparisonResult]]
    columns: Sequence[str] = ()

    def run(self, model: Model, key: str) -> Sequence[ComparisonResult] | None:
        """Compare the object or row with a key or UUID. Return None if it does not exist."""
        outcomes: list[ComparisonResult] = []
        try:
            subject = self._subject(model, key)
            if self.source and subject is None:
                return None
            outcomes.extend(self.compare(model, subject))
        except UnreadError as error:
            outcomes.append(Unchecked(self.name, error.reason, error.is_error))
        except UndecodableError as error:
            outcomes.append(Unchecked(self.name, error.what, is_error=True))
        return outcomes

    def _subject(self, model: Model, key: str) -> TypedObject | Row | None:
        if self.source in KINDS:
            return model.object(KINDS[self.source], key)
        return model.row(self.source, key, self.columns) if self.source else None


def for_objects(
    kind: type[ObjectT], compare: Callable[[Model, ObjectT], Iterable[ComparisonResult]]
) -> Comparison:
    """Return the comparison of each object of a kind, including those that are being deleted."""
    return Comparison(kind.kind, kind.kind, compare)


def for_rows(
    table: str,
    compare: Callable[[Model, Row], Iterable[ComparisonResult]],
    columns: Sequence[str] = (),
) -> Comparison:
    """Return the comparison of each row of a northbound table, of which only ``columns`` are decoded."""
    return Comparison(table, table, compare, columns)


def once(name: str, compare: Callable[[Model], Iterable[ComparisonResult]]) -> Comparison:
    """Return a comparison that is about the whole cluster."""
    return Comparison(name, "", lambda model, _: compare(model))
