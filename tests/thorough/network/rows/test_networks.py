"""Vpcs, Subnets, gateways, NAT rules and Services, in a cluster of the real controller with one change at a time."""

import re
import shlex

import pytest
from msgspec.structs import replace

from ko_tui.backend.model.findings import cluster_findings
from ko_tui.backend.model.row_subjects import uncompared
from ko_tui.backend.paths.connection.tracing import trace_reply, trace_request, trace_whole_path
from ko_tui.backend.paths.trace.plan import prepare_trace
from ko_tui.backend.paths.trace.request import parse_line
from tests.support.changed_rows import ChangedCluster
from tests.support.differences import check_all_rows, row_differences
from tests.support.recordings import FOLDER, read_records
from tests.support.row_changes import (
    POLICY,
    ROUTE,
    ROUTER_PORT,
    SWITCH_PORT,
    VENDOR,
    Change,
    altered,
    detached,
    on_router,
    with_vip,
    without,
)
from tests.support.saved import uncached


@pytest.fixture(scope="module")
def shared() -> ChangedCluster:
    return ChangedCluster()


def differences(cluster: ChangedCluster) -> set[str]:
    drift = row_differences(cluster.session)
    for finding in cluster_findings(drift, {}, "kube-system"):
        assert finding.effect and finding.next_step
        assert not re.search(r"{\w+}", finding.title + finding.next_step)
    return {
        " ".join(filter(None, (item.key.removeprefix("drift."), item.case, item.owner.kind, item.owner.path)))
        for item in drift
    }


def new_differences(cluster: ChangedCluster, change: Change) -> set[str]:
    """Return what a change of the rows adds, and undo it."""
    before, database = differences(cluster), cluster.database
    change(cluster)
    try:
        return differences(cluster) - before
    finally:
        cluster.restore(database)


TCP = "cluster-tcp-loadbalancer"
WEB = "10.103.213.232:80"
CHANGES: dict[str, Change] = {
    "subnet router_port Subnet priv-net": without(SWITCH_PORT, '"priv-net-ovn-cluster"'),
    "subnet router_port Subnet tiny": altered(ROUTER_PORT, '"ovn-cluster-tiny"', enabled=False),
    "subnet router_port Subnet ten-b-net": altered(ROUTER_PORT, '"ten-b-ten-b-net"', networks="10.60.0.9/24"),
    "subnet router_port Subnet central-net": altered(ROUTER_PORT, '"ovn-cluster-central-net"', mac="none"),
    "subnet localnet Subnet under-net": altered(SWITCH_PORT, '"localnet.under-net"', tag=7),
    "subnet gateway Subnet ovn-default": without(POLICY, "ovn.default.kube.ovn.worker_ip6"),
    "subnet gateway Subnet central-net": altered(POLICY, '"ip4.src == 10.18.0.0/24"', nexthops="100.64.0.2"),
    "subnet policy Subnet priv-net": without(POLICY, '"ip4.dst == 10.17.0.0/24"'),
    "subnet balancer Subnet priv-net": detached("Logical_Switch", "priv-net", TCP),
    "node_policy Node kube-ovn-worker": without(POLICY, "172.18.0.3"),
    "vpc policy Vpc ovn-cluster": altered(POLICY, "10.18.0.0/24 &&", action="allow"),
    "vpc route Vpc ovn-cluster": without(ROUTE, '"::/0"'),
    "vpc route Vpc ten-a": altered(ROUTE, '"203.0.113.1"', nexthop="203.0.113.2"),
    "vpc external Vpc ten-a": without("Gateway_Chassis", "ten-a-external"),
    "vpc balancer Vpc ovn-cluster": without("Load_Balancer", '"cluster-udp-loadbalancer"'),
    "gateway_gone Vpc ten-a": altered("Gateway_Chassis", "ten-a-external", chassis_name="gone"),
    "nat OvnFip OvnFip f1": altered("NAT", "dnat_and_snat", logical_ip="10.50.0.9"),
    "nat OvnSnatRule OvnSnatRule s1": without("NAT", '"snat"'),
    "nat OvnDnatRule OvnDnatRule d1": detached("Logical_Router", "ten-a", "d1"),
    "service vip Service shop/web": with_vip(TCP, WEB, lambda _: None),
    "service none Service shop/web": with_vip(TCP, WEB, lambda _: []),
    "service some Service shop/web": with_vip(TCP, WEB, lambda backends: backends[1:]),
    "service old Service shop/web": with_vip(TCP, WEB, lambda backends: [*backends, "10.16.0.99:80"]),
    "old_vip Service shop/web": with_vip(TCP, "10.103.213.232:81", lambda _: ["10.16.0.99:80"]),
    f"old_vip Load_Balancer {TCP}": with_vip(TCP, "10.96.9.9:80", lambda _: ["10.16.0.99:80"]),
    "old_row Vpc ten-b": on_router(
        "ten-b", ROUTE, ip_prefix="1.0.0.0/8", nexthop="10.60.0.7", external_ids=VENDOR
    ),
    "deleted_owner Node gone": on_router(
        "ovn-cluster",
        POLICY,
        priority=30000,
        match="ip4.dst == 172.18.0.9",
        action="reroute",
        nexthops="100.64.0.9",
        external_ids=["map", [["node", "gone"], ["vendor", "kube-ovn"]]],
    ),
    f"network_by_hand {POLICY} 9 ip4": on_router("ten-b", POLICY, priority=9, match="ip4", action="drop"),
    "network_by_hand NAT snat 10.60.0.0/24": on_router(
        "ten-b", "NAT", type="snat", logical_ip="10.60.0.0/24", external_ip="203.0.113.9"
    ),
}


