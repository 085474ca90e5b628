"""Run a plan: trace the packet that decides the connection, and diagnose it in detail."""

from collections.abc import Callable
from functools import partial

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.progress import cancellable
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.model.crashes import (
    Crash,
    run_check,
)
from ko_tui.backend.paths.diagnosis.bindings import place_on_nodes
from ko_tui.backend.paths.diagnosis.details import diagnose_in_detail, unintended_way, wrong_rows
from ko_tui.backend.paths.diagnosis.install_rules import proxy_node
from ko_tui.backend.paths.diagnosis.model import Diagnosis
from ko_tui.backend.paths.hops import with_texts
from ko_tui.backend.paths.trace.deciding_packet import trace_deciding_packet, trace_worst_next_hop
from ko_tui.backend.paths.trace.gateway import pass_gateway
from ko_tui.backend.paths.trace.local import run_local, simulate_verdict
from ko_tui.backend.paths.trace.model import Leg, TracePlan
from ko_tui.backend.paths.trace.neighbour import past_physical_next_hop, resumed_after_reply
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
    result = past_physical_next_hop(
        result, partial(run_local, cluster, cancel=cancel, connections=connections)
    )
    result = trace_deciding_packet(result, trace_later_packet)
    with cancellable(cancel):
        result = pass_gateway(cluster, result)
    if proxy_node(result.traced) and result.end.passes and not plan.request.ct:
        return result  # the leg from that node is shown
    result = replace(result, flows=place_on_nodes(result.traced, result.model))
    return resumed_after_reply(cluster, check_rows(result, _explained), cancel)


def check_rows(leg: Leg, explain: Callable[[Leg], Leg] = lambda leg: leg) -> Leg:
    """Return a leg with a first hop in doubt if the rows of OVN give it another way than the objects specify.

    That hop takes its texts from the result of ``explain``, but does not depend on it.
    """
    found = run_check(wrong_rows, leg.traced, leg.model, leg.diagnosis)
    difference, notes = (None, []) if isinstance(found, Crash) else found
    checked = replace(leg, difference=difference, notes=(*notes, *leg.notes))
    leg = explain(checked)
    doubt = unintended_way(leg.traced, Diagnosis(leg.end, checked.notes), difference)
    if doubt is None:
        return leg
    return replace(
        leg,
        hops=(doubt, *leg.hops),
        notes=tuple(note for note in leg.notes if note.fault.category != doubt.statement.fault.category),
    )


def _explained(leg: Leg) -> Leg:
    """Return a leg with the cause of its end, and with next steps."""
    found = run_check(diagnose_in_detail, leg.traced, leg.model, leg.diagnosis, leg.difference)
    if isinstance(found, Crash):
        return leg
    hops = with_texts(leg.hops, leg.end, causes=tuple(found.causes), next_steps=tuple(found.next_steps))
    return replace(leg, hops=hops, notes=tuple(found.notes))
