"""Faults of ports. Most are made on a pod, a second NIC, a backend of a Service, a node and a VM."""

from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

from ko_tui.backend.access.source import ExecResult
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.network.ports import binding, inside, interface, migration, rows
from ko_tui.backend.network.ports.records import RecordsDiffer
from tests.support.changed_rows import ChangedCluster
from tests.support.problem_examples import Example, patched

NODE = "kube-ovn-worker2"
OTHER = "kube-ovn-control-plane"
NONE: Any = ["set", []]
_POD = ("default/multi-peer", "multi-peer.default", "default/server default/multi-peer tcp 8080")
_SECOND_NIC = (
    "default/multi-peer@net1.default.ovn",
    "multi-peer.default.net1.default.ovn",
    "default/multi@net1.default.ovn default/multi-peer@net1.default.ovn tcp 8080",
)
_BACKEND = ("default/web-1", "web-1.default", "default/server svc/default/web tcp 80")
_NODE = (f"node/{NODE}", f"node-{NODE}", f"default/server node/{NODE} tcp 22")
_PODS = (_POD, _SECOND_NIC, _BACKEND)
_ALL = (*_PODS, _NODE)
_VM = "default/web-1"
_GATEWAY = "cr-ovn-cluster-external"
_FROM_FIP = "default/web-0 203.0.113.1 icmp"
_INSIDE = """2: eth0@if9: <BROADCAST,MULTICAST,UP,LOWER_UP> mtu 1400 state UP
    link/ether {mac} brd ff:ff:ff:ff:ff:ff
    inet {address}/16 scope global eth0
    inet6 fd00:10:16::d/112 scope global
"""


def _set(cluster: ChangedCluster, port: str, **columns: Any) -> None:
    cluster.set_south("Port_Binding", f'logical_port="{port}"', **columns)


def _chassis(cluster: ChangedCluster, node: str) -> list[str]:
    return ["uuid", cluster.south_row("Chassis", f"hostname={node}")["_uuid"]]


def _bind_elsewhere(cluster: ChangedCluster, port: str) -> None:
    _set(cluster, port, chassis=_chassis(cluster, OTHER))


def _edit_interface(cluster: ChangedCluster, port: str, **columns: Any) -> None:
    cluster.edit_interfaces(NODE, f'"{port}"', **columns)


def _move_interface(cluster: ChangedCluster, port: str) -> None:
    _bind_elsewhere(cluster, port)
    _edit_interface(cluster, port, external_ids=["map", []])


def _unplug(cluster: ChangedCluster, port: str) -> None:
    _set(cluster, port, chassis=NONE)
    _edit_interface(cluster, port, ofport=-1, error="No such device")


def _remove_iface_id(cluster: ChangedCluster, port: str) -> None:
    address = cluster.south_row("Port_Binding", f'logical_port="{port}"')["mac"].split()[1]
    _set(cluster, port, chassis=NONE)
    name, namespace = port.split(".")[:2]
    ids = [["ip", address], ["pod_name", name], ["pod_namespace", namespace]]
    _edit_interface(cluster, port, external_ids=["map", ids])


def _disable(cluster: ChangedCluster, port: str) -> None:
    cluster.set("Logical_Switch_Port", port, enabled=False)


def _share_mac(
    cluster: ChangedCluster, port: str, other: str = "db-0.prod", address: str = "10.16.0.21"
) -> None:
    mac = cluster.south_row("Port_Binding", f'logical_port="{port}"')["mac"].split()[0]
    _set(cluster, other, mac=f"{mac} {address}")


def _await_activation(cluster: ChangedCluster, port: str) -> None:
    options = [["requested-chassis", f"{OTHER},{NODE}"], ["activation-strategy", "rarp"]]
    _set(cluster, port, chassis=NONE, additional_chassis=_chassis(cluster, NODE), options=["map", options])


def _make_vm(cluster: ChangedCluster, name: str, **status: Any) -> None:
    annotation = {"ovn.kubernetes.io/virtualmachine": name}
    cluster.edit_object(
        "Pod", f"default/{name}", lambda pod: pod["metadata"]["annotations"].update(annotation)
    )
    cluster.add_object(
        "VirtualMachine", {"metadata": {"namespace": "default", "name": name}, "status": status}
    )


def _on_vm(change: Callable[..., None], cluster: ChangedCluster) -> None:
    _make_vm(cluster, "web-1", nodeName=NODE)
    change(cluster, port="web-1.default")


def _request_two_nodes(cluster: ChangedCluster, **status: Any) -> None:
    _make_vm(cluster, "web-1", nodeName=NODE, **status)
    _set(cluster, "web-1.default", options=["map", [["requested-chassis", f"{OTHER},{NODE}"]]])


def _activate(cluster: ChangedCluster, **status: Any) -> None:
    """Migrate default/web-0, which has a floating IP, from a node that is not the gateway node."""
    _make_vm(cluster, "web-0", migrationState={}, **status)
    _set(cluster, _GATEWAY, chassis=_chassis(cluster, OTHER))
    old = "kube-ovn-worker"
    options = ["map", [["requested-chassis", f"{old},{NODE}"], ["additional-chassis-activated", "new"]]]
    _set(
        cluster,
        "web-0.default",
        chassis=_chassis(cluster, old),
        additional_chassis=_chassis(cluster, NODE),
        options=options,
    )


