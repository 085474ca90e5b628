"""Repairs of lost connections, on the bundled cluster."""

from __future__ import annotations

import json
from collections.abc import Callable
from pathlib import Path

import pytest
import yaml

from ko_tui.backend.access.kube.decoding import read_object
from ko_tui.backend.commands.fix.repairs import find_repairs
from ko_tui.backend.commands.what_if import trial
from ko_tui.backend.commands.what_if.edits import Edit
from ko_tui.backend.commands.what_if.ovn_copy import OvnCopy
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.cli.entry import main
from tests.support.prerequisites import needs_ovn
from tests.support.saved import MODEL_COMMAND, ON_MODEL
from tests.unit.made_faults import (
    HALF_PEERED,
    NO_FIP,
    NO_WAY_OUT,
    OTHER_PORT,
    TO_BLUE,
    Fault,
    mistyped_fip,
    model_with,
)

pytestmark = needs_ovn
Fix = Callable[..., str]


@pytest.fixture
def fix(capsys: pytest.CaptureFixture[str]) -> Fix:
    def run(*words: str, status: int = 0) -> str:
        assert main([ON_MODEL, "fix", *words]) == status
        done = capsys.readouterr()
        return done.err if status == 2 else done.out

    return run


def test_a_policy_gets_the_peer(fix: Fix) -> None:
    """The saved model's first fault: the diff adds the workload of the sender, and nothing else changes."""
    text = fix("default/server", "prod/api-6b9f7", "tcp", "80", "--all")
    assert text.startswith(
        "1. NetworkPolicy prod/np1: add namespace=default app=server to ingress.from. No side effects.\n"
        "2. Pod default/server: add role=client to labels."
    )
    first, _, second = text.partition("\nRepair 2: Pod default/server\n")
    added = [line[1:] for line in first.splitlines() if line.startswith("+")]
    assert yaml.safe_load("\n".join(added)) == [
        {
            "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "default"}},
            "podSelector": {"matchLabels": {"app": "server"}},
        }
    ]
    assert [line for line in second.splitlines() if line.startswith("+")] == ["+    role: client"]


@pytest.mark.slow
def test_a_repair_is_a_file_to_apply(fix: Fix) -> None:
    packet = ("default/server", "prod/api-6b9f7", "tcp", "80")
    written = yaml.safe_load(fix(*packet, "--manifest", "1"))
    assert (written["apiVersion"], written["kind"]) == ("networking.k8s.io/v1", "NetworkPolicy")
    assert written["metadata"] == {"name": "np1", "namespace": "prod"}
    assert len(written["spec"]["ingress"][0]["from"]) == 2
    assert "No repair -1: 2 were found." in fix(*packet, "--manifest=-1", status=2)


def test_a_connection_that_works_needs_none(fix: Fix) -> None:
    assert "OVN forwards this connection." in fix("default/client", "prod/api-6b9f7", "tcp", "80")


