"""Find since when a connection works or not, by tracing it on each state of the databases that can change it."""

from __future__ import annotations

import gc
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from itertools import pairwise

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.progress import counted, raise_if_cancelled
from ko_tui.backend.access.replicas.database_size import LARGE_FLOWS
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.when.cause import TERMINATION_SECONDS, FlowUpdate, find_cause
from ko_tui.backend.commands.when.edited_objects import EditedObjects
from ko_tui.backend.commands.when.new_service import describe_unwritten, service_creation
from ko_tui.backend.commands.when.replay import MATCH_TABLES, PastTrace, trace_on_state
from ko_tui.backend.commands.when.target_ports import container_ports, target_ports
from ko_tui.backend.model.database_log.changes import rule_lookup, service_refs
from ko_tui.backend.model.database_log.log import DatabaseLog, read_database_logs
from ko_tui.backend.model.database_log.past_state import CLOCK_TOLERANCE, NORTHD, NORTHD_SECONDS, TICK
from ko_tui.backend.model.facts.clock import STARTUP_SECONDS
from ko_tui.backend.model.facts.controller import service_ranges
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import is_of_problem
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.network.ports.binding import Reserved
from ko_tui.backend.network.services.proxy import service_proxy
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.connection.reentry import reentry_hop
from ko_tui.backend.paths.connection.round_trip import recorded_failure
from ko_tui.backend.paths.connection.tracing import trace_reply, trace_whole_path
from ko_tui.backend.paths.hops import PATH_UNREAD
from ko_tui.backend.paths.trace.model import TracePlan
from ko_tui.backend.paths.trace.next_hop import PhysicalMacError, WrongGatewayError
from ko_tui.backend.paths.trace.plan import UNKNOWN_MAC, make_plan
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.ovn.addresses import in_networks
from ko_tui.ovn.explain.changes.deltas import MERGE_SECONDS, UNFINISHED_SECONDS
from ko_tui.ovn.explain.changes.northbound import ObjectChange, PossibleCause, find_possible_causes
from ko_tui.ovn.explain.changes.southbound import find_released_ports
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.history import History, Transaction
from ko_tui.ovn.packet import host_of, with_port
from ko_tui.ovn.simulate.simulator import Simulator
from ko_tui.ovn.verdict import Verdict
from ko_tui.texts.i18n import N_, tr

_NODE_WRITER = "ovn-controller"  # the comment of its transactions
_ChangeFinder = Callable[..., Sequence[PossibleCause]]


class StateChange(Struct, frozen=True):
    """The outcome of a connection from a time on."""

    time: float
    works: bool | None  # None if the trace has no verdict
    text: str
    result: Connection | None
    comment: str = ""  # of the southbound transaction; it names the program that wrote it
    causes: Sequence[ObjectChange] = ()
    brief: float = 0.0  # its duration in seconds, if it only interrupts a longer state
    removed_vips: frozenset[str] = frozenset()  # by its cause, unless that was made by hand
    starts_change: bool = False  # its cause is a new change, and not the next step of a rewrite

    @property
    def outcome(self) -> Outcome:
        return Outcome.of(
            self.works, is_by_policy=bool(self.result and self.result.outcome is Outcome.BLOCKED)
        )


class ConnectionHistory(Struct, frozen=True):
    """The states of a connection, newest first. The oldest starts with the log, or when its ports were created."""

    states: Sequence[StateChange]
    log: DatabaseLog  # the southbound one
    present_problems: Sequence[Finding] = ()  # of nodes and pods; no database records since when

    @property
    def works(self) -> bool | None:
        """Whether the connection works now; None if that is unknown."""
        if not self.present_problems:
            return self.states[0].works
        return False if self.present_problems[0].verdict is Verdict.DROPPED else None

    @property
    def outcome(self) -> Outcome:
        return Outcome.of(self.works) if self.present_problems else self.states[0].outcome


