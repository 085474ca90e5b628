"""The results of each endpoint for its port, its gateway, DNS, the API server and its policies."""

from collections.abc import Hashable, Iterable, Mapping

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import Endpoint, has_own_port
from ko_tui.backend.commands.pod_states.cell_titles import CELL_TITLES
from ko_tui.backend.commands.pod_states.port_states import (
    EndpointChecks,
    EndpointTraces,
    NetworkStates,
    endpoint_state,
    port_coverage,
    with_reports,
)
from ko_tui.backend.commands.pod_states.row_state import RowState, StateOld, row_state
from ko_tui.backend.commands.status.connections import (
    TARGET_NAMES,
    PodConnections,
    Target,
)
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import in_brief, pod_finding
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.difference import Difference
from ko_tui.backend.network.nodes.subject import NodeSubject
from ko_tui.backend.network.policies.written_rows.differences import PolicyDifference
from ko_tui.backend.network.ports.subject import Nic
from ko_tui.backend.paths.connection.summary import ConnectionSummary
from ko_tui.backend.paths.trace.request import EVERY_SOURCE, TraceRequest
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.texts.i18n import N_, join, tr

_SERIOUS = (Severity.CRITICAL, Severity.WARNING)
_WITHOUT_PORT = (RowState.STARTING, RowState.OTHER_CNI)
_NODE_NOT_READ = (RowState.NODE_UNQUERIED, RowState.UNRECORDED)
_NO_TARGET = {
    "gateway": N_("It has no gateway."),
    "dns": N_("It uses no DNS Service in its VPC."),
    "api": N_("Only a pod's first NIC in the default VPC is traced to the API server."),
}


class Cell(Struct, frozen=True):
    """One result with its sentence. Without an ``outcome``, it does not apply.

    ``packet`` repeats its trace. ``policies`` are those that it is about, the deciding one first.
    """

    outcome: Outcome | None = None
    text: str = ""
    packet: TraceRequest | None = None
    policies: tuple[ObjectRef, ...] = ()
    is_pending: bool = False

    def request(self, source: Endpoint) -> TraceRequest | None:
        """Return the trace behind it, if there is one."""
        return replace(self.packet, source=source.key, backend="") if self.packet else None


PENDING = Cell(Outcome.NOT_CHECKED, is_pending=True)
PORT_UP = Cell(Outcome.DELIVERED)  # for its sign and its rank; its word is "up"


class PodCells(Struct, frozen=True):
    """The ``state`` of an endpoint, and its ``cells`` by the keys of CELL_TITLES. Without a port, it has no cells."""

    state: Finding
    cells: Mapping[str, Cell] = {}

    @property
    def has_problem(self) -> bool:
        return self.state.severity in _SERIOUS

    @property
    def is_marked(self) -> bool:
        """Whether its row has a sign, and is listed first."""
        return self.has_problem or row_state(self.state) is RowState.NOT_READY


def pod_cells(
    endpoints: Iterable[Endpoint], checks: EndpointChecks, traces: EndpointTraces, steps: NetworkStates
) -> dict[str, PodCells]:
    """Return the state and the cells of each endpoint whose state is known. Those that are alike share one object.

    ``steps`` has what those without a network wait for.
    """
    maker = _CellMaker(checks, traces)
    marked = checks.problems.names | traces.names
    return {
        end.key: maker.shared(end, end.key, with_reports(end, state, checks))
        for end in endpoints
        if (state := steps.get(end.key) or endpoint_state(end, checks, traces, marked))
    }


def with_age(rows: Mapping[str, PodCells], age: str) -> dict[str, PodCells]:
    """Return the rows with their ``age`` in place of each result that was OK, which may no longer be true."""
    old = Finding.of(StateOld(RowState.OLD, age=age))

    def aged(row: PodCells) -> PodCells:
        cells = {
            name: replace(cell, outcome=Outcome.NOT_CHECKED, text=old.title)
            for name, cell in row.cells.items()
            if cell.outcome and cell.outcome.works
        }
        return PodCells(old if row_state(row.state) is RowState.WELL else row.state, {**row.cells, **cells})

    distinct = {id(row): row for row in rows.values()}
    by_id = {number: aged(row) for number, row in distinct.items()}
    return {key: by_id[id(row)] for key, row in rows.items()}


