"""Traffic that the lab drops, for each kind of drop."""

import contextlib
from collections.abc import Iterator
from dataclasses import dataclass

from ko_tui.backend.commands.drops.counters import DropReport
from tests.support.lab.cluster import Lab
from tests.support.lab.release import stage
from tests.support.lab.row_loader import without_fallback_route
from tests.support.lab.vips import vip_without_backends

PACKETS = 10


@dataclass(frozen=True)
class Kind:
    """Packets from a pod, or from outside of the cluster: ``shell`` sends them. Who drops them, where and why."""

    name: str
    pod: str
    shell: str
    reason: str
    object: str
    node: str
    where: str


PING = f"ping -q -c {PACKETS} -i 0.01 -W 1"


def connect(address: str, port: int) -> str:
    """A shell command that begins so many connections; each sends one packet before it is given up."""
    attempt = f"s = socket.socket(); s.setblocking(False); s.connect_ex(('{address}', {port}))"
    return f'python3 -c "import socket\nfor _ in range({PACKETS}): {attempt}"'


# The second fragment of a packet whose TTL ends at the router: there is no ICMP error for it.
FRAGMENTS = f"""python3 -c "
import socket, struct
s = socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_RAW)
head = struct.pack('!BBHHHBBH4s4s', 0x45, 0, 28, 7, 185, 1, 17, 0, bytes([10, 16, 0, 10]), bytes([198, 51, 100, 1]))
for _ in range({PACKETS}): s.sendto(head + bytes(8), ('198.51.100.1', 0))"
"""
# Frames of a VLAN that no subnet has.
FRAMES = f"""python3 -c "
import socket
s = socket.socket(socket.AF_PACKET, socket.SOCK_RAW); s.bind(('eth0', 0))
for _ in range({PACKETS}): s.send(bytes.fromhex('020000000001' '020000000002' '81000309' '0800') + bytes(60))"
"""
NEIGHBOUR = "ip neigh {} 10.16.0.200 lladdr 00:00:00:aa:bb:cc dev eth0"
KINDS = (
    Kind("NetworkPolicy ingress", "default/server", f"{PING} 10.16.0.20", "acl", "NetworkPolicy prod/np1",
         "kube-ovn-worker2", f"ovn-default {stage('ls_out_acl')}"),
    Kind("NetworkPolicy egress", "default/web-0", f"{PING} 10.16.0.10", "acl", "NetworkPolicy default/no-way-out",
         "kube-ovn-worker2", f"ovn-default {stage('ls_in_acl')}"),
    Kind("security group", "default/server", connect("10.16.0.21", 22), "acl", "Pod prod/db-0",
         "kube-ovn-worker", f"ovn-default {stage('ls_out_acl')}"),
    Kind("subnet ACL", "default/multi", f"{PING} 10.16.0.32", "acl", "Subnet ovn-default",
         "kube-ovn-worker2", f"ovn-default {stage('ls_out_acl')}"),
    Kind("port security", "default/server",
         f"ip addr add 10.16.0.99/32 dev eth0; {PING} -I 10.16.0.99 10.16.0.10; ip addr del 10.16.0.99/32 dev eth0",
         "port_security", "Pod default/server", "kube-ovn-worker", "ovn-default server.default"),
    Kind("no route", "vpc2/tenant-a", f"{PING} 198.51.100.1", "no_route", "Vpc vpc2", "kube-ovn-worker",
         "vpc2 lr_in_ip_routing"),
    Kind("TTL", "vpc2/tenant-a", FRAGMENTS, "ttl_silent", "Vpc vpc2", "kube-ovn-worker", "vpc2 lr_in_ip_input"),
    Kind("unknown destination", "default/server",
         f"{NEIGHBOUR.format('replace')}; {PING} 10.16.0.200; {NEIGHBOUR.format('del')}", "unknown_mac",
         "Subnet ovn-default", "kube-ovn-worker", "ovn-default ls_in_l2_unknown"),
    Kind("Service without endpoints", "default/server", connect("10.96.0.102", 80), "no_backend",
         "Service default/empty", "kube-ovn-worker", "ovn-default ls_in_lb"),
    Kind("default drop", "", FRAMES, "unknown_port", "Node kube-ovn-worker2",
         "kube-ovn-worker2", "br-int"),
)  # fmt: skip
# OVN sends another packet in place of these. It counts them, and does not sample them.
REPLACED = (
    Kind("TTL, with an ICMP error", "default/client", f"{PING} -t 1 10.17.0.5", "ttl", "Vpc ovn-cluster",
         "kube-ovn-worker", "ovn-cluster lr_in_ip_input"),
    Kind("next hop without a MAC", "default/client", f"{PING} 10.17.0.99", "next_hop", "Vpc ovn-cluster",
         "kube-ovn-worker", "ovn-cluster lr_in_arp_request"),
    Kind("rejecting ACL", "default/multi", f"{PING} 10.16.0.13", "reject", "Subnet ovn-default",
         "kube-ovn-control-plane", f"ovn-default {stage('ls_out_acl')}"),
)  # fmt: skip
NO_ROUTE_BUT_FALLBACK = Kind(
    "only the fallback route", "vpc2/tenant-a", f"{PING} 198.51.100.1", "next_hop", "Vpc vpc2", "kube-ovn-worker",
    "vpc2 lr_in_arp_request",
)  # fmt: skip


@contextlib.contextmanager
def rules(lab_cluster: Lab) -> Iterator[None]:
    """Add an egress policy and subnet ACLs as Kube-OVN writes them, and a VIP without backends."""
    group, match = "no.way.out.default", "ip4.src == 10.16.0.31 && ip4.dst == 10.16.0.32"
    rejected = "ip4.src == 10.16.0.31 && ip4.dst == 10.16.0.13"
    lab_cluster.nbctl(
        "pg-add", group, "web-0.default", "--", "set", "Port_Group", group, "external_ids:np=default/no-way-out",
        "--", "acl-add", group, "from-lport", "2000", f"inport == @{group} && ip", "drop",
        "--", "--log", "--name=subnet", "acl-add", "ovn-default", "to-lport", "1100", match, "drop",
        "--", "acl-add", "ovn-default", "to-lport", "1100", rejected, "reject",
    )  # fmt: skip
    lab_cluster.sync()
    # A switch in userspace drops what it would send to a tunnel whose neighbour it is still learning.
    assert lab_cluster.ping("default/client", "10.16.0.12")
    with vip_without_backends(lab_cluster):
        yield
    lab_cluster.nbctl("pg-del", group, "--", "acl-del", "ovn-default", "to-lport", "1100", match,
                       "--", "acl-del", "ovn-default", "to-lport", "1100", rejected)  # fmt: skip
    lab_cluster.sync()


def send(lab: Lab, kind: Kind) -> None:
    if kind.reason == "no_route":  # with the fallback route, see NO_ROUTE_BUT_FALLBACK
        with without_fallback_route(lab):
            lab.run_in_pod(kind.pod, "sh", "-c", kind.shell, check=False)
            lab.wait_for_counters()
    elif kind.pod:
        lab.run_in_pod(kind.pod, "sh", "-c", kind.shell, check=False)
    else:
        lab.run_outside("sh", "-c", kind.shell)


def named(drops: DropReport, kind: Kind) -> int:
    """How many new packets have the rule, the object and the place of their kind."""
    wanted = (kind.reason, kind.object, kind.node, kind.where)
    return sum(d.new or 0 for d in drops.rows if (d.reason, d.owner_label, d.node, d.where) == wanted)
