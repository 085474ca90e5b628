"""An earlier reading of the flows that drop, which gives the counters of a snapshot their rates."""

from __future__ import annotations

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import NotInSnapshotError
from ko_tui.backend.commands.drops.node_counters import NodeCounters
from ko_tui.ovn.output.dump_flows import parse_dump

EARLIER_DROPS = ("ovs-ofctl", "dump-flows", "br-int", "past drops")
"""The command under which that reading is saved. Its duration is the time until all flows were read."""


def saved_reading(cluster: Cluster, node: str, latest: NodeCounters) -> NodeCounters | None:
    """Return the reading before the ``latest`` one of a snapshot; None for a live cluster or an older snapshot."""
    if cluster.live:
        return None
    try:
        run = cluster.run(cluster.ovs(node), EARLIER_DROPS)
    except NotInSnapshotError:
        return None
    flows = {flow.key: flow for flow in parse_dump(run.stdout)}
    return NodeCounters(latest.read_at - run.duration_ms / 1000, flows)
