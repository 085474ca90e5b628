"""The state of each endpoint's network in a few words, from its checks and its traces. Nothing is read here."""

from collections.abc import Collection, Hashable, Mapping, Sequence
from functools import cached_property

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import ENDED_PHASES, Endpoint, has_own_port
from ko_tui.backend.access.cluster.pods import CENTRAL, DEFAULT_NAMESPACE
from ko_tui.backend.commands.pod_states.pod_network import with_effect
from ko_tui.backend.commands.pod_states.policy_check import (
    NO_POLICIES,
    PoliciesByPort,
    PortPolicies,
    Restricted,
)
from ko_tui.backend.commands.pod_states.row_state import InState, RowState, StateUnread
from ko_tui.backend.commands.status.connections import PodConnections
from ko_tui.backend.commands.status.consequences import unverified_states
from ko_tui.backend.commands.status.model import CONNECTIONS
from ko_tui.backend.commands.status.unreached import PodLoss, lost_target, pod_state
from ko_tui.backend.model.budget import has_own_netns
from ko_tui.backend.model.checks import CheckResult
from ko_tui.backend.model.doubts import StaleData
from ko_tui.backend.model.facts.nodes import OPEN_VSWITCH
from ko_tui.backend.model.facts.pods import INSIDE_PODS
from ko_tui.backend.model.fault import Category
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import cluster_findings, finding_of, in_brief, is_of_problem, pod_finding
from ko_tui.backend.model.problem import Cost, Problem, Subject
from ko_tui.backend.model.row_subjects import uncompared
from ko_tui.backend.model.severity import RANK, Severity
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.network.control_plane.startup import PodFails
from ko_tui.backend.network.control_plane.summary import PLANE_SOURCES
from ko_tui.backend.network.difference import differences_in
from ko_tui.backend.network.endpoint_problems import EndpointProblems
from ko_tui.backend.network.messages.errors import ObjectError
from ko_tui.backend.network.nodes.foreign_flows import ForeignDrop
from ko_tui.backend.network.nodes.subject import NodeSubject
from ko_tui.backend.network.ports.launchers import Launcher
from ko_tui.backend.network.ports.rows import Missing
from ko_tui.backend.network.ports.subject import Port
from ko_tui.ovn.effects import Effect
from ko_tui.texts.i18n import tr

NetworkStates = dict[str, Finding]
"""By the key of the endpoint."""
_OF_PLANE = (CENTRAL, *PLANE_SOURCES)  # reads on a node that do not concern its pods


class EndpointChecks(Struct, frozen=True, dict=True):
    """The ``result`` of the checks, and what they cover."""

    result: CheckResult
    namespace: str = DEFAULT_NAMESPACE  # of Kube-OVN
    unqueried_nodes: Collection[str] = ()
    entered_pods: Collection[str] = ()
    is_saved: bool = False
    is_preliminary: bool = False  # only the ports were checked so far

    @cached_property
    def problems(self) -> EndpointProblems:
        return EndpointProblems(self.result)

    def findings(self, endpoint: Endpoint) -> list[Finding]:
        """Return the problems of an endpoint and of what it depends on, causes first, and its rows that differ.

        A problem of its node that only may stop packets, and has caused no other, comes last.
        """
        own = self.problems.own(endpoint)
        shown = [problem for problem in (*own, *self.problems.inherited(endpoint)) if problem.brief]
        of_exits = [finding_of(problem, self.namespace) for problem in self.problems.of_exits(endpoint)]
        shown.sort(key=lambda problem: (problem in self.result.causes, RANK[problem.severity]))
        rows = dict.fromkeys(self._row_findings[item.group, item.label] for item in differences_in(own))
        doubts = [problem for problem in shown if problem not in own and self._is_only_a_doubt(problem)]
        first, last = (
            [pod_finding(problem, self.namespace) for problem in shown if (problem in doubts) is is_last]
            for is_last in (False, True)
        )
        return [*first, *rows, *of_exits, *last]

    def _is_only_a_doubt(self, problem: Problem) -> bool:
        return problem.packet_effect is Effect.MAY_STOP and problem not in self._causes

    @cached_property
    def _causes(self) -> Collection[Problem]:
        return set(self.result.causes.values())

    @cached_property
    def reports(self) -> Mapping[str, Sequence[Finding]]:
        """By the key of a pod: the problems of components and of their logs that name it."""
        by_pod: dict[str, list[Finding]] = {}
        for problem in self.result.problems:
            if pod := _named_pod(problem):
                by_pod.setdefault(pod, []).extend(cluster_findings([problem], {}, self.namespace))
        return by_pod

    @cached_property
    def _row_findings(self) -> Mapping[Hashable, Finding]:
        groups: dict[Hashable, list[Problem]] = {}
        for difference in differences_in(self.result.problems):
            if difference.is_fault and difference.endpoints:
                groups.setdefault((difference.group, difference.label), []).append(difference)
        return {key: cluster_findings(group, {}, self.namespace)[0] for key, group in groups.items()}

    @cached_property
    def failure(self) -> Finding | None:
        """The state of all endpoints if a crash, or a failed read of an object or a database, may hide a problem."""
        if self.result.crashes:
            return self.result.crashes[0]
        for subject, errors in self.result.unread.items():
            for error in errors:
                if not error.node and _hides_problems(subject, error):
                    return _unread(error.source, error.reason, error.advice)
        failed = (item for item in uncompared(self.result) if item.is_error)
        return next((_unread(item.kind, item.reason) for item in failed), None)

    @cached_property
    def unread_services(self) -> Finding | None:
        """The state of the Services if their endpoints could not be read."""
        errors = (error for error in self.result.errors if error.is_error and error.source == "EndpointSlice")
        return next((_unread(error.source, error.reason) for error in errors), None)

    @cached_property
    def foreign_drops(self) -> Mapping[str, Sequence[ForeignDrop]]:
        """By node. The logical flows do not show which packets they affect."""
        by_node: dict[str, list[ForeignDrop]] = {}
        for problem in self.result.problems:
            if isinstance(problem, ForeignDrop):
                by_node.setdefault(problem.subject.node, []).append(problem)
        return by_node

    @cached_property
    def unread_nodes(self) -> Mapping[str, Finding]:
        """The state of the endpoints on each node where a command has failed, or was not saved."""
        states = {}
        for error in (error for error in self.result.errors if error.node and error.source not in _OF_PLANE):
            if self.is_saved and not error.withholds_verdict:
                if error.source == OPEN_VSWITCH:
                    states[error.node] = RowState.UNRECORDED.finding()
            elif error.source != INSIDE_PODS:
                states[error.node] = Finding.of(InState(RowState.NODE_UNREAD, error.reason))
            elif error.is_error:
                states[error.node] = Finding.of(InState(RowState.INSIDE_UNREAD, error.reason, error.advice))
        return states


