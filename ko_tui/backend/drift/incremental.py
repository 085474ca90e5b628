"""Keep the outcomes of all comparisons, and repeat only those whose objects or rows have changed."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.controller import controller_flags, controller_release
from ko_tui.backend.cluster.listing import list_in_parallel
from ko_tui.backend.drift.comparison import Comparison, ComparisonResult
from ko_tui.backend.drift.difference import Unchecked
from ko_tui.backend.kinds.registry import KINDS
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.readers import Readers, Reads
from ko_tui.backend.model.unread import UnreadError
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.util.garbage import gc_paused


class _Outcomes:
    """What one comparison read and found, for each of its objects or rows."""

    def __init__(self, comparison: Comparison) -> None:
        self._comparison = comparison
        self._readers = Readers[str]()
        self._outcomes: dict[str, Sequence[ComparisonResult]] = {}
        self._unchecked: Unchecked | None = None
        self._has_run = False

    def update(self, model: Model, outdated: Reads, changed: Collection[str]) -> int:
        """Repeat the comparison where it is needed, and return how often that was."""
        try:
            keys = self._keys_to_compare(model, outdated, changed)
        except UnreadError as error:
            self._readers = Readers[str]()
            self._outcomes = {}
            self._has_run = False
            self._unchecked = Unchecked(self._comparison.name, error.reason, error.is_error)
            return 0
        self._unchecked = None
        self._has_run = True
        with model.recording() as reads:
            for key in keys:
                reads.clear()
                self._keep(key, self._comparison.run(model, key), reads)
        return len(keys)

    def _keys_to_compare(self, model: Model, outdated: Reads, changed: Collection[str]) -> Collection[str]:
        source = self._comparison.source
        if source in KINDS:
            objects = model.items(source)
            if not self._has_run:
                return [item.key for item in objects]
        elif not self._has_run:
            return list(model.database.table(source)) if source else [""]
        return {*changed, *self._readers.of(outdated)}

    def _keep(self, key: str, outcomes: Sequence[ComparisonResult] | None, reads: Reads) -> None:
        self._readers.put(key, () if outcomes is None else reads)
        if outcomes:
            self._outcomes[key] = outcomes
        else:
            self._outcomes.pop(key, None)

    def __iter__(self) -> Iterator[ComparisonResult]:
        if self._unchecked is not None:
            yield self._unchecked
        for key in sorted(self._outcomes):
            yield from self._outcomes[key]


class IncrementalComparison:
    """The comparisons of one cluster over time. ``compared`` counts the objects and rows of the last update."""

    def __init__(self, comparisons: Sequence[Comparison]) -> None:
        self.compared = 0
        self._comparisons = comparisons
        self._model: Model | None = None
        self._settings: object = None
        self._outcomes: list[_Outcomes] = []

    def close(self) -> None:
        """Free the indexes. The next update compares everything."""
        if self._model is not None:
            self._model.close()
        self._model = None
        self._outcomes = []

    @gc_paused()
    def update(self, cluster: Cluster, database: Database) -> list[ComparisonResult]:
        """Return the outcomes for the current objects and a database. Call it within a question, from one thread."""
        model = self._model
        self._model = None  # an update that fails leaves none
        settings = (controller_flags(cluster), controller_release(cluster), database.version)
        list_in_parallel(
            cluster, {*(model.kinds if model else ()), *(item.source for item in self._comparisons)}
        )
        outdated: Reads = set()
        changed: dict[str, set[str]] = {}
        if model is None or settings != self._settings:
            model = Model(cluster, database)
            self._settings = settings
            self._outcomes = [_Outcomes(comparison) for comparison in self._comparisons]
        else:
            model.cluster = cluster
            outdated, changed = model.update(database)
        self.compared = sum(
            outcomes.update(model, outdated, changed.get(comparison.source, ()))
            for comparison, outcomes in zip(self._comparisons, self._outcomes, strict=True)
        )
        self._model = model
        return [outcome for outcomes in self._outcomes for outcome in outcomes]
