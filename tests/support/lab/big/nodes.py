"""The nodes of a large cluster, as far as one machine can run hundreds of them.

Each has its own network namespace with its addresses, and its own ovsdb-server with the interfaces of its pods and a
tunnel to every other node. The ovs-vswitchd, ovn-controller and logs are those of the lab's worker. No packet
passes these nodes.
"""

import hashlib
from collections.abc import Iterator
from pathlib import Path

import msgspec

from tests.support.lab import central
from tests.support.lab.api.store import Object
from tests.support.lab.big.rows import Rows, ovsdb_map, ovsdb_set
from tests.support.lab.big.shape import Shape, digest
from tests.support.lab.cluster import Lab
from tests.support.lab.places import NETNS, run, script
from tests.support.lab.topology import NODES, WORKER, Node
from tests.support.lab.workloads import MTU

_RUN = "/var/run/openvswitch"
_FIRST_OFPORT = 10_000  # above those of the worker, whose flows would be taken for theirs
_MAX_MESH = 500  # nodes; a tunnel takes 12 KB in ovsdb-server, so those of 1,000 nodes would take 12 GB
_COUNTERS = ovsdb_map({f"{way}_{unit}": 0 for way in ("rx", "tx") for unit in ("bytes", "packets")})


def exec_prefix(lab: Lab, node: str) -> list[str]:
    """Return the words that run a command on one of these nodes."""
    return [*lab.node_place(WORKER).prefix(lab.netns(node)), "env", f"OVS_RUNDIR={_RUN}/{node}"]


def start_nodes(lab: Lab, shape: Shape) -> None:
    """Start the nodes. They end with the lab."""
    worker = lab.node_place(WORKER)
    run("ip", "-batch", "-", stdin="".join(f"netns add {lab.netns(node.name)}\n" for node in shape.nodes))
    # The route table of the shared ovs-vswitchd must have the tunnel address of each node.
    lines = ["link add nodes type veth peer name nodes-peer", "link set nodes up"]
    lines += [f"addr add {node.ip}/32 dev nodes" for node in shape.nodes]
    run(*worker.prefix(), "ip", "-batch", "-", stdin="\n".join(lines))
    worker.run("ovsdb-tool", "create", f"{_RUN}/empty.db", "/usr/share/openvswitch/vswitch.ovsschema")
    empty_database = worker.path(f"{_RUN}/empty.db").read_bytes()
    shared = [path.name for pattern in ("br-*", "ovs-vswitchd.*") for path in worker.path(_RUN).glob(pattern)]
    for node in shape.nodes:
        directory = worker.path(f"{_RUN}/{node.name}")
        directory.mkdir()
        for name in shared:
            (directory / name).symlink_to(Path("..", name))
        (directory / "conf.db").write_bytes(empty_database + _record(_switch_rows(node, shape)))
        script(_start_script(node), exec_prefix(lab, node.name))


def _start_script(node: Node) -> str:
    return f"""
ip -batch - <<END
link add br-phys type veth peer name ovn0 address {node.mac} mtu {MTU}
link set lo up
link set br-phys up
link set ovn0 up
addr add {node.ip}/16 dev br-phys
addr add {node.join4}/16 dev ovn0
addr add {node.join6}/112 dev ovn0 nodad
route add 10.0.0.0/8 via 100.64.0.1 src {node.ip}
route add default dev br-phys
END
ovsdb-server --detach --no-chdir --pidfile -vconsole:off --remote=punix:$OVS_RUNDIR/db.sock $OVS_RUNDIR/conf.db
"""


def _switch_rows(node: Node, shape: Shape) -> Rows:
    rows, ports = Rows(), []
    for ofport, (name, columns) in enumerate(_interfaces(node, shape), _FIRST_OFPORT):
        state = {"ofport": ofport, "admin_state": "up", "link_state": "up", "statistics": _COUNTERS}
        interface = rows.insert("Interface", name, name=name, **state, **columns)
        ports.append(rows.insert("Port", name, name=name, interfaces=interface))
    bridge = rows.insert(
        "Bridge", "br-int", name="br-int", datapath_type="netdev", fail_mode="secure", ports=ovsdb_set(ports)
    )
    settings = {
        "system-id": node.chassis,
        "hostname": node.name,
        "ovn-remote": central.remotes("sb"),
        "ovn-encap-type": "geneve",
        "ovn-encap-ip": node.ip,
    }
    rows.insert("Open_vSwitch", "", bridges=bridge, external_ids=ovsdb_map(settings))
    return rows


def _interfaces(node: Node, shape: Shape) -> Iterator[tuple[str, Object]]:
    """Yield the name and the other columns of each interface of a node's br-int."""
    ids = {"iface-id": node.lsp, "ip": f"{node.join4},{node.join6}", "ovn-installed": "true"}
    yield "ovn0", {"type": "internal", "mtu": MTU, "external_ids": ovsdb_map(ids)}
    for pod in shape.pods_on(node):
        ids = {
            "iface-id": pod.lsp,
            "ip": ",".join(pod.ips),
            "ovn-installed": "true",
            "pod_name": pod.name,
            "pod_namespace": pod.namespace,
            "pod_netns": f"{NETNS}/cni-{digest(pod.lsp)[:8]}",
            "vendor": "kube-ovn",
        }
        yield f"{digest(pod.lsp)[:12]}_h", {"mtu": MTU, "external_ids": ovsdb_map(ids)}
    for name, remote_ip in _tunnels(node, shape).items():
        options = ovsdb_map({"csum": "true", "key": "flow", "remote_ip": remote_ip})
        yield name, {"type": "geneve", "options": options}


def _tunnels(node: Node, shape: Shape) -> dict[str, str]:
    """Return the remote address of each tunnel of a node. Above _MAX_MESH nodes, one flow-based tunnel serves all."""
    if len(shape.nodes) > _MAX_MESH:
        return {"ovn-geneve": "flow"}
    others = (other for other in (*NODES, *shape.nodes) if other != node)
    return {f"ovn-{other.chassis[:6]}-{number:x}": other.ip for number, other in enumerate(others)}


def _record(rows: Rows) -> bytes:
    """Return new rows as a record of a standalone database file (ovsdb(5))."""
    tables: dict[str, Object] = {}
    for insert in rows.operations():
        tables.setdefault(insert["table"], {})[insert["uuid"]] = insert["row"]
    body = msgspec.json.encode(tables) + b"\n"
    return f"OVSDB JSON {len(body)} {hashlib.sha1(body, usedforsecurity=False).hexdigest()}\n".encode() + body
