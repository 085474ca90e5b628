"""Since when a connection works or not: the same trace on every state of the databases that can change it."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from itertools import pairwise
from typing import Any

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.database_log.changes import services
from ko_tui.backend.database_log.log import DatabaseLog, read_database_logs
from ko_tui.backend.history.past_state import (
    LAG,
    NORTHD,
    SKEW,
    TICK,
    cluster_with_databases,
)
from ko_tui.backend.trace.local import simulate_verdict
from ko_tui.backend.trace.model import TracePlan, TraceResult
from ko_tui.backend.trace.plan import make_plan
from ko_tui.backend.trace.request import TraceRequest
from ko_tui.backend.trace.return_path import trace_return_path
from ko_tui.backend.trace.simulator_cache import use_simulator
from ko_tui.errors import KoError
from ko_tui.ovn.explain.changes import MERGE_SECONDS, ObjectChange, find_changes
from ko_tui.ovn.explain.model import ObjectRef
from ko_tui.ovn.explain.northbound import HINT_LENGTH, NbRows, find_owner
from ko_tui.ovn.explain.objects import describe_object
from ko_tui.ovn.ovsdb.file import Database
from ko_tui.ovn.ovsdb.history import History, Transaction
from ko_tui.ovn.simulate.flow_index import Flow, Passed, tables_passed
from ko_tui.ovn.simulate.simulator import Simulator
from ko_tui.ovn.simulate.southbound import READ
from ko_tui.util.regex import regex

_OF_DATAPATHS = ("Logical_DP_Group", "Datapath_Binding")
_NAMES = regex(r'"[\w.-]+"|[\da-f]*[.:][\da-f.:]+')  # ports and addresses in the actions of a flow


class StateChange(Struct, frozen=True):
    """What became of a connection from a time on. ``comment`` tells who changed the southbound database.

    ``works`` is None when the trace does not tell. ``brief`` are its seconds, if it only interrupts a longer one.
    """

    time: float
    works: bool | None
    text: str
    result: TraceResult | None
    comment: str = ""
    causes: Sequence[ObjectChange] = ()
    brief: float = 0.0


class ConnectionHistory(Struct, frozen=True):
    """The turns of a connection, newest first; the last one is from the begin of the history, or of its ports."""

    turns: Sequence[StateChange]
    past: DatabaseLog


def connection_history(cluster: Cluster, request: TraceRequest, **options: Any) -> ConnectionHistory:
    """Return since when a connection works or not, and what it was before. Raises as ``past`` and ``Session.plan`` do.

    Only after transactions that can concern the packet it is traced again: those that write a flow which it may meet,
    or a row that names one of its ports or addresses.
    """
    plan = make_plan(cluster, request)
    kinds = {"service": "Service", "node": "Node"}
    ends = (plan.source, plan.destination)
    things = {
        describe_object(ObjectRef(kinds.get(end.kind, "Pod"), end.name, namespace=end.namespace))
        for end in ends
    }
    northern, south = read_database_logs(cluster, **options)
    north = northern.history
    database = south.history.begin
    simulator = Simulator(database)
    one = _traced(cluster, plan, simulator, database, north.begin)
    turns = [replace(one.turn, time=south.history.since)]
    waiting = list[Transaction]()
    for transaction in south.history.transactions:
        waiting.append(transaction)
        if not one.may_change(simulator, database, transaction):
            continue
        if len(turns) == 1 and any(end.lsp and end.lsp not in simulator.southbound.ports for end in ends):
            one.turn = replace(one.turn, text="")  # not broken: the pod did not exist yet
        database = database.after(each.data for each in waiting)
        simulator = simulator.updated(database, {row[:2] for each in waiting for row in each.rows()})
        waiting.clear()
        before = one
        time = transaction.time
        north = north.after(time - LAG)
        recent = replace(north, transactions=north.transactions[: north.count_until(time + SKEW)])
        one = _traced(cluster, plan, simulator, database, recent.at())
        if (one.turn.works, one.turn.text) != (turns[-1].works, turns[-1].text):
            by_northd = transaction.comment == NORTHD  # not the node of a port, for example
            causes = _causes(cluster, recent, time, before.hints ^ one.hints, things) if by_northd else ()
            turn = replace(one.turn, time=time, comment=transaction.comment, causes=causes)
            turns = [*turns, turn] if before.turn.text else [turn]
    lasting = turns[0].works
    for number, (turn, following) in enumerate(pairwise(turns)):
        if turn.works is not lasting is following.works and 0 <= following.time - turn.time < MERGE_SECONDS:
            turns[number] = replace(turn, brief=max(following.time - turn.time, TICK))
        else:
            lasting = turn.works
    return ConnectionHistory(turns[::-1], south)


def _causes(
    cluster: Cluster, recent: History, time: float, hints: frozenset[str], ends: set[str]
) -> Sequence[ObjectChange]:
    """Return the northbound change behind a southbound one: the nearest of both ends, or of what the flows are of."""
    known = find_changes(recent, services(cluster), everything=True, together=0.0).listed
    states = (recent.begin, recent.at())
    rows = NbRows(lambda table: [row for state in states for row in state.table(table).rows()])
    things = ends | {
        describe_object(one.owner or one) for hint in hints if (one := find_owner(hint, rows)) is not None
    }
    related = [each for each in known if each.rows & hints or describe_object(each.object) in things]
    return sorted(related, key=lambda each: abs(time - each.time))[:1]


class _Traced(Struct):
    """A trace on one state, with what it met: the visits to tables, and the names of ports and addresses."""

    turn: StateChange
    names: frozenset[bytes]
    passed: Passed = field(default_factory=dict)
    datapaths: frozenset[bytes] = frozenset()
    hit: Mapping[str, Flow] = field(default_factory=dict)  # by UUID

    @property
    def hints(self) -> frozenset[str]:
        """Return the first digits of the northbound rows behind the flows that were hit."""
        return frozenset(
            flow.external_ids.get("stage-hint", "")[:HINT_LENGTH] for flow in self.hit.values()
        ) - {""}

    def may_change(self, simulator: Simulator, database: Database, transaction: Transaction) -> bool:
        """Return whether a transaction may change the trace; False only where it cannot."""
        for table, uuid, written in transaction.rows():
            row = bytes(written)
            if table == "Logical_Flow":
                if uuid in self.hit:
                    return True
                if row != b"null" and simulator.index.may_hit(self.passed, row):
                    return True
            elif table in _OF_DATAPATHS:
                if uuid.encode() in self.datapaths or any(each in row for each in self.datapaths):
                    return True
            elif table in READ or table == "Chassis":
                # A difference to a port's row does not name it; what has a network may concern any address.
                old = database.table(table).raw(uuid) if row == b"null" or table == "Port_Binding" else b""
                if any(name in row or name in old for name in self.names) or (
                    table == "Address_Set" and b"/" in row
                ):
                    return True
        return False


def _traced(
    cluster: Cluster, plan: TracePlan, simulator: Simulator, database: Database, north: Database
) -> _Traced:
    """Trace a packet, and its reply, on one state of the databases."""
    session = cluster_with_databases(cluster, {"sb": database, "nb": north})
    use_simulator(session, simulator, database)
    names = {text for end in (plan.source, plan.destination) for text in (end.lsp, end.mac, *end.ips)}
    try:
        result = session.trace(session.plan(plan.request))
        back = session.return_path(result) if result.explained.arrives else None
        made = [*result.parts, *([back.result] if back else ())]
        for endpoint in result.explained.endpoints:  # each decides on the verdict
            other = simulate_verdict(session, session.plan(replace(plan.request, backend=endpoint)))
            reply = trace_return_path(session, other, run=simulate_verdict)
            made += [other, reply.result] if reply else [other]
    except KoError as error:
        works = (
            False if error.reason else None
        )  # a reason is a diagnosis, such as a port that did not exist yet
        return _Traced(StateChange(0.0, works, error.what, None), _encoded(names))
    finally:
        session.close()
    runs = [run for each in made for run in each.steps]
    steps = [step for run in runs for step in run]
    hit = {step.flow.uuid: step.flow for step in steps if step.flow is not None}
    names |= {found.strip('"') for flow in hit.values() for found in _NAMES.findall(flow.actions_text)}
    return _Traced(
        StateChange(
            0.0, replace(result, return_path=back).works, (back and back.why) or result.whole.headline, result
        ),
        _encoded(names),
        tables_passed(runs),
        _encoded({step.datapath.uuid for step in steps}),
        hit,
    )


def _encoded(names: set[str]) -> frozenset[bytes]:
    return frozenset(name.encode() for name in names if len(name) > 3)
