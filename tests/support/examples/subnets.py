"""Faults of subnets and their addresses."""

from collections.abc import Callable

from ko_tui.backend.network.subnets import addresses, counters, held_back, ip_objects, vpcs
from tests.support.changed_rows import ChangedCluster
from tests.support.problem_examples import ESTABLISHED, LONG_AGO, Example, patched

POD = "default/web-1"
IP_NAME = "web-1.default"


def _assign(address: str) -> Callable[[ChangedCluster], None]:
    return patched("IP", IP_NAME, spec={"ipAddress": address})


def _exclude(cluster: ChangedCluster) -> None:
    cluster.patch_object("Subnet", "ovn-default", spec={"excludeIps": ["10.16.0.12..10.16.0.13"]})
    for name in ("web-0", "web-1"):
        patched("IP", f"{name}.default")(cluster)
        owners = [{"kind": "ReplicaSet", "uid": "web"}]
        cluster.patch_object(
            "Pod",
            f"default/{name}",
            metadata={"ownerReferences": owners, "annotations": {"ovn.kubernetes.io/ip_pool": ""}},
        )


def _duplicate(cluster: ChangedCluster) -> None:
    _exclude(cluster)
    _assign("10.16.0.12")(cluster)


def _delete_pod(cluster: ChangedCluster) -> None:
    patched("IP", IP_NAME, spec={"podType": ""})(cluster)
    cluster.delete_object("Pod", POD)


def _add_stale_rule(cluster: ChangedCluster) -> None:
    metadata = {"name": "old", "creationTimestamp": LONG_AGO}
    rule = {"metadata": metadata, "spec": {"ipName": IP_NAME}, "status": {"v4Ip": "10.9.0.2", "ready": True}}
    cluster.add_object("OvnFip", rule)


def _delete_ip(cluster: ChangedCluster) -> None:
    patched("Pod", POD)(cluster)
    cluster.delete_object("IP", IP_NAME)


def _count(**status: object) -> Callable[[ChangedCluster], None]:
    return patched("Subnet", "external", status=status)


_ONE_WAY = patched(
    "Vpc", "vpc2", spec={"vpcPeerings": [{"remoteVpc": "ovn-cluster", "localConnectIP": "169.254.0.1/30"}]}
)


def _overlap(cluster: ChangedCluster) -> None:
    for name in ("first", "second"):
        cluster.add_object(
            "Subnet", {"metadata": {"name": name, **ESTABLISHED}, "spec": {"cidrBlock": "10.99.0.0/24"}}
        )


EXAMPLES = [
    Example(vpcs.OneWayPeering, "vpc2", _ONE_WAY),
    Example(vpcs.PeersOverlap, "vpc2", _ONE_WAY),
    Example(vpcs.SubnetsOverlap, "second", _overlap),
    Example(addresses.OutsideSubnet, IP_NAME, _assign("10.99.0.1")),
    Example(addresses.GatewayAddress, IP_NAME, _assign("10.16.0.1")),
    Example(addresses.ExcludedAddress, IP_NAME, _exclude),
    Example(addresses.DuplicateAddress, IP_NAME, _duplicate),
    Example(addresses.ExcludesUsed, "ovn-default", _duplicate),
    Example(ip_objects.OrphanedIp, IP_NAME, _delete_pod),
    Example(ip_objects.StaleNatTarget, "old", _add_stale_rule),
    Example(ip_objects.UnrecordedAddress, POD, _delete_ip),
    Example(counters.SubnetFull, "external", _count(v4availableIPs=0, v4usingIPs=3)),
    Example(
        counters.JoinSubnetNearlyFull,
        "join",
        patched("Subnet", "join", status={"v4availableIPs": 3, "v4usingIPs": 250}),
    ),
    Example(counters.Miscounted, "external", _count(v4usingIPs=50)),
    Example(counters.LeakedAddresses, "external", _count(v4usingIPrange="203.0.113.2-203.0.113.99")),
    Example(
        held_back.NodeInSubnet,
        "kube-ovn-worker",
        patched(
            "Node", "kube-ovn-worker", status={"addresses": [{"type": "InternalIP", "address": "10.17.0.99"}]}
        ),
    ),
]