class _Retrace(FlowUpdate, frozen=True):
    """A southbound transaction that may have changed the outcome."""

    recent_north: History  # the northbound transactions of the changes that may have led to it
    ports_existed: bool  # both ends had their ports before it


def connection_history(
    cluster: Cluster, request: TraceRequest, *, cancel: Cancel | None = None
) -> ConnectionHistory:
    """Return since when a connection works or not, and its earlier states.

    Raises what ``make_plan`` and ``read_database_log`` raise, and RequestCancelledError.
    """
    plan = _plan_to_replay(cluster, request)
    north_log, south_log = read_database_logs(cluster, cancel=cancel)
    replay = _Replay(cluster, plan, north_log.history, south_log.history)
    find_changes = partial(find_possible_causes, services=service_refs(cluster), rules=rule_lookup(cluster))
    edits = EditedObjects(cluster)
    first = replay.trace
    states = [StateChange(south_log.history.since, first.works, first.text, first.result)]
    for retrace in replay.run(cancel):
        if _is_same_state(states[-1], retrace.after):
            continue
        state = _state_change(retrace, find_changes, edits)
        if len(states) == 1 and not retrace.ports_existed:
            states.clear()  # the connection was not broken before: its pod did not exist yet
        elif _ends_startup(states[-1], state):
            state = replace(state, causes=states.pop().causes)
        elif _continues_outage(states[-1], state):
            state = replace(state, causes=states[-1].causes)
        states.append(state)
    if not cluster.is_past and states[-1].works and _backends(states[-1].result):
        present = replay.trace_present(north_log.history)
        states[-1] = replace(states[-1], works=present.works, text=present.text, result=present.result)
    if any(_backends(state.result) for state in states) or _is_unused_cluster_ip(cluster, plan):
        states = list(_judge_target_ports(cluster, _judge_missing_vip(cluster, plan, states)))
    states = _since_service_creation(cluster, plan, list(_judge_lost_snat(states)))
    newest_first = _mark_brief_states(_without_first_steps(_join_steps(states)))[::-1]
    return ConnectionHistory(newest_first, south_log, _present_problems(cluster, plan, newest_first[0]))


def _present_problems(cluster: Cluster, plan: TracePlan, last: StateChange) -> list[Finding]:
    """Return what the nodes and pods add to the last state of the databases, as ``trace`` reports it."""
    if last.works is False or not cluster.has_node_outputs:
        return []
    local = replace(plan, request=replace(plan.request, engine="local"))
    if failure := recorded_failure(cluster, local.request):
        return [failure.diagnosis.deciding]
    present = trace_reply(cluster, trace_whole_path(cluster, local)).path
    for finding in (leg.end.statement for leg in (*present.legs, present.reply_leg) if leg):
        if is_of_problem(finding) or finding.key == PATH_UNREAD:
            return [finding] if last.works or finding.verdict is Verdict.DROPPED else []
    return [hop.statement] if last.works and (hop := reentry_hop(present)) else []


def _plan_to_replay(cluster: Cluster, request: TraceRequest) -> TracePlan:
    """Return today's plan, also if the sender has lost its gateway. Each state gets a plan of its own."""
    try:
        return make_plan(cluster, request)
    except (WrongGatewayError, PhysicalMacError):
        plan = make_plan(cluster, replace(request, dst_mac=UNKNOWN_MAC))
        return replace(plan, request=replace(plan.request, dst_mac=request.dst_mac))


