"""Changes of a node's Open vSwitch: its ports, its OpenFlow tables and its tunnels."""

from contextlib import ExitStack
from dataclasses import replace

from tests.support.generated_faults.change import Change, Draw, shell
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import NODES
from tests.support.lab.workloads import veth

_OFCTL = "ovs-ofctl -O OpenFlow15"


def _external_id(node: str, row: str, key: str, value: str, *names: str) -> Change:
    """Return a change of a key that ovn-controller reacts to."""
    command = f"ovs-vsctl set {row} external_ids:{key}={value}"
    undo, save = f"ovs-vsctl set {row} 'external_ids=SAVED'", f"ovs-vsctl get {row} external_ids"
    change = shell(node, command, undo, *names, save=save)

    def settle(lab: RunningLab) -> None:
        for _ in range(3):  # the node's SB rows, the ports of the other nodes, and their flows
            lab.cluster.sync()

    def apply(lab: RunningLab, stack: ExitStack) -> None:
        stack.callback(settle, lab)
        change.apply(lab, stack)
        settle(lab)

    return replace(change, apply=apply)


def _node_setting(draw: Draw) -> Change:
    key, value, thing = draw.one(
        ("ovn-encap-ip", address := draw.unused_address("172.18.0.1"), f"{address}|encap.ip"),
        ("ovn-transport-zones", f"zone{draw.number(1, 9)}", "zone"),
        ("ovn-encap-csum", "false", "checksum|csum"),
        ("ovn-encap-tos", str(4 * draw.number(1, 40)), "tos"),
        ("ovn-bridge-mappings", "provider:br-provider", "mapping"),
    )
    return _external_id(draw.node.name, "Open_vSwitch .", key, value, draw.node.name, thing)


def _interface_id(draw: Draw) -> Change:
    pod, key = draw.pod, draw.one("iface-id", "iface-id", "owner")
    value = f"old{draw.number(1, 99)}"
    return _external_id(pod.node, f"Interface {veth(pod)}", key, value, pod.name, "iface-id|interface")


def _added_flow(node: str, bridge: str, match: str, action: str, thing: str) -> Change:
    command = f"{_OFCTL} add-flow {bridge} '{match},actions={action}'"
    return shell(node, command, f"{_OFCTL} --strict del-flows {bridge} '{match}'", node, thing)


def _tunnel_filter(draw: Draw) -> Change:
    peer = draw.one("", f",nw_{draw.one('src', 'dst')}={draw.one(*NODES).ip}")
    match = f"priority={draw.number(10, 999)},udp,tp_dst={draw.one(6081, 6081, 4789)}{peer}"
    return _added_flow(draw.node.name, "br-phys", match, "drop", "br-phys")


def _foreign_flow(draw: Draw) -> Change:
    ip, field, six = ("ipv6", "ipv6", "6") if draw.family == 6 else ("ip", "nw", "")
    match = draw.one(
        f"in_port={veth(draw.pod)}",
        f"dl_dst={draw.pod.mac}",
        f"{ip},{field}_{draw.one('src', 'dst')}={draw.prefix(draw.address())}",
        f"{draw.protocol}{six},tp_{draw.one('src', 'dst')}={draw.port}",
        "arp",
    )
    table, priority = draw.one(0, 0, 65, draw.number(8, 50)), draw.number(200, 65000)
    match = f"table={table},priority={priority},{match}"
    return _added_flow(draw.pod.node, "br-int", match, "drop", f"{priority}|table.{table}|did not create")


def _lost_flows(draw: Draw) -> Change:
    node, table = draw.pod.node, draw.one(0, 65, draw.number(8, 50), draw.number(8, 50))
    port = f"$(ovs-vsctl get Interface {veth(draw.pod)} ofport)"
    match = draw.one(f"table={table}", f"table={table}", f"in_port={port}", f"dl_dst={draw.pod.mac}", "")
    save = f"file=$(mktemp); {_OFCTL} --no-stats --no-names dump-flows br-int {match} >$file; echo $file"
    undo = f"{_OFCTL} --bundle add-flows br-int SAVED; rm SAVED"
    return shell(node, f"{_OFCTL} del-flows br-int {match}", undo, node, "OpenFlow|flow", save=save)


def _port_flag(draw: Draw) -> Change:
    flag, command = draw.one("forward", "receive", "flood"), f"ovs-ofctl mod-port br-int {veth(draw.pod)}"
    thing = f"no.({flag}|fwd|recv)"
    return shell(draw.pod.node, f"{command} no-{flag}", f"{command} {flag}", draw.pod.node, thing)


def _paused_controller(draw: Draw) -> Change:
    node, command = draw.node.name, "ovn-appctl -t ovn-controller debug"
    return shell(node, f"{command}/pause", f"{command}/resume", node, "paused")


TUNNELS = (_node_setting, _node_setting, _node_setting, _tunnel_filter, _interface_id)
OPENFLOW = (*[_foreign_flow] * 4, *[_lost_flows] * 3, _port_flag, _paused_controller)
