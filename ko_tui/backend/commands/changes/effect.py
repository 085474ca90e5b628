"""Find the effect of a past change on connections."""

from __future__ import annotations

from contextlib import closing

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.progress import raise_if_cancelled
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.model.database_log.log import read_database_logs
from ko_tui.backend.model.database_log.past_state import TICK, both_known_from, southbound_count_after
from ko_tui.backend.paths.reach.comparison import NetworkComparison, comparable_endpoints, compare
from ko_tui.backend.paths.reach.network_state import NetworkState
from ko_tui.ovn.explain.changes.northbound import ObjectChange


def change_effect(
    cluster: Cluster, change: ObjectChange, *, cancel: Cancel | None = None
) -> NetworkComparison | None:
    """Return which connections a change broke and which it allowed; None if the logs do not cover its time."""
    north, south = (log.history for log in read_database_logs(cluster, cancel=cancel))
    count_before = north.count_to(change.first - 1)
    count_after = north.count_to(change.number)
    # A southbound change has no northbound transactions, and gets a time that no log covers.
    just_before = north.transactions[count_before].time - TICK if count_before < count_after else TICK
    if both_known_from(north, south, just_before) > just_before:
        return None
    raise_if_cancelled(cancel)
    inventory = cluster.inventory()

    def state(north_count: int, south_count: int) -> NetworkState:
        return NetworkState(cluster, inventory, {"nb": north.at(north_count), "sb": south.at(south_count)})

    with (
        closing(state(count_before, south.count_until(just_before))) as before,
        closing(state(count_after, southbound_count_after(north, south, count_after))) as after,
    ):
        return compare(before, after, comparable_endpoints(inventory.endpoints))
