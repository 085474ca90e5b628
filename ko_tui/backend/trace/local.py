"""Trace here instead of in the pod: the southbound contents are fetched once, then a trace takes milliseconds.

On a saved cluster this is the only way. On a live one it spares the pod, and ``both`` compares the two.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from contextlib import suppress

from msgspec.structs import replace

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.lookup import check_port, known_names, missing_port
from ko_tui.backend.cluster.port_bindings import PortBindings
from ko_tui.backend.diagnosis.bindings import read_bindings, stop_outside_of_flows
from ko_tui.backend.diagnosis.endpoints import is_translated, judge_ends
from ko_tui.backend.source import Cancel
from ko_tui.backend.trace.model import TraceFailed, TracePlan, TraceResult
from ko_tui.backend.trace.simulator_cache import _KEY, _lock, is_followed, load_simulator
from ko_tui.catalog import text_for
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.ovn.explain.model import ExplainedTrace, Remark
from ko_tui.ovn.explain.trace import explain_trace
from ko_tui.ovn.explain.verdict import headline, main_outcome, reason_text
from ko_tui.ovn.output.trace_model import Trace
from ko_tui.ovn.simulate.clauses import state_of
from ko_tui.ovn.simulate.flow_index import Flow
from ko_tui.ovn.simulate.options import Options
from ko_tui.ovn.simulate.packet_state import Tracker
from ko_tui.ovn.simulate.simulator import Simulation, Simulator, closest, in_network, without_flow
from ko_tui.util.regex import regex


def run_local(
    cluster: Cluster,
    plan: TracePlan,
    *,
    cancel: Cancel | None = None,
    connections: Tracker | None = None,
    real: Callable[[], str] | None = None,
    bindings: PortBindings | None = None,
) -> TraceResult:
    """Simulate a plan and explain the trace. Raises UsageError for an invalid packet, TraceFailed as ovn-trace does.

    A reply meets the ``connections`` of its request. Random choices are those of ``real``, which waits
    for the output of ovn-trace.
    """
    started = time.monotonic()
    ready = load_simulator(cluster, cancel=cancel).value
    packet = _packet(plan, connections)
    with _lock:
        printed = ready.run(*packet)
    text = real() if real is not None and max(printed.alternatives, default=1) > 1 else ""
    with _lock:
        printed = closest(ready, *packet, text, first=printed, flow_line=False) if text else printed
        simulation = printed
        if connections is None:
            begins = not plan.request.ct
            simulation = in_network(ready, printed, begins=begins, any_path=plan.through_balancer) or printed
        equal = equal_priority_notes(ready, simulation)
    trace = simulation.trace()
    trace.text = printed.text
    if simulation.failed:
        check_port(simulation.text)
        raise TraceFailed(
            simulation.text.strip(), tr("The datapath or the port is not in these southbound contents.")
        )
    notes = [*correction_notes(simulation), *equal]
    corrected = simulation is not printed
    bindings = bindings or read_bindings(cluster)
    explained = explain(cluster, plan, trace, bindings, notes, corrected=corrected)
    return TraceResult(
        plan=plan,
        explained=explained,
        commands=plan.commands,
        duration_ms=(time.monotonic() - started) * 1000,
        engine="local",
        connections=simulation.tracker,
        steps=tuple({id(made): made.steps for made in (printed, simulation)}.values()),
    )


def simulate_verdict(
    cluster: Cluster, plan: TracePlan, *, cancel: Cancel | None = None, connections: Tracker | None = None
) -> TraceResult:
    """Simulate a plan once, as the network treats the packet, for its verdict: without text, notes and explanations.

    Raises as ``run_local`` does.
    """
    packet = plan.packet
    ready = load_simulator(cluster, cancel=cancel).value
    port = ready.southbound.ports.get(packet.inport)
    is_new = set(packet.ct) <= {"new"}
    if port is None:
        raise missing_port(packet.inport)
    # Of a known connection conntrack has only what the plan says.
    tracker = connections or (Tracker() if is_new else None)
    options = Options(
        () if tracker is not None else packet.ct, plan.lb_dst, plan.request.select_id, tracker=tracker
    )
    with _lock:
        made = ready.send(port.datapath, state_of(packet) | {"inport": port.tunnel_key}, options)
    trace = made.tree()
    bindings = read_bindings(cluster)
    stop_outside_of_flows(cluster, trace, plan, bindings)
    explained = ExplainedTrace(trace, trace.verdict, "", stages=made.stages(), outcomes=trace.outcomes)
    if not explained.arrives:
        outcome = main_outcome(trace)
        names = known_names(cluster, plan.source, plan.destination)
        if outcome is not None:
            explained.reason = reason_text(outcome, explained.stages, names)
        decided = outcome.decided if outcome is not None else None
        explained.headline = headline(trace, outcome, decided, explained.reason, names)
    judge_ends(cluster, plan, explained, bindings)
    return TraceResult(plan, explained, (), 0, "local", connections=made.tracker, steps=(made.steps,))


def copy_notes(cluster: Cluster) -> list[str]:
    """Return how old the copy is on which a packet of a live cluster was traced, and why it may be out of date."""
    cached = cluster.cache.peek(_KEY)
    if cached is None or not cluster.live:
        return []
    copy = tr("Traced by ko-tui on a live copy of the SB database.")
    if not is_followed(cluster):
        copy = tr("Traced by ko-tui on a copy of the SB database from {age:.0f} s ago.", age=cached.age)
    return [copy, *filter(None, [cached.value.doubt])]


def _packet(plan: TracePlan, connections: Tracker | None = None) -> tuple[None, str, Options]:
    """Return what the simulator is given. The switch is that of the port: a router may have its name."""
    options = Options(
        plan.packet.ct, plan.lb_dst, plan.request.select_id, next_hop_replies=plan.next_hop_replies
    )
    if connections is not None:
        options = replace(options, ct=(), lb_dst="", tracker=connections)
    return None, plan.packet.microflow(), options


def explain(
    cluster: Cluster,
    plan: TracePlan,
    trace: Trace,
    bindings: PortBindings,
    notes: Sequence[str],
    *,
    corrected: bool,
) -> ExplainedTrace:
    """Explain a trace, with what decides beside its flows. One that was ``corrected`` names its own backend."""
    stop_outside_of_flows(cluster, trace, plan, bindings)
    names = known_names(cluster, plan.source, plan.destination)
    backend = "" if corrected else plan.lb_dst
    explained = explain_trace(trace, names=names, backend=backend, words=cluster.explains_stages)
    explained.notes = [*plan.warnings, *notes, *explained.notes]
    judge_ends(cluster, plan, explained, bindings)
    return explained


def simulated_alike(
    cluster: Cluster,
    plan: TracePlan,
    real: Callable[[], str],
    bindings: PortBindings,
    cancel: Cancel | None,
) -> TraceResult | None:
    """Return the packet of an ovn-trace as the network treats it, simulated until ``real`` has its output.

    None when the simulator does not come to the same text: then the southbound contents have changed since.
    """
    with suppress(KoError):
        made = run_local(cluster, plan, cancel=cancel, real=real, bindings=bindings)
        if without_flow(made.explained.trace.text) == without_flow(text := real()):
            made.explained.trace.text = text
            return made
    return None


def is_doubtful(trace: Trace, plan: TracePlan) -> bool:
    """Return whether a trace has met what ovn-trace is known to get wrong."""
    misjudged = any(end.reason == "port_security" for end in trace.outcomes)
    misjudged |= any("^" in text for text, _ in trace.skipped)
    actions = trace.actions
    turns_round = any(action.startswith("ct_lb") and plan.packet.ip_src in action for action in actions)
    # Of what is not tracked, or translated by a router, the reply is not known by its state alone.
    untracked = "reg0[16] = 1;" in actions or any(is_translated(stage) for _, stage in trace.stages())
    return misjudged or turns_round or untracked or (trace.verdict != "delivered" and "ct_snat;" in actions)


def correction_notes(simulation: Simulation) -> list[str]:
    """Return why ovn-trace reports another result, and the rules on the way that name an unknown address set."""
    return [
        *(Remark(text_for(f"note.network.{key}")) for key in simulation.corrections[:1]),
        *(
            tr("A rule has no effect, because its address set does not exist: {match}", match=match)
            for match in simulation.without_set
        ),
    ]


def compare_with_local(cluster: Cluster, result: TraceResult, *, cancel: Cancel | None = None) -> TraceResult:
    """Return the result with the differences to a simulated trace on current contents."""
    plan = result.plan
    real = result.explained.trace
    current = load_simulator(cluster, cancel=cancel, max_age=0.0).value
    with _lock:  # random choices are made as ovn-trace made them
        local = closest(current, *_packet(plan), real.text, flow_line=False)
    return replace(result, engine="both", differences=differences(real, local.trace()))


def differences(real: Trace, local: Trace) -> tuple[str, ...]:
    """Return where two traces differ, as sentences. The first line, ``# ...``, is Open vSwitch's own and ignored."""
    if real.text.partition("\n")[2] == local.text.partition("\n")[2]:
        return ()
    sentences = []
    if real.verdict is not local.verdict:
        sentences.append(
            tr(
                "ovn-trace reports {verdict}, the simulator {simulated}.",
                verdict=real.verdict,
                simulated=local.verdict,
            )
        )
    here, there = ([(s.name, s.uuid, tuple(s.actions)) for _, s in trace.stages()] for trace in (real, local))
    parted = next((n for n, (a, b) in enumerate(zip(here, there, strict=False)) if a != b), None)
    if parted is not None:
        a = here[parted]
        b = there[parted]
        what = (
            tr("its actions")
            if a[:2] == b[:2]
            else tr("{a} {a2} here, {b} {b2} there", a=a[0], a2=a[1], b=b[0], b2=b[1])
        )
        random = tr("A load balancer's choice is random in ovn-trace.")
        sentences.append(
            tr(
                "They diverge at stage {parted}: {what}. {random}",
                parted=parted + 1,
                what=what,
                random=random,
            )
        )
    elif len(here) != len(there):
        sentences.append(
            tr(
                "ovn-trace visits {count} stages, the simulator {expected}.",
                count=len(here),
                expected=len(there),
            )
        )
    return tuple(sentences) or (tr("The texts differ, the stages do not."),)


