"""A trace for a form that is being edited. It runs no command in the cluster."""

from functools import partial

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.model.crashes import collecting_crashes
from ko_tui.backend.model.facts.port_bindings import last_bindings
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.names.lookup import cached_names
from ko_tui.backend.model.simulator import has_current_simulator
from ko_tui.backend.paths.connection.crashed_checks import crash_hops
from ko_tui.backend.paths.connection.data import Path
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.diagnosis.bindings import stop_at_unbound_ports
from ko_tui.backend.paths.trace.deciding_packet import trace_deciding_packet, trace_worst_next_hop
from ko_tui.backend.paths.trace.local import check_simulation, simulator_options
from ko_tui.backend.paths.trace.model import Leg, TracePlan
from ko_tui.backend.paths.trace.plan import UNKNOWN_MAC, plan_between
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.backend.paths.trace.simulator_cache import lock_simulator
from ko_tui.ovn.explain.trace.explain import explain_trace
from ko_tui.ovn.packet import IP_PROTOCOLS, is_address
from ko_tui.ovn.simulate.conntrack import Tracker
from ko_tui.ovn.simulate.simulator import Simulation, simulate_in_network


def can_adapt(plan: TracePlan, request: TraceRequest) -> bool:
    """Return whether a request has the endpoints and the next hop of a plan, so that it needs no lookup."""
    before = plan.request
    # Where a packet from outside enters, and the port of a requested endpoint, depend on the packet's port.
    if is_address(request.source) or request.backend or plan.proxied or plan.packet.eth_dst == UNKNOWN_MAC:
        return False
    is_ip = before.protocol in IP_PROTOCOLS and request.protocol in IP_PROTOCOLS
    return is_ip and _looked_up(before) == _looked_up(request)


def _looked_up(request: TraceRequest) -> tuple[object, ...]:
    return request.source, request.destination, request.namespace, request.family, request.dst_mac


def adapt_plan(cluster: Cluster, plan: TracePlan, request: TraceRequest) -> TracePlan:
    """Return the plan for a request that :func:`can_adapt` accepts. Raises UsageError."""
    adapted = plan_between(
        cluster, replace(request, dst_mac=plan.packet.eth_dst), plan.source, plan.destination
    )
    kept = {reason.field: reason for reason in plan.reasons if reason.field == "dst MAC"}
    reasons = tuple(kept.get(reason.field, reason) for reason in adapted.reasons)
    return replace(adapted, request=request, reasons=reasons, commands=plan.commands)


def trace_by_flows(cluster: Cluster, plan: TracePlan) -> Connection | None:
    """Return the verdict by the flows and the two endpoints alone; None unless a current simulator is loaded.

    Raises UsageError for an invalid packet, and TraceFailedError.
    """
    if not has_current_simulator(cluster):
        return None
    simulate = partial(_simulate, cluster)
    with collecting_crashes() as crashes:
        result = trace_deciding_packet(trace_worst_next_hop(simulate(plan), simulate), simulate)
    return Connection((Path.of(result),), shared=crash_hops(crashes))


def simulate_plan(cluster: Cluster, plan: TracePlan, connections: Tracker | None = None) -> Simulation:
    """Simulate a packet as the network treats it. Raises UsageError and TraceFailedError."""
    with lock_simulator(cluster) as simulator:
        simulation = simulator.run(None, plan.packet.microflow(), simulator_options(plan, connections))
        if connections is None:
            simulation = (
                simulate_in_network(
                    simulator, simulation, begins=not plan.request.ct, any_path=plan.through_balancer
                )
                or simulation
            )
    check_simulation(simulation)
    return simulation


def _simulate(cluster: Cluster, plan: TracePlan, connections: Tracker | None = None) -> Leg:
    simulation = simulate_plan(cluster, plan, connections)
    trace = simulation.trace()
    bindings = last_bindings(cluster)
    if bindings is not None and plan.source.node != plan.destination.node:
        stop_at_unbound_ports(trace, plan.packet.inport, bindings)
    model = Model(None)
    flows = explain_trace(trace, names=cached_names(cluster, plan.source, plan.destination))
    return Leg.of(plan, flows, model, engine="local", connections=simulation.tracker, simulation=simulation)
