"""Trace one packet with the engine of its request: ovn-trace or the simulator."""

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.tool_errors import refused_by_follower
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.facts.ports import known_bindings
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.simulator import reload_simulator, update_bindings, update_simulator
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.paths.trace.engine import propose_engine
from ko_tui.backend.paths.trace.local import explain_flows, run_local, simulate_like_ovn_trace
from ko_tui.backend.paths.trace.model import Leg, TracePlan
from ko_tui.backend.paths.trace.ovn_trace import OvnTraceRun, check_trace, run_ovn_trace
from ko_tui.backend.paths.trace.sender_port import sender_port_error
from ko_tui.backend.paths.trace.simulator_cache import copy_notes
from ko_tui.errors import KoError
from ko_tui.ovn.output.ovn_trace import parse
from ko_tui.ovn.simulate.conntrack import Tracker
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.clock import now


class OldOvnTrace(Fault, frozen=True):
    key = "old_ovn_trace"
    title = N_("ovn-trace is older than the database, so ko-tui traced the packet.")


class TracedWithoutQuorum(Fault, frozen=True):
    key = "no_quorum"
    title = N_("The remaining server has lost quorum and rejects ovn-trace, so ko-tui traced on its data.")


class UncheckedTrace(Fault, frozen=True):
    key = "not_checked"
    title = N_("The result of ovn-trace may be wrong for this packet. {why}")
    not_in_facts = ("why",)
    why: str


def trace_packet(
    cluster: Cluster, plan: TracePlan, cancel: Cancel | None, connections: Tracker | None = None
) -> Leg:
    """Trace the packet of a plan. Only the simulator can trace one that meets earlier ``connections``."""
    if not cluster.live or connections is not None:
        return _simulate(cluster, plan, cancel, connections)
    copy_error = update_simulator(cluster, cancel)
    update_bindings(cluster)
    engine, why = propose_engine(cluster) if plan.request.engine == "auto" else (plan.request.engine, "")
    if engine != "local":
        return _trace_in_cluster(cluster, plan, cancel, copy_error)
    if copy_error is not None:
        raise copy_error
    return _simulate(cluster, plan, cancel, why=why)


def _simulate(
    cluster: Cluster,
    plan: TracePlan,
    cancel: Cancel | None,
    connections: Tracker | None = None,
    why: str = "",
) -> Leg:
    result = run_local(cluster, plan, cancel=cancel, connections=connections)
    return result.noting(last=copy_notes(cluster, why))


def _trace_in_cluster(
    cluster: Cluster, plan: TracePlan, cancel: Cancel | None, copy_error: KoError | None
) -> Leg:
    """Run ovn-trace. Unless there is a ``copy_error``, simulate meanwhile to correct what ovn-trace gets wrong."""
    started = now()
    if cluster.leader("sb").cut_off:
        return _simulate_without_quorum(cluster, plan, cancel)
    model = current_model(cluster)
    running = cluster.pool.submit(run_ovn_trace, cluster, plan, cancel)
    simulated = None
    if copy_error is None:
        simulated = simulate_like_ovn_trace(cluster, plan, lambda: running.result().run.stdout, model, cancel)
    real = running.result()
    if refused_by_follower(real.run) and not cluster.leader("sb").certain:
        return _simulate_without_quorum(cluster, real.plan, cancel)
    if known_bindings(model).ports and plan.packet.inport not in known_bindings(model).ports:
        raise sender_port_error(cluster, plan)
    if simulated is None and parse(real.run.stderr).tool_is_too_old:
        if copy_error is not None:
            raise copy_error
        return _simulate(cluster, plan, cancel).noting(last=[OldOvnTrace()])
    return _with_run(simulated or _explain_output(real, model, cancel, copy_error), real, started)


def _simulate_without_quorum(cluster: Cluster, plan: TracePlan, cancel: Cancel | None) -> Leg:
    return _simulate(cluster, plan, cancel).noting(last=[TracedWithoutQuorum()])


def _explain_output(
    real: OvnTraceRun, model: Model, cancel: Cancel | None, copy_error: KoError | None
) -> Leg:
    """Explain an output of ovn-trace that the simulator has not reproduced. The database may just have changed."""
    cluster = model.cluster
    plan = real.plan
    trace = parse(real.run.stdout)
    check_trace(trace, real.run)
    if copy_error is None:
        read_or(None, reload_simulator, cluster, cancel)  # a failure leads to the note below
        if simulated := simulate_like_ovn_trace(cluster, plan, lambda: real.run.stdout, model, cancel):
            return simulated
    why = copy_error.what if copy_error else tr("A trace on the SB copy gave a different result.")
    note = Finding.of(UncheckedTrace(why))
    return Leg.of(plan, explain_flows(plan, trace, model, backend=plan.lb_dst), model, [note])


def _with_run(result: Leg, real: OvnTraceRun, started: float) -> Leg:
    """Return a result as that of a run of ovn-trace. ``started`` is a value of ``clock.now``."""
    return replace(
        result,
        plan=real.plan,
        commands=(*real.plan.commands, real.run),
        duration_ms=(now() - started) * 1000,
        engine="ovn-trace",
        steps=(),
    )
