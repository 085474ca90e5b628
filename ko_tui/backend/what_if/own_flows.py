"""Compare the flows of the unchanged copy with the cluster's own. Another build of ovn-northd may compute others."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import closing
from functools import cached_property

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.copied_source import ChangedObjects
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.inventory import Inventory
from ko_tui.backend.finding import Finding, Severity
from ko_tui.backend.reach.comparison import NetworkComparison, comparable_endpoints, compare
from ko_tui.backend.reach.network_state import NetworkState, Traffic
from ko_tui.backend.reach.reachability import OnProgress
from ko_tui.backend.what_if.route_ranking import route_flows, with_kube_ovn_ranking
from ko_tui.i18n import plural, tr
from ko_tui.ovn.ovsdb.database import Database

_Databases = Mapping[str, Database]


class OwnFlowsCheck:
    """Repeats the simulations of the unchanged copy with the cluster's flows, ``own``. Close it after use."""

    def __init__(
        self, cluster: Cluster, inventory: Inventory, unchanged: _Databases, own: Database | None
    ) -> None:
        self._cluster = cluster
        self._inventory = inventory
        self._unchanged = unchanged
        self._own = own
        self._opened: list[NetworkState] = []
        self._pairs: dict[tuple[str, str], None] = {}

    @cached_property
    def _state(self) -> NetworkState | None:
        """The network with the cluster's flows; None if the copy has the same."""
        if self._own is None:
            return None
        own, copied = (database.table("Logical_Flow") for database in (self._own, self._unchanged["sb"]))
        if len(own) == len(copied) and not len(copied.without(own)):
            return None
        self._opened.append(
            NetworkState(self._cluster, self._inventory, {**self._unchanged, "sb": self._own})
        )
        return self._opened[0]

    def check(self, source: Endpoint, destination: Endpoint, traffic: Traffic, outcome: str) -> None:
        """Record a connection whose ``outcome`` in the unchanged copy is not that in the cluster."""
        if self._state is not None and self._state.outcome(source, destination, traffic).text != outcome:
            self._pairs[source.short_key, destination.short_key] = None

    def close(self) -> None:
        for state in self._opened:
            state.close()

    @property
    def findings(self) -> list[Finding]:
        """A finding if the copy has misjudged a connection that the change can affect."""
        if not self._pairs:
            return []
        source, destination = next(iter(self._pairs))
        title = tr(
            "Even before the change, the copy treats some connections differently from the cluster's own flows, such "
            "as {source} to {destination}. The result may be wrong for them.",
            source=source,
            destination=destination,
        )
        advice = tr("--pod uses the ovn-northd of the cluster.")
        facts = {"pairs": [list(pair) for pair in self._pairs]}
        return [Finding(Severity.UNKNOWN, "what_if.other_flows", title, next_step=advice, facts=facts)]


def stock_ranking_findings(
    cluster: Cluster,
    databases: tuple[_Databases, _Databases],
    objects: ChangedObjects,
    comparison: NetworkComparison,
    on_progress: OnProgress,
) -> list[Finding]:
    """For a cluster with a stock ovn-northd, return a finding if other pairs lose connections with Kube-OVN's build.

    ``databases`` are those before and after the change.
    """
    if {*route_flows(databases[0]["sb"])} == {*route_flows(databases[1]["sb"])}:
        return []
    old, new = ({**state, "sb": with_kube_ovn_ranking(state["sb"])} for state in databases)
    inventory = cluster.inventory()
    with (
        closing(NetworkState(cluster, inventory, old)) as before,
        closing(NetworkState(cluster, inventory, new, objects, before)) as after,
    ):
        losing = _losing_pairs(compare(before, after, comparable_endpoints(inventory.endpoints), on_progress))
    if losing == _losing_pairs(comparison):
        return []
    title = plural(
        len(losing),
        "With Kube-OVN's build of ovn-northd, {count:,} pair loses connections.",
        "With Kube-OVN's build of ovn-northd, {count:,} pairs lose connections.",
    )
    reason = tr(
        "This cluster's flows are those of a stock build, which ranks source routes above the default route."
    )
    facts = {"pairs": sorted(map(list, losing))}
    return [Finding(Severity.UNKNOWN, "what_if.stock_northd", title, next_step=reason, facts=facts)]


def _losing_pairs(comparison: NetworkComparison) -> set[tuple[str, str]]:
    return {
        (source, destination)
        for effect in comparison.effects
        if effect.kind == "lost"
        for source in effect.source_keys
        for destination in effect.destination_keys
        if source != destination
    }
