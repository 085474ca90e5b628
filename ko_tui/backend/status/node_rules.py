"""Rules for nodes and their chassis. A problem is one finding, however many nodes have it."""

from __future__ import annotations

from collections.abc import Collection, Iterator

from msgspec.structs import replace

from ko_tui.backend.drift.difference import Difference
from ko_tui.backend.finding import Finding, caused_by
from ko_tui.backend.model.findings import cluster_findings
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.network.gateways.routes import DeadRoute
from ko_tui.backend.network.ports.rows import Disabled, Missing, SharedAddress, WrongMac
from ko_tui.backend.network.ports.subject import PortProblem
from ko_tui.backend.status.model import Health
from ko_tui.ovn.addresses import in_networks

_DIFFERENCES = {
    Missing.key: ("drift.port_missing", "drift.node_port"),
    WrongMac.key: ("drift.port_addresses",),
    Disabled.key: ("enabled",),
}
"""The keys or columns of the differences that name the same fault, by the key of a problem."""


def check_problems(health: Health) -> Iterator[Finding]:
    """Yield the findings of the problems of ports and nodes, without those that another finding covers."""
    result = health.checked
    differing = {(item.key, item.row) for item in health.drift.differences}
    differing |= {(item.column, item.row) for item in health.drift.differences}
    problems = [problem for problem in result.problems if not _is_covered(health, problem, differing)]
    for finding in cluster_findings(problems, result.causes, health.namespace):
        if finding.key == SharedAddress.key and (root := _wrong_port(health)):
            yield caused_by(replace(finding, next_step=""), root)
        else:
            yield finding


def _is_covered(health: Health, problem: Problem, differing: Collection[tuple[str, str]]) -> bool:
    if isinstance(problem, PortProblem):
        return any((name, problem.subject.port) in differing for name in _DIFFERENCES.get(problem.key, ()))
    return isinstance(problem, DeadRoute) and any(
        _cuts_off(item, problem) for item in health.drift.differences
    )


def _cuts_off(link: Difference, route: DeadRoute) -> bool:
    """Return whether a link has the network of a next hop. That of a missing external port may not be known."""
    if link.facts.get("router") != route.subject.name or link.case not in (
        "switch",
        "router_port",
        "external",
        "peering",
    ):
        return False
    networks = str(link.facts.get("networks", ""))
    return in_networks(route.hop, networks) if networks else link.case == "external" and not link.uuid


def _wrong_port(health: Health) -> Finding | None:
    """Return the finding of wrong or leftover ports, if one of them has each of the shared addresses."""
    shared = [problem for problem in health.checked.problems if isinstance(problem, SharedAddress)]
    for finding in health.drift_findings:
        if finding.key in ("drift.port_addresses", "drift.former_router"):
            differences = (item for item in health.drift.differences if item.key == finding.key)
            owners = {owner for item in differences for owner in (item.row, *item.affected)}
            if all(owners.intersection(problem.owners) for problem in shared):
                return finding
    return None
