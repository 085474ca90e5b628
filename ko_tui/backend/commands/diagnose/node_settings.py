"""The checks of ``env-check`` and ``tuning check`` as a part of ``diagnose``."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial

from ko_tui.backend.access.cluster.all_nodes import UnresponsiveNodes
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.diagnose.check_groups import CheckGroup
from ko_tui.backend.commands.operations import env_check, tuning
from ko_tui.backend.commands.operations.node_checks import NodeChecker
from ko_tui.backend.model.finding import Finding, Severity, make_finding
from ko_tui.backend.model.node_limit import NodeLimit

NODE_CHECKERS: dict[str, NodeChecker] = {
    "env-check": env_check.check_node,
    "tuning check": tuning.check_settings,
}


def settings_groups(
    cluster: Cluster,
    nodes: Sequence[str],
    earlier: Sequence[Finding],
    silent: UnresponsiveNodes,
    cancel: Cancel | None,
) -> list[CheckGroup]:
    """Return the groups that check the settings of a few nodes, and one that reports the nodes that are left out.

    A node takes about 15 execs, hence the limit. Nodes with a problem among the ``earlier`` findings come first, and
    such a problem is not reported again.
    """
    if cluster.options.mode == "strict":
        return [_fixed_group(make_finding("settings.left_out", "strict"))]
    reported = _problems(earlier)
    suspects = {name for _, name in reported}
    limit = NodeLimit(cluster)
    chosen = limit.admit(sorted(nodes, key=lambda node: node not in suspects))

    def run(checker: NodeChecker, node: str) -> list[Finding]:
        checks = silent.call(node, lambda: checker(cluster, node, cluster.cni(node), cancel))
        return [check for check in checks if (check.key, node) not in reported]

    groups = [
        CheckGroup(name, partial(run, checker, node), node)
        for node in chosen
        for name, checker in NODE_CHECKERS.items()
    ]
    if left := len(limit.left_out):
        groups.append(_fixed_group(make_finding("settings.left_out", left=left, total=len(nodes))))
    return groups


def _problems(findings: Sequence[Finding]) -> set[tuple[str, str]]:
    """Return (key, object) for each warning or critical finding. A merged finding has several objects."""
    return {
        (finding.key, name)
        for finding in findings
        if finding.severity in (Severity.CRITICAL, Severity.WARNING)
        for name in (finding.object, *finding.facts.get("objects", ()))
    }


def _fixed_group(finding: Finding) -> CheckGroup:
    return CheckGroup(finding.title, lambda: [finding])
