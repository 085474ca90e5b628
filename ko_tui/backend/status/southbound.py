"""Find the changes that ovn-northd has not translated in its usual time."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from operator import is_
from typing import NamedTuple

from ko_tui.backend.cluster.clock import cluster_now
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.database_log.files import LargeLog, NoHistory
from ko_tui.backend.database_log.log import read_database_log
from ko_tui.backend.drift.southbound import (
    Mismatch,
    SouthboundRows,
    compared_tables,
    mismatches,
    read_southbound,
)
from ko_tui.backend.guard.modes import STRICT
from ko_tui.backend.model.settling import lasting
from ko_tui.backend.source import Cancel, NotInSnapshotError
from ko_tui.backend.status.faults import make_fault
from ko_tui.backend.status.model import Health
from ko_tui.i18n import tr

NORTHD_DELAY = 30.0  # seconds; a full run of ovn-northd takes about 10 in a large cluster
MAX_LOG_MB = 32
_FIRST_SEEN = "southbound mismatches"  # in the cache


class _Comparison(NamedTuple):
    """The mismatches at a ``time``, each with when it was first seen. ``tables`` is empty until one was made."""

    time: float = 0.0
    first_seen: Mapping[Mismatch, float] = {}
    tables: Sequence[object] = ()
    unchecked: str = ""


class _Suspect(NamedTuple):
    key: str
    identity: Mismatch
    delay: float = 1.0  # seconds; the log already covers NORTHD_DELAY


def add_untranslated_rows(cluster: Cluster, health: Health, cancel: Cancel | None = None) -> None:
    """Add a fault for each northbound row whose southbound rows have differed for NORTHD_DELAY. Raises KoError.

    Other rows that differ are in progress, or not checked.
    """
    try:
        comparison = cluster.cache.get(
            _FIRST_SEEN, lambda: _compare(cluster, cancel), max_age=NORTHD_DELAY
        ).value
    except NotInSnapshotError:  # a file with one database
        return
    if comparison.unchecked:
        health.southbound_unchecked = comparison.unchecked
        return
    start = comparison.time - NORTHD_DELAY
    overdue = sorted(mismatch for mismatch, time in comparison.first_seen.items() if time <= start)
    by_row = {f"{mismatch.table} {mismatch.name}": mismatch for mismatch in overdue}
    health.faults.extend(
        make_fault("northd.untranslated", row, _describe(mismatch), about="", table=mismatch.table)
        for row, mismatch in by_row.items()
    )
    differing = {f"{mismatch.table} {mismatch.name}" for mismatch in comparison.first_seen}
    health.being_translated = sorted(differing - by_row.keys())


def _compare(cluster: Cluster, cancel: Cancel | None) -> _Comparison:
    """Return the next comparison. Only the first needs the log, to find which mismatches are old."""
    previous: _Comparison = cached.value if (cached := cluster.cache.peek(_FIRST_SEEN)) else _Comparison()
    northbound = cluster.replica("nb", cancel=cancel).value
    if northbound.doubt:
        return previous._replace(unchecked=northbound.doubt)
    southbound = read_southbound(cluster)
    now = cluster_now(cluster)
    tables = compared_tables(northbound.database, southbound)
    if previous.tables and all(map(is_, tables, previous.tables)):
        return _Comparison(now, previous.first_seen, tables)
    current = mismatches(northbound.database, southbound)
    known = previous.first_seen
    unchecked = ""
    if current and not previous.tables:
        overdue, unchecked = _overdue(cluster, current, southbound, cancel)
        known = dict.fromkeys(_confirmed(cluster, overdue, cancel), 0.0)
    return _Comparison(now, {mismatch: known.get(mismatch, now) for mismatch in current}, tables, unchecked)


def _overdue(
    cluster: Cluster, current: set[Mismatch], southbound: SouthboundRows, cancel: Cancel | None
) -> tuple[list[Mismatch], str]:
    """Return the mismatches that no recent northbound transaction explains, or why that is unknown."""
    unknown_age = tr("Some rows differ, but the log of the NB database does not show for how long.")
    if cluster.live and cluster.options.mode == STRICT:  # which does not allow reading the log
        return [], ""
    try:
        history = read_database_log(cluster, "nb", limit=MAX_LOG_MB, cancel=cancel).history
    except (LargeLog, NoHistory):  # on a live cluster, a later comparison decides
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


def _confirmed(cluster: Cluster, overdue: Sequence[Mismatch], cancel: Cancel | None) -> Sequence[Mismatch]:
    """Return those that a second reading shows too. The southbound rows can be newer than the copy and its log."""
    if not cluster.live or not overdue:
        return overdue

    def read_again(suspects: Sequence[_Suspect]) -> list[_Suspect]:
        northbound = cluster.database("nb", cancel=cancel, max_age=0.0)
        current = mismatches(northbound, read_southbound(cluster, max_age=0.0))
        return [suspect for suspect in suspects if suspect.identity in current]

    suspects = [_Suspect(mismatch.table, mismatch) for mismatch in overdue]
    return [suspect.identity for suspect in lasting(suspects, read_again, cancel)]


def _describe(mismatch: Mismatch) -> str:
    if not mismatch.member:
        return (
            tr("deleted, but still in the SB database") if mismatch.is_stale else tr("not in the SB database")
        )
    if mismatch.is_stale:
        return tr("the SB database still has {member}", member=mismatch.member)
    return tr("the SB database lacks {member}", member=mismatch.member)
