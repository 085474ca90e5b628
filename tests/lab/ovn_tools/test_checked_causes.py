"""States that have the symptom of one cause, and another cause. A real ovn-northd computes the flows."""

from collections.abc import Mapping
from typing import Any, NamedTuple

import pytest

from ko_tui.backend.access.snapshot.source import demo_path
from ko_tui.backend.commands.status.query import Status
from ko_tui.backend.commands.trace.query import TraceQuery
from ko_tui.backend.commands.why.query import Why
from ko_tui.backend.network.services.endpoints import service_slices
from ko_tui.backend.paths.diagnosis.model import Diagnosis
from ko_tui.backend.paths.diagnosis.service_rules import BalancedForOutside
from tests.support.changed_rows import ChangedCluster
from tests.support.examples.vms import TAP, make_vm
from tests.support.prerequisites import needs_ovn
from tests.support.problem_examples import patched
from tests.support.saved import DIGIT_FILE, PEERING_FILE

pytestmark = needs_ovn
DEMO = str(demo_path())
TO_PEER = "default/client tenant-b/b1 icmp"
FROM_PEER = "tenant-b/b1 default/client icmp"
OUT = "tenant-a/a1 198.51.100.7 icmp"
NODE_POLICY = "ovn-cluster 29000 'ip4.src == $ovn.default.kube.ovn.worker_ip4'"
VIP = "lsp-add ten-b-net vip -- lsp-set-addresses vip '02:00:00:00:00:01 10.60.0.200'"
TYPO = "ip4.src = 10.16.0.0/16"


class State(NamedTuple):
    """After ``nbctl`` and with ``specs``, a connection has the finding ``key``, whose texts name a ``fact``."""

    connection: str
    key: str
    fact: str = ""
    nbctl: str = ""
    specs: Mapping[str, Mapping[str, Any]] = {}
    file: str = PEERING_FILE


def acl(priority: int, match: str, action: str) -> dict[str, Any]:
    return {"direction": "to-lport", "priority": priority, "match": match, "action": action}


def external_port(router: str, host: int) -> str:
    return (
        f"lrp-add {router} {router}-out 02:00:00:00:00:0{host} 203.0.113.{host}/24 -- lsp-add out out-{router} -- "
        f"set Logical_Switch_Port out-{router} type=router addresses=router options:router-port={router}-out"
    )


