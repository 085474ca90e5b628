"""Faults of the node of default/web-1."""

import json
import re
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from typing import Any

from ko_tui.backend.access.source import ExecResult, ExecTimeoutError, NotInSnapshotError
from ko_tui.backend.model.facts.clock import cluster_now
from ko_tui.backend.network.messages import errors
from ko_tui.backend.network.nodes import (
    conditions,
    daemons,
    devices,
    foreign_flows,
    kernel,
    overload,
    registration,
    tunnels,
    vlans,
)
from ko_tui.util.escaping import utc_time
from tests.support.changed_rows import ChangedCluster
from tests.support.problem_examples import Example, patched

NODE = "kube-ovn-worker2"
_TO_POD = ("default/server default/web-1 tcp 8080", "default/web-1")
_FROM_POD = ("default/web-1 default/server tcp 8080", "default/web-1")
_OUTSIDE = "default/web-0 8.8.8.8 tcp 443"
_STOPPED = ExecResult(b"", b"cannot read pidfile (No such process)", 1, 0.0)
_HANGS = ExecResult(b"", b"terminating with signal 14 (Alarm clock)", 142, 0.0)
_NO_DATABASE = ExecResult(
    b"", b"ovs-vsctl: unix:db.sock: database connection failed (Connection refused)", 1, 0.0
)
_OF_SWITCH = "connection-status|br-int|^ip "  # the commands that read the switch and the links of a node
_NO_GATEWAY = "ping check to gateway ip 100.64.0.1 failed"
_FULL_SWITCH = (
    "conntrack_full           336.2/sec   294.133/sec        7.2017/sec   total: 27611\n"
    "zone=userspace,limit=2000,count=2000\n"
)
_Change = Callable[[ChangedCluster], object]


def _condition(name: str, status: str, **details: str) -> _Change:
    def edit(node: dict[str, Any]) -> None:
        others = [entry for entry in node["status"]["conditions"] if entry["type"] != name]
        node["status"]["conditions"] = [*others, {"type": name, "status": status, **details}]

    return lambda cluster: cluster.edit_object("Node", NODE, edit)


def _output(pattern: str, output: str | ExecResult) -> _Change:
    return lambda cluster: cluster.edit_output(NODE, pattern, lambda _: output)


def _edit_links(old: str, new: str) -> _Change:
    return lambda cluster: cluster.edit_output(NODE, "^ip addr", lambda text: re.sub(old, new, text))


def _add_drop_flow(cookie: str) -> _Change:
    flow = f" cookie={cookie}, duration=90.1s, table=0, n_packets=4, n_bytes=296, priority=500,sctp actions=drop\n"
    return lambda cluster: cluster.edit_output(NODE, "dump-flows br-int", lambda text: text + flow)


def set_load(text: str) -> _Change:
    """Return a change that gives the node an output of the script FAULT_COUNTERS."""
    return _output("coverage/show", text)


def lost_upcalls(*totals: int, start: float = 90.0) -> str:
    """Return readings of the kernel datapath that are 0.25 s apart."""
    return "".join(
        f"{start + index / 4:.2f} 80.00\nsystem@ovs-system:\n  lookups: hit:7050 missed:260 lost:{total}\n"
        for index, total in enumerate(totals)
    )


def _use_full_kernel_table(cluster: ChangedCluster) -> None:
    cluster.set_south("Chassis", f"hostname={NODE}", other_config=["map", [["datapath-type", "system"]]])
    set_load("90.00 80.00\ncpu=0 \tinsert_failed=0 drop=329\nzone=kernel,limit=2000,count=2000\n")(cluster)


def change_vlan_id(cluster: ChangedCluster, dropped: int = 31) -> None:
    """Let the ID of the external network's Vlan be 39 s old, and the node drop frames."""
    patched("Vlan", "vlan0", metadata={"generation": 2})(cluster)
    flows = (
        " cookie=0xb5, duration=39.0s, table=0, n_packets=2, idle_age=1, priority=150,in_port=7,"
        "vlan_tci=0x0000/0x1000 actions=resubmit(,8)\n"
        f" cookie=0x0, duration=1728.1s, table=0, n_packets={dropped}, idle_age=0, priority=0 actions=drop\n"
    )
    _output("dump-flows br-int table=0$", flows)(cluster)


