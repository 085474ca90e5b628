"""A healthy cluster of the real controller with every kind of policy, Services, custom VPCs, routes, NAT and DHCP."""

import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from tests.support.causes.breaks import (
    EIPS,
    FIP,
    GROUPS,
    SNAT,
    Step,
    group_rule,
    mark,
    patch,
    policy,
    switch_rule,
)
from tests.support.causes.objects import Object, labels, manifest
from tests.support.causes.record import take_steps
from tests.support.lab.kube_ovn.lab import QUIET_AFTER_RETRY, ControllerLab
from tests.support.lab.places import until

OUTSIDE = "203.0.113.1"
INTERNET = "198.51.100.7"
"""Each node replies for this address, in place of the networks behind it."""
_NODES = ("kube-ovn-worker", "kube-ovn-worker2", "kube-ovn-control-plane")
_PORTS = [{"containerPort": 80}, {"containerPort": 5432}, {"containerPort": 53, "protocol": "UDP"}]


def pod(path: str, node: int, annotations: Object | None = None, **pod_labels: str) -> Object:
    """Return a pod that serves TCP 80 and 5432, and UDP 53."""
    containers = [{"name": "c", "image": "app:1", "ports": _PORTS}]
    item = manifest("Pod", path, annotations, nodeName=_NODES[node], containers=containers)
    item["metadata"]["labels"] = pod_labels
    return item


