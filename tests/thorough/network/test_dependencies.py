"""A problem reaches what depends on its object, and is listed before its effects."""

from collections.abc import Iterator
from typing import Any

import pytest
import time_machine

from ko_tui.backend.access.cluster.question import question
from ko_tui.backend.access.kinds.services import EndpointSlice, Service
from ko_tui.backend.commands.status.query import Status
from ko_tui.backend.commands.trace.query import TraceQuery
from ko_tui.backend.commands.why.query import Why
from ko_tui.backend.model.checks import check_subjects
from ko_tui.backend.model.dependencies import dependencies
from ko_tui.backend.model.facts.clock import cluster_now
from ko_tui.backend.model.finding import Finding, is_consequence
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.control_plane.controller import controller_leases
from ko_tui.backend.network.services.health_checks import HealthChecks
from ko_tui.backend.paths.diagnosis.model import CauseOf
from ko_tui.cli.entry import main
from ko_tui.util.escaping import utc_time
from tests.support.changed_rows import ChangedCluster
from tests.support.dependents import answers
from tests.support.examples.nodes import NODE, log_errors, repeat_error
from tests.support.examples.services import fail_health_check
from tests.support.folders import FIXTURES
from tests.support.problem_examples import Example, all_examples
from tests.unit.outputs.recording import NOW

_NOT_READY = {"conditions": [{"type": "Ready", "status": "False"}]}
_MISMATCH = "main|WARN|controller version - {} mismatch with northd version - 25.03.9-20.41.0-78.9"
_REACHING = (
    "NotReady-",
    "UnderPressure-",
    "Disconnected-",
    "CentralStopped-",
    "Unready-",
    "GatewayInHealthCheck-",
)


@pytest.fixture(autouse=True, scope="module")
def fixed_time() -> Iterator[None]:
    with time_machine.travel(NOW, tick=False):
        yield


def ask(cluster: ChangedCluster, query: Any) -> Any:
    with question():
        return query.run(cluster.session)


def status(cluster: ChangedCluster) -> list[Finding]:
    return list(ask(cluster, Status()).health.findings)


def trace(cluster: ChangedCluster, line: str) -> dict[str, Finding]:
    """Return the first finding with each key."""
    return {each.key: each for each in reversed(ask(cluster, TraceQuery(tuple(line.split()))).findings)}


def ago(cluster: ChangedCluster, seconds: float) -> str:
    return utc_time(cluster_now(cluster.session) - seconds)


def apply(cluster: ChangedCluster, *problems: str) -> list[str]:
    """Apply the first example of each problem, given by the name of its class, and return their keys."""
    examples = [next(each for each in all_examples() if each.problem.__name__ == name) for name in problems]
    for example in examples:
        example.change(cluster)
    return [example.problem.key for example in examples]


def edit(cluster: ChangedCluster, kind: str, key: str, seconds: float, **spec: Any) -> None:
    """Change the spec of an object so many seconds ago."""
    write = {"manager": "kubectl-edit", "operation": "Update", "time": ago(cluster, seconds)}
    cluster.edit_object(kind, key, lambda item: item["metadata"].update(managedFields=[write]))
    cluster.patch_object(kind, key, spec=spec)


def test_a_pod_depends_on_its_physical_network(cluster: ChangedCluster) -> None:
    kinds = [kind for kind, _ in dependencies(Model(cluster.session), [("Pod", "default/underlay")])]
    assert kinds == ["Pod", "Node", "Subnet", "Vpc", "Vlan", "ProviderNetwork"]


def test_a_gateway_node_is_a_dependency_of_its_subnet_alone(cluster: ChangedCluster) -> None:
    cluster.patch_object(
        "Subnet", "dhcp-net", spec={"gatewayType": "centralized", "gatewayNode": f"{NODE}:10.0.0.1"}
    )
    model = Model(cluster.session)
    assert ("Node", NODE) in dependencies(model, [("Subnet", "dhcp-net")])
    assert ("Node", NODE) not in dependencies(model, [("Pod", "default/dhcp-pod")])


@pytest.mark.sample(cases=2)
@pytest.mark.parametrize(
    "example", [each for each in all_examples() if str(each).startswith(_REACHING)], ids=str
)
def test_a_problem_reaches_its_dependents_and_no_others(cluster: ChangedCluster, example: Example) -> None:
    """``python -m tests.support.dependents`` counts the answers for all examples."""
    given = list(answers(cluster, example))
    assert given and not [answer.command for answer in given if not answer.is_right]