def _remove_port_name(cluster: ChangedCluster) -> None:
    cluster.edit_object(
        "Node", NODE, lambda node: node["metadata"]["annotations"].pop("ovn.kubernetes.io/port_name")
    )


def _rename_chassis(cluster: ChangedCluster) -> None:
    cluster.set_south("Chassis", f"hostname={NODE}", hostname="gone")
    cluster.set_south("Port_Binding", "logical_port=web-1.default", chassis=["set", []])


def _close_database(cluster: ChangedCluster) -> None:
    _output("dump-aggregate", _HANGS)(cluster)
    _output("^ovs-vsctl", _NO_DATABASE)(cluster)


def _leave_out(cluster: ChangedCluster) -> None:
    def fail(_: str) -> str:
        raise NotInSnapshotError("Not saved.")

    cluster.edit_output(NODE, _OF_SWITCH, fail)


def _switch_off(cluster: ChangedCluster) -> None:
    def fail(_: str) -> str:
        raise ExecTimeoutError("No response.", begun=False)

    _condition("Ready", "Unknown")(cluster)
    cluster.edit_output(NODE, _OF_SWITCH, fail)


def _fall_behind(cluster: ChangedCluster, applied_ms: int) -> None:
    cluster.set_south("SB_Global", "nb_cfg!=-1", nb_cfg=1000)
    for node in ("kube-ovn-worker", "kube-ovn-control-plane"):
        name = cluster.south_row("Chassis", f"hostname={node}")["name"]
        cluster.set_south("Chassis_Private", f'name="{name}"', nb_cfg=1000, nb_cfg_timestamp=applied_ms)


def _reject_flows(cluster: ChangedCluster) -> None:
    pod = cluster.session.ovs(NODE)
    cluster.edit_object(
        "Pod",
        f"{pod.namespace}/{pod.name}",
        lambda ovs: ovs["spec"]["containers"][0].update(image="kube-ovn:v1.12.0"),
    )
    time = "2026-01-01T00:00:00.000Z"
    message = """error parsing actions "ct_commit_to_zone(snat);": Syntax error expecting action."""
    cluster.set_log(pod.name, f"{time} {time}|00040|lflow|WARN|{message}\n")


def _remove_mappings(cluster: ChangedCluster) -> None:
    for node in (NODE, "kube-ovn-worker", "kube-ovn-control-plane"):
        cluster.set_south("Chassis", f"hostname={node}", other_config=["map", [["ovn-bridge-mappings", ""]]])


def _set_nic_down(cluster: ChangedCluster) -> None:
    for node in (NODE, "kube-ovn-worker", "kube-ovn-control-plane"):
        cluster.edit_interfaces(node, '["br-int"', name="eth9", type="", link_state="down")
        cluster.edit_output(node, "=2 list-ifaces", lambda _: "eth9\npatch-a\n")


def _use_kernel(cluster: ChangedCluster, flags: str) -> None:
    device = f"99: genev_sys_6081: <{flags}> mtu 65000 master ovs-system\n"
    cluster.edit_output(NODE, "^ip addr", lambda text: text.replace("ovs-netdev", "ovs-system") + device)


def _remove_routes(cluster: ChangedCluster) -> None:
    _use_kernel(cluster, "BROADCAST,UP")
    cluster.edit_output(NODE, "^ip -. route", lambda _: "")


def _break_tunnel(cluster: ChangedCluster) -> None:
    cluster.edit_interfaces(NODE, '"172.18.0.3"', ofport=-1)


def _use_vxlan(cluster: ChangedCluster) -> None:
    cluster.set_south("Encap", 'ip="172.18.0.4"', type="vxlan")


def _set_zone(cluster: ChangedCluster) -> None:
    cluster.set_south("Chassis", f"hostname={NODE}", transport_zones="edge")


