"""Turn failed connections into findings, each below the finding that explains it."""

from collections.abc import Hashable, Iterator, Mapping, Sequence

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.commands.status.advice import with_own_advice
from ko_tui.backend.commands.status.connections import (
    TARGET_NAMES,
    OtherVpcDns,
    PodConnection,
    PodConnections,
)
from ko_tui.backend.commands.status.model import CONNECTIONS, Health
from ko_tui.backend.commands.status.unreached import MAX_NAMED, Unreachable, Unverified
from ko_tui.backend.model.checks import CheckResult
from ko_tui.backend.model.crashes import (
    Crash,
    findings_of,
    without_repeated_crashes,
)
from ko_tui.backend.model.fault import Category
from ko_tui.backend.model.finding import Finding, caused_by, causes_first
from ko_tui.backend.model.findings import Merged
from ko_tui.backend.model.problem import ObservedLoss, Problem
from ko_tui.backend.model.severity import RANK, Severity
from ko_tui.backend.network.difference import Difference, differences_in
from ko_tui.backend.network.endpoint_problems import EndpointProblems
from ko_tui.backend.network.harm.notes import HarmlessDifference
from ko_tui.backend.network.invalid_matches import InvalidMatch
from ko_tui.backend.network.nodes.daemons import NEEDS_FLOWS
from ko_tui.backend.network.nodes.subject import NodeSubject
from ko_tui.backend.network.objects.addresses import UnownedAddress
from ko_tui.backend.network.policies.written_rows.differences import PolicyDifference
from ko_tui.backend.network.ports.row_differences import (
    InOtherGatewayGroup,
    NoDhcpOptions,
    NoGatewayGroup,
    NoPortSecurity,
    NotInGatewayGroup,
)
from ko_tui.backend.network.ports.subject import Nic
from ko_tui.backend.network.services.endpoints import NoEndpoints
from ko_tui.backend.network.services.rows import ServiceRows
from ko_tui.backend.network.subnets.rows.differences import EgressRows, NatRows
from ko_tui.backend.paths.connection.reply import ReplyLost
from ko_tui.backend.paths.connection.summary import ConnectionSummary, LikeSample
from ko_tui.backend.paths.diagnosis.route_rules import UnownedNextHop
from ko_tui.backend.paths.trace.ofproto_model import NodeDiffers
from ko_tui.ovn.addresses import in_networks
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.reason import BY_ACLS, Reason
from ko_tui.texts.i18n import abbreviate, join, tr

MAX_CAUSES = 5  # findings without a root; the pods with further causes share the last one
_HARMLESS_ROWS = (NoDhcpOptions, NoPortSecurity)
# A packet that is not routed needs none of these:
_ROUTED_CASES = ("balancer", "gateway")
_ROUTED_ROWS = (ServiceRows, NatRows, EgressRows, NotInGatewayGroup, InOtherGatewayGroup, NoGatewayGroup)


def with_problems(connections: PodConnections, result: CheckResult) -> PodConnections:
    """Return the connections with the problem behind each failure. What a faulty policy blocks is not intended."""
    problems = EndpointProblems(result)
    by_category: dict[Category | None, Problem] = {
        problem.category: problem for problem in reversed(result.problems)
    }

    def explained(failure: PodConnection) -> PodConnection:
        loss = failure.summary
        if loss.is_like(NoEndpoints):  # that is only a note, so take its cause or a fault of the Service
            own = problems.of_object(ObjectRef("Service", loss.request.destination.removeprefix("svc/")))
            candidates = (result.causes.get(item, item) for item in own)
            problem = next((item for item in candidates if item.severity is not Severity.INFO), None)
        elif loss.cause is not None:
            problem = _problem_of_rule(loss, problems.of_object(loss.cause))
        else:
            problem = _problem_on_path(failure, problems, by_category.get(loss.category))
        return replace(failure, summary=replace(loss, problem=problem)) if problem else failure

    return connections.with_results(list(map(explained, connections.failures())))