def test_a_lost_node_is_above_all_that_stops_with_it(cluster: ChangedCluster) -> None:
    cluster.patch_object("Node", NODE, status={"conditions": [{"type": "Ready", "status": "Unknown"}]})
    cluster.patch_object("Subnet", "dhcp-net", spec={"gatewayType": "centralized", "gatewayNode": NODE})
    cluster.patch_object("Pod", "kube-system/kube-ovn-controller-5465746d56-p22kj", status=_NOT_READY)
    cluster.patch_object("Deployment", "kube-system/kube-ovn-controller", status={"availableReplicas": 0})
    first, *others = status(cluster)
    assert (first.key, first.severity) == ("node.not_ready", Severity.CRITICAL)
    effects = {each.key for each in others if each.facts.get("caused_by") == first.key}
    assert effects >= {"component.unavailable", "subnet.gateway"}


@pytest.mark.parametrize(("seconds", "is_new"), [(60, True), (7200, False)])
def test_a_new_problem_is_above_an_old_one(cluster: ChangedCluster, seconds: float, is_new: bool) -> None:
    edit(cluster, "Vpc", "ovn-cluster", seconds)  # it has the policy route that cuts off the DNS of web-0
    first, second = [each for each in status(cluster) if not is_consequence(each)]
    assert (first.key, "new_since" in first.facts) == (
        "unreachable.dns" if is_new else "port.unbound",
        is_new,
    )
    assert "new_since" not in second.facts


@pytest.mark.parametrize(("pod", "is_affected"), [("default/underlay", True), ("default/web-1", False)])
@pytest.mark.parametrize("node", [NODE, "kube-ovn-worker"])
def test_a_provider_network_affects_its_pods_on_the_failed_node(
    cluster: ChangedCluster, pod: str, is_affected: bool, node: str
) -> None:
    cluster.patch_object("ProviderNetwork", "provider", status={"ready": False, "notReadyNodes": [node]})
    result = ask(cluster, Why(pod))
    keys = [each.key for each in (*result.findings, *result.view.other_problems)]
    assert ("object.not_ready" in keys[:1]) == ("object.not_ready" in keys) == (is_affected and node == NODE)


def test_a_subnet_that_is_being_deleted_names_what_it_waits_for(cluster: ChangedCluster) -> None:
    cluster.patch_object("Subnet", "dhcp-net", metadata={"deletionTimestamp": ago(cluster, 20)})
    result = ask(cluster, Why("subnet/dhcp-net"))
    assert result.ok is None and "dhcp-pod.default" in result.findings[0].evidence
    neighbours = {(each.kind, each.name, each.is_dependent) for each in result.view.neighbours}
    assert neighbours >= {("Vpc", "ovn-cluster", False), ("Pod", "default/dhcp-pod", True)}


def test_a_trace_has_the_vlan(cluster: ChangedCluster) -> None:
    assert (
        f"VLAN 100 on eth1 of {NODE}"
        in trace(cluster, "default/underlay 8.8.8.8 tcp 443")["path.setting"].title
    )


@pytest.mark.parametrize("is_rolled_back", [False, True])
def test_a_version_mismatch_counts_from_its_first_line_until_it_ends(
    cluster: ChangedCluster, is_rolled_back: bool
) -> None:
    log_errors(cluster, ())
    ovs = f"kube-system/{cluster.session.ovs(NODE).name}"
    cluster.edit_object("Pod", ovs, lambda pod: pod["spec"]["containers"][0].update(image="kube-ovn:v1.15.0"))
    current = dict(cluster.south_row("SB_Global", "nb_cfg!=-1")["options"])["northd_internal_version"]
    time = ago(cluster, 1200)
    line = _MISMATCH.format(current if is_rolled_back else "25.03.0-20.41.0-78.1")
    cluster.set_log(cluster.session.ovs(NODE).name, f"{time} {time}|00001|{line}\n")
    listed = [each.severity for each in status(cluster) if each.key == "log.known"]
    assert listed == ([] if is_rolled_back else [Severity.CRITICAL])
    causes = [each.facts.get("caused_by") for each in status(cluster) if each.key == "version.skew"]
    assert causes == [None if is_rolled_back else "log.known"]
    assert ("log.known" in trace(cluster, "default/web-1 default/server icmp")) != is_rolled_back


