"""Pods that get no network in the cluster of ``base.yaml``, each with what ``why`` must name."""

from collections.abc import Sequence
from typing import NamedTuple

from tests.support.causes.objects import Object, labels, manifest

_NETWORKS = "k8s.v1.cni.cncf.io/networks"
_SPEC = {"nodeName": "kube-ovn-worker", "containers": [{"name": "c", "image": "app:1"}]}


class RefusedPod(NamedTuple):
    """After ``setup``, ``path`` gets no network. ``why`` gives the finding ``key``, with ``named`` in its title."""

    path: str
    annotations: Object
    key: str
    named: str
    setup: Sequence[Object] = ()

    @property
    def shows_in_objects(self) -> bool:
        """Whether a snapshot has the cause. It has no log of the controller, and no messages of events."""
        return self.key != "pod.refused" and self.path != "default/vpc-mismatch"

    @property
    def objects(self) -> list[Object]:
        """The pod, unless a workload of the setup creates it."""
        has_owner = any(item["kind"] == "StatefulSet" for item in self.setup)
        return [] if has_owner else [pod(self.path, self.annotations)]


def pod(path: str, annotations: Object) -> Object:
    return manifest("Pod", path, annotations, **_SPEC)


def ovn(provider: str = "ovn", /, **values: str) -> Object:
    return {f"{provider}.kubernetes.io/{name}": value for name, value in values.items()}


def subnet(name: str, cidr: str, **spec: object) -> Object:
    return manifest("Subnet", name, cidrBlock=cidr, **spec)


def replicas(name: str, count: int, annotations: Object) -> Object:
    template = {"metadata": {"labels": {"app": name}, "annotations": annotations}, "spec": _SPEC}
    return manifest(
        "StatefulSet",
        f"default/{name}",
        replicas=count,
        selector=labels(app=name),
        serviceName=name,
        template=template,
        podManagementPolicy="Parallel",
    )


