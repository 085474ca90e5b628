"""``pods`` and ``why`` show what ``status`` reports about a pod or a Service, with the same severity."""

import pytest

from ko_tui.backend.access.source import ExecResult
from ko_tui.backend.commands.pods.query import Pods
from ko_tui.backend.commands.status.overview import read_overview, trace_overview, with_last_connections
from ko_tui.backend.commands.why.query import Why
from ko_tui.backend.model.names.lookup import find_endpoint
from ko_tui.backend.model.severity import Severity
from ko_tui.render.blocks import block_lines
from ko_tui.render.lines import plain
from ko_tui.render.page import Page
from ko_tui.render.status.model import StatusModel
from ko_tui.render.status.signs import sign
from ko_tui.render.why import render_why
from tests.support.changed_rows import ChangedCluster
from tests.support.folders import FIXTURES, ROOT

DEMO = str(ROOT / "ko_tui/demo/demo.kosnap")


def saved(name: str) -> ChangedCluster:
    return ChangedCluster(str(next(FIXTURES.rglob(f"{name}.kosnap"))))


def assert_warning(cluster: ChangedCluster, pod: str, key: str) -> None:
    for query in (Pods(), Pods(pod)):
        row = next(row for row in query.run(cluster.session).pods if row.key == pod)
        assert (row.check, row.network, row.cells.is_marked) == (key, Severity.WARNING, True)
    result = Why(pod).run(cluster.session)
    assert [item.severity for item in result.findings if item.key == key] == [Severity.WARNING]
    assert result.ok is False


def test_a_pod_that_is_not_ready_is_listed_before_the_healthy_ones() -> None:
    rows = Pods().run(saved("not-ready").session).pods
    first = next(row for row in rows if not row.cells.has_problem)
    assert (first.key, first.network, first.cells.is_marked) == ("secure/sweb", Severity.UNKNOWN, True)


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("phase", "field"), [("Running", "containerStatuses"), ("Pending", "initContainerStatuses")]
)
def test_a_crashing_pod_on_the_host_network(phase: str, field: str) -> None:
    pod = next(
        end.key
        for end in ChangedCluster(DEMO).session.inventory().endpoints
        if end.workload == "kube-ovn-cni"
    )
    cluster = ChangedCluster(DEMO)
    crashing = {"name": "cni-server", "restartCount": 5, "state": {"waiting": {"reason": "CrashLoopBackOff"}}}
    status = {"phase": phase, field: [crashing], "conditions": [{"type": "Ready", "status": "False"}]}
    cluster.patch_object("Pod", pod, status=status)
    assert_warning(cluster, pod, "component.failed")


def test_only_faults_count_against_a_service() -> None:
    assert Why("svc/demo/web").run(saved("dual-stack-gateways").session).ok is True
    assert Why("svc/default/web").run(ChangedCluster(DEMO).session).ok is False


def test_a_service_without_pods_is_a_warning_only_if_it_is_asked_for() -> None:
    session = ChangedCluster(DEMO).session
    first = Why("svc/empty").run(session).findings[0]
    assert (first.key, first.severity) == ("service.empty", Severity.WARNING)
    in_status = [each for each in read_overview(session).health.checked.problems if each.key == first.key]
    assert {each.severity for each in in_status} == {Severity.INFO}


@pytest.mark.parametrize(
    ("allocated", "expected"),
    [("true", ["Logical switch port", "OVS interface"]), ("", ["Address allocated", "Logical switch port"])],
)
def test_the_failed_step_of_a_pod_without_a_port(allocated: str, expected: list[str]) -> None:
    cluster = ChangedCluster(DEMO)
    cluster.patch_object(
        "Pod", "default/web-1", metadata={"annotations": {"ovn.kubernetes.io/allocated": allocated}}
    )
    cluster.delete("Logical_Switch_Port", "web-1.default")
    steps = Why("default/web-1").run(cluster.session).checks
    assert [step.title for step in steps if step.key == "pod.step"][:2] == expected


def test_the_status_tab_has_a_sign_until_the_checks_have_passed() -> None:
    session = saved("ipv6-nftables").session
    overview = read_overview(session)
    model = StatusModel(overview)
    model.add(overview)
    assert model.tab_mark() == sign("checking")[0]
    trace_overview(session, overview)
    model.add(with_last_connections(session, overview))
    assert not model.tab_mark()


def test_a_vpc_shows_the_lost_connections_of_its_own_pods() -> None:
    result = Why("vpc/ovn-cluster").run(ChangedCluster(DEMO).session)
    assert [(item.key, item.object) for item in result.findings] == [("unreachable.dns", "default/web-0")]
    assert Why("vpc/ovn-cluster").run(saved("dual-stack-gateways").session).ok is True


def test_a_fault_on_the_node_of_a_dns_server_leaves_its_clients_unchecked() -> None:
    cluster = ChangedCluster(DEMO)
    status = {"conditions": [{"type": "Ready", "status": "Unknown"}]}
    cluster.patch_object("Node", "kube-ovn-control-plane", status=status)
    assert Pods("default/client").run(cluster.session).ok, "the node still runs commands"
    cluster.edit_output("kube-ovn-control-plane", "dump-aggregate", lambda _: ExecResult(b"", b"", 142, 0.0))
    result = Pods("default/client").run(cluster.session)
    assert (result.ok, result.pods[0].network) == (None, Severity.UNKNOWN)


def test_each_nic_on_one_network_has_its_own_name() -> None:
    session = saved("fields").session
    names = [end.display_key for end in session.inventory().endpoints if end.name == "twice"]
    assert [find_endpoint(session, name, "").ips[0] for name in names[1:]] == ["10.39.0.61", "10.39.0.62"]


def _why_text(cluster: ChangedCluster, name: str) -> str:
    query = Why(name)
    return "\n".join(map(plain, block_lines(render_why(query.run(cluster.session), query, Page()), print)))


@pytest.mark.parametrize(
    ("name", "fault"),
    [("vpc2/tenant-b", "no network"), ("default/web-0", "DNS:"), ("prod/api-6b9f7", "ingress restricted")],
)
def test_the_headline_is_not_repeated(name: str, fault: str) -> None:
    headline, _, rest = _why_text(ChangedCluster(DEMO), name).partition("\n")
    assert fault in headline and fault not in rest


def test_a_failed_ovs_pod_is_quoted_once() -> None:
    cluster = ChangedCluster(DEMO)
    pod = ChangedCluster(DEMO).session.ovs("kube-ovn-worker2").name
    crashing = {
        "name": "openvswitch",
        "restartCount": 5,
        "state": {"waiting": {"reason": "CrashLoopBackOff"}},
    }
    status = {"containerStatuses": [crashing], "conditions": [{"type": "Ready", "status": "False"}]}
    cluster.patch_object("Pod", f"kube-system/{pod}", status=status)
    text = _why_text(cluster, "vpc2/tenant-b")
    assert text.count("CrashLoopBackOff") == text.count("No Open vSwitch pod is ready") == 1
