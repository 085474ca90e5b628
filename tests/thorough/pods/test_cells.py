"""The cells of pods, and their groups."""

from collections.abc import Callable

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.commands.pod_states.cells import PodCells
from ko_tui.backend.commands.pod_states.pod_survey import PodSurvey
from ko_tui.backend.commands.pods.groups import common_group
from ko_tui.backend.commands.pods.query import Pods
from ko_tui.backend.model.checks import CheckResult
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.network.nodes.foreign_flows import ForeignDrop, NodeDrops
from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.trace.next_hop import ProbeNotAllowedError
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.screens.pods.groups import MAX_PEEKED, Outline, make_groups
from tests.integration.screens.conftest import open_demo
from tests.support.faults_for_tests import AnyFault
from tests.support.saved import open_model


def surveyed(cluster: Cluster, *keys: str) -> PodSurvey:
    survey = PodSurvey(keys or None)
    survey.read_all(cluster)
    return survey


def traced(cluster: Cluster, request: TraceRequest) -> Outcome:
    try:
        return trace_request(cluster, request).outcome
    except ProbeNotAllowedError:  # the MAC address of a physical gateway is not known
        return Outcome.ALLOWED


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("open_cluster", [open_demo, open_model])
def test_each_cell_agrees_with_its_trace(open_cluster: Callable[[], Cluster]) -> None:
    cluster = open_cluster()
    endpoints = {end.key: end for end in cluster.inventory().endpoints}
    pairs = {
        (key, name): (cell.outcome, traced(cluster, request))
        for key, row in surveyed(cluster).cells().items()
        for name, cell in row.cells.items()
        if cell.outcome and (request := cell.request(endpoints[key]))
    }
    agreeing = {(Outcome.ALLOWED, Outcome.DELIVERED), *((outcome, outcome) for outcome in Outcome)}
    agreeing.add(
        (Outcome.NOT_CHECKED, Outcome.ALLOWED)
    )  # a trace allows what leaves for the physical network
    if open_cluster is open_model:  # its source routes break paths to the API server beyond OVN
        agreeing.add((Outcome.NOT_CHECKED, Outcome.FAILS))
    assert len(pairs) > 30
    assert {cell: pair for cell, pair in pairs.items() if pair not in agreeing} == {}


def test_what_was_not_checked_has_no_good_result(model: Cluster) -> None:
    survey = surveyed(model, "default/client")
    checks = survey.checks

    def port_and_dns() -> list[Outcome | None]:
        return [survey.cells()["default/client"].cells[name].outcome for name in ("port", "dns")]

    assert port_and_dns() == [Outcome.DELIVERED, Outcome.ALLOWED]
    survey.checks = replace(checks, unqueried_nodes={"kube-ovn-worker"})
    assert port_and_dns() == [Outcome.NOT_CHECKED, Outcome.ALLOWED]
    survey.checks = replace(checks, result=CheckResult(unread={None: [UnreadError("late", is_error=True)]}))
    assert port_and_dns() == [Outcome.NOT_CHECKED] * 2
    foreign = ForeignDrop(NodeDrops("kube-ovn-worker", "kube-ovn-worker"), 0, "udp")
    survey.checks = replace(checks, result=CheckResult([foreign]))
    assert port_and_dns() == [Outcome.DELIVERED, Outcome.ALLOWED]
    assert survey.states()["default/client"].key == ForeignDrop.key
    survey.checks = checks
    survey.traces = replace(survey.traces, is_stale=True)
    assert port_and_dns()[1] is Outcome.NOT_CHECKED


def test_a_policy_is_named_even_if_it_blocks_no_source(model: Cluster) -> None:
    survey = surveyed(model, "prod/api-6b9f7")
    policies = {port: replace(own, note=None) for port, own in survey.traces.policies.items()}
    survey.traces = replace(survey.traces, policies=policies)
    cell = survey.cells()["prod/api-6b9f7"].cells["policy"]
    assert [policy.path for policy in cell.policies] == ["prod/np1"]


def test_the_command_groups_by_node(model: Cluster) -> None:
    groups = [(group.node, group.problems) for group in Pods(by="node").run(model).groups]
    assert groups == [("kube-ovn-worker", 1), ("kube-ovn-worker2", 2), ("kube-ovn-control-plane", 0)]


def test_a_broken_node_comes_first_with_its_cause_and_some_pods() -> None:
    pods = [Endpoint("pod", f"p{n}", "a", node=f"n{n % 3}", lsp=f"p{n}.a") for n in range(90)]
    broken = pods[2::3]
    states = {
        pod.key: PodCells(Finding(AnyFault("key"), Severity.CRITICAL, f"no DNS: {pod.name}"))
        for pod in broken
    }
    groups = make_groups("node", pods, states, {}, with_empty=True)
    assert groups[0].cause[0].endswith(" no DNS")
    assert Outline({}, 14, None).entries(groups) == [groups[0], *broken[:MAX_PEEKED], *groups[1:]]
    assert common_group(broken, pods) == ("node", "n2")
    assert common_group(pods[:2], pods) is None
