"""Answers fit a small terminal, and only faults are coloured."""

import re
from collections.abc import Iterator, Sequence
from contextlib import closing
from typing import Any

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import Resource
from ko_tui.backend.commands.pod_states.pod_checks import FewEndpoints
from ko_tui.backend.commands.pod_states.port_states import (
    EndpointChecks,
    endpoint_findings,
    endpoint_state,
)
from ko_tui.backend.commands.pods.query import Pods
from ko_tui.backend.commands.status.query import Status
from ko_tui.backend.commands.why.query import Why
from ko_tui.backend.commands.why.sources import SourceRow, _answers
from ko_tui.backend.model.checks import CheckResult
from ko_tui.backend.model.names.lookup import find_endpoint
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.unread import UnreadError
from ko_tui.render.folding import folded
from ko_tui.render.lines import Line, plain
from ko_tui.render.page import Page
from ko_tui.render.pods import render_pods
from ko_tui.render.sources import source_lines
from ko_tui.render.status.health import render_status
from tests.support.changed_model import changed_model
from tests.support.sources import reach_from
from tests.support.texts import english_templates

TERMINAL = Page(80)


@pytest.fixture(scope="module")
def healthy() -> Iterator[Cluster]:
    """The model in which default/web-0 and default/dhcp-pod leave through a node, like the other pods."""
    table = "Logical_Flow"
    to_node = "ip4.src == $ovn.default.kube.ovn.worker_ip4"
    matches = {
        "ip4.src == 10.16.0.12/32": "0",
        "ip4.src == 10.17.0.0/16": "0",
        to_node: f"{to_node} || ip4.src == {{10.16.0.12, 10.17.0.5}}",
    }
    with closing(changed_model()) as model:
        flows = [
            flow for flow in model.rows("sb", table, ("_uuid", "match")).value if flow["match"] in matches
        ]
    changes = (("sb", table, str(flow["_uuid"]), {"match": matches[flow["match"]]}) for flow in flows)
    with closing(changed_model(*changes)) as session:
        yield session


def assert_calm(lines: Sequence[Line], height: int = 23) -> None:
    assert len(folded(lines, 80)) <= height
    assert not [text for line in lines for text, tone in line if tone in ("bad", "warn")]


def test_status_has_its_tables_only_if_wide(healthy: Cluster) -> None:
    result = Status().run(healthy)
    assert_calm(render_status(result, Status(), TERMINAL), 5)
    assert any(
        "DATABASES" in plain(line) for line in render_status(result, Status(output_format="wide"), Page())
    )


def test_a_policy_is_not_a_problem_of_its_pod(healthy: Cluster) -> None:
    result = Pods().run(healthy)
    assert result.ok and "connection.blocked" in [row.check for row in result.pods]
    assert_calm(render_pods(result, Pods(), TERMINAL))
    assert len(render_pods(result, Pods(), Page())) == 1 + len(result.pods)


def test_a_policy_does_not_hide_a_failed_read(healthy: Cluster) -> None:
    pod = find_endpoint(healthy, "prod/db-0", "")
    checks = EndpointChecks(CheckResult(unread={None: [UnreadError("timed out", is_error=True)]}))
    traces = FewEndpoints(healthy, [pod], healthy.inventory()).trace(checks, None)
    assert endpoint_state(pod, checks, traces, {pod.key}).severity is Severity.UNKNOWN
    assert [state.key for state in endpoint_findings(pod, checks, traces)] == [
        "connection.blocked",
        "network.unread",
    ]


def test_sources_that_are_not_meant_to_connect(healthy: Cluster) -> None:
    result = Why("prod/api", ("tcp", "80")).run(healthy)
    states = {row.source.key: row.summary for row in result.sources}
    assert states["default/server"].outcome is Outcome.BLOCKED
    assert states["default/underlay"].outcome is Outcome.NOT_CHECKED
    assert states["vpc2/tenant-a"].is_separate
    assert result.ok is False
    checked = [row for row in result.sources if row.summary.outcome is not Outcome.NOT_CHECKED]
    assert_calm(source_lines(checked, lists_all=False))


def test_a_separate_vpc_decides_only_alone(healthy: Cluster) -> None:
    client, tenant = (
        SourceRow(find_endpoint(healthy, key, ""), reach_from(healthy, key, "default/web-1", "icmp"))
        for key in ("default/client", "vpc2/tenant-a")
    )
    assert _answers([client, tenant], faults_only=False) == [True]
    assert _answers([tenant], faults_only=False) == [False]


def test_a_peered_vpc_is_meant_to_connect(healthy: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    listed = healthy.source.list
    spec = {"vpcPeerings": [{"remoteVpc": "ovn-cluster", "localConnectIP": "169.254.0.1/30"}]}

    def with_peering(resource: Resource, **options: Any) -> Any:
        found = listed(resource, **options)
        return replace(
            found, items=[replace(item, spec=spec) if item.name == "vpc2" else item for item in found.items]
        )

    monkeypatch.setattr(healthy.source, "list", with_peering)
    result = reach_from(healthy, "vpc2/tenant-a", "default/web-1", "icmp")
    assert result.is_lost and not result.is_separate


def test_advice_to_change_something_is_not_followed_by_a_listing() -> None:
    change = r"(^|[.,] |and |or )(restart|remove|delete|correct|recreate|replace|enable|set) [^.:]*"
    listing = r"(kubectl (get|describe|logs)|(kubectl ko|ko-tui) \w+ctl (\S+ )?(find|show|\S*list))\b"
    assert not [text for text in english_templates() if re.search(f"(?i){change}: {listing}", text)]
