"""Assign what the checks, the status and the comparison show to endpoints."""

from __future__ import annotations

from collections.abc import Hashable, Sequence

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.services import Service
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.commands.status.model import Health
from ko_tui.backend.model.checks import CheckResult, with_dependencies
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import cluster_findings
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.object_subject import ObjectAudit
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.network.difference import Difference
from ko_tui.backend.network.gateways.subnet_gateways import SubnetGateway
from ko_tui.backend.network.ports.subject import Nic


def problems_by_endpoint(
    model: Model, result: CheckResult, endpoints: Sequence[Endpoint]
) -> dict[str, list[Problem]]:
    """Return the problems of each endpoint's NIC and of what it depends on, causes first, by its key.

    A pod on the network of its node has those of the node's port.
    """
    if not result.by_subject:
        return {}
    by_name = {(type(subject), subject.name): problems for subject, problems in result.by_subject.items()}
    nodes = {endpoint.name: endpoint for endpoint in endpoints if endpoint.kind == "node"}
    by_key = {}
    for endpoint in endpoints:
        nic = nodes.get(endpoint.node, endpoint) if endpoint.host_network else endpoint
        subjects = with_dependencies(model, [Nic.of(nic), SubnetGateway.named(Subnet, endpoint.switch)])
        if endpoint.kind == "service":
            subjects = [ObjectAudit.named(Service, endpoint.title)]
        problems = [
            problem for subject in subjects for problem in by_name.get((type(subject), subject.name), ())
        ]
        if shown := [problem for problem in problems if problem.brief]:
            by_key[endpoint.key] = sorted(shown, key=result.causes.__contains__)
    return by_key


def differences_by_name(health: Health) -> dict[str, list[Finding]]:
    """Return the findings of the differences that are problems, by the key of each endpoint or port they affect."""
    groups: dict[Hashable, list[Difference]] = {}
    for difference in health.differences:
        if difference.is_fault and difference.endpoints:
            groups.setdefault((difference.group, difference.label), []).append(difference)
    by_name: dict[str, list[Finding]] = {}
    for group in groups.values():
        findings = cluster_findings(group, {}, health.namespace)
        for name in {name for difference in group for name in difference.endpoints}:
            by_name.setdefault(name, []).extend(findings)
    return by_name
