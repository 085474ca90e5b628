"""The checks of ``env-check`` and ``tuning check`` as a part of ``diagnose``."""

from collections.abc import Sequence
from functools import partial

from ko_tui.backend.access.cluster.all_nodes import UnresponsiveNodes
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.node_containers import PLAIN_READ
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.ko import env_check
from ko_tui.backend.commands.ko.diagnose.check_groups import CheckGroup
from ko_tui.backend.commands.ko.node_checks import NodeChecker
from ko_tui.backend.commands.ko.tuning import query as tuning
from ko_tui.backend.model.fault import Category, Fault
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import Merged
from ko_tui.backend.model.node_limit import NodeLimit
from ko_tui.backend.model.severity import Severity
from ko_tui.texts.i18n import N_

NODE_CHECKERS: dict[str, NodeChecker] = {
    "env-check": env_check.check_node,
    "tuning check": tuning.check_settings,
}


class SettingsLeftOut(Fault, frozen=True):
    key = "settings.left_out"
    severity = Severity.SKIPPED
    title = N_("Node settings")
    evidence = N_("not checked in strict mode")
    advice = N_("Start ko-tui without --read-only-strict.")


class SomeSettingsLeftOut(SettingsLeftOut, frozen=True):
    evidence = N_("not checked on {left:,} of {total:,} nodes")
    advice = N_("To check every node, run ko-tui env-check and ko-tui tuning check.")
    left: int
    total: int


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
        return [_left_out(SettingsLeftOut())]
    reported = _problems(earlier)
    suspects = {name for _, name in reported}
    limit = NodeLimit(cluster)
    chosen = limit.admit(sorted(nodes, key=lambda node: node not in suspects))

    def run(checker: NodeChecker, node: str) -> list[Finding]:
        checks = silent.call(
            node, lambda: checker(cluster, node, cluster.node_container(node, PLAIN_READ), cancel)
        )
        return [check for check in checks if (check.fault.category, node) not in reported]

    groups = [
        CheckGroup(name, partial(run, checker, node), node)
        for node in chosen
        for name, checker in NODE_CHECKERS.items()
    ]
    if left := len(limit.left_out):
        groups.append(_left_out(SomeSettingsLeftOut(left, len(nodes))))
    return groups


def _problems(findings: Sequence[Finding]) -> set[tuple[Category, str]]:
    """Return the category and object of each warning or critical finding. A merged finding has several objects."""
    return {
        (finding.fault.category, name)
        for finding, merged in ((finding, finding.detail(Merged)) for finding in findings)
        if finding.severity in (Severity.CRITICAL, Severity.WARNING)
        for name in (finding.object, *(merged.objects if merged else ()))
    }


def _left_out(fault: SettingsLeftOut) -> CheckGroup:
    finding = Finding.of(fault)
    return CheckGroup(finding.title, lambda: [finding])