def _problem_of_rule(failure: ConnectionSummary, problems: Sequence[Problem]) -> Problem | None:
    """Return a problem of the object that drops the packets. That of a policy must affect one of the ends."""
    if not failure.is_intended:
        problems = [
            each
            for each in problems
            if not isinstance(each, HarmlessDifference)
            and (not isinstance(each, UnownedAddress) or failure.is_like(UnownedNextHop))
        ]
        return min(problems, key=lambda problem: RANK[problem.severity], default=None)
    names = {name for end in failure.suspects for name in (end.key, end.display_key, end.lsp)}
    faults = (item for item in differences_in(problems) if item.is_fault and _may_block(item, failure))
    return next((item for item in faults if not names.isdisjoint(item.affected)), None)


def _may_block(fault: Difference, failure: ConnectionSummary) -> bool:
    """Return False for a fault in the peers of a policy that is not about an end of a connection."""
    if not (isinstance(fault, PolicyDifference) and fault.scope.peer):
        return True
    addresses = (failure.request.destination, *(ip for end in failure.suspects for ip in end.ips))
    return fault.may_drop and any(in_networks(address, fault.scope.peer) for address in addresses)


def _problem_on_path(
    failure: PodConnection, problems: EndpointProblems, traced: Problem | None
) -> Problem | None:
    """Return the problem that decided the trace, or else one of an end. ``traced`` is any with the trace's key."""
    of_ends = (
        item
        for find in (problems.own, problems.inherited)
        for end in failure.summary.suspects
        for item in find(end)
    )
    faults = list(filter(_can_lose_packets, of_ends))
    if traced is not None and traced.severity is not Severity.INFO:
        return next((problem for problem in faults if problem.category == traced.category), traced)
    possible = (problem for problem in faults if _can_cause(problem, failure))
    return min(possible, key=lambda problem: isinstance(problem, PolicyDifference), default=None)


def _can_cause(problem: Problem, failure: PodConnection) -> bool:
    """Return whether a fault is in a part of the logical flows that a lost connection uses."""
    loss = failure.summary
    # The problem is only a symptom, or the connection ends in the pod.
    if isinstance(problem, ObservedLoss) or loss.place == failure.pod:
        return False
    if isinstance(problem.subject, NodeSubject) and not problem.is_in_flows:
        return loss.is_like(NodeDiffers, ReplyLost) and bool(
            problem.packet_effect is Effect.STOPS or problem.stops & NEEDS_FLOWS
        )
    if isinstance(problem, PolicyDifference):
        return loss.flow_reason in BY_ACLS or loss.is_like(ReplyLost)
    if isinstance(problem, Difference):
        if problem.case == "dhcp" or isinstance(problem, _HARMLESS_ROWS):
            return False
        is_routed = failure.target != "gateway" and loss.flow_reason is not Reason.PORT_SECURITY
        return is_routed or not (problem.case in _ROUTED_CASES or isinstance(problem, _ROUTED_ROWS))
    return problem.is_in_flows or not isinstance(problem.subject, Nic)


def _can_lose_packets(problem: Problem) -> bool:
    if isinstance(problem, InvalidMatch):  # a trace names it if it is the cause
        return False
    if isinstance(problem, Difference):
        return problem.is_fault and problem.owner.kind != "ACL"  # an ACL explains only what it drops
    return problem.severity is not Severity.INFO and bool(problem.packet_effect or problem.brief)


def with_connections(cluster: Cluster, health: Health, connections: PodConnections) -> Health:
    """Return a state with its traced connections, and with their findings below the causes."""
    unread = health.unread | ({CONNECTIONS: why} if (why := why_unfinished(connections)) else {})
    added = with_own_advice(findings_of(connection_findings, connections, health.findings))
    findings = causes_first(without_repeated_crashes([*health.findings, *added, *connections.crashes]))
    crashes = [finding for finding in findings if isinstance(finding, Crash)]
    return replace(health, connections=connections, findings=findings, unread=unread, crashes=crashes)


def why_unfinished(connections: PodConnections) -> str | None:
    """Return why some traces that were tried have no result."""
    if unread := {
        pod: each.why for pod, each in connections.unread().items() if not isinstance(each.fault, LikeSample)
    }:
        return join(": ", (abbreviate(sorted(unread), MAX_NAMED), unread[min(unread)]))
    return connections.not_checked if connections.is_error else None


