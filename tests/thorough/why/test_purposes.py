"""``why OBJECT`` asks whether the object does its job, and a trace names what changed or missed its packet."""

from functools import cache
from pathlib import Path
from typing import Any

import pytest

from ko_tui.backend.access.kinds.containers import Container
from ko_tui.backend.access.kinds.ovn_nat import OvnFip, OvnSnatRule
from ko_tui.backend.access.kinds.registry import KINDS, WORKLOAD_KINDS
from ko_tui.backend.access.snapshot.source import demo_path
from ko_tui.backend.commands.status.query import Status
from ko_tui.backend.commands.trace.query import TraceQuery
from ko_tui.backend.commands.trace.unused_gateways import UnusedGateway
from ko_tui.backend.commands.why.purposes import PURPOSES
from ko_tui.backend.commands.why.query import Why
from ko_tui.backend.model.facts.controller_flags import tproxy_flag
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.control_plane.controller import controller_leases
from ko_tui.backend.network.objects.addresses import UnownedAddress
from ko_tui.backend.network.ports.binding import GatewayUnbound
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.connection.round_trip import follow_connections
from ko_tui.backend.paths.trace.request import parse_words
from ko_tui.ovn.effects import Part
from tests.support import object_jobs
from tests.support.changed_rows import REAL_FILE, ChangedCluster
from tests.support.examples.gateways import reroute, route_to
from tests.support.examples.nodes import repeat_error
from tests.support.examples.vms import AGENT, make_vm
from tests.support.folders import FIXTURES
from tests.support.problem_examples import ESTABLISHED

DEMO = str(demo_path())
FEATURES = FIXTURES / "features"


@cache
def _opened(path: str) -> ChangedCluster:
    return ChangedCluster(path)


def saved(path: str | Path) -> ChangedCluster:
    cluster = _opened(str(path))
    cluster.undo()
    return cluster


def why(cluster: ChangedCluster, name: str) -> Any:
    return Why(name).run(cluster.session)


def trace(cluster: ChangedCluster, connection: str) -> Any:
    return TraceQuery(tuple(connection.split())).run(cluster.session)


def with_key(result: Any, key: str) -> list[Finding]:
    return [finding for finding in result.findings if finding.key == key]


def test_each_kind_has_a_purpose() -> None:
    assert {*PURPOSES, *WORKLOAD_KINDS, "Service", *object_jobs.WITHOUT_PURPOSE} == set(KINDS)


@pytest.mark.sample(cases=2)
@pytest.mark.parametrize("check", object_jobs.CHECKS, ids=lambda check: check.__name__)
@pytest.mark.parametrize("path", object_jobs.CLUSTERS, ids=lambda path: path.stem)
def test_one_object_of_each_kind(path: Path, check: object_jobs.Check) -> None:
    answers = object_jobs.answers(ChangedCluster(str(path)), check)
    assert [name for name, is_right in answers if not is_right] == []


@pytest.mark.parametrize(
    ("minutes", "is_failing"), [((0.5, 0.25, 0), True), ((0.02, 0.01, 0), False), ((1.3, 1.2, 1), False)]
)
def test_an_error_counts_while_the_controller_retries(minutes: tuple[float, ...], is_failing: bool) -> None:
    cluster = saved(DEMO)
    for lease in controller_leases(Model(cluster.session)):
        repeat_error(cluster, lease.holder, 'error syncing add/update subnet "join": new', minutes)
    result = why(cluster, "subnet/join")
    assert result.ok is not is_failing and result.worst is not Severity.OK
    assert bool(with_key(Status().run(cluster.session), "log.object")) is is_failing


def test_an_error_in_the_log_of_any_node_is_a_problem_of_its_object() -> None:
    cluster = saved(DEMO)
    repeat_error(cluster, cluster.session.cni("kube-ovn-worker2").name, "no route for subnet join")
    (error,) = with_key(why(cluster, "subnet/join"), "log.object")
    assert error.severity is Severity.WARNING and "ko-tui" not in error.next_step


def test_a_rule_has_the_problems_of_its_service_and_needs_one() -> None:
    cluster = saved(REAL_FILE)
    assert with_key(why(cluster, "slr/slr1"), "service.offline")
    cluster.patch_object("SwitchLBRule", "slr1", metadata=ESTABLISHED)
    cluster.delete_object("Service", "tenant-a/slr-slr1")
    assert with_key(why(cluster, "slr/slr1"), "object.not_created")