class _Replay:
    """Applies the southbound transactions in order. ``trace`` is the trace on the current state."""

    def __init__(self, cluster: Cluster, plan: TracePlan, north: History, south: History) -> None:
        self._cluster = cluster
        self._plan = plan
        self._north = north
        self._transactions = south.transactions
        self._database = south.begin
        self._previous_run = 0.0
        self._simulator = Simulator(south.begin)
        self.trace = trace_on_state(cluster, plan, self._simulator, south.begin, north.begin, south.since)

    def run(self, cancel: Cancel | None) -> Iterator[_Retrace]:
        """Trace again after each transaction that changes the trace's footprint. Others are applied in batches."""
        pending: list[Transaction] = []
        hits: list[list[tuple[str, str]]] = []  # of the current trace, once they are needed
        for transaction in counted(self._transactions, N_("{done:,} of {count:,} transactions replayed")):
            raise_if_cancelled(cancel)
            pending.append(transaction)
            footprint = self.trace.footprint
            if touched := footprint.touched_tables(transaction, self._simulator, self._database):
                previous = self._database
                ports_existed = self._has_ports()
                hits = (hits or footprint.hits(self._simulator)) if touched <= MATCH_TABLES else []
                self._apply(pending)
                pending = []
                if not hits or footprint.hits(self._simulator) != hits:
                    hits = []
                    yield self._retrace(transaction, previous, ports_existed)
            if transaction.comment == NORTHD:
                self._previous_run = transaction.time

    def trace_present(self, north: History) -> PastTrace:
        """Return the last trace again, compared with the endpoints that its Service has now."""
        latest = north.at()
        return trace_on_state(self._cluster, self._plan, self._simulator, self._database, latest, None)

    def _has_ports(self) -> bool:
        ports = self._simulator.southbound.ports
        return all(end.lsp in ports for end in (self._plan.source, self._plan.destination) if end.lsp)

    def _apply(self, transactions: Sequence[Transaction]) -> None:
        self._database = self._database.after(transaction.data for transaction in transactions)
        changed_rows = (
            (table, uuid) for transaction in transactions for table, uuid, _ in transaction.rows()
        )
        self._simulator = self._simulator.updated(self._database, changed_rows)
        if len(self._simulator.index.rows) > LARGE_FLOWS:
            gc.collect()  # earlier simulators have reference cycles, and each takes tens of megabytes

    def _retrace(self, transaction: Transaction, previous: Database, ports_existed: bool) -> _Retrace:
        time = transaction.time
        self._north = self._north.after(time - NORTHD_SECONDS)
        north = self._north.at(self._north.count_until(time + CLOCK_TOLERANCE))
        before = self.trace
        self.trace = trace_on_state(self._cluster, self._plan, self._simulator, self._database, north, time)
        # The change that led to it may still be unfinished, or a pod that left the Service may still terminate.
        lost_backend = _backends(before.result) - _backends(self.trace.result)
        end = time + (TERMINATION_SECONDS if lost_backend else UNFINISHED_SECONDS)
        recent = self._north.transactions[: self._north.count_until(end)]
        recent_north = replace(self._north, transactions=recent)
        south = (previous, self._database)
        return _Retrace(
            transaction, south, before, self.trace, self._previous_run, recent_north, ports_existed
        )


def _is_same_state(state: StateChange, trace: PastTrace) -> bool:
    """Return whether a trace would be shown like a state, and has kept its source NAT and a target port."""
    old = target_ports(state.result)
    new = target_ports(trace.result)
    is_retargeted = bool(old and new) and old.isdisjoint(new)
    has_lost_snat = _leaves_translated(state.result) and _leaves_translated(trace.result) is False
    return (trace.works, trace.text) == (state.works, state.text) and not (is_retargeted or has_lost_snat)


def _leaves_translated(result: Connection | None) -> bool | None:
    """Return whether a packet leaves OVN with another source address than its own; None if it does not leave."""
    if result is None or result.explained.verdict not in (Verdict.LEFT, Verdict.CONTROLLER):
        return None
    return result.leg.traced.last_address("src") not in ("", result.plan.packet.ip_src)