_MAC = "02:00:00:00:77:01"
_SECOND = {_NETWORKS: "net1"}
PODS = [
    RefusedPod("default/range", ovn(ip_address="10.99.0.5"), "pod.range", "10.99.0.5"),
    RefusedPod("default/range6", ovn(ip_address="10.16.0.90,fd99::5"), "pod.range", "fd99::5"),
    RefusedPod("default/broadcast", ovn(ip_address="10.16.255.255"), "pod.range", "broadcast"),
    RefusedPod(
        "default/taken", ovn(ip_address="10.17.0.2", logical_switch="priv-net"), "pod.address", "priv/vault"
    ),
    RefusedPod(
        "default/takes-vip",
        ovn(ip_address="10.16.0.200"),
        "pod.address",
        "Vip held",
        [manifest("Vip", "held", subnet="ovn-default", v4ip="10.16.0.200")],
    ),
    RefusedPod(
        "default/takes-eip",
        ovn(ip_address="203.0.113.21", logical_switch="external"),
        "pod.address",
        "OvnEip e1",
        [manifest("OvnEip", "e1", externalSubnet="external", type="nat", v4Ip="203.0.113.21")],
    ),
    RefusedPod(
        "default/takes-mac",
        ovn(mac_address=_MAC),
        "pod.address",
        "default/has-mac",
        [pod("default/has-mac", ovn(mac_address=_MAC))],
    ),
    RefusedPod("default/bad-mac", ovn(mac_address="zz"), "pod.annotation", "mac_address"),
    RefusedPod("default/bad-ip", ovn(ip_address="10.16.0.300"), "pod.annotation", "ip_address"),
    RefusedPod("default/bad-rate", ovn(ingress_rate="10M"), "pod.annotation", "ingress_rate"),
    RefusedPod("default/no-subnet", ovn(logical_switch="nope"), "pod.subnet", "nope"),
    RefusedPod("default/no-pool", ovn(ip_pool="nope"), "pod.reference", "IPPool nope"),
    RefusedPod("default/no-vip", ovn(vip="nope"), "pod.reference", "Vip nope"),
    RefusedPod("default/no-network", _SECOND, "pod.attachment", "default/net1"),
    RefusedPod("default/bad-networks", {_NETWORKS: "a/b/c"}, "pod.annotation", _NETWORKS),
    RefusedPod(
        "default/bad-config",
        {_NETWORKS: "broken"},
        "pod.attachment",
        "default/broken",
        [manifest("NetworkAttachmentDefinition", "default/broken", config="{type: kube-ovn}")],
    ),
    RefusedPod(
        "shop/second-range", _SECOND | ovn("net1.shop.ovn", ip_address="10.21.0.9"), "pod.range", "10.21.0.9"
    ),
    RefusedPod(
        "shop/second-subnet",
        _SECOND | ovn("net1.shop.ovn", logical_switch="nope"),
        "pod.subnet",
        "Subnet nope",
    ),
    RefusedPod(
        "default/full",
        ovn(logical_switch="small"),
        "subnet.full",
        "small",
        [subnet("small", "10.71.0.0/30"), pod("default/fills", ovn(logical_switch="small"))],
    ),
    RefusedPod(
        "default/pool-full",
        ovn(ip_pool="single", logical_switch="priv-net"),
        "pod.pool",
        "IPPool single",
        [
            manifest("IPPool", "single", subnet="priv-net", ips=["10.17.0.77"]),
            pod("priv/fills", ovn(ip_pool="single")),
        ],
    ),
    RefusedPod("default/list-taken", ovn(ip_pool="10.16.0.5,10.16.0.6"), "pod.pool", "ip_pool"),
    RefusedPod(
        "default/short-2",
        {},
        "pod.pool",
        "this replica",
        [replicas("short", 3, ovn(ip_pool="10.16.0.81,10.16.0.82"))],
    ),
    RefusedPod(
        "default/no-vpc",
        ovn(logical_switch="orphan"),
        "pod.parent",
        "Vpc nope",
        [subnet("orphan", "10.80.0.0/24", vpc="nope")],
    ),
    RefusedPod(
        "default/no-vlan",
        ovn(logical_switch="untagged"),
        "pod.parent",
        "Vlan nope",
        [subnet("untagged", "10.81.0.0/24", vlan="nope")],
    ),
    RefusedPod(
        "default/overlaps",
        ovn(logical_switch="overlap"),
        "pod.parent",
        "conflict with subnet priv-net",
        [subnet("overlap", "10.17.0.128/25")],
    ),
    RefusedPod(
        "default/excluded",
        ovn(logical_switch="reserved"),
        "pod.parent",
        "excludeIps",
        [subnet("reserved", "10.82.0.0/29", excludeIps=["10.82.0.1..10.82.0.6"])],
    ),
    RefusedPod("default/in-join", ovn(logical_switch="join"), "pod.refused", "NodeSwitch subnet"),
    RefusedPod(
        "default/vip-in-use",
        ovn(vip="shared"),
        "pod.refused",
        "in use by pod",
        [manifest("Vip", "shared", subnet="ovn-default"), pod("default/has-vip", ovn(vip="shared"))],
    ),
    RefusedPod(
        "default/node-address",
        ovn(ip_address="100.64.0.2", logical_switch="join"),
        "pod.address",
        "kube-ovn-control-plane",
    ),
    RefusedPod(
        "default/other-family",
        ovn(ip_address="fd00:10:16::99", logical_switch="priv-net"),
        "pod.range",
        "fd00:10:16::99",
    ),
    RefusedPod("default/with-prefix", ovn(ip_address="10.16.0.91/16"), "pod.annotation", "ip_address"),
    RefusedPod("default/list-range", ovn(ip_pool="10.98.0.5,10.98.0.6"), "pod.pool", "ip_pool"),
    RefusedPod(
        "default/pool-outside",
        ovn(ip_pool="stray"),
        "pod.pool",
        "IPPool stray",
        [manifest("IPPool", "stray", subnet="priv-net", ips=["10.97.0.1..10.97.0.9"])],
    ),
    RefusedPod(
        "default/pool-orphan",
        ovn(ip_pool="orphan"),
        "pod.pool",
        "IPPool orphan",
        [manifest("IPPool", "orphan", subnet="nope", ips=["10.97.1.1"])],
    ),
    RefusedPod(
        "default/all-pooled",
        ovn(logical_switch="pooled"),
        "pod.parent",
        "IPPools",
        [
            subnet("pooled", "10.83.0.0/29"),
            manifest("IPPool", "everything", subnet="pooled", ips=["10.83.0.0/29"]),
        ],
    ),
    RefusedPod(
        "default/bad-gateway",
        ovn(logical_switch="askew"),
        "pod.parent",
        "gateway 10.85.0.1",
        [subnet("askew", "10.84.0.0/24", gateway="10.85.0.1")],
    ),
    RefusedPod(
        "shop/json-taken",
        {_NETWORKS: '[{"name": "net1", "ips": ["10.20.0.2"]}]'},
        "pod.address",
        "shop/multi",
    ),
    RefusedPod(
        "default/vpc-mismatch",
        ovn(logical_switch="foreign"),
        "pod.parent",
        "foreign",
        [subnet("foreign", "10.86.0.0/24", vpc="ten-b", namespaces=["central"])],
    ),
]