STATES = {
    "no peering": State("tenant-a/a1 tenant-b/b1 icmp", "other_vpc"),
    "the advised policy": State(
        TO_PEER, "output", "", "lr-policy-add ovn-cluster 29001 'ip4.dst == 10.60.0.0/24' allow"
    ),
    "peering without a route": State(
        FROM_PEER, "no_route", "ten-b", "lr-route-del ten-b 10.16.0.0/25", {"Vpc/ten-b": {"staticRoutes": []}}
    ),
    "peering without a route in the default VPC": State(
        TO_PEER,
        "diverted",
        "spec.staticRoutes",
        "lr-route-del ovn-cluster 10.60.0.0/24",
        {"Vpc/ovn-cluster": {"staticRoutes": []}},
    ),
    "peering on one side": State(
        FROM_PEER,
        "peering.one_way",
        "ovn-cluster",
        "lrp-del ovn-cluster-ten-b",
        {"Vpc/ovn-cluster": {"vpcPeerings": []}},
    ),
    "peering with a wrong next hop": State(
        FROM_PEER, "unowned_address", "169.254.0.3", "lr-route-add ten-b 10.16.0.0/26 169.254.0.3"
    ),
    "policy with several next hops": State(
        TO_PEER,
        "diverted",
        "29500",
        "lr-policy-add ovn-cluster 29500 'ip4.src == 10.16.0.0/16' reroute 100.64.0.2,100.64.0.3",
    ),
    "underlay pod behind a gateway pod": State(
        "vpc2/tenant-a default/underlay icmp",
        "port.unbound",
        "tenant-b",
        "lr-route-add vpc2 0.0.0.0/0 10.16.0.11",
        file=DEMO,
    ),
    "underlay pod behind a working gateway pod": State(
        "tenant-b/b1 default/client icmp",
        "output",
        "b2",
        "lr-route-add ten-b 10.16.0.0/26 10.60.0.3 -- lsp-add ovn-default wire -- lsp-set-type wire localnet",
        file=DIGIT_FILE,
    ),
    "route in another table": State(
        OUT, "no_route", "blue", "--route-table=blue lr-route-add ten-a 0.0.0.0/0 10.50.0.9"
    ),
    "route to no network": State(OUT, "no_route", "192.0.2.1", "lr-route-add ten-a 0.0.0.0/0 192.0.2.1"),
    "invalid policy": State(
        OUT, "row.invalid_match", "ten-a", "lr-policy-add ten-a 9 'ip4.src = 10.50.0.0/24' reroute 10.50.0.9"
    ),
    "invalid policy for others": State(
        OUT, "no_route", "", f"lr-policy-add ten-a 9 '{TYPO}' reroute 10.50.0.9"
    ),
    "no node policy": State(
        "default/client 198.51.100.7 icmp", "no_node_policy", "", f"lr-policy-del {NODE_POLICY}"
    ),
    "node policy to no network": State(
        "default/client 198.51.100.7 icmp",
        "unused_policy",
        "192.0.2.1",
        "set Logical_Router_Policy 1e4ba779 nexthops=192.0.2.1",
    ),
    "NAT rule that is not applied": State(
        "default/server 198.51.100.7 icmp",
        "unused_nat",
        "203.0.113.77",
        "lr-nat-add ovn-cluster dnat 203.0.113.77 10.16.0.11 -- "
        "lr-policy-add ovn-cluster 29500 ip4 reroute 203.0.113.1 -- "
        "static-mac-binding-add ovn-cluster-external 203.0.113.1 02:00:00:00:00:01",
        file=DEMO,
    ),
    "policies of equal priority": State(
        "default/client 198.51.100.7 icmp",
        "undefined_path",
        "",
        "lr-policy-add ovn-cluster 29500 ip4 reroute 100.64.0.2 -- "
        "lr-policy-add ovn-cluster 29500 icmp4 reroute 100.64.0.3",
    ),
    "link-local address behind an external gateway": State(
        "default/server 169.254.25.10 udp 53",
        "link_local_leaves",
        "29500",
        "lr-policy-add ovn-cluster 29500 ip4 reroute 203.0.113.1",
        file=DEMO,
    ),
    "underlay without load balancers": State(
        "default/underlay svc/kube-system/kube-dns udp 53",
        "physical_route",
        "enableLb",
        "clear Logical_Switch vlan100 load_balancer",
        {"Subnet/vlan100": {"enableLb": False}},
        DEMO,
    ),
    "invalid ACL": State(
        "default/client shop/saver icmp",
        "row.invalid_match",
        TYPO,
        f"acl-add 10-7-backup to-lport 9 '{TYPO}' allow -- acl-add 10-7-backup to-lport 8 ip drop",
        {"Subnet/10-7-backup": {"acls": [acl(9, TYPO, "allow"), acl(8, "ip", "drop")]}},
        DIGIT_FILE,
    ),
    "equal ACLs of two subnets": State(
        "default/client shop/saver icmp",
        "subnet_acl",
        "ACL 1",
        "acl-add 10-7-backup to-lport 8 icmp4 drop -- acl-add ten-b-net to-lport 8 icmp4 drop",
        {"Subnet/10-7-backup": {"acls": [acl(8, "icmp4", "drop")]}},
        DIGIT_FILE,
    ),
    "ACL like that of a private subnet": State(
        "default/client shop/saver icmp",
        "subnet_acl",
        "ACL 1",
        "acl-add 10-7-backup to-lport 1000 ip drop",
        {"Subnet/10-7-backup": {"acls": [acl(1000, "ip", "drop")]}},
        DIGIT_FILE,
    ),
    "policies with the same match": State(
        FROM_PEER,
        "router_policy",
        "route 2",
        "lr-policy-add ten-b 8 ip4 allow -- lr-policy-add ten-b 9 ip4 drop",
        {
            "Vpc/ten-b": {
                "policyRoutes": [
                    {"priority": 8, "match": "ip4", "action": "allow"},
                    {"priority": 9, "match": "ip4", "action": "drop"},
                ]
            }
        },
    ),
    "drop rule of a security group": State(
        "default/server prod/db-0 tcp 80",
        "security_group",
        "tcp.dst == 80",
        "acl-add ovn.sg.sg1 to-lport 18483 'outport == @ovn.sg.sg1 && tcp.dst == 80' drop",
        file=DEMO,
    ),
    "Service of another VPC": State(
        "tenant-a/a1 svc/kube-system/kube-dns udp 53", "service_in_other_vpc", "ovn-cluster"
    ),
    "backend without a port": State(
        "tenant-b/b2 svc/tenant-b/slr-one tcp 80", "drift.service", "ip_port_mappings", VIP, file=DIGIT_FILE
    ),
}


