"""Faults of guests. A pod of the demo becomes the virt-launcher pod of a VM with its name."""

from __future__ import annotations

from collections.abc import Mapping
from copy import deepcopy
from functools import partial
from typing import Any

from ko_tui.backend.network.ports import guest_problems as problems
from ko_tui.backend.network.ports.migration import TargetNotRequested
from tests.support.changed_rows import ChangedCluster
from tests.support.examples.ports import NODE, OTHER
from tests.support.problem_examples import ESTABLISHED, Example

PLAIN = "default/web-1"
WITH_DHCP = "default/dhcp-pod"
ATTACHED = "default/multi-peer"
SECOND_NIC = f"{ATTACHED}@net1.default.ovn"
BRIDGE: dict[str, Any] = {"bridge": {}}
TAP = {"binding": {"name": "managedtap"}}
TARGET = "default/target"
OTHER_MAC = "02:00:00:00:00:77"


def make_vm(
    cluster: ChangedCluster,
    pod: str = PLAIN,
    interface: Mapping[str, Any] = BRIDGE,
    *,
    status: Mapping[str, Any] | None = None,
    network: str = "",
    **cloud_init: Any,
) -> None:
    """Give the guest one NIC: in a Multus ``network``, or else in that of the pod."""
    namespace, name = pod.split("/")
    owner = {"kind": "VirtualMachineInstance", "name": name}
    labels = {"kubevirt.io": "virt-launcher"}
    cluster.patch_object("Pod", pod, metadata={"ownerReferences": [owner], "labels": labels})
    source = {"multus": {"networkName": network}} if network else {"pod": {}}
    spec = {
        "domain": {"devices": {"interfaces": [{"name": "nic1", **interface}]}},
        "networks": [{"name": "nic1", **source}],
        "volumes": [{"cloudInitNoCloud": cloud_init}],
    }
    state = {"phase": "Running", "interfaces": [{"name": "nic1", **(status or {})}]}
    cluster.add_object(
        "VirtualMachine", {"metadata": {"namespace": namespace, "name": name}, "spec": spec, "status": state}
    )


def netplan(fields: str) -> str:
    return f"version: 2\nethernets:\n  eth0: {{{fields}}}"


def offer(cluster: ChangedCluster, **options: str) -> None:
    """Make a VM that uses OVN's DHCP. An empty option is removed."""
    make_vm(cluster, WITH_DHCP, TAP)
    cluster.patch_object("Subnet", "dhcp-net", spec={"mtu": 1400})
    (row,) = cluster.database.table("DHCP_Options").rows()
    merged = {**row["options"], "dns_server": "10.96.0.10", **options}
    pairs = [[name, value] for name, value in merged.items() if value]
    cluster.set("DHCP_Options", row["_uuid"], options=["map", pairs])
    listed = ",".join(map("=".join, pairs))
    cluster.patch_object("Subnet", "dhcp-net", spec={"dhcpV4Options": listed})


def add_target(cluster: ChangedCluster, hosts: str = NODE, phase: str = "Pending") -> None:
    """Make a VM with a second pod on another node. ``hosts`` is the requested-chassis of its port."""
    make_vm(cluster)
    cluster.patch_object(
        "Pod", PLAIN, metadata={"annotations": {"ovn.kubernetes.io/virtualmachine": "web-1"}}
    )
    pod: dict[str, Any] = {}
    cluster.edit_object("Pod", PLAIN, lambda source: pod.update(deepcopy(source)))
    pod["metadata"] |= ESTABLISHED | {"name": "target", "uid": "target"}
    pod["spec"]["nodeName"] = OTHER
    pod["status"] = {"phase": phase}
    cluster.add_object("Pod", pod)
    options = [["requested-chassis", hosts]] if hosts else []
    cluster.set_south("Port_Binding", 'logical_port="web-1.default"', options=["map", options])


_FAULTS = (
    (problems.LinkDown, PLAIN, partial(make_vm, interface=BRIDGE | {"state": "down"})),
    (problems.OtherMac, PLAIN, partial(make_vm, status={"mac": OTHER_MAC})),
    (
        problems.UnmatchedMac,
        PLAIN,
        partial(make_vm, networkData=netplan(f"match: {{macaddress: '{OTHER_MAC}'}}")),
    ),
    (problems.OtherAddress, PLAIN, partial(make_vm, networkData=netplan("addresses: [10.16.0.99/16]"))),
    (problems.NoAddress, PLAIN, partial(make_vm, interface=TAP)),
    (problems.InvalidOption, WITH_DHCP, partial(offer, dns_server="{10.96.0.10")),
    (problems.NoRouteInPod, SECOND_NIC, partial(make_vm, pod=ATTACHED, network="net1")),
    (problems.WrongRouter, WITH_DHCP, partial(offer, router="10.17.0.254")),
    (problems.NoDns, WITH_DHCP, partial(offer, dns_server="")),
    (problems.LargeMtu, WITH_DHCP, partial(offer, mtu="9000")),
)
EXAMPLES = [
    Example(
        problem,
        nic,
        change,
        f"{nic} default/server tcp 8080" if problem.verdict else "",
        nic,
        variant="guest",
    )
    for problem, nic, change in _FAULTS
]
EXAMPLES.append(Example(TargetNotRequested, TARGET, add_target, pod=TARGET))