def log_errors(cluster: ChangedCluster, minutes: Sequence[int], ready_minutes: int = 100) -> None:
    """Let ovn-controller log a critical message and a warning so many minutes ago."""
    ready_at, *times = (
        utc_time(cluster_now(cluster.session) - 60 * ago) for ago in (ready_minutes, *minutes)
    )
    pod = cluster.session.ovs(NODE)
    ready = [{"type": "Ready", "status": "True", "lastTransitionTime": ready_at}]
    cluster.edit_object(
        "Pod", f"{pod.namespace}/{pod.name}", lambda ovs: ovs["status"].update(conditions=ready)
    )
    texts = (
        "patch|WARN|Bridge 'br-a' not found for network 'a'",
        "timeval|WARN|Unreasonably long 9ms poll interval",
    )
    cluster.set_log(pod.name, "".join(f"{time} {time}|00001|{text}\n" for time in times for text in texts))


def repeat_error(
    cluster: ChangedCluster, pod: str, text: str = "something new", minutes: Sequence[float] = (3, 2, 0)
) -> None:
    """Let a ready pod of Kube-OVN log an error so many minutes ago."""
    ready = [{"type": "Ready", "status": "True"}]
    cluster.edit_object("Pod", f"kube-system/{pod}", lambda item: item["status"].update(conditions=ready))
    times = (utc_time(cluster_now(cluster.session) - 60 * ago) for ago in minutes)
    cluster.set_log(pod, "".join(f"{time} E0112 {time[11:19]}.000000 7 a.go:1] {text}\n" for time in times))


def deny_request(cluster: ChangedCluster, pod: str = "", minutes: Sequence[int] = (3, 2, 0)) -> None:
    """Let a pod, by default that of kube-ovn-cni, log that it lacks a permission."""
    error = (
        'endpointslices.discovery.k8s.io is forbidden: User "system:serviceaccount:kube-system:ovn-ovs" '
        'cannot list resource "endpointslices" in API group "discovery.k8s.io" at the cluster scope'
    )
    repeat_error(
        cluster, pod or cluster.session.cni(NODE).name, f'"Failed to watch" err={json.dumps(error)}', minutes
    )


def use_real_rules(cluster: ChangedCluster, flushed: str = "", forwarding: str = "on") -> None:
    """Give the node the iptables rules of a real one, without those of the chain ``flushed``."""
    lines = (Path(__file__).parents[2] / "fixtures/real/node/iptables-save.txt").read_text().splitlines()
    cluster.edit_output(
        NODE, "nft-save", lambda _: "\n".join(line for line in lines if f"-A {flushed} " not in line)
    )
    cluster.edit_output(NODE, "netconf", lambda _: f"inet ovn0 forwarding {forwarding}")


