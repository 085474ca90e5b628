"""Find since when a connection works or not, by tracing it on each state of the databases that can change it."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import pairwise

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.database_log.changes import service_refs
from ko_tui.backend.database_log.log import DatabaseLog, read_database_logs
from ko_tui.backend.history.past_state import CLOCK_TOLERANCE, NORTHD, NORTHD_SECONDS, TICK, stop_if_cancelled
from ko_tui.backend.history.replay import PastTrace, trace_on_state
from ko_tui.backend.source import Cancel
from ko_tui.backend.trace.model import TracePlan, TraceResult
from ko_tui.backend.trace.plan import make_plan
from ko_tui.backend.trace.request import TraceRequest
from ko_tui.ovn.explain.changes import MERGE_SECONDS, ObjectChange, find_changes
from ko_tui.ovn.explain.northbound import NbRows, find_owner
from ko_tui.ovn.explain.objects import describe_object
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.ovsdb.history import History, Transaction
from ko_tui.ovn.simulate.simulator import Simulator

_KINDS = {"service": "Service", "node": "Node"}  # any other endpoint is a Pod


class StateChange(Struct, frozen=True):
    """The outcome of a connection from a time on."""

    time: float
    works: bool | None  # None if the trace has no verdict
    text: str
    result: TraceResult | None
    comment: str = ""  # of the southbound transaction; it names the program that wrote it
    causes: Sequence[ObjectChange] = ()
    brief: float = 0.0  # its duration in seconds, if it only interrupts a longer state


class ConnectionHistory(Struct, frozen=True):
    """The states of a connection, newest first. The oldest starts with the log, or when its ports were created."""

    states: Sequence[StateChange]
    log: DatabaseLog  # the southbound one


class _Retrace(Struct, frozen=True):
    """The traces before and after a southbound transaction that may have changed the outcome."""

    transaction: Transaction
    before: PastTrace
    after: PastTrace
    recent_north: History  # the northbound transactions that may have led to it
    ports_existed: bool  # both ends had their ports before it


def connection_history(
    cluster: Cluster, request: TraceRequest, *, cancel: Cancel | None = None
) -> ConnectionHistory:
    """Return since when a connection works or not, and its earlier states.

    Raises what ``make_plan`` and ``read_database_log`` raise, and RequestCancelledError.
    """
    plan = make_plan(cluster, request)
    north_log, south_log = read_database_logs(cluster, cancel=cancel)
    replay = _Replay(cluster, plan, north_log.history, south_log.history)
    first = replay.trace
    states = [StateChange(south_log.history.since, first.works, first.text, first.result)]
    for retrace in replay.run(cancel):
        # States are shown by their text, so one that would look the same is not a new state.
        if (retrace.after.works, retrace.after.text) == (states[-1].works, states[-1].text):
            continue
        if len(states) == 1 and not retrace.ports_existed:
            states.clear()  # the connection was not broken before: its pod did not exist yet
        states.append(_state_change(cluster, plan, retrace))
    return ConnectionHistory(_mark_brief_states(states)[::-1], south_log)


class _Replay:
    """Applies the southbound transactions in order. ``trace`` is the trace on the current state."""

    def __init__(self, cluster: Cluster, plan: TracePlan, north: History, south: History) -> None:
        self._cluster = cluster
        self._plan = plan
        self._north = north
        self._transactions = south.transactions
        self._database = south.begin
        self._simulator = Simulator(south.begin)
        self.trace = trace_on_state(cluster, plan, self._simulator, south.begin, north.begin)

    def run(self, cancel: Cancel | None) -> Iterator[_Retrace]:
        """Trace again after each transaction that touches the trace's footprint. Others are applied in batches."""
        pending: list[Transaction] = []
        for transaction in self._transactions:
            stop_if_cancelled(cancel)
            pending.append(transaction)
            if self.trace.footprint.is_touched_by(transaction, self._simulator, self._database):
                yield self._retrace(pending)
                pending = []

    def _retrace(self, transactions: Sequence[Transaction]) -> _Retrace:
        ports = self._simulator.southbound.ports
        ports_existed = all(
            end.lsp in ports for end in (self._plan.source, self._plan.destination) if end.lsp
        )
        self._database = self._database.after(transaction.data for transaction in transactions)
        changed_rows = {
            (table, uuid) for transaction in transactions for table, uuid, _ in transaction.rows()
        }
        self._simulator = self._simulator.updated(self._database, changed_rows)

        time = transactions[-1].time
        self._north = self._north.after(time - NORTHD_SECONDS)
        recent_count = self._north.count_until(time + CLOCK_TOLERANCE)
        recent_north = replace(self._north, transactions=self._north.transactions[:recent_count])
        before = self.trace
        self.trace = trace_on_state(
            self._cluster, self._plan, self._simulator, self._database, recent_north.at()
        )
        return _Retrace(transactions[-1], before, self.trace, recent_north, ports_existed)


def _state_change(cluster: Cluster, plan: TracePlan, retrace: _Retrace) -> StateChange:
    transaction = retrace.transaction
    trace = retrace.after
    # Other writers, such as a node that claims a port, do not act on a northbound change.
    causes = _northbound_cause(cluster, plan, retrace) if transaction.comment == NORTHD else ()
    return StateChange(transaction.time, trace.works, trace.text, trace.result, transaction.comment, causes)


def _northbound_cause(cluster: Cluster, plan: TracePlan, retrace: _Retrace) -> Sequence[ObjectChange]:
    """Return the northbound change that is closest in time, among those of both ends and of the flows that differ."""
    hints = retrace.before.footprint.hints ^ retrace.after.footprint.hints
    ends = [
        ObjectRef(_KINDS.get(end.kind, "Pod"), end.name, namespace=end.namespace)
        for end in (plan.source, plan.destination)
    ]
    objects = set(map(describe_object, [*ends, *_owners(retrace.recent_north, hints)]))
    changes = find_changes(retrace.recent_north, service_refs(cluster), everything=True, together=0.0).listed
    related = [
        change for change in changes if change.rows & hints or describe_object(change.object) in objects
    ]
    return sorted(related, key=lambda change: abs(retrace.transaction.time - change.time))[:1]


def _owners(north: History, hints: frozenset[str]) -> list[ObjectRef]:
    """Return the objects behind northbound rows that exist at the start or at the end of a history."""
    states = (north.begin, north.at())
    rows = NbRows(lambda table: [row for state in states for row in state.table(table).rows()])
    return [row.owner or row for hint in hints if (row := find_owner(hint, rows)) is not None]


def _mark_brief_states(states: Sequence[StateChange]) -> list[StateChange]:
    """Return the states, oldest first, with ``brief`` set for each that only interrupts a longer one."""
    marked = []
    lasting = states[0].works
    for state, following in pairwise(states):
        seconds = following.time - state.time
        if state.works is not lasting and following.works is lasting and 0 <= seconds < MERGE_SECONDS:
            marked.append(replace(state, brief=max(seconds, TICK)))
        else:
            marked.append(state)
            lasting = state.works
    return [*marked, states[-1]]
