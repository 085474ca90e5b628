"""The checks of nodes: their variants and limits, their causes, and which packets they affect."""

import json
from collections.abc import Sequence

import pytest

from ko_tui.backend.access.source import Cancel, ExecResult, ExecTimeoutError, ForbiddenError
from ko_tui.backend.commands.follow.prediction import predict_drop
from ko_tui.backend.commands.status.collect import collect_health
from ko_tui.backend.commands.status.subjects import StatusScope
from ko_tui.backend.model.checks import check_all
from ko_tui.backend.model.facts.nodes import all_node_names
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Problem, Subject
from ko_tui.backend.network.nodes import conditions, daemons, devices, tunnels
from ko_tui.backend.network.nodes.kernel import NodeKernel, check_forwarding, check_kernel
from ko_tui.backend.network.nodes.logs import NodeLogs, check_logs
from ko_tui.backend.network.ports import binding, rows
from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.trace.request import parse_line, parse_words
from ko_tui.ovn.effects import Effect
from tests.support.changed_rows import ChangedCluster
from tests.support.examples.nodes import NODE, log_errors, use_real_rules
from tests.support.followed_paths import way
from tests.support.pod_states import read_states
from tests.support.problem_examples import subclasses_in_network
from tests.support.sources import reach_all
from tests.unit.network.questions import (
    FROM_POD,
    POD,
    TO_POD,
    checked,
    fail_commands,
    make,
    problem_types,
    traced,
)

OUTSIDE = f"{POD} 8.8.8.8 icmp"
ROUTES = """Route Table:
Cached: 10.16.0.0/16 dev ovn0 GW 100.64.0.1 SRC 100.64.0.4
Cached: 0.0.0.0/0 dev eth0 GW 172.18.0.1
"""


def test_only_a_recorded_health_check_stops_packets_in_the_real_cluster() -> None:
    result = check_all(Model(ChangedCluster().session), *subclasses_in_network(Subject))
    stopping = [(problem.key, problem.subject.name) for problem in result.problems if problem.packet_effect]
    assert stopping == [("service.offline", "tenant-a/slr-slr1")]


@pytest.mark.parametrize(
    ("name", "status", "message", "problems"),
    [
        ("Ready", "False", "container runtime network not ready", [conditions.NoNetworkPlugin]),
        ("Ready", "Unknown", "Kubelet stopped posting node status.", [conditions.NodeLost]),
        ("DiskPressure", "True", "", [conditions.DiskPressure]),
        ("NetworkUnavailable", "False", "", []),
    ],
)
def test_conditions(
    cluster: ChangedCluster, name: str, status: str, message: str, problems: list[type]
) -> None:
    condition = {"type": name, "status": status, "message": message}
    cluster.edit_object("Node", NODE, lambda node: node["status"].update(conditions=[condition]))
    assert problem_types(cluster) == problems


@pytest.mark.parametrize(
    ("cause", "other", "follows"),
    [
        (conditions.NotReady, daemons.SwitchSilent, False),  # commands still run there
        (conditions.NotReady, rows.Disabled, False),
        (daemons.SwitchSilent, binding.Unbound, True),
        (daemons.SwitchSilent, rows.WrongMac, False),
        (daemons.Disconnected, daemons.NoFlows, True),
    ],
)
def test_consequences(
    cluster: ChangedCluster, cause: type[Problem], other: type[Problem], follows: bool
) -> None:
    make(cluster, cause, other)
    result = checked(cluster)
    assert {problem.key for problem in result.problems} == {cause.key, other.key}
    assert [(type(effect), type(root)) for effect, root in result.causes.items()] == [
        (other, cause)
    ] * follows


@pytest.mark.parametrize(
    ("problem", "state"),
    [(daemons.ControllerStopped, "not running"), (daemons.ControllerSilent, "no response")],
)
def test_status_of_a_controller_that_is_down(
    cluster: ChangedCluster, problem: type[Problem], state: str
) -> None:
    make(cluster, problem)
    health = collect_health(cluster.session, StatusScope(nodes=[NODE]))
    (row,) = health.chassis
    assert (row.controller, row.is_healthy) == (state, False)
    (finding,) = (finding for finding in health.findings if finding.key == problem.key)
    assert f"kubectl logs -n kube-system {row.pod} " in finding.next_step