@pytest.mark.sample(cases=5)
@pytest.mark.parametrize("name", STATES)
def test_trace_names_the_real_cause(name: str) -> None:
    state = STATES[name]
    cluster = ChangedCluster(state.file)
    if state.nbctl:
        cluster.nbctl(state.nbctl)
    for path, spec in state.specs.items():
        patched(*path.split("/"), spec=spec)(cluster)
    diagnosis = TraceQuery(tuple(state.connection.split())).run(cluster.session).trace.diagnosis
    texts = {item.key: f"{item.title} {item.next_step}" for item in (*diagnosis.findings, *diagnosis.causes)}
    assert state.key in texts, texts
    assert state.fact in texts[state.key]


def test_backend_that_is_no_pod_of_the_namespace_has_no_health_check() -> None:
    cluster = ChangedCluster(DIGIT_FILE)
    cluster.nbctl(VIP)
    for item in service_slices(cluster.session, "tenant-b", "slr-one"):
        cluster.edit_object("EndpointSlice", item.key, lambda fields: fields["endpoints"][0].pop("targetRef"))
    report = TraceQuery(("tenant-b/b2", "svc/tenant-b/slr-one", "tcp", "80")).run(cluster.session)
    assert [step.finding.key for step in report.trace.diagnosis.next_steps] == ["unmapped_backends"]


def test_pod_of_another_vpc_is_an_outside_client_of_a_load_balancer() -> None:
    cluster = ChangedCluster(PEERING_FILE)
    cluster.nbctl(
        "ls-add out -- lb-add eip 203.0.113.9:80 10.60.0.2:80 -- lr-lb-add ten-b eip -- "
        f"{external_port('ten-a', 8)} -- {external_port('ten-b', 9)} -- lrp-set-gateway-chassis ten-b-out any -- "
        "static-mac-binding-add ten-a-out 203.0.113.9 02:00:00:00:00:09"
    )
    chassis = cluster.south_row("Port_Binding", "logical_port=a1.tenant-a")["chassis"]
    cluster.set_south("Port_Binding", "logical_port=cr-ten-b-out", chassis=["uuid", chassis])
    trace = TraceQuery(("tenant-a/a1", "203.0.113.9", "tcp", "80")).run(cluster.session).trace
    assert trace.leg.traced.outputs == ["b1.tenant-b"]
    assert not trace.diagnosis.find(BalancedForOutside)


def diagnosis_of(cluster: ChangedCluster, connection: str) -> Diagnosis:
    return TraceQuery(tuple(connection.split())).run(cluster.session).trace.diagnosis


def test_generated_policy_with_an_invalid_match_is_neither_missing_nor_old() -> None:
    cluster = ChangedCluster(PEERING_FILE)
    cluster.nbctl(
        """set Logical_Router_Policy 1e4ba779 'match="ip4.src == $ovn.default.kube.ovn.worker_ip4,::1"'"""
    )
    keys = {finding.key for finding in Status().run(cluster.session).findings}
    assert keys & {"row.invalid_match", "drift.subnet", "drift.old_row"} == {"row.invalid_match"}


