"""Find the nodes and pods that get no address because of a Subnet.

Source: Kube-OVN 1.14 to 1.16, handleAddNode in pkg/controller/node.go, which also counts a rejected Subnet.
"""

from __future__ import annotations

from collections.abc import Iterator

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.controller import controller_flags
from ko_tui.backend.cluster.pod_events import needs_address, pending_pods
from ko_tui.backend.kinds.subnets import Subnet
from ko_tui.backend.source import NAMESPACES, SUBNETS
from ko_tui.backend.status.nodes import list_nodes
from ko_tui.ovn.addresses import AddressRanges, packed

_SWITCH = "ovn.kubernetes.io/logical_switch"


def read_held_back(cluster: Cluster) -> dict[str, set[str]]:
    """Return the names of the nodes and the keys of the pods that wait for each rejected Subnet. Raises KoError."""
    return {
        subnet.name: {*_held_nodes(cluster, subnet), *_held_pods(cluster, subnet)}
        for subnet in map(Subnet, cluster.objects(SUBNETS))
        if (validated := subnet.condition("Validated")) and validated.status == "False"
    }


def _held_nodes(cluster: Cluster, subnet: Subnet) -> Iterator[str]:
    if subnet.vlan or subnet.vpc not in ("", controller_flags(cluster).cluster_router):
        return
    networks = AddressRanges(subnet.cidrs)
    for node in list_nodes(cluster):
        if not node.ovn_annotation("port_name") and any(packed(ip) in networks for ip in node.internal_ips):
            yield node.name


def _held_pods(cluster: Cluster, subnet: Subnet) -> Iterator[str]:
    pods = list(filter(needs_address, pending_pods(cluster)))
    namespaces = {item.name: item.annotations for item in cluster.objects(NAMESPACES)} if pods else {}
    for pod in pods:
        name = pod.annotations.get(_SWITCH) or namespaces.get(pod.namespace, {}).get(_SWITCH)
        if subnet.name in (name or "").split(",") or (not name and subnet.spec.default):
            yield pod.key
