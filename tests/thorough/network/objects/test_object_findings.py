"""Findings on Kube-OVN's own objects: what is not ready, what failed, and full subnets."""

from typing import Any

import pytest

from ko_tui.backend.access.objects import KubeObject, Metadata
from ko_tui.backend.access.snapshot.source import SnapshotSource
from ko_tui.backend.access.source import Listing, Resource
from ko_tui.backend.commands.status.collect import collect_health
from ko_tui.backend.commands.status.subjects import StatusScope
from ko_tui.backend.model.budget import Budget
from ko_tui.backend.model.checks import check_all
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import cluster_findings
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.row_subjects import uncompared
from ko_tui.backend.network.nodes.subject import NodeSubject
from ko_tui.backend.network.objects.subject import ObjectStatus
from tests.support.changed_model import changed_model
from tests.support.changed_rows import ChangedCluster
from tests.support.row_changes import ROUTE, SWITCH_PORT, Change, altered
from tests.support.saved import MODEL_FILE


def found(monkeypatch: pytest.MonkeyPatch, **objects: dict[str, Any]) -> list[Finding]:
    """Return the findings on the model with these objects added or replaced: KIND__NAME={"spec": .., "status": ..}."""
    made: dict[str, list[KubeObject]] = {}
    for key, parts in objects.items():
        plural, _, name = key.replace("_", "-").partition("--")
        made.setdefault(plural, []).append(KubeObject(Metadata(name=name), **parts))
    saved = SnapshotSource.list

    def listed(self: SnapshotSource, resource: Resource, **options: Any) -> Listing:
        if resource.plural in made:
            items = (*saved(self, resource, **options).items, *made[resource.plural])
            return Listing(list({item.name: item for item in items}.values()))
        return saved(self, resource, **options)

    monkeypatch.setattr(SnapshotSource, "list", listed)
    findings = collect_health(changed_model()).findings
    # The rows are still those of the model's objects.
    return [finding for finding in findings if not finding.key.startswith("drift.")]


def test_an_eip_without_its_gateway_stops_its_rules_too(monkeypatch: pytest.MonkeyPatch) -> None:
    finding, rule = found(
        monkeypatch,
        iptables_eips__shop={"spec": {"natGwDp": "gw1"}, "status": {"ready": False}},
        iptables_snat_rules__out={"spec": {"eip": "shop"}, "status": {}},
    )
    assert finding.key == "nat.not_ready"
    assert (finding.object, finding.facts["refers_to"]) == ("shop", "gw1")
    assert (rule.object, rule.facts["caused_by_object"]) == ("out", "shop")
    assert finding.next_step == "Create VpcNatGateway gw1, or correct natGwDp of IptablesEIP shop."


def test_an_eip_that_gives_no_reason(monkeypatch: pytest.MonkeyPatch) -> None:
    (finding,) = found(monkeypatch, ovn_eips__eip7={"spec": {"type": "nat"}, "status": {"ready": False}})
    assert finding.title == "OvnEip eip7 is not ready"
    assert "app=kube-ovn-controller --tail=2000 | grep eip7" in finding.next_step


def test_a_rule_names_what_it_translates(monkeypatch: pytest.MonkeyPatch) -> None:
    findings = found(
        monkeypatch,
        ovn_eips__eip1={"spec": {"type": "nat"}, "status": {"ready": False}},
        ovn_fips__fip1={"spec": {"ovnEip": "eip1", "v4Ip": "10.16.0.12"}, "status": {"ready": False}},
    )
    assert [(one.object, one.facts["serves"]) for one in findings] == [("eip1", ""), ("fip1", "10.16.0.12")]


def test_what_is_well_or_not_in_use_is_no_finding(monkeypatch: pytest.MonkeyPatch) -> None:
    full = {"v4availableIPs": 0, "v4usingIPs": 0, "v6availableIPs": 0, "v6usingIPs": 0}
    ready = {"type": "Ready", "status": "Unknown", "reason": "Init", "message": "Not Observed"}
    assert not found(
        monkeypatch,
        ovn_eips__node={"spec": {"type": "lsp"}, "status": {"ready": False}},
        vpc_nat_gateways__gw1={"status": {"replicas": 1}},
        iptables_eips__shop={"spec": {"natGwDp": "gw1"}, "status": {"ready": True}},
        subnets__dhcp_net={"spec": {"protocol": "IPv4"}, "status": {**full, "conditions": [ready]}},
        subnets__join={"spec": {"protocol": "IPv4"}, "status": {"v4availableIPs": 3, "v6availableIPs": 0}},
    )


def test_full_and_rejected_subnets(monkeypatch: pytest.MonkeyPatch) -> None:
    failed = {
        "type": "Validated",
        "status": "False",
        "reason": "ValidateLogicalSwitchFailed",
        "message": "overlaps",
    }
    rejected, miscounted, full = found(
        monkeypatch,
        subnets__a={"spec": {"protocol": "IPv4"}, "status": {"conditions": [failed]}},
        subnets__join={"spec": {"protocol": "Dual"}, "status": {"v4availableIPs": "0", "v4usingIPs": "253"}},
    )
    assert (miscounted.key, miscounted.facts["counted"]) == ("subnet.counter", 253)
    assert rejected.title == "Subnet a is not ready"
    assert rejected.evidence == "ValidateLogicalSwitchFailed: overlaps"
    assert (full.object, full.facts["used"], full.facts["caused_by"]) == ("join", 253, miscounted.key)