def _named_pod(problem: Problem) -> str | None:
    if isinstance(problem, PodFails):
        return f"{problem.namespace}/{problem.pod}"
    return problem.about if isinstance(problem, ObjectError) and problem.kind == "Pod" else None


def _unread(source: str, reason: str, advice: str = "") -> Finding:
    return Finding.of(StateUnread(RowState.UNREAD, reason, advice, name=tr(source)))


def _hides_problems(subject: Subject | None, error: UnreadError) -> bool:
    if isinstance(subject, Port | NodeSubject):
        return error.is_error or error.source != "Pod"  # a role may be limited to some namespaces
    return error.is_error and (
        subject is None or isinstance(subject, Launcher) or subject.cost < Cost.WHOLE_KIND
    )


class EndpointTraces(Struct, frozen=True, dict=True):
    """The ``connections`` from pods, or None until they are traced, and their ``policies``.

    ``policies`` has an entry for the port and UID of each endpoint that is done. With ``is_stopped``, no more follow.
    """

    connections: PodConnections | None = None
    policies: PoliciesByPort = {}
    is_stale: bool = False
    is_stopped: bool = False

    def policies_of(self, endpoint: Endpoint) -> PortPolicies:
        return self.policies.get((endpoint.lsp, endpoint.uid), NO_POLICIES)

    def is_done(self, endpoint: Endpoint) -> bool:
        """Return whether the connections of an endpoint were traced, and its policies read."""
        has_policies = (endpoint.lsp, endpoint.uid) in self.policies or not has_own_port(endpoint)
        return self.connections is not None and has_policies

    def findings(self, endpoint: Endpoint) -> Sequence[Finding]:
        """Return the connections of an endpoint that fail, and the policies that limit its traffic."""
        failed = self._failed.get(endpoint.key, ())
        policy = self.policies_of(endpoint).note
        return [*failed, policy] if policy else failed

    def reasons(self, endpoint: Endpoint, result: CheckResult) -> set[Category | None]:
        """Return the categories of the faults for which connections of an endpoint fail, and of their causes."""
        results = (check.results.get(endpoint.key) for check in (self.connections or PodConnections()).checks)
        losses = [loss for loss in results if loss and loss.is_lost and not loss.is_intended]
        problems = [loss.problem for loss in losses if loss.problem]
        causes = filter(None, map(result.causes.get, problems))
        return {*(loss.category for loss in losses), *(problem.category for problem in (*problems, *causes))}

    @property
    def names(self) -> set[str]:
        """The keys or ports of the endpoints that have findings."""
        return {*self._failed, *(port for (port, _), own in self.policies.items() if own.note)}

    def incomplete_state(self, endpoint: Endpoint) -> Finding | None:
        """Return the state of an endpoint whose traces are missing or undecided."""
        if not self.is_done(endpoint):
            return (RowState.UNTRACED if self.is_stopped else RowState.CHECKING).finding()
        return self._unverified.get(endpoint.key)

    @cached_property
    def failure(self) -> Finding | None:
        """The state of all endpoints if the traces have failed, or may be stale."""
        if self.connections and self.connections.crashes:
            return self.connections.crashes[0]
        if self.connections and self.connections.not_checked:
            return _unread(CONNECTIONS, self.connections.not_checked)
        return Finding.of(StaleData()) if self.is_stale else None

    @cached_property
    def _failed(self) -> Mapping[str, Sequence[Finding]]:
        states: dict[str, list[Finding]] = {}
        for failure in (self.connections or PodConnections()).failures():
            earlier = states.setdefault(failure.pod, [])
            is_explained = bool(earlier) and lost_target(earlier[0]) == "gateway"
            if not is_explained and (state := pod_state(failure.target, failure.summary)) is not None:
                earlier.append(state)
        return states

    @cached_property
    def _unverified(self) -> Mapping[str, Finding]:
        return unverified_states(self.connections or PodConnections())


