"""The workloads of Kube-OVN."""

from typing import NamedTuple

from ko_tui.backend.access.cluster.pods import CENTRAL
from ko_tui.backend.access.source import (
    DAEMONSETS,
    DEPLOYMENTS,
    Resource,
)


class ComponentWorkload(NamedTuple):
    resource: Resource
    name: str
    app: str  # the label of its pods
    is_required: bool = False


SPEAKER = "kube-ovn-speaker"
OVS = "ovs-ovn"
OVS_DPDK = "ovs-ovn-dpdk"
ALL_COMPONENTS = (
    ComponentWorkload(DEPLOYMENTS, "ovn-central", CENTRAL, is_required=True),
    ComponentWorkload(DEPLOYMENTS, "kube-ovn-controller", "kube-ovn-controller", is_required=True),
    ComponentWorkload(DEPLOYMENTS, "kube-ovn-monitor", "kube-ovn-monitor"),
    ComponentWorkload(DAEMONSETS, OVS, "ovs", is_required=True),
    ComponentWorkload(DAEMONSETS, OVS_DPDK, "ovs-dpdk"),
    ComponentWorkload(DAEMONSETS, "kube-ovn-cni", "kube-ovn-cni", is_required=True),
    ComponentWorkload(DAEMONSETS, "kube-ovn-pinger", "kube-ovn-pinger"),
    ComponentWorkload(DAEMONSETS, SPEAKER, SPEAKER),
)
COMPONENT_NAMES = tuple(workload.name for workload in ALL_COMPONENTS)
ADD_ONS = ("kube-ovn-webhook", "ovn-ic-controller", "ovn-ic-server", "vpc-dns")
"""How the names of optional Deployments start. Their releases may differ from that of Kube-OVN."""
