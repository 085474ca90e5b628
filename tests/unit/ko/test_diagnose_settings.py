"""Which nodes ``diagnose`` checks the settings of, and what it reports about the others."""

from collections.abc import Sequence
from types import SimpleNamespace
from typing import Any

import pytest

from ko_tui.backend.access.cluster.all_nodes import UnresponsiveNodes
from ko_tui.backend.commands.ko.diagnose import node_settings
from ko_tui.backend.commands.ko.diagnose.check_groups import run_groups
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import Merged
from ko_tui.backend.model.node_limit import MAX_NODES
from ko_tui.backend.model.severity import Severity
from tests.support.faults_for_tests import AnyFault

NODES = [f"node-{number}" for number in range(400)]


@pytest.fixture(autouse=True)
def two_warnings_per_node(monkeypatch: pytest.MonkeyPatch) -> None:
    def checker(_cluster: object, node: str, *_: object) -> list[Finding]:
        return [Finding.of(AnyFault(key, about=node)) for key in ("mtu", "sysctl")]

    monkeypatch.setattr(node_settings, "NODE_CHECKERS", {"env-check": checker})
    monkeypatch.setattr("ko_tui.backend.model.node_limit._suspect_nodes", lambda _: set())


def check(earlier: Sequence[Finding] = (), mode: str = "read-only", unresponsive: str = "") -> list[Finding]:
    cluster: Any = SimpleNamespace(
        live=True, options=SimpleNamespace(mode=mode), node_container=lambda node, _: node
    )
    silent = UnresponsiveNodes()
    silent.add(unresponsive, "timed out")
    return run_groups(node_settings.settings_groups(cluster, NODES, earlier, silent, None), list, None)[0]


def test_a_large_cluster_is_sampled() -> None:
    *checks, rest = check()
    assert len({finding.object for finding in checks}) == MAX_NODES
    assert (rest.severity, rest.facts) == (Severity.SKIPPED, {"left": 400 - MAX_NODES, "total": 400})


def test_a_node_with_a_problem_is_checked_and_the_problem_is_not_repeated() -> None:
    checks = check([Finding.of(AnyFault("mtu"), Merged((), 1, ["node-399"], {}))])
    assert [finding.key for finding in checks if finding.object == "node-399"] == ["sysctl"]


def test_an_unresponsive_node_is_unknown() -> None:
    checks = check(unresponsive="node-0")
    assert [finding.severity for finding in checks if finding.object == "node-0"] == [Severity.UNKNOWN]


def test_strict_mode_checks_no_node() -> None:
    assert [finding.key for finding in check(mode="strict")] == ["settings.left_out"]