def _state_change(retrace: _Retrace, find_changes: _ChangeFinder, edits: EditedObjects) -> StateChange:
    transaction = retrace.transaction
    trace = retrace.after
    state = StateChange(transaction.time, trace.works, trace.text, trace.result, transaction.comment)
    # A node that claims or releases a port does not act on a northbound change, unless that reserves the port.
    is_reserved = trace.result is not None and trace.result.diagnosis.find({Reserved.key}) is not None
    ports = {name.decode() for name in retrace.before.footprint.names | trace.footprint.names}
    if transaction.comment == NORTHD or is_reserved:
        ports |= set(map(host_of, _backends(retrace.before.result) | _backends(trace.result)))
        changes = find_changes(retrace.recent_north, ports=ports)
        if cause := find_cause(changes, retrace):
            removed_vips = frozenset() if cause.commands else cause.removed_vips
            # The controller may finish a change after the step that decided.
            causes = edits.name(replace(cause, time=min(cause.time, transaction.time)), changes)
            return replace(state, causes=causes, removed_vips=removed_vips, starts_change=not cause.is_undone)
    return replace(state, causes=list(find_released_ports(transaction, *retrace.south, ports)))


def _ends_startup(previous: StateChange, state: StateChange) -> bool:
    """Return whether a node has claimed the port of a new pod in the usual time. Until then nothing was broken."""
    is_new_pod = any(map(_creates_port, previous.causes))
    return is_new_pod and _is_prompt_claim(previous, state)


def _continues_outage(previous: StateChange, state: StateChange) -> bool:
    """Return whether a node has claimed a port that was just rewritten or released, and that did not help."""
    return not (state.works or state.causes) and _is_prompt_claim(previous, state)


def _is_prompt_claim(previous: StateChange, state: StateChange) -> bool:
    is_claim = state.comment.startswith(_NODE_WRITER) and not previous.works
    return is_claim and state.time - previous.time <= STARTUP_SECONDS


def _creates_port(cause: ObjectChange) -> bool:
    is_rewritten = isinstance(cause, PossibleCause) and cause.adds_port
    return is_rewritten or (cause.object.kind == "Pod" and cause.existence > 0)


def _backends(result: Connection | None) -> set[str]:
    return set(result.leg.service_endpoints) if result else set()


def _is_unused_cluster_ip(cluster: Cluster, plan: TracePlan) -> bool:
    """Return whether the destination is an address of the Service range that no Service has now."""
    return plan.destination.kind == "address" and in_networks(plan.packet.ip_dst, service_ranges(cluster))


def _judge_missing_vip(
    cluster: Cluster, plan: TracePlan, states: Sequence[StateChange]
) -> Iterator[StateChange]:
    """Yield the states of a connection to a VIP, oldest first. None works in which it leaves OVN untranslated.

    kube-ovn-controller removes the VIP of a Service that is deleted or has no ready endpoint, and then no node
    translates it either (pkg/controller/endpoint_slice.go, v1.16.2). If it is missing for another reason, one may.
    """
    vip = with_port(plan.packet.ip_dst, plan.packet.dst_port)
    text = tr(
        "No load balancer has {vip}: its Service had no ready endpoint for it, or was deleted.", vip=vip
    )
    is_removed = False
    for state in states:
        is_balanced = bool(_backends(state.result))
        is_removed = not is_balanced and (is_removed or vip in state.removed_vips)
        if is_balanced or state.result is None or not _leaves_ovn(state.result):
            yield state
        elif is_removed and service_proxy(cluster) is None:
            yield replace(state, works=False, text=text)
        else:
            yield replace(state, works=None if state.works else state.works)


def _since_service_creation(
    cluster: Cluster, plan: TracePlan, states: list[StateChange]
) -> list[StateChange]:
    """Return the states, oldest first. If a Service started without a load balancer, they begin with its creation."""
    if plan.destination.kind != "service" or cluster.is_past or not any(map(_lacks_balancer, states)):
        return states
    is_unwritten = _lacks_balancer(states[-1]) and not any(_backends(state.result) for state in states)
    if is_unwritten and (text := describe_unwritten(cluster, plan)):
        states = [*states[:-1], replace(states[-1], text=text)]
    creation = service_creation(cluster, plan.destination)
    if creation is None:
        return states
    earlier = [state for state in states if state.time < creation.time]
    if not earlier or not _lacks_balancer(earlier[-1]) or any(_backends(state.result) for state in earlier):
        return states
    return [replace(earlier[-1], time=creation.time, causes=[creation], comment=""), *states[len(earlier) :]]


