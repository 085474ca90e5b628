"""Effect."""

from __future__ import annotations

from typing import Any

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.database_log.log import read_database_logs
from ko_tui.backend.history.past_state import (
    TICK,
    _computed,
)
from ko_tui.backend.reach.comparison import NetworkComparison, comparable_endpoints, compare
from ko_tui.backend.reach.network_state import NetworkState
from ko_tui.ovn.explain.changes import ObjectChange


def change_effect(cluster: Cluster, change: ObjectChange, **options: Any) -> NetworkComparison | None:
    """Return which connections a change broke and which it allowed; None where the logs lack the flows of then."""
    north, south = (past.history for past in read_database_logs(cluster, **options))
    begin = north.count_to(change.first - 1)
    end = north.count_to(change.number)
    time = north.transactions[begin].time - TICK if begin < end else TICK
    if max(north.known_from(time), south.known_from(time)) > time:
        return None
    first = south.count_until(time)
    last = _computed(north, south, end)
    inventory = cluster.inventory()
    before, after = (
        NetworkState(cluster, inventory, {"nb": north.at(n), "sb": south.at(s)})
        for n, s in ((begin, first), (end, last))
    )
    try:
        return compare(before, after, comparable_endpoints(inventory.endpoints))
    finally:
        before.close()
        after.close()
