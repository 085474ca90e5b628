"""Turn the collected state into findings. A rule is a function of ``Health`` alone, so its tests need no cluster."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from msgspec.structs import replace

from ko_tui.backend.cluster.databases import SCHEMA
from ko_tui.backend.crashes import (
    Crash,
    findings_of,
    run_check,
    without_repeated_crashes,
)
from ko_tui.backend.finding import Finding, Severity, causes_first, make_finding
from ko_tui.backend.model.row_subjects import uncompared
from ko_tui.backend.status import (
    central_rules,
    component_rules,
    growth_rules,
    node_rules,
    object_rules,
    placement,
    raft_membership,
    raft_rules,
    root_causes,
    startup_rules,
    stopped_controller,
)
from ko_tui.backend.status.connections import TARGET_PHRASES, TargetCheck, describe_counts
from ko_tui.backend.status.model import CHASSIS, PORTS, Health
from ko_tui.backend.status.trends import HealthTrends
from ko_tui.i18n import tr

RULES: tuple[Callable[[Health], Iterator[Finding]], ...] = (
    central_rules.check_restore,
    central_rules.check_central_replicas,
    raft_rules.check_raft,
    raft_membership.check_node_ips,
    placement.check_omitted_nodes,
    node_rules.check_unreached_nodes,
    central_rules.check_leader_labels,
    central_rules.check_northd_standbys,
    central_rules.check_active_northd,
    startup_rules.check_failed_pods,
    component_rules.check_leases,
    component_rules.check_waiting_pods,
    component_rules.check_components,
    node_rules.check_problems,
    object_rules.check_faults,
    central_rules.check_leader_services,
    component_rules.check_versions,
    growth_rules.check_table_sizes,
    object_rules.check_unready_nat,
    object_rules.check_unready_objects,
)
"""Findings of the same severity keep this order, so causes come before their effects."""


def evaluate_health(health: Health, trends: HealthTrends | None = None) -> list[Finding]:
    """Return the findings of all rules, the most serious first. ``trends`` must include ``health``."""
    findings = [finding for rule in RULES for finding in findings_of(rule, health)]
    for add_causes in (
        startup_rules.with_failed_causes,
        stopped_controller.with_stopped_controller,
        root_causes.with_root_causes,
    ):
        outcome = run_check(add_causes, health, findings)
        findings = [*findings, outcome] if isinstance(outcome, Crash) else outcome
    if trends is not None:
        findings += findings_of(growth_rules.check_growth, health, trends)
        findings += findings_of(growth_rules.check_elections, health, trends)
    return causes_first(without_repeated_crashes([*findings, *health.crashes]))


def passed_checks(health: Health) -> Iterator[Finding]:
    """Yield a finding of severity OK for each part that is healthy, for a list of all checks.

    After a crash there are none, since most of them only state that no check has found a fault.
    """
    if health.crashes:
        return
    faulty = {pod.component for pod in health.failed_pods} | {item.component for item in health.omitted}
    working = health.working_nodes()
    for component in health.components:
        if not component.lacks_pods and component.name not in faulty:
            name = component.name
            yield make_finding(
                f"component.{name}", "ok", name=name, available=component.available, wanted=component.wanted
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
    for endpoint in health.endpoints:
        if len(endpoint.addresses) == 1:
            yield make_finding(
                "endpoint.count", "ok", services=endpoint.service, evidence=endpoint.addresses[0]
            )
    for database, members in health.members.items():
        for member in members:
            if member.is_healthy:
                role = member.status.role or member.status.kind
                yield make_finding("raft.status", "ok", about=member.pod, name=SCHEMA[database], role=role)
