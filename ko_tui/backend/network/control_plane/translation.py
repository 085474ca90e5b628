"""Find the changes that ovn-northd has not translated in its usual time."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from operator import is_
from typing import NamedTuple

from msgspec import Struct

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.missed_reads import note_missed
from ko_tui.backend.access.guard.modes import STRICT
from ko_tui.backend.access.progress import current_cancel
from ko_tui.backend.access.source import NotInSnapshotError
from ko_tui.backend.model.current import current_model, using_model
from ko_tui.backend.model.database_log.files import LargeLog, NoHistory
from ko_tui.backend.model.database_log.log import read_database_log
from ko_tui.backend.model.fact import fact
from ko_tui.backend.model.facts.clock import cluster_now
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Capability, DaemonProblem, Layer, Problem
from ko_tui.backend.model.rows import compared_northbound
from ko_tui.backend.model.session_state import session_state
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.shared_facts import survey_fact
from ko_tui.backend.network.control_plane.southbound import (
    Mismatch,
    SouthboundRows,
    compared_tables,
    mismatches,
    read_southbound,
)
from ko_tui.backend.network.control_plane.subject import NorthboundRows
from ko_tui.backend.network.daemon_errors import with_log
from ko_tui.texts.i18n import N_, tr

NORTHD_DELAY = 30.0  # seconds; a full run of ovn-northd takes about 10 in a large cluster
MAX_LOG_MB = 32


class _Comparison(NamedTuple):
    """The mismatches at a ``time``, each with when it was first seen. ``tables`` is empty until one was made."""

    time: float = 0.0
    first_seen: Mapping[Mismatch, float] = {}
    tables: Sequence[object] = ()
    unchecked: str = ""


class Translation(NamedTuple):
    """The ``differing`` rows, each with its table, and the ``overdue`` ones; or why they are ``unchecked``."""

    differing: Collection[str] = ()
    overdue: Mapping[str, Mismatch] = {}
    unchecked: str = ""


class Untranslated(DaemonProblem, frozen=True):
    key = "northd.untranslated"
    layer = Layer.NORTHD
    severity = Severity.CRITICAL
    title = N_("ovn-northd has not translated {name}")
    many = N_("ovn-northd has not translated {count} northbound rows")
    evidence = "{seen}"
    advice = N_("See the log of the active ovn-northd in its ovn-central pod: /var/log/ovn/ovn-northd.log")
    impact = N_("The nodes do not get these changes: policies, Services and ports keep their old state.")
    requires = Capability.NORTHD
    delay = (
        1.0  # the southbound rows can be newer than the northbound copy; its log already covers NORTHD_DELAY
    )
    name: str
    table: str
    seen: str

    @property
    def label(self) -> str:
        return self.name


@NorthboundRows.check
def check_translated(model: Model, rows: NorthboundRows) -> Iterator[Problem]:
    """Check that no southbound rows have differed from their northbound row for NORTHD_DELAY."""
    for name, mismatch in translation_state(model).overdue.items():
        problem = Untranslated(rows, name, mismatch.table, _describe(mismatch))
        yield with_log(model, problem, "ovn-northd", "work", "connection")


@fact(N_("southbound rows"))
def translation_state(model: Model) -> Translation:
    """Return the northbound rows whose southbound rows differ."""
    try:
        with using_model(model):
            comparison = _comparison(model.cluster)
    except NotInSnapshotError as error:  # a file with one database
        note_missed(error)
        return Translation()
    if comparison.unchecked:
        return Translation(unchecked=comparison.unchecked)
    rows = {mismatch: f"{mismatch.table} {mismatch.name}" for mismatch in sorted(comparison.first_seen)}
    start = comparison.time - NORTHD_DELAY
    return Translation(
        set(rows.values()),
        {row: mismatch for mismatch, row in rows.items() if comparison.first_seen[mismatch] <= start},
    )


class _Comparisons(Struct):
    last: _Comparison = _Comparison()


@survey_fact
def _comparison(cluster: Cluster) -> _Comparison:
    comparisons = session_state(cluster, _Comparisons)
    comparisons.last = _compare(cluster, comparisons.last)
    return comparisons.last


def _compare(cluster: Cluster, previous: _Comparison) -> _Comparison:
    """Return the next comparison. Only the first needs the log, to find which mismatches are old."""
    northbound = compared_northbound(current_model(cluster))
    if northbound.doubt:
        return previous._replace(unchecked=northbound.doubt)
    southbound = read_southbound(cluster)
    now = cluster_now(cluster)
    tables = compared_tables(northbound.database, southbound)
    if previous.tables and all(map(is_, tables, previous.tables, strict=False)):
        return _Comparison(now, previous.first_seen, tables)
    current = mismatches(northbound.database, southbound)
    known = previous.first_seen
    unchecked = ""
    if current and not previous.tables:
        overdue, unchecked = _overdue(cluster, current, southbound)
        known = dict.fromkeys(overdue, 0.0)
    return _Comparison(now, {mismatch: known.get(mismatch, now) for mismatch in current}, tables, unchecked)


def _overdue(
    cluster: Cluster, current: set[Mismatch], southbound: SouthboundRows
) -> tuple[list[Mismatch], str]:
    """Return the mismatches that no recent northbound transaction explains, or why that is unknown."""
    unknown_age = tr("Some rows differ, but the log of the NB database does not show for how long.")
    if cluster.live and cluster.options.mode == STRICT:  # which does not allow reading the log
        return [], ""
    try:
        history = read_database_log(cluster, "nb", limit=MAX_LOG_MB, cancel=current_cancel()).history
    except LargeLog, NoHistory:  # on a live cluster, a later comparison decides
        return [], "" if cluster.live else unknown_age
    start = cluster_now(cluster) - NORTHD_DELAY
    if history.since > start:
        return [], unknown_age
    recent = history.after(start)
    written = b"".join(transaction.data for transaction in recent.transactions)
    # What was added and removed again is in neither state.
    return [
        mismatch
        for mismatch in current & mismatches(recent.begin, southbound)
        if (mismatch.member.partition("=")[0] or mismatch.name).encode() not in written
    ], ""


def _describe(mismatch: Mismatch) -> str:
    if not mismatch.member:
        return (
            tr("deleted, but still in the SB database") if mismatch.is_stale else tr("not in the SB database")
        )
    if mismatch.is_stale:
        return tr("the SB database still has {member}", member=mismatch.member)
    return tr("the SB database lacks {member}", member=mismatch.member)
