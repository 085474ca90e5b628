"""Return the differences of a whole cluster, or of some of its objects."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Sequence
from contextlib import closing
from functools import partial
from math import inf

from ko_tui.backend.cluster.connection import ROWS_AGE, Cluster
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.listing import list_in_parallel
from ko_tui.backend.cluster.question import THIS_QUESTION, question
from ko_tui.backend.drift.comparison import Comparison, ComparisonResult
from ko_tui.backend.drift.difference import Difference, Drift, Unchecked
from ko_tui.backend.drift.findings import is_fault
from ko_tui.backend.drift.incremental import IncrementalComparison
from ko_tui.backend.drift.pod_scope import PodScope
from ko_tui.backend.drift.progress import Sightings, has_recent_input
from ko_tui.backend.drift.registry import COMPARISONS
from ko_tui.backend.guard.modes import STRICT
from ko_tui.backend.kinds.registry import KINDS
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.settling import lasting
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.source import Cancel, NotInSnapshotError
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.util.clock import now

MAX_PAUSE = (
    90.0  # seconds between two comparisons of an open screen, after which it starts as a single question does
)
STRICT_AGE = (
    120.0  # seconds between the comparisons of an open screen in strict mode, where each is a download
)

_Compare = Callable[[Database], Sequence[ComparisonResult]]


@question()
def cluster_drift(cluster: Cluster, *, repeated: bool = False, cancel: Cancel | None = None) -> Drift:
    """Return the differences of all objects and rows, once for each question. Raises ClusterError.

    On a live cluster it waits some seconds to confirm new differences. A comparison that is ``repeated``, as that of
    an open screen is, leaves them in progress until a later one instead.
    """

    is_repeated = repeated or cluster.options.is_long_lived

    def compare() -> Drift:
        earlier = cluster.cache.peek("comparison")
        comparison = earlier.value if earlier else IncrementalComparison(COMPARISONS)
        if is_repeated:
            cluster.cache.put("comparison", comparison)
        sightings = cluster.cache.get("sightings", Sightings, max_age=inf).value
        is_followed = is_repeated and now() - sightings.seen_at < MAX_PAUSE
        drift = _drift(cluster, partial(comparison.update, cluster), sightings, not is_followed, cancel)
        if not (is_repeated or earlier):
            comparison.close()  # a single command needs the memory for its traces
        return drift

    is_costly = cluster.options.mode == STRICT and is_repeated
    return cluster.cache.get("drift", compare, max_age=STRICT_AGE if is_costly else THIS_QUESTION).value


@question()
def drift_of(cluster: Cluster, subjects: Iterable[ObjectRef], *, cancel: Cancel | None = None) -> Drift:
    """Return the differences that the comparisons of some objects, or of rows with a UUID, find.

    It reads the copy of the northbound database, and only the objects that these need. It does not wait: a difference
    is in progress only if one of its objects has just changed. Raises ClusterError.
    """
    keys = dict.fromkeys((ref.kind, ref.path if ref.kind in KINDS else ref.uuid) for ref in subjects)
    try:
        model = Model(cluster, cluster.database("nb", cancel=cancel), is_narrow=True)
    except NotInSnapshotError as error:
        return _without_database(error)
    with closing(model):
        outcomes = [
            outcome
            for comparison in COMPARISONS
            for source, key in keys
            if source == comparison.source
            for outcome in comparison.run(model, key) or ()
        ]
    return _sort_outcomes(cluster, outcomes)


@question()
def pod_drift(
    cluster: Cluster,
    nics: Sequence[Endpoint],
    blamed: Collection[ObjectRef] = (),
    cancel: Cancel | None = None,
) -> Drift:
    """Return the differences that can affect the NICs of a pod, and those of the ``blamed`` objects.

    It reads only the objects that these need, and confirms new differences as :func:`cluster_drift` does.
    Raises ClusterError.
    """

    def compare(database: Database) -> list[ComparisonResult]:
        model = Model(cluster, database, is_narrow=True)
        scope = PodScope(nics, blamed, model)
        list_in_parallel(cluster, filter(scope.needs_list, (item.source for item in COMPARISONS)))
        with closing(model):
            return [
                outcome for comparison in COMPARISONS for outcome in _run_in_scope(comparison, model, scope)
            ]

    sightings = cluster.cache.get(("sightings", nics[0].key), Sightings, max_age=ROWS_AGE).value
    return _drift(cluster, compare, sightings, True, cancel)


def _run_in_scope(comparison: Comparison, model: Model, scope: PodScope) -> list[ComparisonResult]:
    try:
        keys = scope.keys(comparison.source)
    except UnreadError as error:
        return [Unchecked(comparison.name, error.reason, error.is_error)]
    return [outcome for key in keys for outcome in comparison.run(model, key) or ()]


def _drift(
    cluster: Cluster, compare: _Compare, sightings: Sightings, waits: bool, cancel: Cancel | None
) -> Drift:
    try:
        database = cluster.database("nb", cancel=cancel)
    except NotInSnapshotError as error:
        return _without_database(error)
    outcomes = compare(database)
    if not cluster.live:
        return _sort_outcomes(cluster, outcomes)
    sightings.add(_differences(outcomes), now())
    if waits:
        suspects = [
            difference
            for difference in _differences(outcomes)
            if is_fault(difference)
            and not (sightings.is_confirmed(difference) or has_recent_input(cluster, difference))
        ]
        if suspects:
            outcomes, suspects = _lasting(cluster, compare, database, suspects, cancel or Cancel())
            sightings.add(_differences(outcomes), now())
        sightings.confirm([*suspects, *(item for item in _differences(outcomes) if not is_fault(item))])
    return _sort_outcomes(cluster, outcomes, sightings)


def _lasting(
    cluster: Cluster, compare: _Compare, database: Database, suspects: Sequence[Difference], cancel: Cancel
) -> tuple[Sequence[ComparisonResult], list[Difference]]:
    """Compare again until the controller makes no progress. Return the last outcomes, and the suspects that last."""
    outcomes: Sequence[ComparisonResult] = ()
    databases = [database]

    def read_again(_: Sequence[Difference]) -> list[Difference]:
        nonlocal outcomes
        databases.append(cluster.database("nb", cancel=cancel, max_age=0.0))
        outcomes = compare(databases[-1])
        return _differences(outcomes)

    def is_idle(differences: Sequence[Difference]) -> bool:
        return all(databases[-1].table(item.table) is databases[-2].table(item.table) for item in differences)

    confirmed = lasting(suspects, read_again, cancel, is_idle)
    return outcomes, confirmed


def _differences(outcomes: Sequence[ComparisonResult]) -> list[Difference]:
    return [outcome for outcome in outcomes if isinstance(outcome, Difference)]


def _has_lasted(cluster: Cluster, difference: Difference, sightings: Sightings | None) -> bool:
    if sightings is None:
        return not has_recent_input(cluster, difference)
    return sightings.is_confirmed(difference) and (
        sightings.is_overdue(difference) or not has_recent_input(cluster, difference)
    )


def _sort_outcomes(
    cluster: Cluster, outcomes: Sequence[ComparisonResult], sightings: Sightings | None = None
) -> Drift:
    differences: list[Difference] = []
    in_progress: list[Difference] = []
    for difference in _differences(outcomes):
        (differences if _has_lasted(cluster, difference, sightings) else in_progress).append(difference)
    unchecked = dict.fromkeys(outcome for outcome in outcomes if isinstance(outcome, Unchecked))
    return Drift(differences, in_progress, list(unchecked))


def _without_database(error: NotInSnapshotError) -> Drift:
    return Drift(unchecked=[Unchecked("OVN_Northbound", error.what)])
