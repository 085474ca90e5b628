"""Open a cluster with the OVN databases of an earlier time."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import Any

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.snapshot.copied_source import CopiedSource
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.model.database_log.files import NoHistory
from ko_tui.backend.model.database_log.log import read_database_logs, use_log
from ko_tui.backend.model.database_log.times import parse_time
from ko_tui.backend.model.facts.clock import cluster_now
from ko_tui.errors import UsageError
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.history import History
from ko_tui.texts.i18n import tr

NORTHD = "ovn-northd"  # the comment of its transactions
NORTHD_SECONDS = 30.0  # that it may take to compute the flows of a change
CLOCK_TOLERANCE = 1.0  # seconds
TICK = 0.001  # the resolution of transaction times, in seconds
_END_OF_SECOND = (
    0.999  # times are shown in whole seconds, so a typed time includes the changes within its second
)


def cluster_at(cluster: Cluster, at: str, *, cancel: Cancel | None = None) -> Cluster:
    """Return the cluster as it was at a time (see ``parse_time``), or just after the change ``#NUMBER``.

    Only the OVN databases are those of that time. The caller closes the result. Raises UsageError and NoHistory.
    """
    north_log, south_log = read_database_logs(cluster, cancel=cancel)
    north = north_log.history
    south = south_log.history
    if at.removeprefix("#").isdecimal():
        north_count = _count_through_change(north, at)
        time = north.transactions[north_count - 1].time
        south_count = southbound_count_after(north, south, north_count)
    else:
        time = _parse_past_time(at, cluster_now(cluster))
        north_count = north.count_until(time)
        south_count = south.count_until(time)
    if time < (known_from := both_known_from(north, south, time)):
        raise NoHistory(
            tr(
                "OVN's history does not cover that time; it begins or resumes at {time}.",
                time=f"{datetime.fromtimestamp(known_from):%Y-%m-%d %H:%M:%S}",
            ),
            tr("Specify a later time."),
        )
    databases = {"nb": north.at(north_count), "sb": south.at(south_count)}
    past = cluster_with_databases(cluster, databases, datetime.fromtimestamp(time, UTC).isoformat())
    past.past_time = time
    if not cluster.live or cluster.known_inventory() is not None:  # traces take names from it
        past.use_inventory(cluster.inventory())
    use_log(past, "nb", north_log)
    use_log(past, "sb", south_log)
    return past


def cluster_with_databases(cluster: Cluster, databases: dict[str, Database], taken_at: str = "") -> Cluster:
    """Return a saved cluster with other OVN databases and the current Kubernetes objects. The caller closes it."""
    source: Any = CopiedSource(cluster.source, databases, {}, taken_at)
    copy = Cluster(source, cluster.options)
    copy.inventory = cluster.inventory  # type: ignore[method-assign]  # listed once, and only if it is needed
    return copy


def both_known_from(north: History, south: History, time: float) -> float:
    """Return from when both histories are without a gap up to ``time``. It is later if they do not cover ``time``."""
    return max(north.known_from(time), south.known_from(time))


def southbound_count_after(north: History, south: History, north_count: int) -> int:
    """Return how many southbound transactions hold the flows for the first ``north_count`` northbound ones.

    They include everything up to the next change, and at least the first transaction of ovn-northd within
    NORTHD_SECONDS.
    """
    time = north.transactions[north_count - 1].time
    deadline = time + NORTHD_SECONDS
    later_changes = [
        transaction.time for transaction in north.transactions[north_count:] if transaction.comment != NORTHD
    ]
    until_next_change = south.count_until(min([deadline, *later_changes]))
    before = south.count_until(time - TICK)
    for index in range(before, south.count_until(deadline)):
        if south.transactions[index].comment == NORTHD:
            return max(until_next_change, index + 1)
    return max(until_next_change, before)


def _count_through_change(north: History, text: str) -> int:
    """Return the number of transactions up to and including the change ``#NUMBER``. Raises UsageError."""
    number = int(text.removeprefix("#"))
    count = north.count_to(number)
    if not count or number > north.transactions[-1].number:
        raise UsageError(
            tr("The history has no change {number}.", number=text), tr("ko-tui changes shows the numbers.")
        )
    return count


def _parse_past_time(text: str, now: float) -> float:
    time = parse_time(text, now) + _END_OF_SECOND
    if time > now + CLOCK_TOLERANCE:
        raise UsageError(tr("{text} is in the future.", text=text), tr("Specify an earlier time."))
    return time
