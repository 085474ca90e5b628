"""Trace with the simulator in place of ovn-trace. Once the southbound database is fetched, that takes milliseconds.

A snapshot can be traced only this way. On a live cluster it spares the pod of the database leader.
"""

import re
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.missed_reads import note_missed
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.facts.ports import known_bindings, vip_of_port
from ko_tui.backend.model.fault import Fault, Note
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.names.lookup import check_port, known_names
from ko_tui.backend.model.simulator import SIMULATOR_LOCK, load_simulator
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.paths.diagnosis.bindings import (
    is_on_stopped_node,
    stop_at_unbound_ports,
    stop_where_misrouted,
)
from ko_tui.backend.paths.diagnosis.doubts import EqualPriority
from ko_tui.backend.paths.trace.model import Leg, TraceFailedError, TracePlan
from ko_tui.backend.paths.trace.sender_port import sender_port_error
from ko_tui.errors import KoError
from ko_tui.ovn.explain.model import ExplainedStage, ExplainedTrace
from ko_tui.ovn.explain.objects import ObjectNames
from ko_tui.ovn.explain.trace.explain import explain_trace
from ko_tui.ovn.explain.trace.reasons import reason_text
from ko_tui.ovn.explain.trace.verdict import headline, main_outcome
from ko_tui.ovn.layout.register_layout import register_layout
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.output.trace_model import Trace
from ko_tui.ovn.reason import Reason
from ko_tui.ovn.simulate.clauses import state_of
from ko_tui.ovn.simulate.conntrack import Tracker
from ko_tui.ovn.simulate.flow_index import CompiledFlow
from ko_tui.ovn.simulate.options import SimulationOptions
from ko_tui.ovn.simulate.random_choices import closest_simulation, strip_flow_line
from ko_tui.ovn.simulate.simulator import Simulation, Simulator, simulate_in_network
from ko_tui.ovn.verdict import Verdict
from ko_tui.texts.catalog import text_for
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.clock import now
from ko_tui.util.regex import regex

_PREFIX = regex(r"[\da-f.:]+/\d+")
_WITH_TEXTS = ContextVar("with_texts", default=True)


@contextmanager
def stage_texts(*, are_needed: bool) -> Iterator[None]:
    """Choose whether the traces in a block describe what each stage does. They are faster without that."""
    token = _WITH_TEXTS.set(are_needed)
    try:
        yield
    finally:
        _WITH_TEXTS.reset(token)


def run_local(
    cluster: Cluster,
    plan: TracePlan,
    *,
    cancel: Cancel | None = None,
    connections: Tracker | None = None,
    real: Callable[[], str] | None = None,
    model: Model | None = None,
) -> Leg:
    """Simulate a plan and explain the trace. Raises UsageError for an invalid packet, and TraceFailedError.

    A reply meets the ``connections`` of its request. ``real`` waits for the output of ovn-trace for the same plan;
    random choices are then made as there.
    """
    started = now()
    simulator = load_simulator(cluster, cancel=cancel).value
    if plan.packet.inport not in simulator.southbound.ports:
        raise sender_port_error(cluster, plan)
    options = simulator_options(plan, connections)
    microflow = plan.packet.microflow()
    with SIMULATOR_LOCK:
        as_printed = simulator.run(None, microflow, options)
    has_choices = max(as_printed.alternatives, default=1) > 1
    real_text = real() if real is not None and has_choices else ""  # waits, so outside of the lock
    with SIMULATOR_LOCK:
        if real_text:
            as_printed = closest_simulation(simulator, None, microflow, options, real_text, first=as_printed)
        corrected = None
        if connections is None:
            corrected = simulate_in_network(
                simulator, as_printed, begins=not plan.request.ct, any_path=plan.through_balancer
            )
        simulation = corrected or as_printed
        notes = simulation_notes(simulator, simulation)
    check_simulation(simulation)
    trace = simulation.trace()
    trace.text = as_printed.text
    model = model or current_model(cluster)
    is_corrected = simulation is not as_printed
    return Leg.of(
        plan,
        explain_flows(plan, trace, model, backend="" if is_corrected else plan.lb_dst),
        model,
        notes,
        commands=plan.commands,
        duration_ms=(now() - started) * 1000,
        engine="local",
        connections=simulation.tracker,
        simulation=simulation,
        steps=(as_printed.steps, simulation.steps) if is_corrected else (simulation.steps,),
    )


