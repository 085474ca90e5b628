"""Past."""

from __future__ import annotations

from datetime import UTC, datetime
from functools import partial
from typing import Any

from msgspec.structs import replace

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.copied_source import CopiedSource
from ko_tui.backend.database_log.files import NoHistory
from ko_tui.backend.database_log.log import read_database_logs
from ko_tui.backend.database_log.times import cluster_time, parse_time
from ko_tui.backend.session import Session
from ko_tui.errors import UsageError
from ko_tui.i18n import tr
from ko_tui.ovn.ovsdb.file import Database
from ko_tui.ovn.ovsdb.history import History

LAG = 30.0  # seconds that ovn-northd may take to compute the flows of a change
SKEW = 1.0
TICK = 0.001
SHOWN = 0.999  # times are shown in whole seconds: what has the time of a change comes after it
NORTHD = "ovn-northd"


def cluster_with_databases(cluster: Cluster, databases: dict[str, Database], taken_at: str = "") -> Session:
    """Return a session on other OVN databases, with the Kubernetes objects of now."""
    source: Any = CopiedSource(cluster.source, databases, {}, taken_at)
    session = Session(source, cluster.options)
    session.cache.get("inventory", cluster.inventory)
    return session


def cluster_at(cluster: Cluster, at: str, **options: Any) -> Session:
    """Return a session on the OVN databases of an earlier time, or after a change; see ``moment`` and ``past``."""
    pasts = read_database_logs(cluster, **options)
    now = cluster_time(cluster)
    north, south = (each.history for each in pasts)
    if (number := at.removeprefix("#")).isdecimal():
        if not (count := north.count_to(int(number))) or int(number) > north.transactions[-1].number:
            raise UsageError(
                tr("The history has no change {number}.", number=at), tr("ko-tui changes shows the numbers.")
            )
        time = north.transactions[count - 1].time
        flows = _computed(north, south, count)
    elif (time := parse_time(at, now) + SHOWN) > now + SKEW:
        raise UsageError(tr("{text} is in the future.", text=at), tr("Name an earlier time."))
    else:
        count = north.count_until(time)
        flows = south.count_until(time)
    if time < (since := max(north.known_from(time), south.known_from(time))):
        raise NoHistory(
            tr(
                "OVN's history does not have that time; it begins or continues at {time}.",
                time=f"{datetime.fromtimestamp(since):%Y-%m-%d %H:%M:%S}",
            ),
            tr("Name a later time."),
        )
    databases = {"nb": north.at(count), "sb": south.at(flows)}
    session = cluster_with_databases(cluster, databases, datetime.fromtimestamp(time, UTC).isoformat())
    session.is_past = True
    for name, known in zip(databases, pasts, strict=True):
        session.cache.get(("history", name), partial(replace, known))
    return session


def _computed(north: History, south: History, count: int) -> int:
    """Return how many southbound transactions there were when the first ``count`` northbound ones had their flows.

    That is all that ovn-northd wrote until the next change, but at least once if it wrote within LAG.
    """
    time = north.transactions[count - 1].time
    later = [each.time for each in north.transactions[count:] if each.comment != NORTHD]
    first = south.count_until(time - TICK)
    last = south.count_until(time + LAG)
    written = (n + 1 for n in range(first, last) if south.transactions[n].comment == NORTHD)
    return max(south.count_until(min([*later, time + LAG])), next(written, first))
