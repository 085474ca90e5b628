"""Faults of guests. A pod of the demo becomes the virt-launcher pod of a VM with its name."""

from collections.abc import Mapping
from copy import deepcopy
from functools import partial
from typing import Any

from ko_tui.backend.network.ports import guest_problems as problems
from ko_tui.backend.network.ports import launchers, migration
from ko_tui.backend.network.subnets.ip_objects import IpOfDeletedVm
from tests.support.changed_rows import ChangedCluster
from tests.support.examples.ports import NODE, OTHER
from tests.support.problem_examples import ESTABLISHED, Example

PLAIN = "default/web-1"
WITH_DHCP = "default/dhcp-pod"
ATTACHED = "default/multi-peer"
SECOND_NIC = f"{ATTACHED}@net1.default.ovn"
BRIDGE: dict[str, Any] = {"bridge": {}}
TAP = {"binding": {"name": "managedtap"}}
AGENT = {"infoSource": "domain, guest-agent"}
PORT = "web-1.default"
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
        "VirtualMachine",
        {"metadata": ESTABLISHED | {"namespace": namespace, "name": name}, "spec": spec, "status": state},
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


def define(cluster: ChangedCluster, **annotations: str) -> None:
    """Add the VirtualMachine, with annotations of Kube-OVN in its template."""
    template = {"annotations": {f"ovn.kubernetes.io/{name}": value for name, value in annotations.items()}}
    metadata = ESTABLISHED | {"namespace": "default", "name": "web-1"}
    cluster.add_object("VmDefinition", {"metadata": metadata, "spec": {"template": {"metadata": template}}})


def stop(cluster: ChangedCluster) -> None:
    define(cluster)
    cluster.delete_object("Pod", PLAIN)
    cluster.patch_object("IP", PORT, metadata=ESTABLISHED, spec={"podType": "VirtualMachine"})


def _stop_pinned(cluster: ChangedCluster) -> None:
    stop(cluster)
    options = ["map", [["requested-chassis", NODE]]]
    cluster.set_south("Port_Binding", f'logical_port="{PORT}"', options=options, chassis=["set", []])


def _delete(cluster: ChangedCluster) -> None:
    stop(cluster)
    cluster.delete_object("VmDefinition", PLAIN)


def _pause(cluster: ChangedCluster) -> None:
    make_vm(cluster)
    cluster.patch_object(
        "VirtualMachine", PLAIN, status={"conditions": [{"type": "Paused", "status": "True"}]}
    )


def _request_address(cluster: ChangedCluster) -> None:
    make_vm(cluster)
    define(cluster, ip_address="10.16.0.99")


def _add_other_target(cluster: ChangedCluster) -> None:
    add_target(cluster, f"{NODE},{OTHER}")
    cluster.patch_object(
        "Pod", TARGET, metadata={"annotations": {"ovn.kubernetes.io/mac_address": OTHER_MAC}}
    )


def _add_stale_rule(cluster: ChangedCluster) -> None:
    make_vm(cluster)
    rule = {"metadata": {"name": "old"}, "spec": {"ipName": PORT}, "status": {"v4Ip": "10.9.0.2"}}
    cluster.add_object("OvnFip", rule)


def _add_vip(cluster: ChangedCluster) -> None:
    make_vm(cluster)
    cluster.insert_south("Port_Binding", logical_port="shared", type="virtual")
    cluster.add_object("Vip", {"metadata": {"name": "shared"}, "spec": {"subnet": "ovn-default"}})
    cluster.patch_object("Pod", PLAIN, metadata={"annotations": {"ovn.kubernetes.io/aaps": "shared"}})


_FAULTS = (
    (problems.NotRunning, PLAIN, _pause),
    (problems.NoLease, PLAIN, partial(make_vm, status=AGENT)),
    (launchers.NotPlugged, PLAIN, partial(make_vm, network="net1")),
    (launchers.NotApplied, PLAIN, _request_address),
    (launchers.StaleNatRule, PLAIN, _add_stale_rule),
    (launchers.UnusableVip, PLAIN, _add_vip),
    (migration.Unpinned, PLAIN, partial(add_target, hosts="")),
    (migration.PodsDiffer, PLAIN, _add_other_target),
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
        f"{nic} default/server tcp 8080" if problem.packet_effect else "",
        nic,
        variant="guest",
    )
    for problem, nic, change in _FAULTS
]
EXAMPLES += [
    Example(migration.TargetNotRequested, TARGET, add_target, pod=TARGET),
    Example(migration.StillPinned, PORT, _stop_pinned),
    Example(IpOfDeletedVm, PORT, _delete),
    Example(launchers.GuestNotChecked, PLAIN, partial(make_vm, interface={"state": "absent"})),
    Example(launchers.UnknownBinding, PLAIN, partial(make_vm, interface={"binding": {"name": "own"}})),
]
