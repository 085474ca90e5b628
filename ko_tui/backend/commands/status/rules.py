"""The order of the findings of a status, and its checks that have passed."""

from collections.abc import Iterator, Mapping
from functools import partial

from msgspec.structs import replace

from ko_tui.backend.access.cluster.pods import CENTRAL
from ko_tui.backend.access.replicas.databases import SCHEMA
from ko_tui.backend.commands.status.connections import TARGET_PHRASES, TargetCheck, describe_counts
from ko_tui.backend.commands.status.consequences import CLUSTER_KEYS
from ko_tui.backend.commands.status.model import CHASSIS, PORTS, Health
from ko_tui.backend.model.crashes import (
    findings_of,
    without_repeated_crashes,
)
from ko_tui.backend.model.finding import Finding, caused_by, causes_first
from ko_tui.backend.model.findings import cluster_findings
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.model.problem import Layer, Problem
from ko_tui.backend.model.row_subjects import uncompared
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.untyped import untyped_finding
from ko_tui.backend.network.control_plane.components import Unavailable, VersionSkew
from ko_tui.backend.network.control_plane.leaders import SeveralEndpoints
from ko_tui.backend.network.control_plane.placement import OmitsNode
from ko_tui.backend.network.control_plane.raft_members import BadStatus
from ko_tui.backend.network.control_plane.startup import PodFails
from ko_tui.backend.network.difference import Difference
from ko_tui.backend.network.nodes.conditions import NotReady
from ko_tui.backend.network.ports.binding import Unbound
from ko_tui.backend.network.ports.subject import PortProblem
from ko_tui.backend.network.services.endpoints import NoEndpoints
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.explain.logs.keys import MessageKey
from ko_tui.texts.i18n import N_, tr


def _problem_findings(health: Health) -> Iterator[Finding]:
    faults = (problem for problem in health.checked.problems if not isinstance(problem, NoEndpoints))
    problems = sorted(faults, key=lambda problem: isinstance(problem, Difference))
    yield from cluster_findings(problems, health.checked.causes, health.namespace)


_REACHED = {
    "gateway": N_("OVN allows pods to reach their gateway"),
    "dns": N_("OVN allows pods to reach DNS"),
    "api": N_("OVN allows pods to reach the API server"),
}


def evaluate_health(health: Health) -> list[Finding]:
    """Return the findings of its problems, the most serious first."""
    findings = findings_of(_problem_findings, health)
    if mismatch := next(
        (each for each in findings if each.facts.get("message") == MessageKey.VERSIONS), None
    ):
        findings = [caused_by(each, mismatch) if each.key == VersionSkew.key else each for each in findings]
    layers = {problem.key: problem.layer for problem in health.checked.problems}
    return causes_first(without_repeated_crashes([*findings, *health.crashes]), partial(_position, layers))


def _position(layers: Mapping[str, Layer], finding: Finding) -> tuple[Layer, bool]:
    """Return a sort key: the control plane from its base upwards. Of the components, ovn-central comes first."""
    is_central = finding.key in (PodFails.key, Unavailable.key) and finding.facts["name"] == CENTRAL
    return layers.get(finding.key, Layer.NETWORK), not is_central


def passed_checks(health: Health) -> Iterator[Finding]:
    """Yield a finding of severity OK for each part that is healthy, for a list of all checks.

    After a crash there are none, since most of them only state that no check has found a fault.
    """
    if health.crashes:
        return
    faulty = {
        problem.name for problem in health.checked.problems if isinstance(problem, PodFails | OmitsNode)
    }
    working = health.working_nodes()
    for component in health.plane.components:
        if not component.lacks_pods and component.name not in faulty:
            facts = {"name": component.name, "available": component.available, "wanted": component.wanted}
            evidence = tr("{available} of {wanted} ready", **facts)
            yield untyped_finding(Severity.OK, Unavailable.key, component.name, evidence, facts=facts)
    yield from _passed_database_checks(health)
    yield from health.comparison_notes or _passed_comparison(health)
    yield from filter(None, [health.omitted_note])
    for chassis in health.chassis:
        if (
            chassis.node in working
            and chassis.node not in health.not_ready
            and health.is_fully_checked(chassis.node)
        ):
            facts = {"node": chassis.node, "address": chassis.tunnel_ip}
            title = tr("Node {node}", **facts)
            evidence = tr("ready, registered with {address}", **facts)
            yield untyped_finding(
                Severity.OK, NotReady.key, title, evidence, object=chassis.node, facts=facts
            )
    if health.connections:
        for check in health.connections.checks:
            if check.reached and not (check.failed or check.partly):
                yield _passed_connections(check)
    if PORTS not in health.unread and not any(map(_stops_a_port, health.checked.problems)):
        yield untyped_finding(Severity.OK, Unbound.key, tr("Pod ports"), tr("all bound to a node"))


def _stops_a_port(problem: Problem) -> bool:
    return isinstance(problem, Unbound) or (
        isinstance(problem, PortProblem) and problem.packet_effect is Effect.STOPS
    )


def _passed_comparison(health: Health) -> Iterator[Finding]:
    is_read = health.unread.keys().isdisjoint((CHASSIS, PORTS)) and not uncompared(health.checked)
    if is_read and not any(item.is_fault for item in health.differences):
        yield untyped_finding(Severity.OK, "comparison.equal", tr("OVN matches the Kubernetes objects"))


def _passed_connections(check: TargetCheck) -> Finding:
    """Return a check without a fault. If it does not cover all pods, its evidence accounts for the others."""
    facts = {"reached": check.reached, "total": check.traced, "outcome": Outcome.ALLOWED.value}
    counts = tr("{reached:,} of {total:,}", **facts)
    finding = untyped_finding(
        Severity.OK, CLUSTER_KEYS[check.target], tr(_REACHED[check.target]), counts, facts=facts
    )
    if check.reached == check.traced:
        return finding
    if check.unknown:
        title = tr("The path to {name} is not checked for some pods", name=tr(TARGET_PHRASES[check.target]))
        finding = replace(finding, severity=Severity.INFO, title=title)
    return replace(finding, evidence=describe_counts(check))


def _passed_database_checks(health: Health) -> Iterator[Finding]:
    for endpoint in health.plane.endpoints:
        if len(endpoint.addresses) == 1:
            facts = {"services": endpoint.service, "evidence": endpoint.addresses[0]}
            title = tr("Service {services}", **facts)
            yield untyped_finding(
                Severity.OK, SeveralEndpoints.key, title, endpoint.addresses[0], facts=facts
            )
    for database, members in health.plane.members.items():
        for member in members:
            if member.is_healthy:
                role = member.status.role or member.status.kind
                facts = {"name": SCHEMA[database], "role": role}
                yield untyped_finding(
                    Severity.OK, BadStatus.key, SCHEMA[database], role, object=member.pod, facts=facts
                )