def _lacks_balancer(state: StateChange) -> bool:
    return state.result is not None and state.result.diagnosis.find({"not_balanced"}) is not None


def _leaves_ovn(result: Connection) -> bool:
    return (
        result.explained.verdict is Verdict.LEFT or result.diagnosis.find({"unused_cluster_ip"}) is not None
    )


def _judge_target_ports(cluster: Cluster, states: Iterable[StateChange]) -> Iterator[StateChange]:
    """Yield the states, oldest first. One is unknown if its Service has left the ports that its pods declare."""
    earlier: set[int] = set()
    for state in states:
        ports = target_ports(state.result)
        declared = container_ports(cluster, state.result) if state.works and earlier - ports else set()
        if declared & earlier and declared.isdisjoint(ports):
            text = tr(
                "OVN sends it to port {new}, but the pods declare {declared}. Check the Service's targetPort.",
                new=list(map(str, sorted(ports))),
                declared=list(map(str, sorted(declared))),
            )
            yield replace(state, works=None, text=text)
        else:
            yield state
        earlier |= ports


def _judge_lost_snat(states: Iterable[StateChange]) -> Iterator[StateChange]:
    """Yield the states, oldest first. One is unknown if it leaves OVN without the source NAT of an earlier one."""
    was_translated = False
    for state in states:
        is_translated = _leaves_translated(state.result)
        was_translated = was_translated or bool(is_translated)
        if state.result and was_translated and is_translated is False and state.works is not False:
            text = tr(
                "No longer translated: it leaves with the source {address}. No reply arrives unless the "
                "network has a route to that address.",
                address=state.result.plan.packet.ip_src,
            )
            yield replace(state, works=None, text=text)
        else:
            yield state


def _without_first_steps(states: Sequence[StateChange]) -> list[StateChange]:
    """Return the states, oldest first, without those that a change passed through before it altered the outcome."""
    kept = [states[0]]
    for state, following in pairwise(states[1:]):
        precedes_outcome = kept[-1].works is state.works and state.works is not following.works
        if not (precedes_outcome and _has_same_change(following, state)):
            kept.append(state)
    return [*kept, *states[1:][-1:]]


def _join_steps(states: Sequence[StateChange]) -> list[StateChange]:
    """Return the states, oldest first. Steps of one change with the same outcome become one, with the last verdict."""
    joined = [states[0]]
    for state in states[1:]:
        previous = joined[-1]
        if state.works is previous.works and _has_same_change(state, previous):
            joined[-1] = replace(state, time=previous.time, starts_change=previous.starts_change)
        else:
            joined.append(state)
    return joined


def _has_same_change(state: StateChange, previous: StateChange) -> bool:
    if not (state.causes and previous.causes):
        return False
    cause = state.causes[-1]
    earlier = previous.causes[-1]
    # A change of several transactions can be found again from a later one of them.
    return cause.object == earlier.object and earlier.first <= cause.first <= earlier.number


def _mark_brief_states(states: Sequence[StateChange]) -> list[StateChange]:
    """Return the states, oldest first, with ``brief`` set for each that only interrupts a longer one."""
    marked = []
    lasting = states[0].works
    for state, following in pairwise(states):
        seconds = following.time - state.time
        is_interruption = state.works is not lasting and following.works is lasting
        if is_interruption and 0 <= seconds < MERGE_SECONDS and not _has_own_change(following, state):
            marked.append(replace(state, brief=max(seconds, TICK)))
        else:
            marked.append(state)
            lasting = state.works
    return [*marked, states[-1]]


def _has_own_change(state: StateChange, previous: StateChange) -> bool:
    """Return whether a state comes from another change than the one before it, however soon after."""
    return (
        state.starts_change and bool(previous.causes) and state.causes[-1].first != previous.causes[-1].first
    )