def connection_findings(connections: PodConnections, causes: Sequence[Finding] = ()) -> list[Finding]:
    """Return a finding for each group of pods that lose the same connections for the same cause."""
    roots = {
        (cause.fault.category, name): cause
        for cause in reversed(causes)
        if (merged := cause.detail(Merged))
        for name in merged.objects
    }
    groups = _groups(connections, roots)
    return [_finding(failures, root, _in_doubt(failures[0], connections)) for root, failures in groups]


def _in_doubt(failure: PodConnection, connections: PodConnections) -> int:
    """Return the number of pods that the failure of a sample leaves in doubt."""
    unchecked = connections.check(failure.target).unchecked.values()
    count = sum(isinstance(each.fault, LikeSample) for each in unchecked)
    return count if count and failure in connections.followed else 0


def blocked_by(connections: PodConnections, kind: str, name: str) -> Iterator[Finding]:
    """Yield a note for each target that the rules of an object are meant to block for some pods."""
    for check in connections.checks:
        if own := [
            PodConnection(pod, check.target, loss)
            for pod, loss in check.failures.items()
            if loss.is_intended and loss.cause and (loss.cause.kind, loss.cause.path) == (kind, name)
        ]:
            yield _finding(own, None)


def _groups(
    connections: PodConnections, roots: Mapping[tuple[Category, str], Finding]
) -> list[tuple[Finding | None, list[PodConnection]]]:
    """Return the failures that nothing intends, grouped by their root or cause, and by their targets."""
    by_pod: dict[tuple[str, Hashable, bool], list[PodConnection]] = {}
    for failure in connections.failures():
        loss = failure.summary
        if not loss.is_intended:
            root = roots.get((loss.problem.category, loss.problem.about)) if loss.problem else None
            cause = root or _cause_key(loss)
            by_pod.setdefault((failure.pod, cause, loss.is_partial), []).append(failure)
    without_gateway = {key[:2] for key, failures in by_pod.items() if failures[0].target == "gateway"}
    own_causes = list(dict.fromkeys(cause for _, cause, _ in by_pod if not isinstance(cause, Finding)))
    omitted = set(own_causes[MAX_CAUSES:])
    groups: dict[tuple[Hashable, ...], list[PodConnection]] = {}
    for (pod, cause, is_partial), failures in by_pod.items():
        shown = failures
        if (pod, cause) in without_gateway:  # the other failures follow from that
            shown = [failure for failure in failures if failure.target == "gateway"]
        key = (None if cause in omitted else cause, is_partial, *(failure.target for failure in shown))
        groups.setdefault(key, []).extend(shown)
    largest_first = sorted(groups.items(), key=lambda group: -len(group[1]))
    return [(key[0] if isinstance(key[0], Finding) else None, group) for key, group in largest_first if group]


def _cause_key(failure: ConnectionSummary) -> Hashable:
    cause = failure.cause
    return (cause.kind, cause.path, cause.uuid) if cause else isinstance(failure.fault, OtherVpcDns)


def _finding(failures: Sequence[PodConnection], root: Finding | None, in_doubt: int = 0) -> Finding:
    pods = list(dict.fromkeys(failure.pod for failure in failures))
    targets = list(dict.fromkeys(failure.target for failure in failures))
    fault = Unreachable(targets[0], failures[0].summary, pods, targets, in_doubt)
    if root is None:
        return Finding.of(fault)
    return caused_by(
        replace(Finding.of(fault), evidence=fault.named if len(pods) > 1 else "", next_step=""), root
    )


def unverified_states(connections: PodConnections) -> dict[str, Finding]:
    """Return a state for each pod with connections that were not traced, or could not be read."""
    names: dict[str, list[str]] = {}
    unread = connections.unread()
    for check in connections.checks:
        for pod in check.unchecked:
            # An outside server would mark every pod.
            if check.target != "api" or pod in names or pod in unread:
                names.setdefault(pod, []).append(tr(TARGET_NAMES[check.target]))
    states = {}
    for pod, each in names.items():
        title = tr("not checked: {names}", names=join(", ", each))
        title = join(": ", filter(None, (title, unread[pod].why if pod in unread else "")))
        states[pod] = Finding.of(Unverified(title, Severity.UNKNOWN if pod in unread else Severity.INFO))
    return states