def test_disconnected_controller_concerns_only_its_node(cluster: ChangedCluster) -> None:
    make(cluster, daemons.Disconnected)
    results = reach_all(cluster.session, parse_words(["all", "default/server"]))
    assert (results[POD].works, results[POD].key) == (None, daemons.Disconnected.key)
    assert results["default/client"].works


@pytest.mark.parametrize(("datapath", "verdict"), [("netdev", Effect.STOPS), ("system", Effect.MAY_STOP)])
def test_stopped_switch(cluster: ChangedCluster, datapath: str, verdict: Effect) -> None:
    make(cluster, daemons.UserspaceSwitchStopped)
    cluster.set_south("Chassis", f"hostname={NODE}", other_config=["map", [["datapath-type", datapath]]])
    for line in (TO_POD, OUTSIDE, f"default/multi-peer {POD} tcp 8080"):
        assert traced(cluster, line) == (verdict, daemons.Silent.key)
    assert traced(cluster, f"vpc2/tenant-a {POD} tcp 8080") == (Effect.STOPS, "other_vpc")
    assert traced(cluster, f"{POD} {POD} tcp 8080")[0] is Effect.PASSES


@pytest.mark.parametrize(
    ("error", "verdict"),
    [
        (ForbiddenError("No exec."), Effect.NOT_READ),
        (ExecTimeoutError("No response.", begun=False), Effect.NOT_READ),
    ],
)
def test_unread_node_is_reported(cluster: ChangedCluster, error: Exception, verdict: Effect) -> None:
    fail_commands(cluster, "br-int", error)
    diagnosis = trace_request(cluster.session, parse_line(TO_POD)).diagnosis
    assert diagnosis.verdict is verdict
    assert [finding.facts["node"] for finding in diagnosis.findings if finding.key == "unread"] == [NODE]


def test_problem_of_a_node_is_the_state_of_its_pods(cluster: ChangedCluster) -> None:
    make(cluster, daemons.SwitchSilent)
    agent = next(
        pod for pod in cluster.session.inventory().endpoints if pod.host_network and pod.node == NODE
    )
    states = read_states(cluster.session, only={agent.key, POD, "default/client"})
    assert {key for key, state in states.items() if state.key == daemons.Silent.key} == {agent.key, POD}


def test_bridge_with_one_working_nic_forwards(cluster: ChangedCluster) -> None:
    line = "default/web-0 8.8.8.8 tcp 443"
    healthy = traced(cluster, line)
    make(cluster, devices.NicDown)
    assert traced(cluster, line) == (Effect.STOPS, devices.NicDown.key)
    for node in all_node_names(Model(cluster.session)):
        cluster.edit_output(node, "=2 list-ifaces", lambda names: f"{names}eth8\n")
    assert traced(cluster, line) == healthy


def test_bridge_whose_nics_cannot_be_listed_is_unknown(cluster: ChangedCluster) -> None:
    make(cluster, devices.NicDown)
    for node in all_node_names(Model(cluster.session)):
        cluster.edit_output(node, "=2 list-ifaces", lambda _: ExecResult(b"", b"Alarm clock", 142, 0.0))
    assert traced(cluster, "default/web-0 8.8.8.8 tcp 443") == (Effect.MAY_STOP, devices.NicDown.key)


def test_nothing_leaves_by_a_node_without_its_join_address(cluster: ChangedCluster) -> None:
    make(cluster, devices.NoJoinAddress)
    assert traced(cluster, OUTSIDE) == (Effect.STOPS, devices.NoJoinAddress.key)
    assert traced(cluster, FROM_POD)[0] is Effect.PASSES