def _fail_mount(cluster: ChangedCluster) -> None:
    def make_pending(pod: dict[str, Any]) -> None:
        pod["status"] = {"phase": "Pending"}
        pod["metadata"]["creationTimestamp"] = "2020-01-01T00:00:00Z"

    cluster.edit_object("Pod", "default/web-1", make_pending)
    metadata = {"namespace": "default", "name": "mount", "creationTimestamp": "2020-01-01T00:01:00Z"}
    event = {
        "metadata": metadata,
        "type": "Warning",
        "reason": "FailedMount",
        "involvedObject": {"name": "web-1"},
    }
    cluster.add_object("Event", event)
    _set(cluster, "web-1.default", chassis=NONE)


def _change_inside(
    cluster: ChangedCluster,
    port: str = "web-1.default",
    *,
    mac: str = "",
    address: str = "10.16.0.13",
) -> None:
    """Give default/web-1 an interface with these addresses, and no routes. By default it has the MAC of its port."""
    mac = mac or cluster.row("Logical_Switch_Port", "web-1.default")["addresses"][0].split()[0]
    _edit_interface(
        cluster, port, external_ids=["map", [["iface-id", port], ["pod_netns", "/var/run/netns/web"]]]
    )
    cluster.edit_output(NODE, "/web ip addr", lambda _: _INSIDE.format(mac=mac, address=address))
    cluster.edit_output(
        NODE, "/web ip -j route", lambda _: ExecResult(b"", b"Network is unreachable", 2, 0.0)
    )


_FAULTS: Sequence[tuple[type[Problem], Callable[..., None], Sequence[tuple[str, str, str]]]] = (
    (binding.Unbound, partial(_set, chassis=NONE), _ALL),
    (binding.NodeUnbound, _unplug, [_NODE]),
    (binding.Unplugged, _unplug, _PODS),
    (binding.Unlabelled, _remove_iface_id, _PODS[:1]),
    (binding.Reserved, partial(_set, chassis=NONE, options=["map", [["requested-chassis", OTHER]]]), _ALL),
    (binding.Misplaced, _bind_elsewhere, _ALL),
    (binding.OnlyElsewhere, _move_interface, _ALL),
    (rows.Missing, partial(_set, logical_port="other"), _ALL),
    (rows.Disabled, _disable, _ALL),
    (rows.WrongMac, partial(_set, mac="02:00:00:00:00:77"), _ALL),
    (rows.SharedAddress, _share_mac, (_POD, _BACKEND)),
    (
        interface.InterfaceDown,
        partial(_edit_interface, link_state="down"),
        _PODS,
    ),  # a node has node.ovn0_down
    (interface.InterfaceLost, partial(_edit_interface, ofport=-1), _ALL),
    (interface.NotUp, partial(_set, up=False), [_BACKEND, _NODE]),
    (migration.NotActivated, _await_activation, [_POD]),
    (inside.AddressRemoved, partial(_change_inside, address="10.16.0.99"), [_BACKEND]),
    (inside.MacChanged, partial(_change_inside, mac="02:00:00:00:00:77"), [_BACKEND]),
)
EXAMPLES = [
    *(
        Example(problem, key, partial(change, port=port), connection, key)
        for problem, change, nics in _FAULTS
        for key, port, connection in nics
    ),
    *(
        Example(problem, _VM, partial(_on_vm, change), f"default/server {_VM} tcp 8080", _VM, variant="vm")
        for problem, change, _ in _FAULTS
        if not issubclass(problem, binding.NodeUnbound | inside.InsidePod)  # the guest of a VM is not read
    ),
    Example(
        rows.SharedAddress,
        _NODE[0],
        partial(_share_mac, port=_NODE[1], other=f"node-{OTHER}", address="100.64.0.2"),
        _NODE[2],
        _NODE[0],
    ),
    Example(
        binding.GatewayUnbound,
        _GATEWAY,
        partial(_set, port=_GATEWAY, chassis=NONE),
        "default/dhcp-pod 8.8.8.8 tcp 443",
        "default/dhcp-pod",
    ),
    Example(
        binding.NotStarted,
        "default/web-1",
        _fail_mount,
        "default/server default/web-1 tcp 8080",
        "default/web-1",
    ),
    *(
        Example(RecordsDiffer, key, patched("IP", port, spec={"macAddress": "02:00:00:00:00:77"}))
        for key, port, _ in (_POD, _NODE)
    ),
    Example(migration.OnTwoNodes, "default/web-1", _request_two_nodes, pod="default/web-1"),
    Example(migration.Migrating, "default/web-1", partial(_request_two_nodes, migrationState={})),
    Example(
        migration.Overdue,
        "default/web-1",
        partial(_request_two_nodes, migrationState={"startTimestamp": "2020-01-01T00:00:00Z"}),
        pod="default/web-1",
    ),
    Example(
        migration.DeadFloatingIp,
        "default/web-0",
        partial(_activate, nodeName=NODE),
        _FROM_FIP,
        "default/web-0",
    ),
    Example(migration.DoubtfulFloatingIp, "default/web-0", _activate, _FROM_FIP, "default/web-0"),
    Example(
        inside.NoDefaultRoute,
        "default/web-1",
        _change_inside,
        "default/web-1 svc/kube-system/kube-dns udp 53",
        "default/web-1",
    ),
]