ACL = "{direction: to-lport, priority: 1500, match: 'tcp.dst == 80', action: drop}"
ROUTE_BACK = "{priority: 31500, match: 'ip4.dst == 10.16.0.10', action: drop}"
ROUTE = "{priority: 31500, match: 'ip4.dst == 10.17.0.0/16', action: drop}"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("fault", "packet", "changes"),
    [
        ("", "default/client prod/db-0 tcp 80", "SecurityGroup ingressRules: 10.16.0.10"),
        (
            "{kind: Subnet, metadata: {name: dhcp-net}, spec: {private: true}}",
            "default/client default/dhcp-pod tcp 80",
            "Subnet allowSubnets: 10.16.0.10/32",
        ),
        (
            f"{{kind: Subnet, metadata: {{name: ovn-default}}, spec: {{acls: [{ACL}]}}}}",
            "default/client default/server tcp 80",
            "Subnet acls: ip4.src == 10.16.0.10 && ip4.dst == 10.16.0.11 && tcp.dst == 80",
        ),
        (
            f"{{kind: Vpc, metadata: {{name: ovn-cluster}}, spec: {{policyRoutes: [{ROUTE}]}}}}",
            "default/client default/dhcp-pod tcp 80",
            "Vpc policyRoutes: ip4.src == 10.16.0.10 && ip4.dst == 10.17.0.5 && tcp.dst == 80",
        ),
        (
            f"{{kind: Vpc, metadata: {{name: ovn-cluster}}, spec: {{policyRoutes: [{ROUTE_BACK}]}}}}",
            "default/client default/dhcp-pod tcp 80",
            "Vpc policyRoutes: ip4.src == 10.17.0.5 && ip4.dst == 10.16.0.10 && tcp.src == 80",  # the reply
        ),
        (
            "{kind: NetworkPolicy, metadata: {name: lock}, spec: {podSelector: {matchLabels: {app: server}}, "
            "policyTypes: [Egress]}}",
            "default/server prod/api-6b9f7 tcp 80",
            "NetworkPolicy egress: app: api; NetworkPolicy ingress: app: server",  # two objects, together
        ),
    ],
)
def test_the_smallest_change_of_each_kind(fault: str, packet: str, changes: str, tmp_path: Path) -> None:
    with model_with(fault, tmp_path) as cluster:
        result = find_repairs(cluster, OvnCopy(cluster), parse_line(packet))
    repairs = result.repairs
    assert result.works is False
    wanted = [each.partition(": ") for each in changes.split("; ")]
    assert len(repairs[0].edits) == len(wanted)
    for edit, (place, _, text) in zip(repairs[0].edits, wanted, strict=True):
        before, after = edit.texts()
        kind, field = place.split()
        assert edit.kind == kind and edit.original.spec.get(field) != edit.changed.spec[field]
        assert text not in before and text in after


@pytest.mark.slow
def test_a_selector_with_a_typing_mistake_and_a_missing_port(tmp_path: Path, fix: Fix) -> None:
    fault = "{kind: Service, metadata: {name: web}, spec: {selector: {app: wbe}}}"
    request = parse_line("default/server svc/default/web tcp 80")
    with model_with(fault, tmp_path) as cluster:
        result = find_repairs(cluster, OvnCopy(cluster), request)
    repairs = result.repairs
    assert repairs[0].edits[0].changed.spec["selector"] == {"app": "web"}
    text = fix("default/server", "svc/default/web", "tcp", "81")
    assert (
        "also allows other traffic" in text
        and "No pair loses connections; 15 pairs gain" in text
        and "+    port: 81" in text
    )
    assert "callers" not in text and "callers" in fix("default/server", "web:81", "--all")


@pytest.mark.slow
def test_a_route_that_no_object_has_is_removed(fix: Fix) -> None:
    packet = ("default/web-0", "svc/kube-system/kube-dns", "udp", "53")
    text = fix(*packet)
    assert "1. Remove Logical_Router_Static_Route 10.16.0.12 via 203.0.113.1. Breaks other" in text
    assert (
        "from outside the cluster to 203.0.113.10" in text
    )  # the replies of its floating IP take this route
    assert "--manifest" not in text
    command = "ko-tui --allow-write nbctl remove Logical_Router ovn-cluster static_routes 328e7b99-"
    assert command in text and fix(*packet, "--manifest", "1", status=1).startswith(f"# {command}")


