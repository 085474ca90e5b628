"""Trace one packet with the engine of its request: ovn-trace, the simulator, or both."""

from __future__ import annotations

import time

from msgspec.structs import replace

from ko_tui.backend.cluster.chassis import node_names
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.lookup import missing_port
from ko_tui.backend.cluster.northd import northd_options
from ko_tui.backend.cluster.packet_findings import warning_note
from ko_tui.backend.cluster.port_bindings import current_bindings
from ko_tui.backend.cluster.services import load_balancer_backends
from ko_tui.backend.cluster.tool_errors import refused_by_follower
from ko_tui.backend.diagnosis.facts import ClusterFacts
from ko_tui.backend.source import Cancel
from ko_tui.backend.trace.engine_comparison import compare_with_local
from ko_tui.backend.trace.local import explain_flows, run_local, simulate_like_ovn_trace
from ko_tui.backend.trace.model import TracePlan, TraceResult
from ko_tui.backend.trace.ovn_trace import OvnTraceRun, check_trace, may_be_wrong, run_ovn_trace
from ko_tui.backend.trace.simulator_cache import copy_notes, southbound_is_cached
from ko_tui.i18n import tr
from ko_tui.ovn.output.ovn_trace import parse
from ko_tui.ovn.output.trace_model import Trace
from ko_tui.ovn.simulate.conntrack import Tracker

NO_QUORUM = "no_quorum"  # the key of the note that the simulator ran in place of ovn-trace


def trace_packet(
    cluster: Cluster, plan: TracePlan, cancel: Cancel | None, connections: Tracker | None = None
) -> TraceResult:
    """Trace the packet of a plan. Only the simulator can trace one that meets earlier ``connections``."""
    if not cluster.live or plan.request.engine == "local" or connections is not None:
        result = run_local(cluster, plan, cancel=cancel, connections=connections)
        return result.with_notes(last=copy_notes(cluster))
    return _trace_in_cluster(cluster, plan, cancel)


def _trace_in_cluster(cluster: Cluster, plan: TracePlan, cancel: Cancel | None) -> TraceResult:
    """Run ovn-trace. If a copy of the database is cached, simulate meanwhile to correct what ovn-trace gets wrong."""
    started = time.monotonic()
    is_cached = southbound_is_cached(cluster)  # waits for a read-ahead, which also finds the leader
    if cluster.leader("sb").cut_off:
        return _simulate_without_quorum(cluster, plan, cancel)
    ports = (plan.packet.inport, plan.destination.lsp)
    facts = ClusterFacts(cluster, cluster.pool.submit(current_bindings, cluster, ports))
    cluster.pool.submit(node_names, cluster)  # for the diagnosis, while ovn-trace runs
    running = cluster.pool.submit(run_ovn_trace, cluster, plan, cancel)
    simulated = None
    if is_cached:
        simulated = simulate_like_ovn_trace(cluster, plan, lambda: running.result().detailed, facts, cancel)
    real = running.result()
    if simulated is None:
        _discard_read_ahead(cluster)
    if refused_by_follower(real.run) and not real.leader.certain:
        return _simulate_without_quorum(cluster, real.plan, cancel)
    if facts.bindings.ports and plan.packet.inport not in facts.bindings.ports:
        raise missing_port(plan.packet.inport)
    result = _with_run(simulated or _explain_output(cluster, real, facts, cancel), real, started)
    return compare_with_local(cluster, result, cancel=cancel) if plan.request.engine == "both" else result


def _discard_read_ahead(cluster: Cluster) -> None:
    """Forget a copy that disagrees with ovn-trace: it is out of date, or not the leader's."""
    if cluster.read_ahead is not None and cluster.read_ahead.result() is not None:
        cluster.read_ahead = None
        cluster.cache.forget()


def _simulate_without_quorum(cluster: Cluster, plan: TracePlan, cancel: Cancel | None) -> TraceResult:
    result = run_local(cluster, plan, cancel=cancel)
    text = tr("The remaining server has lost quorum and rejects ovn-trace, so ko-tui traced on its data.")
    return result.with_notes(last=[*copy_notes(cluster), warning_note(NO_QUORUM, text)])


def _explain_output(
    cluster: Cluster, real: OvnTraceRun, facts: ClusterFacts, cancel: Cancel | None
) -> TraceResult:
    """Explain the output of ovn-trace. If it may be wrong, fetch the database and check it with the simulator."""
    plan = real.plan
    trace = parse(real.detailed)
    check_trace(trace, real.run)
    notes = []
    if not southbound_is_cached(cluster) and (
        may_be_wrong(trace, plan.packet.ip_src) or _compares_connections(trace, facts)
    ):
        if cluster.read_ahead is not None:  # it has already declined to fetch the database
            text = tr(
                "ovn-trace can be wrong for this packet. It was not checked: the SB database is too "
                "large, or strict read-only mode is on."
            )
            notes.append(warning_note("not_checked", text))
        elif simulated := simulate_like_ovn_trace(cluster, plan, lambda: real.detailed, facts, cancel):
            return simulated
    return TraceResult.diagnosed(plan, explain_flows(plan, trace, facts, backend=plan.lb_dst), facts, notes)


def _compares_connections(trace: Trace, facts: ClusterFacts) -> bool:
    """Return whether a load balancer changes the packet while ``acl_ct_translation`` is on, which ovn-trace ignores."""
    if not load_balancer_backends(trace):
        return False
    options = facts.read("SB_Global", lambda: northd_options(facts.cluster)) or {}
    return options.get("acl_ct_translation") == "true"


def _with_run(result: TraceResult, real: OvnTraceRun, started: float) -> TraceResult:
    """Return a result as that of a run of ovn-trace. ``started`` is in time.monotonic() seconds."""
    result = replace(
        result,
        plan=real.plan,
        commands=(*real.plan.commands, real.run),
        duration_ms=(time.monotonic() - started) * 1000,
        engine="ovn-trace",
        printed=real.printed,
        steps=(),
    )
    if real.leader.certain:
        return result
    return result.with_notes(last=[warning_note("uncertain_leader", real.leader.why)])
