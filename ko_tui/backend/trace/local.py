"""Trace here instead of in the pod: the southbound contents are fetched once, then a trace takes milliseconds.

On a saved cluster this is the only way. On a live one it spares the pod, and ``both`` compares the two.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import Any

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.cluster.connection import Answer, Connection
from ko_tui.backend.cluster.pods import role_command
from ko_tui.backend.cluster.port_bindings import PortBindings
from ko_tui.backend.cluster.southbound import Follower, fetch_from_leader, fetch_southbound
from ko_tui.backend.diagnosis.bindings import read_bindings, stop_outside_of_flows
from ko_tui.backend.diagnosis.endpoints import is_translated, judge_ends
from ko_tui.backend.flows.owners import NorthboundRows
from ko_tui.backend.source import Cancel
from ko_tui.backend.trace.lookup import check_port, known_names, missing_port
from ko_tui.backend.trace.model import TraceFailed, TracePlan, TraceResult
from ko_tui.catalog import text_for
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.ovn.explain.model import ExplainedTrace, Remark, fields_of
from ko_tui.ovn.explain.trace import explain_trace
from ko_tui.ovn.explain.verdict import headline, main_outcome, reason_text
from ko_tui.ovn.output.cluster_status import parse_status
from ko_tui.ovn.output.trace_model import NOT_IN_TEXT, Trace, Verdict
from ko_tui.ovn.ovsdb.file import Database
from ko_tui.ovn.simulate import Options, Simulation, Simulator
from ko_tui.ovn.simulate.clauses import clause_json, state_of
from ko_tui.ovn.simulate.drop_reason import Drop, FlowNames, Lost, explain_drop, lost
from ko_tui.ovn.simulate.flow_index import Flow
from ko_tui.ovn.simulate.packet_state import Tracker
from ko_tui.ovn.simulate.simulator import closest, in_network, without_flow
from ko_tui.ovn.simulate.southbound import READ
from ko_tui.util.regex import regex

FOLLOW_START_SECONDS = 20.0
MAX_AGE = 300.0
"""Seconds for which a live cluster's southbound contents are used; the result says how old they are."""
_KEY = "simulator"
_lock = threading.Lock()  # a simulator makes one trace at a time


class _Loaded(Struct, frozen=True):
    """A simulator and its contents.

    ``position`` is where the southbound log stood before they were fetched, ``doubt`` why they may be out of date.
    """

    simulator: Simulator
    database: Database
    position: str = ""
    doubt: str = ""


def simulator(
    cluster: Connection, *, cancel: Cancel | None = None, max_age: float = MAX_AGE
) -> Answer[Simulator]:
    """Return the simulator of a cluster, with the age of its contents.

    A connection that stays follows the database: changes are applied to what was fetched once. Otherwise contents
    older than ``max_age`` seconds are fetched again, unless the database's log shows that nothing was written since.
    """

    def load() -> _Loaded:
        cached = cluster.answers.peek(_KEY)
        loaded: _Loaded | None = cached.value if cached is not None else None
        if loaded is not None and (updated := _updated(cluster, loaded)) is not None:
            return updated
        ahead = cluster.read_ahead.result() if cluster.read_ahead and loaded is None else None
        if ahead or not cluster.live:
            database = ahead or fetch_southbound(cluster, cancel=cancel)
            return _Loaded(Simulator(database), database)
        position = log_position(cluster)
        if loaded is not None and position and loaded.position == position:
            return loaded
        _follow(cluster)
        database, doubt = fetch_from_leader(cluster, cancel=cancel)
        return _Loaded(Simulator(database), database, "" if doubt else position, doubt)

    age = float("inf") if not cluster.live else 0.0 if is_followed(cluster) else max_age
    loaded = cluster.answers.get(_KEY, load, max_age=age)
    return Answer(loaded.value.simulator, loaded.taken_at)


def use_simulator(cluster: Connection, ready: Simulator, database: Database) -> None:
    """Trace on these contents from now on."""
    cluster.answers.get(_KEY, lambda: _Loaded(ready, database))


def at_hand(cluster: Connection) -> bool:
    """Return whether the southbound contents are here already, so that a trace costs the cluster nothing."""
    cached = cluster.answers.peek(_KEY)
    if cached is None and cluster.read_ahead:
        return cluster.read_ahead.result() is not None
    return not cluster.live or (cached is not None and (is_followed(cluster) or cached.age < MAX_AGE))


@contextmanager
def borrowed(
    cluster: Connection, *, cancel: Cancel | None = None, max_age: float = MAX_AGE
) -> Iterator[Simulator]:
    """Lend the cluster's simulator to one thread; others wait for it."""
    ready = simulator(cluster, cancel=cancel, max_age=max_age)
    with _lock:
        yield ready.value


def is_followed(cluster: Connection) -> bool:
    """Return whether the simulator's contents are kept current by what the cluster sends."""
    return cluster.southbound_follower is not None and cluster.southbound_follower.follows


def _follow(cluster: Connection) -> None:
    """Begin to follow the southbound database, if this connection may and stays open."""
    if not cluster.options.stays or cluster.options.mode == "strict":
        return
    if cluster.southbound_follower is not None:
        cluster.southbound_follower.stop()
    follower = Follower(cluster)
    cluster.southbound_follower = follower if follower.start(FOLLOW_START_SECONDS) else None