@pytest.mark.slow
def test_a_cluster_network_policy_gets_a_first_rule(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(trial, "kube_ovn_release", lambda _cluster: (1, 16))
    deny = "{action: Deny, from: [{namespaces: {}}]}"
    spec = f"{{tier: Admin, priority: 3, subject: {{namespaces: {{}}}}, ingress: [{deny}]}}"
    fault = f"{{kind: ClusterNetworkPolicy, metadata: {{name: lock}}, spec: {spec}}}"
    with model_with(fault, tmp_path) as cluster:
        request = parse_line("default/client default/server tcp 80")
        result = find_repairs(cluster, OvnCopy(cluster), request)
    repairs = result.repairs
    assert result.works is False and len(repairs[0].edits) == 1
    first, *others = repairs[0].edits[0].changed.spec["ingress"]
    assert first["action"] in ("Accept", "Pass") and others == [yaml.safe_load(deny)]


def test_what_no_object_can_mend(fix: Fix) -> None:
    text = fix("vpc2/tenant-a", "vpc2/tenant-b", "tcp", "80", status=1)
    assert "is not bound" in text and f"{MODEL_COMMAND} trace 'vpc2/tenant-a ->" in text
    assert f"Find the cause and its fix: {MODEL_COMMAND} why vpc2/tenant-b\n" in text


NO_GATEWAY = Fault(
    objects="[{kind: Subnet, metadata: {name: ovn-default}, spec: {gatewayType: centralized, gatewayNode: gone}}]",
    commands="lr-policy-del ovn-cluster 29000",
)
NO_SELECTOR = Fault(
    objects="""
- {kind: Service, metadata: {name: web, namespace: default}, spec: {selector: null}}
- {kind: EndpointSlice, metadata: {name: web-v4lab, namespace: default}, deleted: true}
- {kind: EndpointSlice, metadata: {name: web-v6lab, namespace: default}, deleted: true}
""",
    commands="lb-del cluster-tcp-loadbalancer 10.96.0.100:80",
)
IN_VPC2 = Fault(
    objects="""
- {kind: Pod, metadata: {name: tenant-a, namespace: vpc2, labels: {app: shop}}}
- kind: Service
  metadata: {name: shop, namespace: vpc2}
  spec: {clusterIP: 10.96.7.7, clusterIPs: [10.96.7.7], selector: {app: sohp}, ports: [{port: 80, protocol: TCP}]}
""",
)
TO_EIP, OUT = "198.51.100.7 203.0.113.10 tcp 8080", "default/dhcp-pod 198.51.100.7 tcp 443"
TO_WEB = "default/server svc/default/web tcp 80"


@pytest.mark.sample(every=9)
@pytest.mark.parametrize(
    ("fault", "packet", "added"),
    [
        (mistyped_fip("ovnEip"), TO_EIP, {"OvnFip fip1": "ovnEip: eip1"}),
        (OTHER_PORT, TO_EIP, {"OvnDnatRule eip1-tcp-8080": "externalPort: '8080'"}),
        (NO_FIP, "198.51.100.7 default/web-0 tcp 8080", {"OvnFip web-0.default": "ovnEip: eip1"}),
        (
            Fault(),
            "198.51.100.7 default/dhcp-pod tcp 80",
            {
                "OvnEip dhcp-pod.default": "v4Ip: 203.0.113.253",
                "OvnFip dhcp-pod.default": "ipName: dhcp-pod.default",
            },
        ),
        (
            NO_WAY_OUT,
            OUT,
            {
                "Vpc ovn-cluster": "nextHopIP: 203.0.113.1",
                "OvnSnatRule dhcp-pod.default": "ovnEip: ovn-cluster-ovn-external",
            },
        ),
        (
            NO_GATEWAY,
            "default/client 198.51.100.7 tcp 443",
            {"Subnet ovn-default": "gatewayNode: kube-ovn-worker"},
        ),
        (
            TO_BLUE,
            "default/dhcp-pod default/server tcp 80",
            {"Vpc blue": "remoteVpc: ovn-cluster", "Vpc ovn-cluster": "cidr: 10.17.0.5/32"},
        ),
        (
            HALF_PEERED,
            "default/server default/dhcp-pod tcp 80",
            {"Vpc ovn-cluster": "localConnectIP: 169.254.7.1/30"},
        ),
        (
            Fault(
                "{kind: Service, metadata: {name: web}, spec: {ports: [{port: 80, targetPort: htpp}]}}",
                "[{kind: Pod, metadata: {name: web-1, namespace: default}, "
                "spec: {containers: [{ports: [{name: http, containerPort: 8080}]}]}}]",
            ),
            TO_WEB,
            {"Service default/web": "targetPort: http"},
        ),
        (
            Fault("{kind: Service, metadata: {name: web}, spec: {selector: {app: web, tier: front}}}"),
            TO_WEB,
            {"Service default/web": "selector:\n    app: web\n"},
        ),
        (
            Fault(
                "{kind: Pod, metadata: {name: web-1, annotations: {ovn.kubernetes.io/security_groups: sg1}}}"
            ),
            TO_WEB,
            {"SecurityGroup sg1": "portRangeMin: 8080"},  # of the endpoint: the Service has no group
        ),
        (NO_SELECTOR, TO_WEB, {"Service default/web": "selector:\n    app: web\n"}),
        (IN_VPC2, "vpc2/tenant-a svc/vpc2/shop tcp 80", {"Service vpc2/shop": "app: shop"}),
    ],
)
def test_nat_routes_gateways_and_endpoints(
    fault: Fault, packet: str, added: dict[str, str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(
        "ko_tui.backend.commands.fix.repairs.comparable_endpoints", lambda ends: []
    )  # the lab judges side effects
    monkeypatch.setattr("ko_tui.backend.commands.fix.repairs.MAX_REPAIRS", 1)
    with model_with(fault, tmp_path) as cluster:
        result = find_repairs(cluster, OvnCopy(cluster), parse_line(packet))
    repairs = result.repairs
    texts = {str(edit): edit.texts() for edit in repairs[0].edits}
    assert not result.works and texts.keys() == added.keys()
    for name, (before, after) in texts.items():
        assert added[name] in after and before != after and "tier" not in after


@pytest.mark.slow
def test_a_repair_that_allows_more_is_named(fix: Fix) -> None:
    text = fix("default/client", "prod/db-0", "tcp", "22", "--all")
    first, second = text.splitlines()[:2]
    assert first.startswith("1. SecurityGroup sg1: add") and first.endswith("No side effects.")
    assert second.startswith("2. Pod prod/db-0: change") and second.endswith("also allows other traffic.")
    assert "-    ovn.kubernetes.io/security_groups: sg1\n" in text


@pytest.mark.slow
def test_a_repair_with_the_address_of_a_pod_is_named(fix: Fix) -> None:
    first = fix("default/client", "prod/db-0", "tcp", "22").partition("Repair 2")[0]
    assert "It names the address of default/client, which may change" in first


@pytest.mark.slow
def test_a_pod_keeps_what_kubectl_has_applied(tmp_path: Path) -> None:
    """kubectl apply removes what the last file had and the next one lacks."""
    last = {"metadata": {"annotations": {"team": "a"}}, "spec": {"containers": [{"name": "c", "image": "i"}]}}
    notes = {"team": "a", "kubectl.kubernetes.io/last-applied-configuration": json.dumps(last)}
    pod = {"kind": "Pod", "metadata": {"name": "server", "namespace": "default", "annotations": notes}}
    with model_with(Fault(objects=json.dumps([pod])), tmp_path) as cluster:
        request = parse_line("default/server prod/api-6b9f7 tcp 80")
        (edit,) = find_repairs(cluster, OvnCopy(cluster), request).repairs[1].edits
    assert yaml.safe_load(edit.manifest()) is None
    assert edit.command == (
        "kubectl patch pod/server --namespace=default --type=merge "
        """-p '{"metadata": {"labels": {"role": "client"}}}'"""
    )


def test_the_owner_is_found_by_managed_fields() -> None:
    writers = [{"manager": "kube-ovn-controller"}, {"manager": "argocd-controller"}]
    content = {"kind": "Subnet", "metadata": {"name": "a", "managedFields": writers}}
    subnet = read_object(json.dumps(content).encode(), "get subnets")
    assert Edit("Subnet", subnet, subnet).owner == "Argo CD"
