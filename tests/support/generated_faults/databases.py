"""Changes of the northbound and southbound databases."""

from collections.abc import Callable
from contextlib import ExitStack
from functools import partial
from typing import Any

from tests.support.faults.making import at
from tests.support.generated_faults.change import Change, Draw
from tests.support.generated_faults.connections import ROUTER
from tests.support.lab import central
from tests.support.lab.cluster import Lab
from tests.support.lab.places import LabFailed, until
from tests.support.lab.row_loader import load_rows
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import NODES, dotted
from tests.support.recordings import FlatRow
from tests.support.tapes.handles import on_tape

_TABLES = (
    "ACL", "Address_Set", "Load_Balancer", "Logical_Router", "Logical_Router_Policy", "Logical_Router_Port",
    "Logical_Router_Static_Route", "Logical_Switch", "Logical_Switch_Port", "Mirror", "NAT", "Port_Group", "QoS",
)  # fmt: skip
Rows = dict[tuple[str, str], dict[str, Any]]


def northbound(command: str, *names: str) -> Change:
    """Return a change by ovn-nbctl. Its undo restores the rows as they were."""

    def apply(lab: RunningLab, stack: ExitStack) -> None:
        stack.callback(_restorer(lab.cluster))
        at(lab, f"nb: --wait=hv {command}")
        lab.cluster.sync()

    return Change(f"ovn-nbctl {command}", apply, names, "OVN")


def added_rows(rows: list[FlatRow]) -> Change:
    """Return a change that adds northbound rows."""

    def apply(lab: RunningLab, stack: ExitStack) -> None:
        stack.callback(_restorer(lab.cluster))
        load_rows(lab.cluster, rows)
        lab.cluster.sync()

    return Change(f"add {rows}", apply, ())


@on_tape
def _restorer(lab: Lab) -> Callable[[], None]:
    """Return the function that restores the northbound rows as they are now."""
    return partial(_restore, lab, _rows(lab, lab.leader("nb")))


def _rows(lab: Lab, leader: int) -> Rows:
    results = central.transact(
        lab, leader, "nb", [{"op": "select", "table": t, "where": []} for t in _TABLES]
    )
    return {
        (table, row["_uuid"][1]): {key: row[key] for key in row.keys() - {"_uuid", "_version", "up"}}
        for table, result in zip(_TABLES, results, strict=True)
        for row in result["rows"]
    }


def _restore(lab: Lab, before: Rows) -> None:
    leader = lab.leader("nb")
    now, operations = _rows(lab, leader), []
    for key in before | now:
        table, uuid = key
        target = {"table": table, "where": [["_uuid", "==", ["uuid", uuid]]]}
        if key not in now:
            operations.append({"op": "insert", "table": table, "uuid": uuid, "row": before[key]})
        elif key not in before:
            operations.append({"op": "delete", **target})
        elif now[key] != before[key]:
            operations.append({"op": "update", **target, "row": before[key]})
    central.transact(lab, leader, "nb", operations)
    lab.sync()


def endpoint(address: str, port: int) -> str:
    return f"[{address}]:{port}" if ":" in address else f"{address}:{port}"


def _acl(draw: Draw) -> Change:
    direction, field = draw.one(("from-lport", "inport"), ("to-lport", "outport"))
    port = f'{field} == "{draw.pod.lsp}"'
    match = draw.one(draw.ovn_match(), f"{port} && {draw.one(draw.ovn_match(), 'ip', '(arp || nd)', 'icmp')}")
    action = draw.one("drop", "drop", "reject", "allow-stateless", "allow-related")
    priority = draw.number(1000, 1999) if "allow" in action else draw.number(1000, 4000)
    command = f"acl-add {draw.subnet.name} {direction} {priority} '{match}' {action}"
    return northbound(command, "ACL", f"{priority}|{draw.subnet.name}|stateless")


def mirror(draw: Draw) -> Change:
    """Return a mirror that copies the packets of a pod to a host outside, or to an address without a host."""
    tunnel = f"{draw.one('gre', 'erspan')} {draw.number(1, 99)}"
    direction, sink = draw.one("from-lport", "to-lport"), draw.one(ROUTER, ROUTER, "172.18.0.250")
    return northbound(f"mirror-add copy {tunnel} {direction} {sink} -- lsp-attach-mirror {draw.pod.lsp} copy")


def _switch_port(draw: Draw) -> Change:
    pod = draw.pod
    addresses = draw.one(f"{draw.mac()} {' '.join(pod.ips)}", f"{pod.mac} {draw.unused_address()}")
    command, thing = draw.one(
        (f"lsp-set-enabled {pod.lsp} disabled", "disabled"),
        (f"lsp-del {pod.lsp}", "no logical (switch )?port|port.* (missing|deleted)"),
        (f"lsp-set-addresses {pod.lsp} '{addresses}'", "address|MAC"),
        (f"lsp-set-addresses {pod.lsp} '{pod.mac.upper()} {' '.join(pod.ips)}'", "address|MAC"),
        (f"lsp-set-port-security {pod.lsp} '{addresses}'", "port.security"),
        (f"lsp-set-options {pod.lsp} requested-chassis={draw.one(*NODES).chassis}", "requested.chassis"),
        (f"pg-set-ports ovn.sg.kubeovn_deny_all db-0.prod {pod.lsp}", "deny.all|kubeovn_deny_all"),
    )
    return northbound(command, draw.pod_pattern, thing)