@pytest.mark.parametrize("expected", CHANGES)
def test_a_changed_row_names_its_owner_and_its_effect(shared: ChangedCluster, expected: str) -> None:
    assert new_differences(shared, CHANGES[expected]) == {expected}


def test_the_fix_for_a_vlan_has_an_argument_for_each_column(shared: ChangedCluster) -> None:
    shared.set(SWITCH_PORT, "localnet.under-net", tag=7)
    drift = row_differences(shared.session)
    shared.undo()
    (fix,) = (item.fix for item in drift if item.column == "tag")
    assert shlex.split(str(fix).partition("localnet.under-net")[2]) == ["tag=100", "tag_request=100"]


def test_another_valid_mac_address_is_no_difference(shared: ChangedCluster) -> None:
    assert not new_differences(shared, altered(ROUTER_PORT, '"ovn-cluster-tiny"', mac="0a:00:00:00:00:01"))


def test_a_missing_router_hides_the_rows_on_it(shared: ChangedCluster) -> None:
    change = without("Logical_Router", '"ten-b"')
    assert new_differences(shared, change) == {"vpc router Vpc ten-b"}


def test_a_gateway_policy_affects_only_the_pods_on_its_node(shared: ChangedCluster) -> None:
    database = shared.database
    CHANGES["subnet gateway Subnet ovn-default"](shared)
    (difference,) = (item for item in row_differences(shared.session) if item.case == "gateway")
    shared.restore(database)
    assert "shop/web-1" in difference.affected and "shop/web-2" not in difference.affected


def test_a_route_to_a_zone_whose_gateway_left_the_transit_switch(shared: ChangedCluster) -> None:
    def interconnect(cluster: ChangedCluster, hop: str) -> None:
        cluster.insert("Logical_Switch", {"name": "ts", "other_config": ["map", [["interconn-ts", "ts"]]]})
        port = {"name": "ts-az2", "type": "remote", "addresses": "00:00:00:00:00:02 169.254.100.2/24"}
        cluster.insert(SWITCH_PORT, port, ("Logical_Switch", "ts", "ports"))
        learned = ["map", [["ic-learned-route", "1"]]]
        on_router("ovn-cluster", ROUTE, ip_prefix="10.99.0.0/16", nexthop=hop, external_ids=learned)(cluster)

    assert not new_differences(shared, lambda cluster: interconnect(cluster, "169.254.100.2"))
    gone = new_differences(shared, lambda cluster: interconnect(cluster, "169.254.100.3"))
    assert gone == {"remote_gateway Vpc ovn-cluster"}