def test_a_security_group_without_rules_has_a_purpose(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = saved(DEMO)
    cluster.add_object("SecurityGroup", {"metadata": {"name": "new"}})
    monkeypatch.setattr("ko_tui.backend.commands.why.objects.cluster_findings", lambda *_: [])
    assert why(cluster, "SecurityGroup/new").checks[0].key == "object.purpose"


def test_an_invalid_vlan_id_is_the_cause_and_is_never_suggested() -> None:
    cluster = saved(REAL_FILE)
    cluster.patch_object("Vlan", "vlan100", spec={"id": 5000})
    (subnet,) = (each for each in why(cluster, "vlan/vlan100").view.neighbours if each.is_dependent)
    findings = why(cluster, f"subnet/{subnet.name}").findings
    assert (findings[0].key, findings[0].object) == ("object.not_ready", "vlan100")
    assert findings[1].facts["caused_by_object"] == "vlan100"
    assert not any("tag=5000" in finding.next_step for finding in findings)


def test_a_next_hop_may_be_a_second_address_of_a_port() -> None:
    cluster = saved(DEMO)
    route_to(cluster, "10.16.0.99")
    mac = cluster.south_row("Port_Binding", "logical_port=web-1.default")["mac"].split()[0]
    cluster.insert_south("MAC_Binding", logical_port="ovn-cluster-ovn-default", ip="10.16.0.99", mac=mac)
    assert not with_key(why(cluster, "vpc/ovn-cluster"), UnownedAddress.key)
    cluster.set_south("MAC_Binding", 'ip="10.16.0.99"', mac="02:00:00:00:00:99")
    (problem,) = with_key(why(cluster, "vpc/ovn-cluster"), UnownedAddress.key)
    assert problem.severity is Severity.WARNING  # it is not the cause of the other faults of this Vpc


def test_a_trace_names_the_pod_that_had_its_next_hop() -> None:
    cluster = saved(DEMO)
    reroute(cluster, "10.16.0.13", "ovn-default")
    cluster.set("Logical_Switch_Port", "web-1.default", addresses="62:8a:8b:92:34:99 10.16.0.98")
    delivery = 'match="eth.dst == 62:8a:8b:92:34:3a"'
    cluster.set_south("Logical_Flow", delivery, match="0")
    (loss,) = with_key(trace(cluster, "default/server 8.8.8.8 tcp 443"), "unowned_address")
    assert loss.severity is Severity.CRITICAL and "default/web-1" in loss.title


def test_a_service_counts_the_endpoints_that_a_client_reaches() -> None:
    cluster = saved(DEMO)
    assert why(cluster, "svc/default/web").endpoints.facts["reached"] == 3
    cluster.set_south("Port_Binding", "logical_port=web-1.default", chassis=["set", []])
    facts = why(cluster, "svc/default/web").endpoints.facts
    assert (facts["ready"], facts["reached"], facts["missed"]) == (3, 2, ("10.16.0.13:8080",))


def test_a_service_uses_the_recorded_connection_of_a_snapshot() -> None:
    cluster = ChangedCluster(str(FIXTURES / "clusters/ipv4-no-load-balancer.kosnap"), keeps_connections=True)
    assert why(cluster, "svc/test/far").sample


@pytest.mark.parametrize(
    ("spec", "is_named"),
    [
        ({"policies": [{"subnets": ["ovn-default"]}]}, True),
        ({"policies": [{"ipBlocks": ["10.16.0.0/24"]}]}, True),
        (
            {
                "selectors": [
                    {"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "default"}}}
                ]
            },
            True,
        ),
        ({"selectors": [{"podSelector": {"matchLabels": {"app": "other"}}}]}, False),
        ({"vpc": "vpc2", "policies": [{"ipBlocks": ["10.16.0.0/24"]}]}, False),
    ],
)
def test_a_trace_names_the_egress_gateway_that_it_misses(spec: dict[str, object], is_named: bool) -> None:
    cluster = saved(DEMO)
    cluster.add_object("VpcEgressGateway", {"metadata": {"name": "gw", "namespace": "prod"}, "spec": spec})
    assert bool(with_key(trace(cluster, "default/server 8.8.8.8 tcp 443"), UnusedGateway.key)) is is_named
    assert bool(with_key(why(cluster, "default/server"), UnusedGateway.key)) is is_named
    assert not with_key(trace(cluster, "default/server default/client tcp 8080"), UnusedGateway.key)


def test_a_trace_names_the_nat_rule_that_it_misses() -> None:
    cluster = saved(DEMO)
    status = {"ready": True, "vpc": "ovn-cluster", "v4IpCidr": "10.16.0.0/16", "v4Eip": "203.0.113.99"}
    cluster.add_object("OvnSnatRule", {"metadata": {"name": "out"}, "status": status})
    (note,) = with_key(trace(cluster, "default/server 8.8.8.8 tcp 443"), UnusedGateway.key)
    assert note.cause and note.cause.key == ("OvnSnatRule", "out")


@pytest.mark.parametrize("is_confirmed", [False, True])
def test_a_trace_from_a_guest_states_the_address_that_it_assumes(is_confirmed: bool) -> None:
    cluster = saved(DEMO)
    make_vm(
        cluster,
        networkDataSecretRef={},
        status=AGENT | {"ipAddress": "10.16.0.13"} if is_confirmed else {},
    )
    settings = with_key(trace(cluster, "default/web-1 default/server tcp 8080"), "path.setting")
    assert any("10.16.0.13" in setting.title for setting in settings) is not is_confirmed


def test_an_address_without_a_port_names_the_ports_that_must_not_use_it() -> None:
    cluster = saved(DEMO)
    cluster.set(
        "Logical_Switch_Port", "web-1.default", port_security="62:8a:8b:92:34:3a 10.16.0.13 10.16.0.200"
    )
    for address, is_named in (("10.16.0.201", True), ("10.16.0.200", False)):
        assert (
            "web-1.default" in trace(cluster, f"default/server {address} tcp 80").findings[0].title
        ) is is_named


def test_a_node_that_masquerades_names_its_rule() -> None:
    session = ChangedCluster(
        str(FIXTURES / "clusters/ipv4-no-load-balancer.kosnap"), keeps_connections=True
    ).session
    (connection,) = follow_connections(
        session, [parse_words(["test/client", "10.99.250.178", "tcp", "80"])], None
    )
    assert isinstance(connection, Connection)
    (cause,) = (cause for hop in connection.path.request if hop.part is Part.NAT for cause in hop.causes)
    assert "--set-xmark 0x4000" in cause.title


def test_a_pod_without_snat_has_no_checked_way_out() -> None:
    cluster = saved(FIXTURES / "features/features.kosnap")
    steps = why(cluster, "tenant/tapi-1").checks
    assert [step.key for step in steps if step.facts.get("target") == "outside"] == ["pod.unverified"]


@pytest.mark.parametrize(
    ("args", "is_on"),
    [(None, None), ([], False), (["--enable-tproxy"], True), (["--enable-tproxy=$(ON)"], None)],
)
def test_the_flag_for_probes_in_a_custom_vpc(args: list[str] | None, is_on: bool | None) -> None:
    assert tproxy_flag(Container(args=args)) is is_on


def test_a_probe_in_a_custom_vpc_fails_without_tproxy() -> None:
    cluster = saved(FEATURES / "probe-in-custom-vpc.kosnap")
    container = {"name": "app", "readinessProbe": {"tcpSocket": {"port": 8080}}}
    unready = {"conditions": [{"type": "Ready", "status": "False"}], "containerStatuses": []}
    cluster.patch_object("Pod", "tenant-b/checker", spec={"containers": [container]}, status=unready)
    assert with_key(why(cluster, "tenant-b/checker"), "pod.not_ready")[0].severity is Severity.UNKNOWN
    template = {"spec": {"containers": [{"name": "cni-server", "args": ["--enable-tproxy=false"]}]}}
    cluster.patch_object("DaemonSet", "kube-system/kube-ovn-cni", spec={"template": template})
    assert with_key(why(cluster, "tenant-b/checker"), "pod.not_ready")[0].severity is Severity.CRITICAL


def test_an_unbound_gateway_port_is_a_problem_of_its_vpc_and_of_the_rules_that_need_it() -> None:
    cluster = saved(FEATURES / "features.kosnap")
    (fip,) = Model(cluster.session).objects(OvnFip)  # distributed
    (rule,) = Model(cluster.session).objects(OvnSnatRule)
    names = (f"OvnSnatRule/{rule.name}", f"OvnEip/{rule.eip}", f"Vpc/{rule.status.vpc}")
    assert not any(with_key(why(cluster, name), GatewayUnbound.key) for name in names)
    cluster.set_south("Port_Binding", f"logical_port=cr-{rule.status.vpc}-external", chassis=["set", []])
    assert all(with_key(why(cluster, name), GatewayUnbound.key) for name in names)
    assert why(cluster, f"OvnFip/{fip.name}").ok


def test_the_address_of_a_rule_is_not_served_in_another_vpc() -> None:
    cluster = saved(FEATURES / "features.kosnap")
    assert trace(cluster, "shop/client svc/tenant/slr-tapi").outcome == "fails"
    result = why(cluster, "svc/tenant/slr-tapi")
    assert result.ok
    assert all(row.is_exempt for row in result.sources if row.summary.key == "not_balanced")


def test_a_route_without_its_next_hop_is_only_related_to_the_objects_in_its_vpc() -> None:
    cluster = saved(DEMO)
    route_to(cluster, "10.16.0.99")
    result = why(cluster, "ip/server.default")
    assert result.ok
    assert UnownedAddress.key in {problem.key for problem in result.view.other_problems}
    assert "tenant-b" not in result.title  # it has the same address in another VPC
