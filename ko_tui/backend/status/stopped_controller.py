"""Put what kube-ovn-controller has left undone below the finding that it does not run."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec.structs import replace

from ko_tui.backend.cluster.pods import CONTROLLER
from ko_tui.backend.finding import Finding, caused_by, is_consequence
from ko_tui.backend.status.model import Health

_ITS_WORK = ("drift.", "controller.pods_wait", "ip.orphan", "subnet.counter")
_NOT_ITS_WORK = (
    "by_hand",
    "port_manual",
    "port_annotation",
    "gateway_gone",
    "remote_gateway",
    "former_router",
)


def with_stopped_controller(health: Health, findings: Sequence[Finding]) -> list[Finding]:
    """Return the findings. While no controller runs, those that it would resolve are below it."""
    root = next((finding for finding in findings if finding.key == f"component.{CONTROLLER}"), None)
    is_running = any(component.available for component in health.components if component.name == CONTROLLER)
    if root is None or is_running:
        return list(findings)
    return [
        caused_by(_without_needless_advice(finding), root) if _waits_for_controller(finding) else finding
        for finding in findings
    ]


def _without_needless_advice(finding: Finding) -> Finding:
    """Keep the advice only for what a starting controller does not write: NAT rules and altered values."""
    is_needed = finding.key == "drift.nat" or finding.facts.get("difference") == "different"
    return finding if is_needed else replace(finding, next_step="")


def _waits_for_controller(finding: Finding) -> bool:
    is_its_work = finding.key.startswith(_ITS_WORK) and not any(part in finding.key for part in _NOT_ITS_WORK)
    return is_its_work and not is_consequence(finding)