EXAMPLES = [
    Example(kernel.NoForwarding, NODE, partial(use_real_rules, forwarding="off")),
    Example(
        kernel.UnderlayThroughOvn,
        NODE,
        _output("route show table all", "192.168.100.0/24 via 100.64.0.1 dev ovn0"),
        f"node/{NODE} default/underlay icmp",
    ),
    Example(kernel.NoNatRules, NODE, partial(use_real_rules, flushed="OVN-POSTROUTING")),
    Example(kernel.NoProxyRules, NODE, partial(use_real_rules, flushed="KUBE-NODEPORTS")),
    Example(foreign_flows.ForeignDrop, NODE, _add_drop_flow("0x0"), pod="default/web-1"),
    Example(overload.ConntrackFull, NODE, _use_full_kernel_table, *_FROM_POD),
    Example(overload.SwitchConntrackFull, NODE, set_load(_FULL_SWITCH), *_FROM_POD),
    Example(
        overload.ZoneFull, NODE, set_load("owner web-1.default 7\nzone=7,limit=10,count=10\n"), _FROM_POD[0]
    ),
    Example(overload.Dropping, NODE, set_load(lost_upcalls(500, 700)), _TO_POD[0]),
    Example(vlans.OtherVlanArrives, "vlan0", change_vlan_id, _OUTSIDE),
    Example(foreign_flows.DropWithoutRow, NODE, _add_drop_flow("0x1234")),
    Example(errors.KnownError, NODE, partial(log_errors, minutes=(3, 2, 1))),
    Example(
        errors.ObjectError,
        NODE,
        lambda cluster: repeat_error(cluster, cluster.session.cni(NODE).name),
        variant="without an object",
    ),
    Example(errors.RequestDenied, NODE, deny_request),
    Example(
        errors.ObjectError,
        NODE,
        lambda cluster: repeat_error(cluster, cluster.session.cni(NODE).name, "no route for subnet dhcp-net"),
    ),
    Example(conditions.NodeLost, NODE, _switch_off, *_TO_POD, variant="down"),
    Example(conditions.NotReady, NODE, _condition("Ready", "False"), *_TO_POD, is_allowed=True),
    Example(conditions.NodeLost, NODE, _condition("Ready", "Unknown"), *_TO_POD, is_allowed=True),
    Example(conditions.UnderPressure, NODE, _condition("MemoryPressure", "True")),
    Example(conditions.NetworkUnavailable, NODE, _condition("NetworkUnavailable", "True")),
    Example(
        conditions.GatewayUnreachable, NODE, _condition("NetworkUnavailable", "True", message=_NO_GATEWAY)
    ),
    Example(conditions.NoJoinPort, NODE, _remove_port_name),
    Example(registration.NoChassis, NODE, _rename_chassis, *_TO_POD),
    Example(registration.StrayChassis, "gone", _rename_chassis),
    Example(daemons.NotSaved, NODE, _leave_out),
    Example(daemons.SwitchSilent, NODE, _output("dump-aggregate", _HANGS), *_TO_POD),
    Example(daemons.DatabaseUnreachable, NODE, _close_database, *_TO_POD),
    Example(daemons.UserspaceSwitchStopped, NODE, _output("dump-aggregate", _STOPPED), *_FROM_POD),
    Example(daemons.NoFlows, NODE, _output("dump-aggregate", "flow_count=0"), *_TO_POD),
    Example(daemons.Disconnected, NODE, _output("connection-status", "not connected"), *_TO_POD),
    Example(daemons.ControllerStopped, NODE, _output("connection-status", _STOPPED), *_FROM_POD),
    Example(daemons.ControllerSilent, NODE, _output("connection-status", _HANGS), *_TO_POD),
    Example(daemons.Paused, NODE, _output("debug/status", "paused"), *_TO_POD),
    Example(daemons.Stuck, NODE, partial(_fall_behind, applied_ms=1), *_TO_POD),
    Example(daemons.Behind, NODE, partial(_fall_behind, applied_ms=0)),
    Example(daemons.FlowsRejected, NODE, _reject_flows, *_TO_POD),
    Example(
        devices.NoJoinAddress,
        NODE,
        _edit_links("100.64.0.4", "100.64.0.99"),
        f"default/server node/{NODE} tcp 22",
    ),
    Example(
        devices.JoinDeviceDown,
        NODE,
        _edit_links("ovn0: <BROADCAST,MULTICAST,PROMISC,UP,", "ovn0: <BROADCAST,"),
        f"default/server node/{NODE} tcp 22",
    ),
    Example(devices.NoBridgeMapping, NODE, _remove_mappings, _OUTSIDE, "default/dhcp-pod"),
    Example(devices.NicDown, NODE, _set_nic_down, _OUTSIDE, "default/dhcp-pod"),
    Example(tunnels.WrongTunnelAddress, NODE, _edit_links("172.18.0.4", "172.18.0.99"), *_TO_POD),
    Example(tunnels.DeviceDown, NODE, partial(_use_kernel, flags="BROADCAST"), *_TO_POD),
    Example(tunnels.OtherTunnelType, NODE, _use_vxlan, *_TO_POD),
    Example(tunnels.OtherZone, NODE, _set_zone, *_TO_POD),
    Example(tunnels.NoTunnel, NODE, _break_tunnel, *_FROM_POD),
    Example(tunnels.NoRoute, NODE, _remove_routes, *_FROM_POD),
    Example(tunnels.SmallMtu, NODE, _edit_links(r"(ovn0: .* mtu) \d+", r"\1 9000")),
]
