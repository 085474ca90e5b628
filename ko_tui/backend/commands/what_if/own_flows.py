"""Compare the flows of the unchanged copy with the cluster's own. Another build of ovn-northd may compute others."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import closing, contextmanager
from functools import cache
from itertools import islice

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.inventory import Inventory
from ko_tui.backend.access.snapshot.copied_source import ChangedObjects
from ko_tui.backend.commands.what_if.route_ranking import route_flows, with_kube_ovn_ranking
from ko_tui.backend.model.finding import Finding, Severity
from ko_tui.backend.paths.reach.comparison import NetworkComparison, comparable_endpoints, compare
from ko_tui.backend.paths.reach.network_state import NetworkState
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.texts.i18n import plural, tr

_Databases = Mapping[str, Database]
_Callers = dict[str, frozenset[str]]
"""The keys of sources by that of their destination, which may be among them."""
_MAX_LISTED_PAIRS = 1000  # in the facts of a finding whose title has the number of all


@contextmanager
def own_flows_state(
    cluster: Cluster, inventory: Inventory, unchanged: _Databases, own: Database | None
) -> Iterator[NetworkState | None]:
    """Provide the network with the cluster's flows, ``own``; None if the unchanged copy has the same."""
    copied = unchanged["sb"].table("Logical_Flow")
    flows = copied if own is None else own.table("Logical_Flow")
    if own is None or (len(flows) == len(copied) and not len(copied.without(flows))):
        yield None
        return
    with closing(NetworkState(cluster, inventory, {**unchanged, "sb": own})) as state:
        yield state


def disputed_findings(comparison: NetworkComparison) -> list[Finding]:
    """Return a finding if the copy has misjudged a connection that the change can affect."""
    if not comparison.disputed:
        return []
    source, destination = comparison.disputed[0]
    title = tr(
        "Even before the change, the copy treats some connections differently from the cluster's own flows, such "
        "as {source} to {destination}. The result may be wrong for them.",
        source=source,
        destination=destination,
    )
    advice = tr("--pod uses the ovn-northd of the cluster.")
    facts = {"pairs": [list(pair) for pair in comparison.disputed]}
    return [Finding(Severity.UNKNOWN, "what_if.other_flows", title, next_step=advice, facts=facts)]


def stock_ranking_findings(
    cluster: Cluster,
    databases: tuple[_Databases, _Databases],
    objects: ChangedObjects,
    comparison: NetworkComparison,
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
        closing(NetworkState(cluster, inventory, new, objects)) as after,
    ):
        losing = _lost_callers(compare(before, after, comparable_endpoints(inventory.endpoints)))
    if _are_same_pairs(losing, _lost_callers(comparison)):
        return []
    title = plural(
        sum(len(sources) - (destination in sources) for destination, sources in losing.items()),
        "With Kube-OVN's build of ovn-northd, {count:,} pair loses connections.",
        "With Kube-OVN's build of ovn-northd, {count:,} pairs lose connections.",
    )
    reason = tr(
        "This cluster's flows are those of a stock build, which ranks source routes above the default route."
    )
    pairs = ([source, end] for end, sources in sorted(losing.items()) for source in sorted(sources - {end}))
    facts = {"pairs": sorted(islice(pairs, _MAX_LISTED_PAIRS))}
    return [Finding(Severity.UNKNOWN, "what_if.stock_northd", title, next_step=reason, facts=facts)]


def _lost_callers(comparison: NetworkComparison) -> _Callers:
    callers: _Callers = {}
    for effect in comparison.effects:
        if effect.kind == "lost":
            joined = cache(
                frozenset(effect.source_keys).union
            )  # destinations with the same callers share a set
            callers |= {key: joined(callers.get(key, frozenset())) for key in effect.destination_keys}
    return callers


def _are_same_pairs(first: _Callers, second: _Callers) -> bool:
    return first.keys() == second.keys() and all(first[key] ^ second[key] <= {key} for key in first)
