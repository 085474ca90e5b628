"""Run a plan: trace the packet that decides the connection, and diagnose it in detail."""

from __future__ import annotations

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.progress import cancellable
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.model.crashes import (
    Crash,
    run_check,
)
from ko_tui.backend.paths.diagnosis.bindings import place_on_nodes
from ko_tui.backend.paths.diagnosis.details import diagnose_in_detail, unintended_way
from ko_tui.backend.paths.diagnosis.install_rules import proxy_node
from ko_tui.backend.paths.hops import swapped
from ko_tui.backend.paths.trace.deciding_packet import trace_deciding_packet, trace_worst_next_hop
from ko_tui.backend.paths.trace.gateway import pass_gateway
from ko_tui.backend.paths.trace.local import simulate_verdict
from ko_tui.backend.paths.trace.model import Leg, TracePlan
from ko_tui.backend.paths.trace.neighbour import resumed_after_reply
from ko_tui.backend.paths.trace.plan import prefetch_path
from ko_tui.backend.paths.trace.single_packet import trace_packet
from ko_tui.ovn.effects import STOPPING
from ko_tui.ovn.simulate.conntrack import Tracker


def trace_leg(
    cluster: Cluster, plan: TracePlan, *, cancel: Cancel | None = None, connections: Tracker | None = None
) -> Leg:
    """Trace a plan, and return its leg with cause, notes and next steps.

    A reply meets the ``connections`` of its request. Raises TraceFailedError and other kinds of ClusterError; a dropped
    packet is a result.
    """

    def trace_later_packet(plan: TracePlan, connections: Tracker | None = None) -> Leg:
        """Trace a packet that follows the first. The second of a connection is explained only if it is lost."""
        if connections:
            quick = simulate_verdict(cluster, plan, connections=connections)
            if quick.diagnosis.verdict not in STOPPING:
                return quick
        return trace_packet(cluster, plan, cancel, connections)

    prefetch_path(cluster, plan.source, plan.destination)
    result = trace_packet(cluster, plan, cancel, connections)
    if connections is None:
        result = trace_worst_next_hop(result, lambda by_hop: trace_packet(cluster, by_hop, cancel))
    result = trace_deciding_packet(result, trace_later_packet)
    with cancellable(cancel):
        result = pass_gateway(cluster, result)
    if proxy_node(result.traced) and result.end.passes and not plan.request.ct:
        return result  # the leg from that node is shown
    return resumed_after_reply(cluster, _detailed(cluster, result), cancel)


def _detailed(cluster: Cluster, leg: Leg) -> Leg:
    """Return a leg with the nodes on its path, and the cause of its end."""
    flows = place_on_nodes(leg.traced, leg.model)
    trace = leg.plan.traced(flows, leg.observed)
    details = run_check(diagnose_in_detail, trace, leg.model, leg.diagnosis)
    if isinstance(details, Crash):
        return replace(leg, flows=flows)
    diagnosis, difference = details
    hops = swapped(leg.hops, leg.end, diagnosis.hop)
    notes = diagnosis.notes
    if doubt := unintended_way(trace, diagnosis, difference):
        hops = (doubt, *hops)
        notes = [note for note in notes if note.key != doubt.statement.key]
    return replace(leg, flows=flows, hops=hops, notes=tuple(notes), difference=difference)
