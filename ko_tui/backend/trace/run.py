"""Run a plan: ovn-trace in the pod that leads the southbound database, its output parsed and explained."""

from __future__ import annotations

import shlex
import time
from contextlib import suppress
from functools import partial

from msgspec.structs import replace

from ko_tui.backend.cluster.chassis import node_names
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.lookup import (
    endpoint_of_port,
    find_endpoint,
    known_names,
    missing_port,
)
from ko_tui.backend.cluster.node_state import unresponsive_controllers
from ko_tui.backend.cluster.port_bindings import current_bindings
from ko_tui.backend.cluster.static_routes import ignored_routes
from ko_tui.backend.cluster.tool_errors import refused_by_follower
from ko_tui.backend.diagnosis.bindings import finished, nodes_passed, read_bindings
from ko_tui.backend.diagnosis.cause import Cause, cause
from ko_tui.backend.diagnosis.endpoints import judge_affinity
from ko_tui.backend.diagnosis.next_steps import next_steps
from ko_tui.backend.source import SUBNETS, Cancel
from ko_tui.backend.trace.deciding_packet import trace_deciding_packet, trace_worst_next_hop
from ko_tui.backend.trace.local import (
    compare_with_local,
    copy_notes,
    explain,
    is_doubtful,
    run_local,
    simulate_verdict,
    simulated_alike,
)
from ko_tui.backend.trace.model import (
    Continuation,
    FieldReason,
    TracePlan,
    TraceResult,
)
from ko_tui.backend.trace.nat_gateway import pass_gateway
from ko_tui.backend.trace.next_hop import NoDestinationMac
from ko_tui.backend.trace.ovn_trace import _run_ovn_trace, _split_views, check_trace
from ko_tui.backend.trace.plan import ask_nodes, plan_between
from ko_tui.backend.trace.request import TraceRequest
from ko_tui.backend.trace.simulator_cache import southbound_is_cached
from ko_tui.catalog import text_for
from ko_tui.errors import KoError
from ko_tui.i18n import N_, join, tr
from ko_tui.ovn.explain.verdict import egress_port, main_outcome
from ko_tui.ovn.output.ovn_trace import parse
from ko_tui.ovn.output.trace_model import Verdict
from ko_tui.ovn.simulate.packet_state import Tracker

CUT_OFF = tr("The remaining server has lost quorum and rejects ovn-trace, so ko-tui traced on its data.")


def run_trace(
    cluster: Cluster, plan: TracePlan, *, cancel: Cancel | None = None, connections: Tracker | None = None
) -> TraceResult:
    """Run a plan and explain the trace, with notes and next steps. A reply meets the ``connections`` of its request.

    Raises TraceFailed and the typed errors of the source; a dropped packet is a result.
    """
    nodes = (plan.source.node, plan.destination.node)
    cluster.pool.submit(ask_nodes, cluster, plan.source, plan.destination)  # while ovn-trace runs
    result = _run(cluster, plan, cancel, connections)
    if connections is None and result.is_cheap:
        result = trace_worst_next_hop(result, lambda chosen: _run(cluster, chosen, cancel))

    def again(plan: TracePlan, connections: Tracker | None = None) -> TraceResult:
        """Trace a packet that follows. Of a connection's second one all is asked only if it is lost."""
        judged = simulate_verdict(cluster, plan, connections=connections) if connections else None
        if judged is not None and judged.explained.verdict is not Verdict.DROPPED:
            return judged
        return _run(cluster, plan, cancel, connections)

    result = trace_deciding_packet(result, again)
    plan = result.plan
    explained = result.explained
    if result.balanced:
        judge_affinity(cluster, plan, explained)
    names = known_names(cluster, plan.source, plan.destination)
    bindings = read_bindings(cluster)
    explained.nodes = nodes_passed(cluster, explained, plan.packet.inport, bindings)
    if explained.nodes or not plan.source.node:  # the way to the gateway is told, or the packet comes by it
        explained.notes = [note for note in explained.notes if note != text_for("note.gateway")]
    explained.notes[:0] = [
        *(
            tr(
                "ovn-controller on {node} does not respond or is not connected: the node may not have "
                "the latest rules yet.",
                node=node,
            )
            for node in unresponsive_controllers(cluster, nodes)
        )
    ]
    end = explained.end
    decides = end is not None and end.verdict is not None
    if end is not None and end.key == "to_itself":
        explained.hops = explained.hops[:1]
    elif end is not None and not decides:
        explained.notes.insert(0, end.note())
    flow = outcome.decided if explained.decided and (outcome := main_outcome(explained.trace)) else None
    age = None
    if flow and flow.uuid and not (cluster.live and plan.request.engine == "local"):
        from ko_tui.backend.database_log.flow_age import flow_since

        age = cluster.pool.submit(flow_since, cluster, flow.uuid)
    found = Cause() if decides else cause(cluster, plan, explained)
    explained.cause = found.text
    explained.cause_object = found.thing if found.text else None
    asks = not cluster.live or not explained.arrives or plan.destination.kind == "address"  # it takes queries
    with suppress(KoError):
        unused = ignored_routes(cluster, explained.stages, src=plan.packet.ip_src, dst=plan.packet.ip_dst)
        explained.notes[:0] = (one for one in unused if one != found.text) if asks else ()
    explained.decided_since, explained.decided_earlier = age.result() if age else (0.0, False)
    steps = [step] if end is not None and (step := end.next_step()) else []
    if not decides or (explained.verdict in (Verdict.LEFT, Verdict.UNKNOWN) and not steps):
        outcome = main_outcome(explained.trace)
        port = (
            egress_port(outcome, explained.stages) if outcome and outcome.verdict is Verdict.DROPPED else ""
        )
        met = endpoint_of_port(cluster, port) if port not in ("", plan.destination.lsp) else None
        # of an address or a Service, the pod behind it
        there = replace(plan, destination=met or plan.destination)
        steps += next_steps(there, explained, names, partial(_masquerades, cluster))
    if found.thing is not None and found.thing.uuid:  # a northbound row, which no Kubernetes object describes
        at = len(steps) if plan.destination.kind in ("address", "node") else 0
        steps.insert(at, text_for("next.row", table=found.thing.kind, uuid=found.thing.uuid))
    elif found.thing is not None and explained.verdict is Verdict.DROPPED and not plan.request.ct:
        words = (shlex.quote(word) for word in shlex.split(plan.request.line()) if word != "->")
        steps.append(text_for("next.fix", words=join(" ", words)))
    explained.next_steps = [*map(cluster.options.add_cluster_flags_in, steps)]
    passed = pass_gateway(cluster, result, cancel=cancel)
    return _sent_back(cluster, result, passed.back[0], cancel) if passed and passed.back else result