def _router_port(draw: Draw) -> Change:
    subnet = draw.subnet
    command, thing = draw.one(
        (f"lrp-set-enabled {subnet.lrp} disabled", "disabled"),
        (f"lrp-del {subnet.lrp}", f"router.port|{subnet.lrp}"),
        (f"lsp-del {subnet.lrp_lsp}", f"router.port|{subnet.lrp_lsp}"),
        (f"set Logical_Router_Port {subnet.lrp} 'mac=\"{draw.mac()}\"'", "MAC"),
    )
    return northbound(command, subnet.name, thing)


def _routing(draw: Draw) -> Change:
    router, prefix, priority = draw.subnet.vpc, draw.prefix(draw.address()), draw.number(28000, 32700)
    hop, own = draw.one("discard", draw.unused_address()), draw.one(29000, 30000, 31000)
    action = draw.one("drop", "allow", f"reroute {draw.unused_address()}")
    group = dotted(f"{draw.subnet.name}.{draw.pod.node}")
    return draw.one(
        northbound(f"lr-route-add {router} {prefix} {hop}", r"route\b", f"{prefix.split('/')[0]}|{hop}"),
        northbound(f"lr-route-del {router} 0.0.0.0/0", "default route|0.0.0.0/0"),
        northbound(
            f"lr-policy-add {router} {priority} '{draw.ovn_match()}' {action}", "polic", str(priority)
        ),
        northbound(f"lr-policy-del {router} {own}", "polic", f"{own}|missing|no policy"),
        northbound(f"lr-nat-del {router} snat", "S?NAT"),
        northbound(f"clear Port_Group {group} ports", group),
    )


def _load_balancer(draw: Draw) -> Change:
    port = draw.service.ports[0]
    name = f"cluster-{port.protocol.lower()}-loadbalancer"
    vip = endpoint(draw.service.ips[draw.family == 6], port.port)
    backend = draw.one(endpoint(draw.unused_address(), port.target), endpoint(draw.server.address, draw.port))
    command = draw.one(
        f"remove Load_Balancer {name} vips '\"{vip}\"'",
        f'set Load_Balancer {name} \'vips:"{vip}"="{backend}"\'',
        f"ls-lb-del {draw.subnet.name} {name}",
    )
    return northbound(command, "load.?balancer|VIP")


def _southbound(operation: dict[str, Any], *names: str) -> Change:
    """Return a change of SB rows. ovn-northd is paused meanwhile, since it would repair them."""

    def apply(lab: RunningLab, stack: ExitStack) -> None:
        cluster = lab.cluster
        if cluster.northd(0) != "paused":
            stack.callback(lab.labels.check)
            pause_northd(cluster, stack)
            lab.labels.check()  # so that all commands see the same leader labels
        if central.transact(cluster, cluster.leader("sb"), "sb", [operation])[0].get("count") == 0:
            raise LabFailed("no row matches")
        _wait_for_nodes(cluster)

    return Change(f"SB, with ovn-northd paused: {operation}", apply, names, "OVN")


def pause_northd(lab: Lab, stack: ExitStack) -> None:
    """Pause all instances. The same one becomes active again, since no controller updates the VIP of its Service."""
    for index in sorted(range(len(NODES)), key=lambda index: lab.northd(index) == "active"):
        lab.pause_northd(index)
        stack.callback(lab.sync)
        stack.callback(lab.pause_northd, index, resume=True)


def _wait_for_nodes(lab: Lab) -> None:
    """Wait without ovn-northd until the nodes have applied the SB database. Its sequence number stays the same."""
    leader = lab.leader("sb")

    def numbers(table: str) -> set[int]:
        select = {"op": "select", "table": table, "where": [], "columns": ["nb_cfg"]}
        return {row["nb_cfg"] for row in central.transact(lab, leader, "sb", [select])[0]["rows"]}

    for sign in ("+=", "-="):
        mutate = {"op": "mutate", "table": "SB_Global", "where": [], "mutations": [["nb_cfg", sign, 1]]}
        central.transact(lab, leader, "sb", [mutate])
        until(lambda: numbers("Chassis_Private") == numbers("SB_Global"), "the nodes", 20)


def _logical_flows(draw: Draw) -> Change:
    stage = draw.one(
        "ls_in_check_port_sec", "ls_in_pre_lb", "ls_in_lb", "ls_in_arp_rsp", "ls_in_l2_lkup", "ls_out_pre_lb",
        "ls_out_stateful", "lr_in_admission", "lr_in_ip_routing", "lr_in_policy", "lr_in_arp_resolve",
    )  # fmt: skip
    where = [
        ["external_ids", "includes", ["map", [["stage-name", stage]]]],
        ["priority", draw.one(">", ">="), 0],
    ]
    action = draw.one({"op": "delete"}, {"op": "update", "row": {"actions": "drop;"}})
    return _southbound({**action, "table": "Logical_Flow", "where": where}, f"{stage}|northd.*paused")


def _port_binding(draw: Draw) -> Change:
    row = draw.one({"tunnel_key": draw.number(500, 900)}, {"port_security": draw.mac()})
    action = draw.one({"op": "delete"}, {"op": "update", "row": row})
    operation = {**action, "table": "Port_Binding", "where": [["logical_port", "==", draw.pod.lsp]]}
    return _southbound(
        operation, draw.pod_pattern, "port.binding|no logical port|port.security|northd.*paused"
    )


ACLS = (_acl,)
NORTHBOUND = (_acl, _acl, _switch_port, _switch_port, _router_port, _routing, _routing, _load_balancer)
SOUTHBOUND = (_logical_flows, _port_binding)