def test_invalid_policy_decides_about_a_packet_that_leaves_another_way() -> None:
    cluster = ChangedCluster(PEERING_FILE)
    cluster.nbctl(f"lr-policy-add ovn-cluster 29500 '{TYPO}' reroute 100.64.0.2")
    assert diagnosis_of(cluster, "default/client 198.51.100.7 icmp").deciding.key == "row.invalid_match"


def test_port_in_the_gateway_groups_of_two_nodes() -> None:
    cluster = ChangedCluster(PEERING_FILE)
    port = cluster.row("Logical_Switch_Port", "client.default")["_uuid"]
    cluster.nbctl(f"add Port_Group ovn.default.kube.ovn.worker2 ports {port}")
    assert diagnosis_of(cluster, "default/client 198.51.100.7 icmp").deciding.key == "drift.gateway_stale"


def test_endpoint_that_the_load_balancer_lacks() -> None:
    cluster = ChangedCluster(DEMO)
    backend = cluster.row("Load_Balancer", "cluster-udp-loadbalancer")["vips"]["10.96.0.10:53"].split(",")[0]
    cluster.nbctl(f"--may-exist lb-add cluster-udp-loadbalancer 10.96.0.10:53 {backend} udp")
    diagnosis = diagnosis_of(cluster, "default/client 10.96.0.10 udp 53")
    assert "omitted_endpoints" in {each.key for each in diagnosis.findings}
    assert diagnosis.next_steps[0].finding.key == "drift.service"


def test_mapping_to_a_port_that_does_not_exist() -> None:
    cluster = ChangedCluster(DIGIT_FILE)
    mappings = " ".join(f"""'ip_port_mappings:10.60.0.{host}="gone:10.60.0.9"'""" for host in (2, 3))
    cluster.nbctl(f"{VIP} -- set Load_Balancer vpc-ten-b-tcp-load {mappings}")
    findings = diagnosis_of(cluster, "tenant-b/b2 svc/tenant-b/slr-one tcp 80").findings
    difference = next((each for each in findings if each.key == "drift.service"), None)
    assert difference is not None and "=gone" in difference.title


def test_next_hop_of_a_nat_gateway_without_a_pod() -> None:
    cluster = ChangedCluster(PEERING_FILE)
    cluster.nbctl("lr-route-add ten-a 198.51.100.7/32 10.50.0.99")
    cluster.add_object(
        "VpcNatGateway", {"metadata": {"name": "gw9"}, "spec": {"vpc": "ten-a", "lanIp": "10.50.0.99"}}
    )
    diagnosis = diagnosis_of(cluster, OUT)
    assert diagnosis.deciding.cause and diagnosis.deciding.cause.name == "gw9"
    assert [step.finding.key for step in diagnosis.next_steps] == ["unowned_address"]


def test_missing_route_to_a_peer_has_its_next_hop() -> None:
    cluster = ChangedCluster(PEERING_FILE)
    cluster.nbctl("lr-route-del ten-b 10.16.0.0/25")
    cluster.patch_object("Vpc", "ten-b", spec={"staticRoutes": []})
    assert "169.254.0.1" in diagnosis_of(cluster, FROM_PEER).next_steps[0].text


def add_vip(cluster: ChangedCluster, mac: str) -> None:
    port = "front.tenant-b"
    cluster.nbctl(
        f"lsp-add ten-b-net {port} -- lsp-set-addresses {port} '{mac} 10.60.0.200' -- "
        f"lsp-set-options {port} arp_proxy=true"
    )
    spec = {"namespace": "tenant-b", "subnet": "ten-b-net", "type": "switch_lb_vip"}
    cluster.add_object("Vip", {"metadata": {"name": "front"}, "spec": spec})


def test_vip_with_the_mac_address_of_its_router() -> None:
    cluster = ChangedCluster(PEERING_FILE)
    add_vip(cluster, cluster.row("Logical_Router_Port", "ten-b-ten-b-net")["mac"])
    diagnosis = diagnosis_of(cluster, "tenant-b/b1 10.60.0.1 icmp")
    assert (diagnosis.verdict, diagnosis.reason_key) == ("may_stop", "port.shared_address")
    for title in (diagnosis.headline, Why("tenant-b/b1").run(cluster.session).title):
        assert "router's MAC" in title and "Vip front" in title