@pytest.mark.parametrize(
    ("address", "device", "is_wrong"),
    [
        ("10.0.0.4", "eth5", False),
        ("10.0.0.4", "", False),
        ("10.0.0.4", "eth7", False),  # it has no address
        ("10.0.0.99", "eth5", True),
        ("172.18.0.4", "eth5", True),
        ("100.64.0.4", "", True),  # on ovn0
    ],
)
def test_tunnel_address_is_on_its_device(
    cluster: ChangedCluster, address: str, device: str, is_wrong: bool
) -> None:
    link = (
        "98: eth5: <BROADCAST,UP,LOWER_UP> mtu 1500 qdisc noqueue state UP group default qlen 1000\n"
        "    link/ether 02:00:00:00:00:05 brd ff:ff:ff:ff:ff:ff\n"
        "    inet 10.0.0.4/24 scope global eth5\n"
        "       valid_lft forever preferred_lft forever\n"
    )
    annotation = {"ovn.kubernetes.io/tunnel_interface": device}
    cluster.edit_output(NODE, "^ip addr", lambda text: text + link)
    cluster.edit_output(
        NODE, "error(,link_state)? list Interface", lambda text: text.replace("172.18.0.4", address)
    )
    cluster.edit_object("Node", NODE, lambda node: node["metadata"]["annotations"].update(annotation))
    assert problem_types(cluster) == [tunnels.WrongTunnelAddress] * is_wrong


@pytest.mark.parametrize("problem", [tunnels.WrongTunnelAddress, tunnels.OtherTunnelType])
def test_pods_of_one_node_need_no_tunnel(cluster: ChangedCluster, problem: type[Problem]) -> None:
    make(cluster, problem)
    assert traced(cluster, TO_POD) == (Effect.STOPS, problem.key)
    assert traced(cluster, f"default/multi-peer {POD} tcp 8080")[0] is Effect.PASSES


@pytest.mark.parametrize(("device", "verdict"), [("eth0", Effect.LEAVES), ("ovn0", Effect.PASSES)])
def test_kernel_has_the_routes_that_the_switch_omits(
    cluster: ChangedCluster, device: str, verdict: Effect
) -> None:
    cluster.edit_output(NODE, "ovs/route/show", lambda _: ROUTES)
    cluster.edit_output(NODE, "route get", lambda _: json.dumps([{"gateway": "172.18.0.1", "dev": device}]))
    assert traced(cluster, f"node//{NODE} {POD} tcp 80")[0] is Effect.PASSES
    assert traced(cluster, f"node//{NODE} default/dhcp-pod tcp 80")[0] is verdict


@pytest.mark.parametrize(("problem", "is_cause"), [(tunnels.NoTunnel, True), (daemons.Disconnected, False)])
def test_follow_takes_no_doubt_for_the_cause(
    cluster: ChangedCluster, problem: type[Problem], is_cause: bool
) -> None:
    make(cluster, problem)
    predicted = predict_drop(cluster.session, way(cluster.session, FROM_POD), Cancel())
    assert (predicted and predicted.key) == (problem.key if is_cause else None)


@pytest.mark.parametrize(("minutes", "count"), [((1,), 1), ((1, 1, 1), 1), ((40, 40), 0)])
def test_a_known_error_is_a_problem_at_once(
    cluster: ChangedCluster, minutes: Sequence[int], count: int
) -> None:
    log_errors(cluster, minutes)
    assert len(check_logs(Model(cluster.session), NodeLogs(NODE, NODE))) == count


@pytest.mark.parametrize(("state", "settings"), [("on", []), ("off", ["net.ipv6.conf.all.forwarding=0"])])
def test_forwarding_of_ipv6(cluster: ChangedCluster, state: str, settings: list[str]) -> None:
    use_real_rules(cluster)
    cluster.edit_output(
        NODE, "-6 netconf", lambda _: f"inet6 all forwarding {state}\ninet6 ovn0 forwarding off"
    )
    problems = check_forwarding(Model(cluster.session), NodeKernel(NODE, NODE))
    assert [problem.facts()["settings"] for problem in problems] == settings


def test_rules_of_a_real_node_have_no_problem(cluster: ChangedCluster) -> None:
    use_real_rules(cluster)
    assert check_kernel(Model(cluster.session), NodeKernel(NODE, NODE)) == []


@pytest.mark.parametrize(
    ("minutes", "ready_minutes", "count"), [((5, 4, 3), 6, 1), ((5, 4, 3), 2, 0), ((70, 65), 100, 0)]
)
def test_log_lines_count_for_an_hour_and_until_their_pod_becomes_ready(
    cluster: ChangedCluster, minutes: Sequence[int], ready_minutes: int, count: int
) -> None:
    log_errors(cluster, minutes, ready_minutes)
    problems = check_logs(Model(cluster.session), NodeLogs(NODE, NODE))
    assert [problem.key for problem in problems] == ["log.known"] * count