def _updated(cluster: Connection, loaded: _Loaded) -> _Loaded | None:
    """Return the contents with all changes since; None when some may be missing."""
    follower = cluster.southbound_follower
    changes = follower.take() if follower is not None and not loaded.doubt else None
    if changes is None:
        return None
    if not changes:
        return loaded
    database = loaded.database.changed(changes)
    rows = [(table, uuid) for table, uuid, _ in changes if table in READ]
    with _lock:  # the old simulator cannot be used after this
        return _Loaded(loaded.simulator.updated(database, rows), database)


def log_position(cluster: Connection) -> str:
    """Return how far the southbound Raft log goes (ovsdb-server(1), ``cluster/status``); "" when unknown.

    It is read before contents are fetched, so that what is written meanwhile counts as newer. A standalone database
    has no such log.
    """
    try:
        leader = cluster.leader("sb")
        status = parse_status(cluster.run(leader.pod, role_command("sb"), timeout=8).stdout)
    except KoError:
        return ""
    if not leader.certain or not status.is_leader or not status.cluster_id or not status.log_next:
        return ""
    return f"{status.cluster_id} {status.log_next} {status.not_committed}"


def run_local(
    cluster: Connection,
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
    ready = simulator(cluster, cancel=cancel).value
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


def judge_local(
    cluster: Connection, plan: TracePlan, *, cancel: Cancel | None = None, connections: Tracker | None = None
) -> TraceResult:
    """Simulate a plan once, as the network treats the packet, for its verdict: without text, notes and explanations.

    Raises as ``run_local`` does.
    """
    packet = plan.packet
    ready = simulator(cluster, cancel=cancel).value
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


def copy_notes(cluster: Connection) -> list[str]:
    """Return how old the copy is on which a packet of a live cluster was traced, and why it may be out of date."""
    cached = cluster.answers.peek(_KEY)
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
    cluster: Connection,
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
    explained = explain_trace(trace, names=names, backend=backend, words=cluster.explains)
    explained.notes = [*plan.warnings, *notes, *explained.notes]
    judge_ends(cluster, plan, explained, bindings)
    return explained


def simulated_alike(
    cluster: Connection,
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


def _again(simulator: Simulator, plan: TracePlan, text: str) -> tuple[Simulation, Simulation | None]:
    """Simulate a plan with the random choices of its trace, and as the network treats it, None if that is the same."""
    plain = closest(simulator, *_packet(plan), text, flow_line=False)
    return plain, in_network(simulator, plain, begins=not plan.request.ct)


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


def compare_with_local(
    cluster: Connection, result: TraceResult, *, cancel: Cancel | None = None
) -> TraceResult:
    """Return the result with the differences to a simulated trace on current contents."""
    plan = result.plan
    real = result.explained.trace
    current = simulator(cluster, cancel=cancel, max_age=0.0).value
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

FRESH = 30.0  # seconds: an explanation after a change must use the contents of now


class Replay(Struct, frozen=True):
    """A traced packet in the simulator. ``dropped`` is whether the trace itself ended in a drop, ``by_flow`` whether a
    flow did that, and ``cause`` what it named as the cause, in Kubernetes terms."""

    simulator: Simulator
    simulation: Simulation
    names: FlowNames
    dropped: bool = False
    by_flow: bool = True
    headline: str = ""
    cause: str = ""

    def drops(self) -> Iterator[Drop]:
        """Explain each drop, in the order of the trace."""
        return map(self.explain, lost(self.simulation))

    def explain(self, end: Lost) -> Drop:
        """Explain one of the drops of the simulation."""
        return explain_drop(self.simulator, end, name_of=self.names)


@contextmanager
def replayed(
    cluster: Connection, result: TraceResult, *, cancel: Cancel | None = None, max_age: float = FRESH
) -> Iterator[Replay]:
    """Simulate the packet of a trace on the cluster's flows, with the random choices that ``ovn-trace`` made."""
    explained = result.explained
    with borrowed(cluster, cancel=cancel, max_age=max_age) as simulator:
        plain, corrected = _again(simulator, result.plan, explained.trace.text)
        names = FlowNames(NorthboundRows(cluster))
        dropped = explained.verdict is Verdict.DROPPED
        outcome = main_outcome(explained.trace)
        end = explained.end
        by_flow = (outcome is None or outcome.reason not in NOT_IN_TEXT) and (
            end is None or end.verdict is None
        )
        simulation = corrected or plain
        yield Replay(simulator, simulation, names, dropped, by_flow, explained.headline, explained.cause)


def why_not_json(replay: Replay) -> dict[str, Any]:
    """``{"drops": [...]}`` (docs/trace-json.md)."""
    return {"drops": [_drop_json(drop, replay.names) for drop in replay.drops()]}


def _drop_json(drop: Drop, names: FlowNames) -> dict[str, Any]:
    return {
        "reason": drop.reason,
        "sentence": drop.sentence,
        "datapath": drop.step.datapath.friendly,
        "pipeline": drop.step.pipeline,
        "table": drop.step.table,
        "nearest": [
            {
                **fields_of(miss.flow, "uuid priority match"),
                "actions": miss.flow.actions_text,
                "object": names(miss.flow),
                "outranked": miss.outranked,
                "clauses": [clause_json(c) for c in miss.clauses],
            }
            for miss in drop.nearest
        ],
    }