def trace_notes(cluster: ChangedCluster, words: str) -> list[str]:
    """Return the objects that a trace names as out of step."""
    session = cluster.session
    notes = trace_request(session, parse_line(words)).diagnosis.notes
    return [note.cause.path for note in notes if note.cause and note.key.startswith("drift.")]


def test_an_egress_gateway() -> None:
    """The recorded gateway has two pods, BFD, both IP families and trafficPolicy Local."""
    cluster = ChangedCluster()
    (record,) = read_records(FOLDER / "egress-gateway.json.xz")
    before = differences(cluster)
    for item in record["objects"]:
        template = "default/egw" if item["kind"] == "VpcEgressGateway" else "shop/agent"
        cluster.edit_object(item["kind"], template, lambda fields, item=item: fields.update(item))  # type: ignore[misc]

    def of_gateway() -> set[str]:
        return {text for text in differences(cluster) - before if " Pod " not in text}

    assert of_gateway() == {"egress_gateway VpcEgressGateway shop/out"}
    assert trace_notes(cluster, "default/client 198.51.100.7 icmp") == ["shop/out"]
    assert not trace_notes(cluster, "shop/web-1 198.51.100.7 icmp")

    for table, rows in record["rows"].items():
        for row in rows:
            cluster.insert(
                table, row, ("Logical_Router", "ovn-cluster", "policies") if table == POLICY else None
            )
    assert of_gateway() == {"egress_gateway VpcEgressGateway shop/out"}  # its port group is empty
    for name in ("client.default", "egw-76968f85f6-bckkv.default", "fills-tiny.default"):
        cluster.add(
            "Port_Group", "VEG.651ce9e1dc25", "ports", ["uuid", cluster.row(SWITCH_PORT, name)["_uuid"]]
        )
    assert not of_gateway()

    cluster.delete_object("Pod", f"shop/{record['objects'][1]['metadata']['name']}")
    assert of_gateway() == {"gateway_address VpcEgressGateway shop/out"}
    cluster.delete_object("VpcEgressGateway", "shop/out")
    assert "deleted_owner VpcEgressGateway shop/out" in of_gateway()


def test_objects_that_the_controller_has_not_applied() -> None:
    cluster = ChangedCluster()
    before = differences(cluster)
    drop = {"priority": 32100, "match": "ip4.dst == 10.18.0.0/24 && tcp.dst == 22", "action": "drop"}
    cluster.edit_object("Vpc", "ovn-cluster", lambda vpc: vpc["spec"]["policyRoutes"].append(drop))
    cluster.edit_object("Service", "shop/web", lambda service: service["spec"]["ports"][0].update(port=81))
    cluster.edit_object("VpcNatGateway", "gw1", lambda gateway: gateway["spec"].update(lanIp="10.60.0.253"))
    cluster.edit_object(
        "Pod", "kube-system/vpc-nat-gw-gw1-0", lambda pod: pod["status"].update(phase="Running")
    )
    cluster.delete_object("Service", "tenant-a/slr-slr1")
    assert differences(cluster) - before == {
        "vpc policy Vpc ovn-cluster",
        "service vip Service shop/web",
        "old_vip Service shop/web",
        "gateway_address VpcNatGateway gw1",
        "service vip SwitchLBRule slr1",
        "old_vip Load_Balancer vpc-ten-a-tcp-load",
    }
    assert trace_notes(cluster, "default/client central/batch tcp 22") == ["ovn-cluster"]
    assert not trace_notes(cluster, "default/client central/batch tcp 23")
    assert trace_notes(cluster, "default/client svc/shop/web tcp 81") == ["shop/web"]
    left_to_a_node = prepare_trace(cluster.session, parse_line("default/client svc/shop/web tcp 81"))
    assert trace_whole_path(cluster.session, left_to_a_node).works is None


