"""The order of the findings of a status, and its checks that have passed."""

from __future__ import annotations

from collections.abc import Iterator

from msgspec.structs import replace

from ko_tui.backend.access.replicas.databases import SCHEMA
from ko_tui.backend.commands.status.connections import TARGET_PHRASES, TargetCheck, describe_counts
from ko_tui.backend.commands.status.model import CHASSIS, PORTS, Health
from ko_tui.backend.model.crashes import (
    findings_of,
    without_repeated_crashes,
)
from ko_tui.backend.model.finding import Finding, Severity, causes_first, make_finding
from ko_tui.backend.model.findings import cluster_findings
from ko_tui.backend.model.row_subjects import uncompared
from ko_tui.backend.network.control_plane.components import Unavailable
from ko_tui.backend.network.control_plane.placement import OmitsNode
from ko_tui.backend.network.control_plane.startup import PodFails
from ko_tui.backend.network.difference import Difference
from ko_tui.backend.network.services.endpoints import NoEndpoints
from ko_tui.i18n import tr


def _problem_findings(health: Health) -> Iterator[Finding]:
    faults = (problem for problem in health.checked.problems if not isinstance(problem, NoEndpoints))
    problems = sorted(faults, key=lambda problem: isinstance(problem, Difference))
    yield from cluster_findings(problems, health.checked.causes, health.namespace)


# Among findings of the same severity, those about the control plane come first, from its base upwards.
_FIRST = (
    "restore.",
    "central.",
    "database.",
    "raft.no_",
    "raft.",
    "storage.",
    "daemonset.",
    "node.unreached",
    "label.",
    "northd.",
    "component.failed",
    "controller.",
    "component.",
)
_LAST = ("log.", "row.", "endpoint.", "version.", "growth.")


def evaluate_health(health: Health) -> list[Finding]:
    """Return the findings of its problems, the most serious first."""
    findings = findings_of(_problem_findings, health)
    return causes_first(without_repeated_crashes([*findings, *health.crashes]), _position)


def _position(finding: Finding) -> int:
    positions = (number for number, prefix in enumerate(_FIRST) if finding.key.startswith(prefix))
    return next(positions, len(_FIRST) + finding.key.startswith(_LAST))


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
            name = component.name
            yield make_finding(
                Unavailable.key, name=name, available=component.available, wanted=component.wanted
            )
    yield from _passed_database_checks(health)
    yield from health.comparison_notes or _passed_comparison(health)
    for chassis in health.chassis:
        if chassis.node in working and chassis.node not in health.not_ready:
            yield make_finding(
                "node.not_ready", about=chassis.node, node=chassis.node, address=chassis.tunnel_ip
            )
    if health.connections:
        for check in health.connections.checks:
            if check.reached and not (check.failed or check.partly):
                yield _passed_connections(check)
    if PORTS not in health.unread and not any(finding.key.startswith("port.") for finding in health.findings):
        yield make_finding("port.unbound")


def _passed_comparison(health: Health) -> Iterator[Finding]:
    is_read = health.unread.keys().isdisjoint((CHASSIS, PORTS)) and not uncompared(health.checked)
    if is_read and not any(item.is_fault for item in health.differences):
        yield make_finding("comparison.equal")


def _passed_connections(check: TargetCheck) -> Finding:
    """Return a check without a fault. If it does not cover all pods, its evidence accounts for the others."""
    finding = make_finding(f"unreachable.{check.target}", "ok", reached=check.reached, total=check.traced)
    if check.reached == check.traced:
        return finding
    if check.unknown:
        title = tr("The path to {name} is not verified for some pods", name=tr(TARGET_PHRASES[check.target]))
        finding = replace(finding, severity=Severity.INFO, title=title)
    return replace(finding, evidence=describe_counts(check))


def _passed_database_checks(health: Health) -> Iterator[Finding]:
    for endpoint in health.plane.endpoints:
        if len(endpoint.addresses) == 1:
            yield make_finding("endpoint.count", services=endpoint.service, evidence=endpoint.addresses[0])
    for database, members in health.plane.members.items():
        for member in members:
            if member.is_healthy:
                role = member.status.role or member.status.kind
                yield make_finding("raft.status", about=member.pod, name=SCHEMA[database], role=role)