def simulate_verdict(
    cluster: Cluster, plan: TracePlan, *, cancel: Cancel | None = None, connections: Tracker | None = None
) -> Leg:
    """Simulate a plan as the network treats the packet, only for its verdict. Raises as :func:`run_local` does.

    The result has no text of ovn-trace and no explanation of its stages, which makes this several times faster.
    """
    packet = plan.packet
    simulator = load_simulator(cluster, cancel=cancel).value
    port = simulator.southbound.ports.get(packet.inport)
    if port is None:
        raise sender_port_error(cluster, plan)
    # For an existing connection, conntrack has only the states of the plan.
    tracker = connections or (Tracker() if set(packet.ct) <= {"new"} else None)
    options = SimulationOptions(
        packet.ct if tracker is None else (),
        plan.lb_dst,
        plan.request.select_id,
        tracker=tracker,
        next_hop_replies=plan.next_hop_replies,
    )
    with SIMULATOR_LOCK:
        simulation = simulator.send(port.datapath, state_of(packet) | {"inport": port.tunnel_key}, options)
        ties = [Finding.of(tie) for tie in equal_priorities(simulator, simulation) if tie.changes_path]
    trace = simulation.tree()
    model = current_model(cluster)
    _apply_bindings(plan, trace, model)
    flows = _summarize_flows(plan, trace, simulation.stages(), model)
    return Leg.of(
        plan,
        flows,
        model,
        ties,
        engine="local",
        connections=simulation.tracker,
        steps=(simulation.steps,),
        simulation=simulation,
    )


def _summarize_flows(
    plan: TracePlan, trace: Trace, stages: list[ExplainedStage], model: Model
) -> ExplainedTrace:
    """Return the flows with a headline and a reason only if they do not deliver the packet."""
    if trace.verdict is Verdict.DELIVERED:
        return ExplainedTrace(trace, trace.verdict, "", stages=stages, outcomes=trace.outcomes)
    outcome = main_outcome(trace)
    names = _object_names(plan, trace, model)
    reason = reason_text(outcome, stages, names) if outcome is not None else ""
    title = headline(trace, outcome, outcome.decided if outcome is not None else None, reason, names)
    return ExplainedTrace(trace, trace.verdict, title, reason=reason, stages=stages, outcomes=trace.outcomes)


def explain_flows(plan: TracePlan, trace: Trace, model: Model, *, backend: str) -> ExplainedTrace:
    """Correct a trace by the port bindings, and explain it. ``backend`` is the ``--lb-dst`` that it was made with."""
    _apply_bindings(plan, trace, model)
    names = _object_names(plan, trace, model)
    return explain_trace(
        trace, names=names, backend=backend, states=plan.packet.ct, with_texts=_WITH_TEXTS.get()
    )


def _object_names(plan: TracePlan, trace: Trace, model: Model) -> ObjectNames:
    """Return the names for a trace. An unbound port that is named like that of a pod may belong to a Vip."""
    names = known_names(model.cluster, plan.source, plan.destination)
    unbound = (
        end.port for end in trace.outcomes if end.reason is Reason.UNBOUND and end.port not in names.ports
    )
    vips = {port: ObjectRef("Vip", vip) for port in unbound if (vip := read_or("", vip_of_port, model, port))}
    return replace(names, ports={**names.ports, **vips}) if vips else names


def _apply_bindings(plan: TracePlan, trace: Trace, model: Model) -> None:
    if plan.ignores_bindings:
        return
    source = plan.source
    if not is_on_stopped_node(source, plan.destination, model):
        stop_at_unbound_ports(trace, plan.packet.inport, known_bindings(model))
    stop_where_misrouted(trace, source, plan.packet.ip_dst, plan.lb_dst, known_bindings(model))