def test_a_network_that_is_not_ready_on_a_lost_node_is_told_of_the_node(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    lost = {"conditions": [{"type": "Ready", "status": "False", "reason": "NodeStatusUnknown"}]}
    network = {"status": {"ready": False, "notReadyNodes": ["n1"]}}
    assert [f.key for f in found(monkeypatch, provider_networks__net1=network)] == ["object.not_ready"]
    keys = [f.key for f in found(monkeypatch, provider_networks__net1=network, nodes__n1={"status": lost})]
    assert "node.not_ready" in keys and "object.not_ready" not in keys


def test_what_the_controller_could_not_apply(monkeypatch: pytest.MonkeyPatch) -> None:
    failed = {
        "node": "n2",
        "type": "Ready",
        "status": "False",
        "reason": "InitOVSBridgeFailed",
        "message": "no eth9",
    }
    findings = found(
        monkeypatch,
        provider_networks__net1={"status": {"ready": False, "notReadyNodes": ["n2"], "conditions": [failed]}},
        security_groups__web={"status": {"ingressLastSyncSuccess": False, "egressLastSyncSuccess": True}},
        vlans__v7={"status": {"conflict": True}},
    )
    assert sorted((f.title, f.evidence) for f in findings) == [
        ("ProviderNetwork net1 is not ready", "n2: InitOVSBridgeFailed: no eth9"),
        ("SecurityGroup web is not ready", "not applied: ingress"),
        ("Vlan v7 is not ready", "another Vlan of its provider network has the same ID"),
    ]


@pytest.mark.flows
@pytest.mark.parametrize(
    ("change", "packet", "evidence"),
    [
        (
            altered(SWITCH_PORT, "localnet.vlan100", tag=200, tag_request=200),
            "from default/underlay",
            "switch port localnet.vlan100 has tag=200, expected 100",
        ),
        (
            lambda cluster: cluster.delete(SWITCH_PORT, "dhcp-net-ovn-cluster"),
            "from default/dhcp-pod",
            "switch port dhcp-net-ovn-cluster is missing",
        ),
        (
            altered(ROUTE, '"0.0.0.0/0"', nexthop="100.10.0.1"),
            "",
            "0.0.0.0/0 → 100.10.0.1: no network of the router contains the next hop",
        ),
    ],
)
def test_the_status_names_what_connects_no_subnet(change: Change, packet: str, evidence: str) -> None:
    cluster = ChangedCluster(MODEL_FILE)
    scope = StatusScope(queried="none")
    before = collect_health(cluster.session, scope).findings
    change(cluster)
    cluster.run_northd()
    findings = collect_health(cluster.session, scope).findings
    finding, *_ = (each for each in findings if each not in before)
    assert finding.evidence.endswith(evidence)
    assert packet in finding.evidence


def test_gateways_and_vpcs_that_do_not_work(monkeypatch: pytest.MonkeyPatch) -> None:
    central = {"gatewayType": "centralized", "gatewayNode": "kube-ovn-worker:172.18.0.3, lost:172.18.0.9"}
    gone = {"gatewayType": "centralized", "gatewayNode": "lost, kube-ovn-worker9"}
    findings = found(
        monkeypatch,
        subnets__join={"spec": central},
        subnets__dhcp_net={"spec": gone},
        vpcs__vpc2={"status": {"standby": False}},
        vpcs__ovn_cluster={"status": {"standby": True}},
    )
    assert sorted((f.title, f.evidence) for f in findings) == [
        (
            "The gatewayNode of subnet dhcp-net is not a node of this cluster",
            "gatewayNode: lost, kube-ovn-worker9",
        ),
        ("Vpc vpc2 is not ready", "its status gives no reason"),
    ]


def test_policies_that_kube_ovn_ignores_are_not_missing() -> None:
    """With --enable-np=false it writes no groups or sets for policies, and no ACLs for nodes."""
    cluster = ChangedCluster(MODEL_FILE)
    before = collect_health(cluster.session).findings
    for table in ("Port_Group", "Address_Set"):
        for row in cluster.database.table(table).rows(("name", "external_ids")):
            if row["name"].startswith("np1.prod"):
                cluster.delete(table, row["name"])
    for node in ("control.plane", "worker", "worker2"):
        cluster.set("Port_Group", f"node.kube.ovn.{node}", acls=["set", []])
    health = collect_health(cluster.session)
    assert health.findings == before
    assert "NetworkPolicy" in {item.kind for item in uncompared(health.checked)}


@pytest.mark.parametrize(("cidr", "cause"), [("172.18.0.0/16", "object.not_ready"), ("10.16.0.0/16", None)])
def test_a_rejected_subnet_is_the_cause_for_nodes_inside_it(
    cluster: ChangedCluster, cidr: str, cause: str | None
) -> None:
    rejected = {"conditions": [{"type": "Validated", "status": "False"}]}
    cluster.patch_object("Subnet", "ovn-default", spec={"cidrBlock": cidr}, status=rejected)
    cluster.edit_object("Node", "kube-ovn-worker", lambda item: item["metadata"].update(annotations={}))
    result = check_all(Model(cluster.session, budget=Budget()), NodeSubject, ObjectStatus)
    findings = cluster_findings(result.problems, result.causes, "kube-system")
    assert {finding.key: finding.facts.get("caused_by") for finding in findings}["node.no_port"] == cause
