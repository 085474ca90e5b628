"""A trace for a form that is being edited: it runs no command in the cluster."""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from ko_tui.backend.cluster.lookup import check_port, known_names
from ko_tui.backend.diagnosis.bindings import stop_at_unbound_ports
from ko_tui.backend.diagnosis.endpoints import conclude, verdict_of_ends
from ko_tui.backend.trace.deciding_packet import trace_deciding_packet, trace_worst_next_hop
from ko_tui.backend.trace.model import TraceFailed, TracePlan, TraceResult
from ko_tui.backend.trace.plan import UNKNOWN_MAC, plan_between
from ko_tui.backend.trace.request import TraceRequest
from ko_tui.backend.trace.simulator_cache import lock_simulator, southbound_is_cached
from ko_tui.i18n import tr
from ko_tui.ovn.explain.trace import explain_trace
from ko_tui.ovn.packet import IP_PROTOCOLS, is_address
from ko_tui.ovn.simulate.options import Options
from ko_tui.ovn.simulate.simulator import in_network

if TYPE_CHECKING:
    from ko_tui.backend.cluster.connection import Cluster
    from ko_tui.ovn.simulate.packet_state import Tracker


def can_adapt(plan: TracePlan, request: TraceRequest) -> bool:
    """Return whether a request has the ends and the next hop of a plan, so that it needs no lookup."""
    before = plan.request
    # Where a packet from outside enters, and the port of a chosen endpoint, depend on the packet's port.
    if is_address(request.source) or request.backend or plan.packet.eth_dst == UNKNOWN_MAC:
        return False
    same = ("source", "destination", "namespace", "family", "dst_mac")
    is_ip = before.protocol in IP_PROTOCOLS and request.protocol in IP_PROTOCOLS
    return is_ip and all(getattr(before, name) == getattr(request, name) for name in same)


def adapt_plan(cluster: Cluster, plan: TracePlan, request: TraceRequest) -> TracePlan:
    """Return the plan for a request that :func:`can_adapt` accepts. Raises UsageError."""
    with_mac = replace(request, dst_mac=plan.packet.eth_dst)
    adapted = plan_between(cluster, with_mac, plan.source, plan.destination)
    mac = {reason.field: reason for reason in plan.reasons if reason.field == "dst MAC"}
    reasons = tuple(mac.get(reason.field, reason) for reason in adapted.reasons)
    return replace(adapted, request=request, reasons=reasons, commands=plan.commands)


def trace_by_flows(cluster: Cluster, plan: TracePlan) -> TraceResult | None:
    """Return what the flows alone do with a packet; None unless a current copy of them is loaded.

    Raises as ``run_local`` does.
    """
    loaded = cluster.cache.peek("simulator")
    if loaded is None or loaded.value.doubt or not southbound_is_cached(cluster):
        return None

    def simulate(plan: TracePlan, connections: Tracker | None = None) -> TraceResult:
        return _simulate(cluster, plan, connections)

    result = trace_deciding_packet(trace_worst_next_hop(simulate(plan), simulate), simulate)
    conclude(result.explained, verdict_of_ends(plan))
    return result


def _simulate(cluster: Cluster, plan: TracePlan, connections: Tracker | None) -> TraceResult:
    """Simulate a plan without asking nodes or Kubernetes what else may stop the packet."""
    options = Options(plan.packet.ct, plan.lb_dst, plan.request.select_id)
    if connections is not None:
        options = replace(options, ct=(), lb_dst="", tracker=connections)
    with lock_simulator(cluster) as simulator:
        simulation = simulator.run(None, plan.packet.microflow(), options)
        if connections is None:
            simulation = in_network(simulator, simulation, begins=not plan.request.ct) or simulation
    if simulation.failed:
        check_port(simulation.text)
        raise TraceFailed(
            simulation.text.strip(), tr("The datapath or the port is not in these southbound contents.")
        )
    trace = simulation.trace()
    bindings = cluster.cache.peek("port-bindings")
    if bindings is not None and plan.source.node != plan.destination.node:
        stop_at_unbound_ports(trace, plan.packet.inport, bindings.value)
    explained = explain_trace(trace, names=known_names(cluster, plan.source, plan.destination))
    return TraceResult(plan, explained, (), 0, "local", connections=simulation.tracker)