def test_port_of_a_vip_is_not_called_a_pod() -> None:
    cluster = ChangedCluster(PEERING_FILE)
    add_vip(cluster, "02:00:00:00:00:01")
    assert "Vip front" in diagnosis_of(cluster, "tenant-b/b1 10.60.0.200 icmp").headline


def test_certain_loss_outranks_a_problem_of_the_guest() -> None:
    cluster = ChangedCluster(PEERING_FILE)
    make_vm(cluster, "tenant-a/a1", TAP)
    diagnosis = diagnosis_of(cluster, OUT)
    assert (diagnosis.verdict, diagnosis.reason_key) == ("stops", "no_route")
    assert "vm.no_address" in {note.key for note in diagnosis.notes}
    assert "no_route" in {
        check.facts.get("reason") for check in Why("vm/tenant-a/a1").run(cluster.session).checks
    }


def test_lost_gateway_does_not_mean_no_network() -> None:
    cluster = ChangedCluster(PEERING_FILE)
    cluster.nbctl("lrp-set-enabled ten-b-ten-b-net disabled")
    assert Why("tenant-b/b1").run(cluster.session).title.startswith("tenant-b/b1 has a ")


@pytest.mark.parametrize(
    ("connection", "route", "ok"),
    [
        (OUT, "ten-a 198.51.100.7/32 10.50.0.99", None),
        (FROM_PEER, "ten-b 10.16.0.0/26 169.254.0.3", False),
        ("node/kube-ovn-worker 10.16.0.250 icmp", "ovn-cluster 10.16.0.250/32 100.64.0.99", False),
    ],
)
def test_only_a_next_hop_among_pods_may_be_a_second_address(
    connection: str, route: str, ok: bool | None
) -> None:
    cluster = ChangedCluster(PEERING_FILE)
    cluster.nbctl(f"lr-route-add {route}")
    result = TraceQuery(tuple(connection.split())).run(cluster.session)
    assert (result.ok, result.reason) == (ok, "unowned_address")


@pytest.mark.parametrize(
    ("rule", "protocol", "ok"),
    [
        ("acl-add ovn-default to-lport 1500 'tcp.flags == 0x18' drop", "tcp", None),
        ("acl-add ovn-default to-lport 1500 'tcp.flags == 0x18' drop", "udp", True),
        ("acl-add ovn-default to-lport 1500 ct.est allow-related", "tcp", True),
        ("lr-policy-add ovn-cluster 32100 'tcp.flags == 0x10' drop", "tcp", None),
    ],
)
def test_reach_does_not_pass_a_rule_for_later_packets(rule: str, protocol: str, ok: bool | None) -> None:
    cluster = ChangedCluster(DEMO)
    cluster.nbctl(rule)
    result = Why("default/server", (protocol, "80")).run(cluster.session)
    assert ("later_packets" in {finding.key for finding in result.findings}) is (ok is None)


def test_a_vpc_shows_what_its_own_route_blocks() -> None:
    cluster = ChangedCluster(DEMO)
    route = {"priority": 32100, "match": "udp.dst == 53", "action": "drop"}
    cluster.edit_object("Vpc", "ovn-cluster", lambda vpc: vpc["spec"]["policyRoutes"].append(route))
    cluster.nbctl("lr-policy-add ovn-cluster 32100 'udp.dst == 53' drop")
    findings = Why("vpc/ovn-cluster").run(cluster.session).findings
    assert ("unreachable.dns", "info") in [(finding.key, finding.severity) for finding in findings]


def test_the_inner_address_of_a_nat_rule_may_be_a_second_address() -> None:
    cluster = ChangedCluster(DEMO)
    cluster.nbctl("lr-nat-add ovn-cluster dnat_and_snat 203.0.113.77 10.17.0.77")
    result = TraceQuery(("203.0.113.1", "203.0.113.77", "icmp")).run(cluster.session)
    assert (result.ok, result.reason) == (None, "unowned_address")
