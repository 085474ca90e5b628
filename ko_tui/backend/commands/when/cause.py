"""Find the change of a Kubernetes object that owns the row which made a connection work or fail.

The evidence is the southbound transaction after which the trace differs: of the flows that only one of the two traces
hits, it has written some, or changed the sets that they name. Time only chooses among the changes that own such a row.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from collections.abc import Set as AbstractSet

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.commands.when.replay import PastTrace
from ko_tui.backend.model.database_log.past_state import CLOCK_TOLERANCE, TICK
from ko_tui.ovn.explain.changes.deltas import MERGE_SECONDS, UNFINISHED_SECONDS
from ko_tui.ovn.explain.changes.northbound import ObjectChange, PossibleCause
from ko_tui.ovn.explain.northbound import HINT_LENGTH
from ko_tui.ovn.explain.objects import describe_object
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.history import Transaction
from ko_tui.ovn.row_names import match_name
from ko_tui.ovn.simulate.flow_index import CompiledFlow
from ko_tui.util.regex import regex

TERMINATION_SECONDS = 40.0
"""How long a deleted pod keeps its port after it left its Services: the default grace period of 30 s, and a margin."""
_NAME_COLUMNS = {"Address_Set": "name", "Port_Group": "name", "Port_Binding": "logical_port"}
_SET_NAME = regex(r"[@$]([\w.]+)")
_PORT_OR_ADDRESS = regex(r'(?<=")[\w.-]+(?=")|(?<![\da-f])[\da-f]*[.:][\da-f.:]+')
# ovn-northd copies a port group for each switch, with the switch's key in front, and makes two address sets of it.
_DERIVED_PART = regex(r"^\d+_|_ip[46]$")


class _Written(Struct, frozen=True):
    """What a southbound transaction wrote."""

    flows: AbstractSet[str]  # UUIDs
    sets: AbstractSet[str]  # the northbound names of port groups and address sets
    ports: AbstractSet[str]
    moves_flows: bool  # it changed which datapaths share flows


class FlowUpdate(Struct, frozen=True):
    """A southbound transaction, with the database and the trace before and after it."""

    transaction: Transaction
    south: tuple[Database, Database]
    before: PastTrace
    after: PastTrace
    previous_run: float  # when ovn-northd had last written


def find_cause(changes: Sequence[PossibleCause], update: FlowUpdate) -> PossibleCause | None:
    """Return the change that led to an update after which a trace differs; None if none fits.

    ``changes`` are newest first. Those that ovn-northd has probably handled before are tried last.
    """
    time = update.transaction.time
    deciding = list(
        _deciding_rows(_read_written(update.transaction, update.south), update.before, update.after)
    )
    earlier = [change for change in changes if change.started <= time + TICK]
    recent = [change for change in earlier if change.time >= min(update.previous_run, time - MERGE_SECONDS)]
    by_other_clock = [change for change in changes if change.started <= time + CLOCK_TOLERANCE]
    for candidates in (recent, by_other_clock):
        owners = (change.object for rows in deciding for change in candidates if change.rows & rows)
        if owner := next(map(describe_object, owners), ""):
            # A flow keeps the hint of an ACL that was rewritten since, so that may belong to an older change.
            return next(change for change in candidates if describe_object(change.object) == owner)
    return None


def with_pods_first(cause: PossibleCause, changes: Sequence[PossibleCause]) -> list[ObjectChange]:
    """Return what to name for a cause: the pod that a policy or group gained or lost; a Service's deleted pods."""
    if annotated := _annotated_pod(cause, changes):
        return [replace(annotated, time=min(annotated.time, cause.time))]
    if cause.selection:
        return [replace(cause, object=cause.selection.pod, parts=cause.selection.parts)]
    deletions = [
        change
        for change in changes
        if change.existence < 0
        and change.object.kind == "Pod"
        and change.object.path in cause.removed_backends
        and abs(change.time - cause.time) <= TERMINATION_SECONDS
    ]
    return [*deletions, cause]


def _annotated_pod(cause: PossibleCause, changes: Sequence[PossibleCause]) -> PossibleCause | None:
    """Return the change of the pod that made a SecurityGroup gain or lose it. A group does not select its pods."""
    if cause.object.kind != "SecurityGroup" or cause.commands:
        return None
    pods = (
        change
        for change in changes
        if change.object.path in cause.members
        and match_name(cause.object.name) in map(match_name, change.security_groups)
        and abs(change.time - cause.time) <= UNFINISHED_SECONDS
    )
    return min(pods, key=lambda change: abs(change.time - cause.time), default=None)


def _read_written(transaction: Transaction, south: tuple[Database, Database]) -> _Written:
    uuids: dict[str, set[str]] = {}
    for table, uuid, _ in transaction.rows():
        uuids.setdefault(table, set()).add(uuid)

    def names(table: str) -> set[str]:
        rows = (database.table(table).get(uuid) for database in south for uuid in uuids.get(table, ()))
        return {str(row[_NAME_COLUMNS[table]]) for row in rows if row}

    sets = {_DERIVED_PART.sub("", name) for name in names("Address_Set") | names("Port_Group")}
    return _Written(
        uuids.get("Logical_Flow", set()), sets, names("Port_Binding"), "Logical_DP_Group" in uuids
    )


def _deciding_rows(written: _Written, before: PastTrace, after: PastTrace) -> Iterator[AbstractSet[str]]:
    """Yield the hints and names of the northbound rows that may have decided, the most likely first."""
    ports = written.ports & {name.decode() for name in before.footprint.names | after.footprint.names}
    if before.result is None or after.result is None:  # an end had no port
        yield ports
    flows = _differing_flows(*((after, before) if after.works else (before, after)))
    for flow in flows:
        sets = {_DERIVED_PART.sub("", name) for name in _SET_NAME.findall(flow.match)}
        if flow.uuid not in written.flows:
            yield sets & written.sets
        elif hint := _hint(flow):
            yield {hint}
            yield sets or set(_PORT_OR_ADDRESS.findall(flow.match))
    yield ports
    # An option of a switch or router, or a load balancer that it got or lost.
    yield from (
        {flow.stage.datapath.name} for flow in flows if flow.uuid in written.flows or written.moves_flows
    )


def _differing_flows(working: PastTrace, broken: PastTrace) -> list[CompiledFlow]:
    """Return the flows that only one of two traces hits: those of the deciding table first, then in their order.

    The deciding table has the last such flow of the broken trace that comes from a northbound row. In it the flow with
    the highest priority came or went: a policy's drop, or the rule that allowed the packet despite that drop.
    """
    only_broken = _only_in(broken, working)
    flows = [*only_broken, *_only_in(working, broken)]
    last = next((flow for flow in reversed(only_broken) if _hint(flow)), None)
    deciding = [flow for flow in flows if last and _table(flow) == _table(last)]
    return [*sorted(deciding, key=lambda flow: -flow.priority), *flows]


def _only_in(trace: PastTrace, other: PastTrace) -> list[CompiledFlow]:
    return [flow for uuid, flow in trace.footprint.flows.items() if uuid not in other.footprint.flows]


def _table(flow: CompiledFlow) -> tuple[str, str, int]:
    return flow.stage.datapath.uuid, flow.stage.pipeline, flow.stage.table


def _hint(flow: CompiledFlow) -> str:
    return flow.external_ids.get("stage-hint", "")[:HINT_LENGTH]