def simulate_like_ovn_trace(
    cluster: Cluster, plan: TracePlan, real: Callable[[], str], model: Model, cancel: Cancel | None
) -> Leg | None:
    """Return the packet of a run of ovn-trace as the network treats it. ``real`` waits for the output of that run.

    Returns None if the simulator fails or prints another text; then its copy of the database is out of date.
    """
    try:
        result = run_local(cluster, plan, cancel=cancel, real=real, model=model)
        real_text = real()
    except KoError as error:
        note_missed(error)
        return None  # the caller uses ovn-trace's own result, or reports its error
    if strip_flow_line(result.flows.trace.text) != strip_flow_line(real_text):
        return None
    result.flows.trace.text = real_text
    return result


def simulator_options(plan: TracePlan, connections: Tracker | None = None) -> SimulationOptions:
    """Return the options for a plan. Give the simulator no datapath with them: a router may have the switch's name."""
    options = SimulationOptions(
        plan.packet.ct, plan.lb_dst, plan.request.select_id, next_hop_replies=plan.next_hop_replies
    )
    return options if connections is None else replace(options, ct=(), lb_dst="", tracker=connections)


def check_simulation(simulation: Simulation) -> None:
    """Raise NotTraceableError or TraceFailedError if a simulation could not begin."""
    if simulation.failed:
        check_port(simulation.text)
        raise TraceFailedError(
            simulation.text.strip(), tr("The datapath or the port is not in this southbound database.")
        )


class Corrected(Note, frozen=True):
    """ovn-trace gives a different result than the nodes."""

    key = "corrected"
    by: str

    @property
    def title(self) -> str:
        return text_for(f"note.network.{self.by}")


class MissingAddressSet(Fault, frozen=True):
    key = "missing_address_set"
    title = N_("A rule has no effect, because its address set does not exist: {match}")
    match: str


def simulation_notes(simulator: Simulator, simulation: Simulation) -> list[Finding]:
    """Return notes on where ovn-trace differs, on rules without effect, and on flows of equal priority."""
    notes = (*map(Corrected, simulation.corrections[:1]), *map(MissingAddressSet, simulation.missing_sets))
    return [*map(Finding.of, (*notes, *equal_priorities(simulator, simulation)))]


def equal_priorities(simulator: Simulator, simulation: Simulation) -> Iterator[EqualPriority]:
    """Yield a note for each table where several flows match. Open vSwitch does not define which one it takes."""
    distinct = {(datapath.friendly, flows[0].uuid): flows for datapath, flows in simulation.ties}
    for (datapath, _), flows in distinct.items():
        differs = simulator.ends_differ(simulation, flows)
        if differs or not any(flow.trivial for flow in flows):
            first = flows[0]
            choices = text_for("join.list").join(map(_describe_choice, flows))
            routes = _routes_of_group(first)
            shared = routes if len(routes) > 1 else []
            yield EqualPriority(first.name, datapath, first.priority, choices, differs, shared)


def _routes_of_group(member: CompiledFlow) -> list[str]:
    """Return the prefixes of the routes that select the ECMP group of a flow. Each should have its own group."""
    register = register_layout(member.stage.scope.version).ecmp_group
    group = re.match(rf"{re.escape(register)} == (\d+)", member.match)
    if group is None or member.name != "lr_in_ip_routing_ecmp":
        return []
    table = member.stage
    routing = table.index.stage(table.datapath, table.pipeline, table.table - 1)
    matches = (flow.match for flow in routing.flows if f"{register} = {group[1]};" in flow.actions_text)
    return sorted({prefix for match in matches for prefix in _PREFIX.findall(match)})


def _describe_choice(flow: CompiledFlow) -> str:
    hop = register_layout(flow.stage.scope.version).sets_next_hop.search(flow.actions_text)
    return tr("next hop {address} ({match})", address=hop[1], match=flow.match) if hop else flow.match