def _sent_back(
    cluster: Cluster, result: TraceResult, request: TraceRequest, cancel: Cancel | None
) -> TraceResult:
    """Return the result with the trace of the packet that a NAT gateway sends back into its VPC."""
    explained = result.explained
    gateway = replace(find_endpoint(cluster, request.source, ""), ips=(request.src_ip,))
    target = find_endpoint(cluster, request.destination, "")
    try:
        plan = plan_between(cluster, replace(request, src_ip=""), gateway, target)
    except NoDestinationMac as error:  # no pod has the address of the DNAT rule
        explained.verdict = Verdict.DROPPED
        explained.reason = error.what
        explained.headline += f" {error.what}"
        explained.next_steps = []
        return result
    way_in = FieldReason(N_("way in"), gateway.lsp, explained.headline)
    rest = run_trace(cluster, replace(plan, reasons=(way_in, *plan.reasons)), cancel=cancel)
    return replace(result, continued=Continuation(rest.explained.headline, rest))


def _masquerades(cluster: Cluster, subnet: str) -> bool | None:
    """Return ``natOutgoing`` of a Subnet (kubeovn.io/v1); None when it cannot be read."""
    with suppress(KoError):
        return cluster.source.get(SUBNETS, "", subnet).spec.get("natOutgoing") is True
    return None


def _run(
    cluster: Cluster, plan: TracePlan, cancel: Cancel | None, connections: Tracker | None = None
) -> TraceResult:
    started = time.monotonic()
    if not cluster.live or plan.request.engine == "local" or connections is not None:
        result = run_local(cluster, plan, cancel=cancel, connections=connections)
        result.explained.notes += copy_notes(cluster)
        return result
    ready = southbound_is_cached(cluster)  # and with it the leader
    cut_off = cluster.leader("sb").cut_off
    if not cut_off:
        ends = (plan.packet.inport, plan.destination.lsp)
        bindings = cluster.pool.submit(current_bindings, cluster, ends)
        cluster.pool.submit(node_names, cluster)  # for nodes_passed, while ovn-trace runs
        flight = cluster.pool.submit(_run_ovn_trace, cluster, plan, cancel)
        made = None
        if ready:
            made = simulated_alike(cluster, plan, lambda: flight.result()[0], finished(bindings), cancel)
        detailed, run, leader, plan = flight.result()
        if made is None and cluster.read_ahead is not None and cluster.read_ahead.result() is not None:
            cluster.read_ahead = None  # what was read is out of date, or not the leader's
            cluster.cache.forget()
        cut_off = refused_by_follower(run) and not leader.certain
    if cut_off:
        result = run_local(cluster, plan, cancel=cancel)
        result.explained.notes += [*copy_notes(cluster), CUT_OFF]
        return result
    ports = finished(bindings)
    if ports.ports and plan.packet.inport not in ports.ports:
        raise missing_port(plan.packet.inport)
    if made is None:
        trace = parse(detailed)
        notes = list[str]()
        check_trace(trace, run)
        if not southbound_is_cached(cluster) and is_doubtful(trace, plan):
            if cluster.read_ahead is None:
                made = simulated_alike(cluster, plan, lambda: detailed, ports, cancel)
            else:
                notes.append(
                    tr(
                        "ovn-trace can be wrong for this packet. It was not checked: the SB database is too "
                        "large, or strict read-only mode is on."
                    )
                )
    explained = made.explained if made else explain(cluster, plan, trace, ports, notes, corrected=False)
    explained.notes += [] if leader.certain else [leader.why]
    result = TraceResult(
        plan=plan,
        explained=explained,
        commands=(*plan.commands, run),
        duration_ms=(time.monotonic() - started) * 1000,
        printed=_split_views(run.stdout, plan.request.views)[1],
        connections=made.connections if made else None,
    )
    if plan.request.engine == "both":
        return compare_with_local(cluster, result, cancel=cancel)
    return result


# -- The packet that tells whether there is a connection --


# -- The reply of a traced packet: its request, and whether it comes back to the sender --


# -- On in the other cluster, where a packet leaves by a transit switch (OVN interconnection) --
#
# ovn-ic copies the ports of a transit switch to the databases of every availability zone, with the same names; they
# have the type ``remote`` in all zones but their own. The name of a zone is in the interconnection databases alone, but
# Kube-OVN names each port after its switch and zone (kube-ovn pkg/ovn_ic_controller).