class _CellMaker:
    def __init__(self, checks: EndpointChecks, traces: EndpointTraces) -> None:
        self._checks = checks
        self._traces = traces
        connections = traces.connections or PodConnections()
        self._traced = {target: connections.check(target).results for target in TARGET_NAMES}
        self._marked = checks.problems.names
        self._special_nodes = {*self._marked, *checks.unread_nodes}
        self._shared: dict[Hashable, PodCells] = {}

    def shared(self, end: Endpoint, key: str, state: Finding) -> PodCells:
        if key in self._marked or end.lsp in self._marked or not has_own_port(end):
            return PodCells(state, self._cells(end, state))
        own = self._traces.policies_of(end)
        likeness = (
            (
                row_state(state) or type(state.fault),
                end.kind,
                end.phase,
                bool(end.vm),
                end.switch,
                end.gateway,
                own.note and own.note.title,
            ),
            end.node in self._checks.unqueried_nodes,
            end.node in self._special_nodes and end.node,
            (end.pod_key in self._checks.entered_pods, self._traces.is_done(end)),
            *[(policy.kind, policy.path) for policy in own.policies],
            *[id(results.get(key)) for results in self._traced.values()],
        )
        row = self._shared.get(likeness)
        if row is None:
            row = self._shared[likeness] = PodCells(state, self._cells(end, state))
        return row if row.state is state else PodCells(state, row.cells)

    def _cells(self, end: Endpoint, state: Finding) -> dict[str, Cell]:
        if end.phase == "Pending" or row_state(state) in _WITHOUT_PORT or not has_own_port(end):
            return {}
        paths = [self._path(end, target) for target in TARGET_NAMES]
        port = self._port(end, paths[0])
        return dict(zip(CELL_TITLES, (port, *paths, self._policy(end, paths)), strict=True))

    def _port(self, end: Endpoint, gateway: Cell) -> Cell:
        """Return the cell of a port. On a faulty node its rows may be stale, unless it reaches its gateway."""
        checks = self._checks
        if problem := next(filter(_is_of_port, checks.problems.own(end)), None):
            return self._failed(problem)
        if checks.is_preliminary:
            return PENDING
        of_node = next(filter(_is_of_node, checks.problems.inherited(end)), None)
        if of_node and (end.vlan or not (gateway.outcome and gateway.outcome.works)):
            return replace(self._failed(of_node), outcome=Outcome.NOT_CHECKED)
        coverage = checks.failure or checks.unread_nodes.get(end.node) or port_coverage(end, checks)
        if coverage.severity is Severity.UNKNOWN:
            return _not_checked(coverage)
        if row_state(coverage) in _NODE_NOT_READ and not self._was_followed(end):
            return _not_checked(coverage)
        return PORT_UP

    def _was_followed(self, end: Endpoint) -> bool:
        summary = self._traced["gateway"].get(end.key)
        return summary is not None and summary.is_whole

    def _failed(self, problem: Problem) -> Cell:
        return Cell(Outcome.FAILS, in_brief(pod_finding(problem, self._checks.namespace)).title)

    def _undecided(self, end: Endpoint) -> Cell | None:
        """Return the cell that replaces a good result of the traces, if they are incomplete or in doubt."""
        if failure := self._checks.failure or self._traces.failure:
            return _not_checked(failure)
        if self._traces.is_done(end) and not self._checks.is_preliminary:
            return None
        return _not_checked(RowState.CANCELLED.finding()) if self._traces.is_stopped else PENDING

    def _path(self, end: Endpoint, target: Target) -> Cell:
        if end.kind == "node":
            return Cell(text=tr("Only pods are traced."))
        summary = self._traced[target].get(end.key)
        cell = _traced_cell(summary) if summary else _untraced(end, target)
        if cell.outcome and cell.outcome.works is False:
            return cell
        return replace(self._undecided(end) or cell, packet=cell.packet)

    def _policy(self, end: Endpoint, paths: Iterable[Cell]) -> Cell:
        cell = self._policy_result(end, paths)
        selecting = self._traces.policies_of(end).policies
        policies = {(item.kind, item.path): item for item in (*cell.policies, *selecting)}
        return replace(cell, policies=tuple(policies.values()))

    def _policy_result(self, end: Endpoint, paths: Iterable[Cell]) -> Cell:
        for problem in self._checks.problems.own(end):
            if isinstance(problem, PolicyDifference):
                return replace(self._failed(problem), policies=(problem.owner,))
        if note := self._traces.policies_of(end).note:
            outcome = Outcome.NOT_CHECKED if note.severity is Severity.UNKNOWN else None
            return Cell(outcome, note.title, policies=(note.cause,) if note.cause else ())
        blocked = next((cell for cell in paths if cell.policies), None)
        return blocked or self._undecided(end) or self._selected(end)

    def _selected(self, end: Endpoint) -> Cell:
        if policies := self._traces.policies_of(end).policies:
            return Cell(text=tr("Selected by {names}.", names=", ".join(item.path for item in policies)))
        return Cell(text=tr("No policy selects it."))


def _is_of_node(problem: Problem) -> bool:
    return isinstance(problem.subject, NodeSubject) and bool(problem.brief)


def _is_of_port(problem: Problem) -> bool:
    if isinstance(problem, Difference):
        return problem.table == "Logical_Switch_Port" and not isinstance(problem, PolicyDifference)
    return isinstance(problem.subject, Nic) and bool(problem.brief) and problem.severity in _SERIOUS


def _not_checked(reason: Finding) -> Cell:
    return Cell(Outcome.NOT_CHECKED, join(": ", filter(None, (reason.title, reason.evidence))))


def _untraced(end: Endpoint, target: Target) -> Cell:
    if target != "gateway" or not end.first_gateway:
        return Cell(text=tr(_NO_TARGET[target]))
    packet = TraceRequest(EVERY_SOURCE, end.first_gateway, engine="local")
    if end.vlan:
        return Cell(Outcome.NOT_CHECKED, tr("The gateway is on the physical network."), packet)
    return Cell(
        Outcome.NOT_CHECKED, tr("Only the NICs that the guest has are traced.") if end.vm else "", packet
    )


def _traced_cell(summary: ConnectionSummary) -> Cell:
    if summary.is_separate:
        return Cell(text=summary.why)
    usual = tr("by the logical flows. A trace also checks the nodes.") if summary.works else ""
    return Cell(
        summary.outcome,
        summary.why or usual,
        summary.request if summary.request.destination else None,
        (summary.cause,) if summary.cause and summary.is_intended else (),
    )
