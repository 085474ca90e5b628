"""Trace a connection on a past state of the databases, and decide which transactions can change that trace."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.model.database_log.past_state import cluster_with_databases
from ko_tui.backend.model.facts.port_bindings import PortBinding
from ko_tui.backend.model.facts.ports import known_bindings
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.simulator import use_simulator
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.connection.tracing import trace_reply, trace_whole_path
from ko_tui.backend.paths.trace.model import Leg, TracePlan
from ko_tui.backend.paths.trace.next_hop import PhysicalMacError
from ko_tui.backend.paths.trace.plan import UNKNOWN_MAC, make_plan
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.errors import KoError
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.history import Transaction
from ko_tui.ovn.simulate.flow_index import CompiledFlow
from ko_tui.ovn.simulate.simulator import Simulator
from ko_tui.ovn.simulate.southbound import TRACED_TABLES
from ko_tui.ovn.simulate.visited_tables import StepsByTable, may_hit, steps_by_table
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex

MATCH_TABLES = frozenset({"Logical_Flow", "Logical_DP_Group", "Address_Set", "Port_Group"})
"""The tables that only decide which flow a packet hits."""
_DELETED = b"null"  # a row in a transaction
_PORT_OR_ADDRESS = regex(r'"[\w.-]+"|(?<![\da-f])[\da-f]*[.:][\da-f.:]+')  # in the actions of a flow
_MIN_NAME_LENGTH = 4  # a shorter one would be found in almost any row


class Footprint(Struct, frozen=True):
    """The parts of the southbound database that a trace depends on."""

    names: frozenset[bytes]  # ports and addresses
    tables: StepsByTable = field(default_factory=dict)  # the logical tables that it visited
    datapaths: frozenset[bytes] = frozenset()  # their UUIDs
    flows: Mapping[str, CompiledFlow] = field(
        default_factory=dict
    )  # those that matched, in that order, by UUID

    def touched_tables(self, transaction: Transaction, simulator: Simulator, database: Database) -> set[str]:
        """Return the tables in which a transaction may change the trace. The others are the state before it."""
        touched = set()
        for table, uuid, written in transaction.rows():
            if table not in touched and self._is_touched_by(table, uuid, bytes(written), simulator, database):
                touched.add(table)
        return touched

    def hits(self, simulator: Simulator) -> list[list[tuple[str, str]]]:
        """Return the UUIDs and actions of the flows that each packet of the trace hits in each of its tables.

        The trace is the same in two states that have the same hits, and differ only in MATCH_TABLES.
        """
        datapaths = simulator.southbound.datapaths
        stages = (
            (simulator.index.stage(datapaths[step.datapath.uuid], step.pipeline, table), step.state)
            for (_, table), steps in self.tables.items()
            for step in steps
        )
        return [[(flow.uuid, flow.actions_text) for flow in stage.matching(state)] for stage, state in stages]

    def _is_touched_by(
        self, table: str, uuid: str, row: bytes, simulator: Simulator, database: Database
    ) -> bool:
        if table == "Logical_Flow":
            return uuid in self.flows or (row != _DELETED and may_hit(simulator.index, self.tables, row))
        if table in ("Logical_DP_Group", "Datapath_Binding"):
            return uuid.encode() in self.datapaths or _contains_any(row, self.datapaths)
        return self._is_named_in(table, uuid, row, database)

    def _is_named_in(self, table: str, uuid: str, row: bytes, database: Database) -> bool:
        if table not in TRACED_TABLES and table != "Chassis":
            return False
        if _contains_any(row, self.names) or (
            table == "Address_Set" and b"/" in row
        ):  # a CIDR may hold any address
            return True
        # A deletion does not repeat the row, and an update of a port does not repeat its name.
        needs_old_row = row == _DELETED or table == "Port_Binding"
        return needs_old_row and _contains_any(database.table(table).raw(uuid), self.names)


class PastTrace(Struct, frozen=True):
    """The outcome of a connection on one state of the databases. ``result`` is None if it could not be traced."""

    works: bool | None
    text: str
    result: Connection | None
    footprint: Footprint


def trace_on_state(
    cluster: Cluster,
    plan: TracePlan,
    simulator: Simulator,
    south: Database,
    north: Database,
    time: float | None,
) -> PastTrace:
    """Trace a packet and its reply on these databases. ``simulator`` must hold ``south``.

    ``time`` is that of the databases, or None for the present. Only then are the backends of a load balancer
    compared with the endpoints of its Service.
    """
    names = _names_of_ends(plan)
    with cluster_with_databases(cluster, {"sb": south, "nb": north}).temporary() as past:
        past.past_time = time
        use_simulator(past, simulator, south)
        try:
            result = trace_reply(past, trace_whole_path(past, _past_plan(past, plan.request)))
            uplink = _uplink(result.leg)
        except KoError as error:
            # An error with a reason is a diagnosis, such as a port that did not exist yet.
            names.add(
                f"{plan.source.vpc}-{plan.source.switch}"
            )  # the router port, which may be what is wrong
            is_lost = error.reason and not error.may_arrive
            return PastTrace(False if is_lost else None, error.what, None, Footprint(_encoded(names)))
    text = result.diagnosis.headline
    works = result.works
    if works and result.diagnosis.find({"not_balanced"}):
        works = None  # it depends on whether the Service had endpoints then
    if uplink is not None:
        names.add(uplink.name)
        if works is not False and plan.source.vlan != str(uplink.tag):
            works = None
            text = tr(
                "Leaves in VLAN {new}, but {pod} started in VLAN {old}. Check the physical switch.",
                new=uplink.tag,
                pod=plan.source.key,
                old=plan.source.vlan,
            )
    return PastTrace(works, text, _detached(result), _footprint(result, names | _names_of_ends(result.plan)))


def _past_plan(past: Cluster, request: TraceRequest) -> TracePlan:
    """Return the plan for a past state, in which no ARP request can find a host on the physical network."""
    try:
        return make_plan(past, request)
    except PhysicalMacError:
        return make_plan(past, replace(request, dst_mac=UNKNOWN_MAC))


def _uplink(result: Leg) -> PortBinding | None:
    """Return the localnet port of an underlay pod's subnet, if its packet leaves by that port."""
    source = result.plan.source
    if not source.vlan:
        return None
    bindings = known_bindings(result.model)
    name = bindings.localnet_of(source.lsp)
    return bindings.ports.get(name) if name in result.traced.outputs else None