@pytest.mark.parametrize(("edited_ago", "severities"), [(7200, [Severity.WARNING]), (1, [])])
def test_a_known_error_of_the_controller_ends_when_its_object_is_corrected(
    cluster: ChangedCluster, edited_ago: float, severities: list[Severity]
) -> None:
    edit(cluster, "Vpc", "vpc2", edited_ago)
    (lease,) = controller_leases(Model(cluster.session))
    repeat_error(cluster, lease.holder, 'error syncing add/update vpc "vpc2": no external gw nodes', (1,))
    assert [
        each.severity for each in ask(cluster, Why("vpc/vpc2")).findings if each.key == "log.known"
    ] == severities


@pytest.mark.parametrize(
    ("name", "line", "setting"),
    [
        ("macvlan-gateway", "tenant-a/a1 172.18.0.3 icmp", "is a macvlan on br-phys"),
        ("target-port", "shop/client svc/shop/front tcp 80", "port 8000, not 80"),
        (
            "target-port",
            "under/edge svc/default/kubernetes tcp 443",
            "spec.u2oInterconnection of Subnet under-net",
        ),
    ],
)
def test_the_first_setting_of_a_trace_is_the_one_that_decides(name: str, line: str, setting: str) -> None:
    cluster = ChangedCluster(str(FIXTURES / f"features/{name}.kosnap"), keeps_connections=True)
    assert setting in trace(cluster, line)["path.setting"].title


def test_a_floating_ip_is_entered_where_its_flow_accepts_the_old_mac_address() -> None:
    cluster = ChangedCluster(str(FIXTURES / "features/stale-floating-ip.kosnap"), keeps_connections=True)
    findings = trace(cluster, "203.0.113.1 203.0.113.20 tcp 8080")
    assert "OvnFip portal" in findings["path.setting"].title
    assert "nat.stale_target" in findings


def test_a_trace_advises_on_the_cause_first(cluster: ChangedCluster) -> None:
    apply(cluster, "Disconnected", "Unbound")
    result = ask(cluster, TraceQuery(("default/server", "default/multi-peer", "icmp"))).trace
    (cause,) = (note for note in result.diagnosis.notes if note.detail(CauseOf))
    assert result.diagnosis.next_steps[0].text == cause.next_step


@pytest.mark.parametrize(
    "pair", [("PodFails", "Offline"), ("PodFails", "SpeakerStopped"), ("NotReady", "SmallMtu")]
)
def test_two_independent_faults_are_two_entries(cluster: ChangedCluster, pair: tuple[str, str]) -> None:
    keys = apply(cluster, *pair)
    assert set(keys) <= {finding.key for finding in status(cluster) if not is_consequence(finding)}


@pytest.mark.parametrize(
    ("problem", "name"),
    [
        ("NoBridgeMapping", "Subnet/external"),
        ("NoBridgeMapping", f"Node/{NODE}"),
        ("DiskNearlyFull", f"Node/{NODE}"),
        ("NoBgpSession", f"Node/{NODE}"),
        ("DuplicateAddress", "Subnet/ovn-default"),
        ("NodeLost", "default/web-1"),
    ],
)
def test_why_fails_with_a_problem_that_names_its_object(
    cluster: ChangedCluster, problem: str, name: str
) -> None:
    (key,) = apply(cluster, problem)
    result = ask(cluster, Why(name))
    assert result.ok is False and key in {finding.key for finding in result.findings}


def test_a_trace_names_the_subnet_that_covers_an_unused_address(cluster: ChangedCluster) -> None:
    assert "Subnet dhcp-net" in trace(cluster, "default/client 10.17.0.200 tcp 80")["path.setting"].title


@pytest.mark.parametrize(("name", "severity"), [("http", Severity.CRITICAL), ("metrics", Severity.INFO)])
def test_an_offline_metrics_port_is_a_note(cluster: ChangedCluster, name: str, severity: Severity) -> None:
    fail_health_check(cluster)
    model = Model(cluster.session)
    for item in model.objects(EndpointSlice, "default"):
        if item.name.startswith("web-"):
            cluster.edit_object(item.kind, item.key, lambda fields: fields["ports"][0].update(name=name))
    (problem,) = check_subjects(Model(cluster.session), [HealthChecks.named(Service, "default/web")]).problems
    assert (problem.severity, problem.facts()["addresses"]) == (severity, ("10.16.0.13:8080",))


def test_why_takes_the_option_that_its_trace_advises(capsys: pytest.CaptureFixture[str]) -> None:
    main(["--demo", "why", "default/client", "svc/web", "tcp", "80", "-v"])
    assert "ls_in_pre_acl" in capsys.readouterr().out
