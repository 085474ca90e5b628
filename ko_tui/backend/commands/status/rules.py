"""The order of the findings of a status."""

from collections.abc import Iterator

from ko_tui.backend.access.cluster.pods import CENTRAL
from ko_tui.backend.commands.status.model import Health
from ko_tui.backend.model.crashes import (
    findings_of,
    without_repeated_crashes,
)
from ko_tui.backend.model.finding import Finding, caused_by, causes_first
from ko_tui.backend.model.findings import cluster_findings
from ko_tui.backend.model.problem import Layer, Problem
from ko_tui.backend.network.control_plane.components import Unavailable, VersionSkew
from ko_tui.backend.network.control_plane.startup import PodFails
from ko_tui.backend.network.difference import Difference
from ko_tui.backend.network.services.endpoints import NoEndpoints
from ko_tui.ovn.explain.logs.keys import MessageKey


def _problem_findings(health: Health) -> Iterator[Finding]:
    faults = (problem for problem in health.checked.problems if not isinstance(problem, NoEndpoints))
    problems = sorted(faults, key=lambda problem: isinstance(problem, Difference))
    yield from cluster_findings(problems, health.checked.causes, health.namespace)


def evaluate_health(health: Health) -> list[Finding]:
    """Return the findings of its problems, the most serious first."""
    findings = findings_of(_problem_findings, health)
    if mismatch := next(filter(_is_version_mismatch, findings), None):
        findings = [
            caused_by(each, mismatch) if isinstance(each.fault, VersionSkew) else each for each in findings
        ]
    return causes_first(without_repeated_crashes([*findings, *health.crashes]), _position)


def _is_version_mismatch(finding: Finding) -> bool:
    return isinstance(finding.fault, Problem) and finding.fault.log_message == MessageKey.VERSIONS


def _position(finding: Finding) -> tuple[Layer, bool]:
    """Return a sort key: the control plane from its base upwards. Of the components, ovn-central comes first."""
    fault = finding.fault
    is_central = isinstance(fault, PodFails | Unavailable) and fault.name == CENTRAL
    return fault.layer if isinstance(fault, Problem) else Layer.NETWORK, not is_central
