"""Put findings below the setting that causes them: a Subnet that was rejected."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from functools import partial

from ko_tui.backend.cluster.clock import STARTUP_SECONDS
from ko_tui.backend.finding import Finding, caused_by
from ko_tui.backend.network.control_plane.startup import PodFails
from ko_tui.backend.status.model import Health

_Test = Callable[[Finding], bool]
_NODE_KEY = "node//"  # of the endpoint of a node


def with_root_causes(health: Health, findings: Sequence[Finding]) -> list[Finding]:
    """Return the findings, with those that follow from a setting, and their own consequences, below it."""
    linked = list(findings)
    for root in findings:
        if follows := _test_for(health, root):
            moved = {(finding.key, finding.object) for finding in linked if follows(finding)}
            linked = [
                caused_by(finding, root) if _is_among(finding, moved) else finding for finding in linked
            ]
    return linked


def _is_among(finding: Finding, identities: Collection[tuple[str, str]]) -> bool:
    root = (finding.facts.get("caused_by"), finding.facts.get("caused_by_object"))
    return (finding.key, finding.object) in identities or root in identities


def _test_for(health: Health, root: Finding) -> _Test | None:
    """Return the test for the consequences of a finding; None if it is not about a setting."""
    if root.key == "object.not_ready" and root.facts["kind"] == "Subnet":
        held = {name for subnet in root.facts["objects"] for name in health.held_back.get(subnet, ())}
        return partial(_lacks_address, health, held) if held else None
    if root.key == "address.node":
        nodes = {fault.object for fault in health.faults if fault.key == root.key}
        return partial(_lacks_address, health, nodes)
    return None


def _failed_pods(health: Health, finding: Finding) -> list[PodFails]:
    names = finding.facts["objects"] if "failure" in finding.facts else ()
    return [pod for pod in health.checked.problems if isinstance(pod, PodFails) and pod.pod in names]


def _lacks_address(health: Health, held: set[str], finding: Finding) -> bool:
    if pods := _failed_pods(health, finding):
        return all(
            pod.node in held if pod.message == "no_node_address" else f"{pod.namespace}/{pod.pod}" in held
            for pod in pods
        )
    if finding.key == "controller.pods_wait":
        return all(pod.pod in held for pod in health.plane.waiting if pod.seconds > STARTUP_SECONDS)
    if finding.key in ("node.no_port", "port.missing"):
        return all(name.removeprefix(_NODE_KEY) in held for name in finding.facts["objects"])
    return False
