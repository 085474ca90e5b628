"""``ko-tui pods``: pods, VMs, NICs and nodes with the state of their networks."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated, ClassVar, Literal

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.cluster.label_selectors import parse_label_selector
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.pod_states.pod_survey import PodSurvey
from ko_tui.backend.commands.pod_states.row_state import RowState
from ko_tui.backend.commands.pods.groups import PodGroup, group_pods
from ko_tui.backend.commands.query import Frontend, Query, Result, all_ok, argument, option
from ko_tui.backend.commands.status.connections import describe_unread_pods
from ko_tui.backend.model.crashes import (
    Crash,
    without_repeated_crashes,
)
from ko_tui.backend.model.finding import PASSED, RANK, Finding, Severity
from ko_tui.backend.model.names.selection import (
    EmptySelectionError,
    check_filter,
    empty_namespace,
    pod_filter,
)
from ko_tui.errors import UsageError
from ko_tui.i18n import N_, english, tr
from ko_tui.util.arguments import OUTPUT

# The states that a cancelled read causes.
_UNREAD = (RowState.UNREAD.key, RowState.INSIDE_UNREAD.key, RowState.NODE_UNREAD.key)

_FILTERS = N_("other filters")


class NetworkRow(Struct, frozen=True, kw_only=True):
    """A row with the state of a pod's network. JSON has the three properties in place of ``state``."""

    state: Finding

    not_in_json: ClassVar = ("state",)
    also_in_json: ClassVar = ("network", "check", "reason")

    @property
    def network(self) -> Severity:
        """The health of the network, as the severity of its state."""
        return self.state.severity

    @property
    def check(self) -> str:
        """The stable key of the finding that decided the state."""
        return self.state.key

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


class PodGroupRow(NetworkRow, frozen=True):
    """A :class:`PodGroup` with its worst state."""

    namespace: str
    workload: str
    pods: int
    problems: int


class PodsResult(Result, frozen=True):
    """The rows, problems first: ``pods``, or ``groups`` with ``--by``. ``findings`` has the endpoints' problems."""

    pods: Sequence[EndpointRow] = ()
    groups: Sequence[PodGroupRow] = ()


class Pods(Query[PodsResult], frozen=True):
    """List pods, VMs, attachment NICs and nodes with the state of their network and the reason, problems first.
    Exit status 0: no problem; 1: some have a problem; 3: the state of some is unknown."""

    pods: Annotated[
        str,
        argument("a part of the name, ~regex, !text, or a workload such as sts/web", metavar="POD"),
    ] = ""
    by: Annotated[
        Literal["pod", "workload", "namespace"],
        option("print one line for each pod, workload or namespace", group=OUTPUT),
    ] = "pod"
    problems: Annotated[bool, option("list only pods with a problem")] = False
    selector: Annotated[str, option("label selector, such as app=web", "-l")] = ""
    field_selector: Annotated[
        str, option("field selector, such as spec.nodeName=worker", metavar="SELECTOR", group=_FILTERS)
    ] = ""
    no_headers: Annotated[bool, option("omit the column headings", group=OUTPUT)] = False

    cluster_options: ClassVar = ("--namespace",)
    output_formats: ClassVar = (*Query.output_formats, "name")

    def validate(self, options: SessionOptions) -> None:
        check_filter("pods", self.pods)
        parse_label_selector(self.selector)
        if self.output_format == "name" and self.by != "pod":
            raise UsageError(tr("-o name lists single pods."), tr("Omit --by."))

    def execute(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> PodsResult:
        try:
            with frontend.interruptible(tr("stopping; results so far:")):
                states = self._selected_states(cluster, cancel, frontend)
        except EmptySelectionError as error:  # as in kubectl, this is not a failure
            frontend.note(error.what)
            return PodsResult(ok=True)
        ok = all_ok(_is_ok(state) for _, state in states)
        findings = [
            state if isinstance(state, Crash) else replace(state, object=endpoint.key)
            for endpoint, state in states
            if state.severity not in PASSED
        ]
        findings = without_repeated_crashes(findings)
        if self.by == "pod":
            result = PodsResult(pods=[_endpoint_row(*pair) for pair in states], ok=ok, findings=findings)
        else:
            groups = group_pods(states, by_workload=self.by == "workload")
            result = PodsResult(groups=[_group_row(group) for group in groups], ok=ok, findings=findings)
        return result

    def _selected_states(
        self, cluster: Cluster, cancel: Cancel, frontend: Frontend
    ) -> list[tuple[Endpoint, Finding]]:
        """Return the selected endpoints with their states, the worst first."""
        namespace = cluster.options.namespace
        endpoints = cluster.inventory(cancel=cancel).endpoints
        if namespace and all(endpoint.namespace != namespace for endpoint in endpoints):
            raise empty_namespace(cluster, namespace)
        is_selected = pod_filter(cluster, self.pods, namespace, self.selector, self.field_selector)
        selected = list(filter(is_selected, endpoints))
        if self.pods and not selected:
            raise UsageError(
                tr("No pods match {name!r}.", name=self.pods), tr("To list all pods: ko-tui pods")
            )
        survey = PodSurvey({endpoint.key for endpoint in selected})
        states = survey.read_all(cluster, cancel)
        if cancel.cancelled:
            unread = [key for key, state in states.items() if state.key in _UNREAD]
            states |= dict.fromkeys(unread, RowState.CANCELLED.finding())
        if survey.health and (skipped := survey.health.pods_not_read):
            frontend.note(describe_unread_pods(skipped))
        pairs = [(endpoint, states[endpoint.key]) for endpoint in selected if endpoint.key in states]
        if self.problems:
            pairs = [(endpoint, state) for endpoint, state in pairs if not _is_ok(state)]
        return sorted(pairs, key=lambda pair: (RANK[pair[1].severity], english(pair[1].title)))


def _is_ok(state: Finding) -> bool | None:
    if state.severity is Severity.UNKNOWN:
        return None
    return state.severity not in (Severity.CRITICAL, Severity.WARNING)


def _endpoint_row(endpoint: Endpoint, state: Finding) -> EndpointRow:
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
        state=state,
    )


def _group_row(group: PodGroup) -> PodGroupRow:
    return PodGroupRow(group.namespace, group.workload, group.pods, group.problems, state=group.worst)