# -- Flows of equal priority that match the same packet: Open vSwitch does not define which one a node takes --

_NEXT_HOP = regex(r"\bx{0,2}reg0 = ([0-9a-fA-F.:]+);")


def equal_priority_notes(simulator: Simulator, simulation: Simulation) -> list[str]:
    """Return a note for each table of a trace where another flow could have been taken."""
    notes = []
    for step in simulation.steps:
        if step.flow is None:
            continue
        rivals = simulator.index.stage(step.datapath, step.pipeline, step.table).rivals(step.state, step.flow)
        if rivals:
            facts = {
                "stage": step.flow.name,
                "priority": step.flow.priority,
                "datapath": step.datapath.friendly,
            }
            choices = text_for("join.list").join(_choice(flow) for flow in (step.flow, *rivals))
            notes.append(
                tr(
                    "{stage} of {datapath}: several flows of priority {priority} match, and each node may "
                    "take another: {choices}.",
                    **facts,
                    choices=choices,
                )
            )
    return list(dict.fromkeys(notes))


def _choice(flow: Flow) -> str:
    """Return the next hop that a flow chooses and its match, else the match alone."""
    hop = _NEXT_HOP.search(flow.actions_text)
    return tr("next hop {address} ({match})", address=hop[1], match=flow.match) if hop else flow.match


# -- Why a packet was dropped: the flows that came nearest to letting it pass --