def endpoint_state(
    endpoint: Endpoint, checks: EndpointChecks, traces: EndpointTraces, marked: set[str]
) -> Finding | None:
    """Return the worst of the :func:`endpoint_findings`. ``marked`` has all names with one, to save lookups."""
    names = endpoint.key, endpoint.lsp, endpoint.node, endpoint.switch, endpoint.vpc
    if has_own_netns(endpoint) and marked.isdisjoint(names) and not checks.is_preliminary:
        return _state_without_problem(endpoint, checks, traces)
    findings = endpoint_findings(endpoint, checks, traces)
    return with_effect(in_brief(_worst(findings))) if findings else None


def with_reports(endpoint: Endpoint, state: Finding, checks: EndpointChecks) -> Finding:
    """Return the state of a network, unless a report about its pod is worse, or the pod is not ready."""
    others = checks.reports.get(endpoint.key, ())
    if endpoint.is_unready:
        return _worst([state, *others, RowState.NOT_READY.finding()])
    return _worst([state, *others]) if others else state


def endpoint_findings(endpoint: Endpoint, checks: EndpointChecks, traces: EndpointTraces) -> list[Finding]:
    """Return the problems of an endpoint, causes first. Without any, the last finding shows how far it was checked."""
    if endpoint.kind == "address" or endpoint.phase in ENDED_PHASES:
        return []
    findings = checks.findings(endpoint)
    if endpoint.kind == "service":
        return findings or list(filter(None, [checks.unread_services]))
    if reason := _why_no_port(endpoint, findings):
        return [reason]
    losses = traces.findings(endpoint)
    reasons = traces.reasons(endpoint, checks.result) if findings else set()
    findings = sorted([*findings, *losses], key=lambda finding: is_bystander(finding, reasons))
    if reasons and is_of_problem(findings[0]):  # a cause is as serious as its effect, as in the status
        findings[0] = replace(findings[0], severity=_worst([findings[0], *losses]).severity)
    if all(map(is_policy_note, findings)) and not checks.is_preliminary:
        findings.append(_state_without_problem(endpoint, checks, traces))
    return findings


def is_bystander(finding: Finding, reasons: Collection[Category | None]) -> bool:
    """Return whether connections fail for some ``reasons``, and a finding is of another problem."""
    return bool(reasons) and is_of_problem(finding) and finding.fault.category not in reasons


def _why_no_port(endpoint: Endpoint, findings: Sequence[Finding]) -> Finding | None:
    if endpoint.phase == "Pending":
        return RowState.STARTING.finding()
    has_no_port = not (endpoint.lsp or endpoint.host_network)
    if has_no_port and endpoint.ips:
        return RowState.OTHER_CNI.finding()
    return findings[0] if findings and isinstance(findings[0].fault, Missing) else None


def _state_without_problem(endpoint: Endpoint, checks: EndpointChecks, traces: EndpointTraces) -> Finding:
    if unknown := checks.failure or traces.failure or checks.unread_nodes.get(endpoint.node):
        return unknown
    if foreign := [
        flow for flow in checks.foreign_drops.get(endpoint.node, ()) if flow.port in ("", endpoint.lsp)
    ]:
        return replace(finding_of(foreign[0], checks.namespace), severity=Severity.UNKNOWN)
    return traces.incomplete_state(endpoint) or port_coverage(endpoint, checks)


def port_coverage(endpoint: Endpoint, checks: EndpointChecks) -> Finding:
    """Return how far a port was checked, if no read has failed."""
    if endpoint.node in checks.unqueried_nodes:
        return RowState.NODE_UNQUERIED.finding()
    if endpoint.vm:
        return RowState.GUEST_SKIPPED.finding()
    is_skipped = (
        not checks.is_saved and has_own_netns(endpoint) and endpoint.pod_key not in checks.entered_pods
    )
    return (RowState.INSIDE_SKIPPED if is_skipped else RowState.WELL).finding()


def _worst(findings: Sequence[Finding]) -> Finding:
    return min(findings, key=lambda finding: RANK[finding.severity])


def is_policy_note(state: Finding) -> bool:
    """Return whether a state only shows what a policy is meant to block."""
    return state.severity is Severity.INFO and isinstance(state.fault, Restricted | PodLoss)
