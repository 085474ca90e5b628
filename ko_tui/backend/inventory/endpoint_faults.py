"""Assign what the checks, the status and the comparison show to endpoints.

A fault of a Service applies to each endpoint there if texts/checks.toml has the key ``network.KEY``.
"""

from __future__ import annotations

from collections.abc import Hashable, Mapping, Sequence

from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.finding import Finding, make_finding
from ko_tui.backend.kinds.subnets import Subnet
from ko_tui.backend.model.checks import CheckResult, with_dependencies
from ko_tui.backend.model.findings import cluster_findings
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.network.difference import Difference
from ko_tui.backend.network.gateways.subnet_gateways import SubnetGateway
from ko_tui.backend.network.ports.subject import Nic
from ko_tui.backend.status.faults import fault_name
from ko_tui.backend.status.model import Health
from ko_tui.catalog import has_text

FaultsByObject = Mapping[tuple[str, str], Finding]
"""By the family of the fault, such as ``subnet``, and the name of the object."""


def faults_by_object(health: Health | None) -> FaultsByObject:
    """Return the faults of Services."""
    return {
        (fault.key.partition(".")[0], fault_name(fault)): make_finding(f"network.{fault.key}")
        for fault in (health.faults if health else ())
        if has_text(f"checks.network.{fault.key}.title")
    }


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
