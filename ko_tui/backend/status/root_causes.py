"""Put findings below the setting that causes them: a DaemonSet that omits nodes, or a Subnet that was rejected."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from functools import partial

from ko_tui.backend.cluster.clock import STARTUP_SECONDS
from ko_tui.backend.cluster.pods import CNI
from ko_tui.backend.finding import Finding, caused_by
from ko_tui.backend.network.objects.readiness import Unready
from ko_tui.backend.network.subnets.held_back import NodeInSubnet
from ko_tui.backend.status.model import FailedPod, Health
from ko_tui.backend.status.placement import OVS

_Test = Callable[[Finding], bool]
_WITHOUT_DAEMON = {OVS: ("chassis.missing", "chassis.silent"), CNI: ("chassis.missing",)}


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
    if root.key == "daemonset.omits" and root.object in _WITHOUT_DAEMON:
        return partial(_lacks_daemon, health, root.object, set(root.facts["objects"]))
    causes = (problem for problem in health.checked.problems if problem.key == root.key)
    held = {name for cause in causes if isinstance(cause, (Unready, NodeInSubnet)) for name in cause.held}
    return partial(_lacks_address, health, held) if held else None


def _failed_pods(health: Health, finding: Finding) -> list[FailedPod]:
    names = finding.facts["objects"] if "failure" in finding.facts else ()
    return [pod for pod in health.failed_pods if pod.name in names]


def _lacks_daemon(health: Health, daemon: str, nodes: set[str], finding: Finding) -> bool:
    if pods := _failed_pods(health, finding):
        return all(pod.node in nodes and daemon in pod.needs for pod in pods)
    if finding.key == "node.not_ready":
        # The kubelet reports "container runtime network not ready" until the plugin is installed.
        return all(node in nodes and "network" in why.lower() for node, why in health.not_ready.items())
    return finding.key in _WITHOUT_DAEMON[daemon] and nodes.issuperset(finding.facts["objects"])


def _lacks_address(health: Health, held: set[str], finding: Finding) -> bool:
    if pods := _failed_pods(health, finding):
        return all(
            pod.node in held
            if pod.message_key == "no_node_address"
            else f"{pod.namespace}/{pod.name}" in held
            for pod in pods
        )
    if finding.key == "controller.pods_wait":
        return all(pod.pod in held for pod in health.waiting if pod.seconds > STARTUP_SECONDS)
    return False