def test_the_rows_of_a_missing_subnet_are_not_to_be_removed_while_they_have_ports() -> None:
    cluster = ChangedCluster()
    cluster.delete_object("Subnet", "join")
    drift = row_differences(cluster.session)
    findings = cluster_findings(drift, {}, "kube-system")
    assert "drift.deleted_owner" in {finding.key for finding in findings}
    assert not [finding.next_step for finding in findings if " nbctl " in finding.next_step]


def test_a_fip_on_a_port_that_does_not_exist(shared: ChangedCluster) -> None:
    change = altered("NAT", "dnat_and_snat", logical_port="gone")
    assert new_differences(shared, change) == {"nat OvnFip OvnFip f1"}


def test_a_backend_with_a_health_check_needs_its_port_mapping(shared: ChangedCluster) -> None:
    def change(cluster: ChangedCluster) -> None:
        cluster.set("Load_Balancer", "vpc-ten-a-tcp-load", ip_port_mappings=["map", []])

    assert new_differences(shared, change) == {"service some SwitchLBRule slr1"}


def test_the_switch_of_another_system_is_not_to_be_removed(shared: ChangedCluster) -> None:
    uuid = shared.insert("Logical_Switch", {"name": "neutron-1"})
    unowned = [item for item in row_differences(shared.session) if item.uuid == uuid]
    shared.undo()
    (finding,) = cluster_findings(unowned, {}, "kube-system")
    assert finding.next_step.endswith(f"list Logical_Switch {uuid}")


def test_a_node_with_two_addresses_of_one_family_is_not_checked(shared: ChangedCluster) -> None:
    second = {"type": "InternalIP", "address": "172.19.0.3"}
    shared.edit_object("Node", "kube-ovn-worker", lambda node: node["status"]["addresses"].append(second))
    unchecked = uncompared(check_all_rows(shared.session))
    shared.undo()
    assert "Node" in {item.kind for item in unchecked}


def test_a_lost_reply_names_the_missing_row() -> None:
    cluster = ChangedCluster()
    session = cluster.session
    south = uncached(session).database("sb")
    flows = south.table("Logical_Flow").containing('"ip4.dst == 10.18.0.0/24"')
    lost = [("Logical_Flow", row["_uuid"], None) for row in flows if row["priority"] == 31000]
    uncached(session)._databases["sb"] = south.changed(lost)
    without(POLICY, '"ip4.dst == 10.18.0.0/24"')(cluster)
    path = trace_reply(session, trace_request(session, parse_line("central/batch default/client icmp")))
    difference = path.failed_reply.difference
    assert difference is not None and (difference.object, difference.title) == (
        "central-net",
        path.diagnosis.deciding.facts["reason"],
    )


def test_a_source_route_to_the_router_itself_is_not_blamed(shared: ChangedCluster) -> None:
    request = replace(parse_line("tenant-b/b1 198.51.100.7 icmp"), ct=("est,rpl",) * 4)
    diagnosis = trace_request(shared.session, request).diagnosis
    assert diagnosis.next_steps[0].finding.key == "field"
    assert "198.51.100.7" in diagnosis.causes[0].title


def test_a_trace_to_a_peer_names_what_the_peering_lacks() -> None:
    cluster = ChangedCluster()
    assert not trace_notes(cluster, "tenant-b/b1 tenant-a/a1 icmp")
    spec = {
        "vpcPeerings": [{"remoteVpc": "ten-a", "localConnectIP": "169.254.0.2/30"}],
        "staticRoutes": [{"cidr": "10.50.0.0/16", "nextHopIP": "169.254.0.1", "policy": "policyDst"}],
    }
    cluster.edit_object("Vpc", "ten-b", lambda fields: fields["spec"].update(spec))
    assert trace_notes(cluster, "tenant-b/b1 tenant-a/a1 icmp") == ["ten-b"]
