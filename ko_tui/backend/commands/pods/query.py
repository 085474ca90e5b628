"""``ko-tui pods``: pods, VMs, NICs and nodes with the state of their networks."""

from collections.abc import Iterator, Sequence
from typing import Annotated, ClassVar, Literal

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.cluster.label_selectors import parse_label_selector
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.pod_states.cells import PORT_UP, PodCells
from ko_tui.backend.commands.pod_states.pod_survey import PodSurvey
from ko_tui.backend.commands.pod_states.row_state import RowState, row_state
from ko_tui.backend.commands.pods.groups import GROUP_FIELDS, count_pods, group_key
from ko_tui.backend.commands.query import Frontend, Query, Result, all_ok, argument, option
from ko_tui.backend.commands.status.followed import MAX_PODS
from ko_tui.backend.model.crashes import (
    Crash,
    without_repeated_crashes,
)
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import omitted_finding
from ko_tui.backend.model.names.lookup import inventory_in
from ko_tui.backend.model.names.selection import (
    EmptySelectionError,
    check_filter,
    empty_namespace,
    pod_filter,
)
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.model.severity import PASSED, RANK, Severity
from ko_tui.backend.model.vms.endpoints import with_guests
from ko_tui.errors import UsageError
from ko_tui.texts.i18n import N_, english, join, tr
from ko_tui.util.arguments import OUTPUT

# The states that a cancelled read causes.
_UNREAD = (RowState.UNREAD, RowState.INSIDE_UNREAD, RowState.NODE_UNREAD)

_FILTERS = N_("other filters")


class NetworkRow(Struct, frozen=True, kw_only=True):
    """A row with the state of a pod's network. JSON has the three properties in place of ``state``."""

    state: Finding

    not_in_json: ClassVar[tuple[str, ...]] = ("state",)
    also_in_json: ClassVar[tuple[str, ...]] = ("network", "check", "reason")

    @property
    def network(self) -> Severity:
        """The health of the network, as the severity of its state."""
        return self.state.severity

    @property
    def check(self) -> str:
        """The stable key of the finding that decided the state."""
        return self.state.key  # type: ignore[for-output]

    @property
    def reason(self) -> str:
        """The state in one line."""
        return self.state.title


class EndpointRow(NetworkRow, frozen=True):
    """``key`` is the name that other commands take."""

    namespace: str
    name: str
    ip: str
    node: str
    ips: Sequence[str]
    mac: str
    subnet: str
    vpc: str
    key: str
    cells: PodCells

    not_in_json: ClassVar = ("state", "cells")
    also_in_json: ClassVar = (*NetworkRow.also_in_json, "outcomes")

    @property
    def outcomes(self) -> dict[str, Outcome | Literal["up"] | None]:
        """Those of its port, gateway, dns, api and policy. None does not apply."""
        return {name: "up" if cell == PORT_UP else cell.outcome for name, cell in self.cells.cells.items()}


class PodGroupRow(NetworkRow, frozen=True):
    """A group with its worst state. Only the names by which it was grouped are set."""

    pods: int
    problems: int
    namespace: str = ""
    workload: str = ""
    node: str = ""
    vpc: str = ""
    subnet: str = ""


class PodsResult(Result, frozen=True):
    """The rows, problems first: ``pods``, or ``groups`` with ``--by``. ``findings`` has the endpoints' problems."""

    pods: Sequence[EndpointRow] = ()
    groups: Sequence[PodGroupRow] = ()