def _names_of_ends(plan: TracePlan) -> set[str]:
    return {name for end in (plan.source, plan.destination) for name in (end.lsp, end.mac, *end.ips)}


def _detached(result: Connection) -> Connection:
    """Return a result that keeps neither its simulator nor its tables in memory. A history has many results."""
    model = Model(result.leg.model.cluster, is_narrow=True)
    legs = tuple(replace(leg, steps=(), model=model) for leg in result.path.legs)
    return replace(
        result, paths=tuple(replace(path, legs=legs, reply_leg=None, simulations=()) for path in result.paths)
    )


def _footprint(result: Connection, names_of_ends: set[str]) -> Footprint:
    simulations = [simulation for path in result.paths for simulation in path.simulations]
    steps = [step for simulation in simulations for step in simulation]
    flows = {step.flow.uuid: step.flow for step in steps if step.flow is not None}
    datapaths = _encoded(step.datapath.uuid for step in steps)
    return Footprint(
        _encoded(names_of_ends | _names_in_actions(flows.values())),
        steps_by_table(simulations),
        datapaths,
        flows,
    )


def _names_in_actions(flows: Iterable[CompiledFlow]) -> set[str]:
    return {name.strip('"') for flow in flows for name in _PORT_OR_ADDRESS.findall(flow.actions_text)}


def _encoded(names: Iterable[str]) -> frozenset[bytes]:
    return frozenset(name.encode() for name in names if len(name) >= _MIN_NAME_LENGTH)


def _contains_any(row: bytes, names: Iterable[bytes]) -> bool:
    """Return whether a row has one of the names, and not only as the start of a longer address or name."""
    return any(name in row and re.search(re.escape(name) + rb"(?![0-9a-z])", row) for name in names)