def _namespace(name: str) -> Object:
    return {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": {"team": name}}}


def _service(path: str, app: str, address: str, port: int = 80, protocol: str = "TCP", **spec: Any) -> Object:
    ports = [{"port": port, "protocol": protocol}]
    return manifest("Service", path, selector={"app": app}, clusterIP=address, ports=ports, **spec)


def _admin_rule(action: str, side: str, team: str, **more: Any) -> Object:
    return {
        "name": f"{action.lower()}-{team}",
        "action": action,
        side: [{"namespaces": labels(team=team)}],
    } | more


def _route(network: str, hop: str) -> Object:
    return {"cidr": network, "nextHopIP": hop, "policy": "policyDst"}


def _peering(other: str, own: int) -> list[Object]:
    return [{"remoteVpc": other, "localConnectIP": f"169.254.0.{own}/30"}]


def _acl(action: str, priority: int, match: str) -> Object:
    return {"action": action, "direction": "to-lport", "priority": priority, "match": match}


_SECURED = {"ovn.kubernetes.io/port_security": "true"}
_ANY_EGRESS = [group_rule(80) | {"protocol": "all", "remoteAddress": "0.0.0.0/0"}]
_FROM_CALLERS = {key: value for key, value in group_rule(5432).items() if key != "remoteAddress"}
_FROM_CALLERS |= {"remoteType": "securityGroup", "remoteSecurityGroup": "callers"}
_TO_DNS = {
    "to": [{"namespaceSelector": {}, "podSelector": labels(**{"k8s-app": "kube-dns"})}],
    "ports": [{"port": 53, "protocol": "UDP"}, {"port": 53}],
}
_HTTP = [{"portNumber": {"protocol": "TCP", "port": 80}}]

_PLACES = [
    *map(_namespace, ("prod", "bank", "lab", "edge", "vms", "closed", "guarded")),
    manifest("Subnet", "vm-net", cidrBlock="10.30.0.0/24,fd00:10:30::/112", namespaces=["vms"], enableDHCP=True),
    manifest(
        "Subnet", "closed-net", cidrBlock="10.31.0.0/24", namespaces=["closed"], private=True,
        allowSubnets=["10.18.0.0/24", "10.16.0.0/16"],
    ),
    manifest(
        "Subnet", "guarded-net", cidrBlock="10.32.0.0/24", namespaces=["guarded"],
        acls=[_acl("allow-related", 1600, "ip4.src == 10.18.0.0/24"), _acl("drop", 1500, "ip4 && tcp.dst == 5432")],
    ),
    manifest("SecurityGroup", "callers", egressRules=_ANY_EGRESS, ingressRules=[group_rule(80)]),
    manifest("SecurityGroup", "ledger", egressRules=_ANY_EGRESS, ingressRules=[_FROM_CALLERS, group_rule(80)]),
]  # fmt: skip
_PODS = [
    pod("kube-system/coredns-2", 0, **{"k8s-app": "kube-dns"}),
    pod("prod/front-1", 0, app="front"),
    pod("prod/front-2", 1, app="front"),
    pod("prod/back-1", 0, app="back"),
    pod("prod/back-2", 1, app="back"),
    pod("prod/back-3", 2, app="back"),
    pod("bank/teller", 0, app="teller"),
    pod("bank/safe", 1, app="safe"),
    pod("lab/bench", 1, app="bench"),
    pod("edge/proxy", 0, app="proxy"),
    pod("vms/guest", 0, _SECURED, app="guest"),
    pod("vms/plain", 1, app="plain"),
    pod("closed/inner", 1, app="inner"),
    pod("guarded/files", 0, app="files"),
    pod("default/caller", 1, _SECURED | {GROUPS: "callers"}, app="caller"),
    pod("default/ledger", 0, _SECURED | {GROUPS: "ledger"}, app="ledger"),
]
_POLICIES = [
    policy(
        "prod/back",
        "back",
        ingress=[
            {"from": [{"podSelector": labels(app="front")}], "ports": [{"port": 5432}]},
            {"from": [{"namespaceSelector": labels(team="shop")}], "ports": [{"port": 80}]},
        ],
    ),
    policy(
        "prod/front",
        "front",
        ingress=[{"from": [{"ipBlock": {"cidr": "10.16.0.0/14", "except": ["10.17.0.0/24"]}}]}],
        egress=[_TO_DNS, {"to": [{"podSelector": labels(app="back")}]}, {"ports": [{"port": 6443}]}],
    ),
    manifest(
        "AdminNetworkPolicy",
        "bank",
        priority=10,
        subject={"namespaces": labels(team="bank")},
        ingress=[
            _admin_rule("Allow", "from", "shop", ports=_HTTP),
            _admin_rule("Deny", "from", "shop"),
            _admin_rule("Deny", "from", "cat"),
        ],
        egress=[_admin_rule("Deny", "to", "lab")],
    ),
    manifest(
        "BaselineAdminNetworkPolicy",
        "default",
        subject={"namespaces": labels(team="lab")},
        ingress=[_admin_rule("Allow", "from", "shop", ports=_HTTP), _admin_rule("Deny", "from", "shop")],
        egress=[_admin_rule("Deny", "to", "pay")],
    ),
    manifest(
        "ClusterNetworkPolicy",
        "edge",
        priority=30,
        tier="Admin",
        subject={"namespaces": labels(team="edge")},
        ingress=[_admin_rule("Deny", "from", "cat")],
        egress=[_admin_rule("Deny", "to", "bank")],
    ),
]
_SERVICES = [
    _service("prod/front", "front", "10.96.0.110"),
    _service("prod/back", "back", "10.96.0.111", 5432),
    _service("vms/sticky", "plain", "10.96.0.112", sessionAffinity="ClientIP"),
    _service("vms/names", "guest", "10.96.0.113", 53, "UDP"),
    switch_rule("a2"),
]
_DROPPED = {"action": "drop", "priority": 32000, "match": "ip4.src == 10.60.0.0/24 && tcp.dst == 5432"}
_ROUTING = [
    mark("label", "node/kube-ovn-worker", "default", "ovn.kubernetes.io/external-gw=true"),
    patch(
        "vpc/ten-a",
        enableExternal=True,
        vpcPeerings=_peering("ten-b", 1),
        staticRoutes=[_route("0.0.0.0/0", OUTSIDE), _route("10.60.0.0/24", "169.254.0.2")],
        policyRoutes=[_DROPPED],
    ),
    patch(
        "vpc/ten-b",
        vpcPeerings=_peering("ten-a", 2),
        # Without Kube-OVN's patches, a shorter prefix would lose against the source route of the subnet.
        staticRoutes=[_route(network, "169.254.0.1") for network in ("10.50.0.0/24", "10.51.0.0/24")],
    ),
]
_DNAT = manifest(
    "OvnDnatRule", "in", ovnEip="for-dnat", ipName="a2.tenant-a", protocol="tcp", internalPort="80", externalPort="8080"
)  # fmt: skip
_NAT: Sequence[Step] = [*EIPS, manifest("OvnEip", "for-dnat", externalSubnet="external", type="nat")]


def build(lab: ControllerLab) -> None:
    """Add the objects to a lab that has those of ``base.yaml``. Raises LabFailed."""
    lab.create([*_PLACES, *_PODS])
    for steps in ([*_POLICIES, *_SERVICES, *_ROUTING], _NAT, [SNAT, FIP, _DNAT]):
        take_steps(lab, steps)
    for path in ("tenant-a/a1", "tenant-a/a2", "tenant-b/b1", "priv/vault", "central/batch"):
        lab.listen(path, 80)
    lab.listen("kube-system/coredns-1", 53, "UDP")
    for node in _NODES:
        lab.cluster.node_place(node).run("ip", "addr", "add", f"{INTERNET}/32", "dev", "lo")
    until(lambda: "node." in lab.cluster.nbctl("list", "ACL"), "the nodes' ACLs", 90, step=2)
    lab.settle(QUIET_AFTER_RETRY)


def save(lab: ControllerLab, file: Path) -> None:
    """Save the cluster with its history."""
    file.unlink(missing_ok=True)
    command = [sys.executable, "-m", "ko_tui", "snapshot", "save", str(file)]
    subprocess.run(command, env=lab.environment(), check=True, capture_output=True)
