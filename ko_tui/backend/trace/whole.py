"""Trace a packet to its end: to every endpoint of a Service, past an unknown next hop, and into another cluster."""

from __future__ import annotations

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.source import Cancel
from ko_tui.backend.trace.model import TracePlan, TraceResult
from ko_tui.backend.trace.neighbour import with_path_after_reply
from ko_tui.backend.trace.other_cluster import continue_trace
from ko_tui.backend.trace.run import run_trace
from ko_tui.backend.trace.service import with_endpoints
from ko_tui.ovn.simulate.packet_state import Tracker


def trace_whole_path(
    cluster: Cluster,
    other: Cluster | None,
    plan: TracePlan,
    *,
    cancel: Cancel | None = None,
    connections: Tracker | None = None,
) -> TraceResult:
    """Run a plan and follow the packet as far as it can be traced; ``other`` is the cluster behind a transit switch.

    A reply meets the ``connections`` of its request. Raises ClusterError kinds; a dropped packet is a result.
    """
    result = run_trace(cluster, plan, cancel=cancel, connections=connections)
    result = with_endpoints(cluster, result, cancel=cancel)
    result = with_path_after_reply(cluster, result, cancel=cancel)
    return result if other is None else continue_trace(cluster, other, result, cancel=cancel)