class Pods(Query[PodsResult], frozen=True):
    """List pods, VMs, attachment NICs and nodes with the state of their network and the reason, problems first.
    Exit status 0: no problem; 1: some have a problem; 3: some were not checked."""

    pods: Annotated[
        str,
        argument("a part of the name, ~regex, !text, or a workload such as sts/web", metavar="POD"),
    ] = ""
    by: Annotated[
        Literal["pod", "workload", "namespace", "node", "subnet"],
        option("print one line for each pod, workload, namespace, node or subnet", group=OUTPUT),
    ] = "pod"
    problems: Annotated[bool, option("list only pods with a problem")] = False
    selector: Annotated[str, option("label selector, such as app=web", "-l")] = ""
    field_selector: Annotated[
        str, option("field selector, such as spec.nodeName=worker", metavar="SELECTOR", group=_FILTERS)
    ] = ""
    subnet: Annotated[str, option("list only the pods of a subnet", metavar="NAME", group=_FILTERS)] = ""
    no_headers: Annotated[bool, option("omit the column headings", group=OUTPUT)] = False

    cluster_options: ClassVar = ("--namespace",)
    output_formats: ClassVar = (*Query.output_formats, "name")
    conflicts: ClassVar = {"-o name": ("--by",)}

    def validate(self, options: SessionOptions) -> None:
        check_filter("pods", self.pods)
        parse_label_selector(self.selector)

    def execute(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> PodsResult:
        try:
            with frontend.interruptible(tr("stopping; results so far:")):
                rows = self._selected_states(cluster, cancel, frontend)
        except EmptySelectionError as error:  # as in kubectl, this is not a failure
            frontend.note(error.what)
            return PodsResult(ok=True)
        states = [(endpoint, row.state) for endpoint, row in rows]
        ok = all_ok([*(_is_ok(state) for _, state in states), None if cancel.cancelled else True])
        findings = [
            state if isinstance(state, Crash) else replace(state, object=endpoint.key)
            for endpoint, state in states
            if state.severity not in PASSED
        ]
        findings = without_repeated_crashes(findings)
        if self.by == "pod":
            return PodsResult(pods=[_endpoint_row(*pair) for pair in rows], ok=ok, findings=findings)
        return PodsResult(groups=_group_rows(states, self.by), ok=ok, findings=findings)

    def _in_subnet(self, endpoints: list[Endpoint]) -> list[Endpoint]:
        if not self.subnet:
            return endpoints
        if members := [end for end in endpoints if group_key(end, "subnet")[-1] == self.subnet]:
            return members
        raise EmptySelectionError(tr("No pods found in subnet {name}.", name=self.subnet))

    def _selected_states(
        self, cluster: Cluster, cancel: Cancel, frontend: Frontend
    ) -> list[tuple[Endpoint, PodCells]]:
        """Return the selected endpoints with their states, the worst first."""
        namespace = cluster.options.namespace
        inventory = inventory_in(cluster, namespace, cancel)
        endpoints = inventory.endpoints
        if namespace and all(endpoint.namespace != namespace for endpoint in endpoints):
            raise empty_namespace(cluster, namespace)
        is_selected = pod_filter(cluster, self.pods, namespace, self.selector, self.field_selector)
        selected = self._in_subnet(list(filter(is_selected, endpoints)))
        selected = with_guests(cluster, selected)
        if self.pods and not selected:
            raise UsageError(
                tr("No pods match {name!r}.", name=self.pods), tr("To list all pods: ko-tui pods")
            )
        survey = PodSurvey({endpoint.key for endpoint in selected})
        survey.read_all(cluster, cancel, inventory if namespace or len(selected) < len(endpoints) else None)
        states = survey.cells()
        if cancel.cancelled:
            states |= {
                key: replace(row, state=RowState.CANCELLED.finding())
                for key, row in states.items()
                if row_state(row.state) in _UNREAD
            }
        for note in _coverage_notes(survey, len(selected)):
            frontend.note(note)
        pairs = [(endpoint, states[endpoint.key]) for endpoint in selected if endpoint.key in states]
        if self.problems:
            pairs = [(endpoint, row) for endpoint, row in pairs if not _is_ok(row.state)]
        return sorted(pairs, key=lambda pair: (RANK[pair[1].state.severity], english(pair[1].state.title)))


def _coverage_notes(survey: PodSurvey, count: int) -> Iterator[str]:
    """Yield what was not checked for ``count`` endpoints."""
    if (connections := survey.traces.connections) and connections.checks and count > MAX_PODS:
        yield tr("{coverage}. To check inside a pod: ko-tui why POD", coverage=connections.coverage)
    if omitted := omitted_finding(survey.checks.result.left_out):
        yield join(". ", (tr("Not checked: {names}", names=omitted.title), omitted.evidence))


def _is_ok(state: Finding) -> bool | None:
    if state.severity is Severity.UNKNOWN:
        return None
    return state.severity not in (Severity.CRITICAL, Severity.WARNING)


def _endpoint_row(endpoint: Endpoint, cells: PodCells) -> EndpointRow:
    return EndpointRow(
        endpoint.namespace,
        f"svc/{endpoint.name}" if endpoint.kind == "service" else endpoint.short_name,
        next(iter(endpoint.ips), ""),
        endpoint.node,
        endpoint.ips,
        endpoint.mac,
        endpoint.switch,
        endpoint.vpc,
        endpoint.key,
        cells,
        state=cells.state,
    )


def _group_rows(states: Sequence[tuple[Endpoint, Finding]], by: str) -> list[PodGroupRow]:
    """Return the groups of endpoints that are sorted by their states, the worst first."""
    groups: dict[tuple[str, ...], list[tuple[Endpoint, Finding]]] = {}
    for endpoint, state in states:
        groups.setdefault(group_key(endpoint, by), []).append((endpoint, state))
    rows = [
        PodGroupRow(
            count_pods(endpoint for endpoint, _ in members),
            len({endpoint.pod_key for endpoint, state in members if _is_ok(state) is False}),
            **dict(zip(GROUP_FIELDS[by], key, strict=False)),
            state=members[0][1],
        )
        for key, members in sorted(groups.items())
        if key[-1] or not _is_ok(members[0][1])
    ]
    return sorted(rows, key=lambda row: RANK[row.network])
