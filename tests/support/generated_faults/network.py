"""The lab with more servers, and with nodes that forward, masquerade and serve Services.

kube-proxy and kube-ovn-cni do not run. The iptables rules here stand in for theirs, for IPv4 and without ipsets.
"""

import shlex
from collections.abc import Iterator, Sequence
from functools import partial
from itertools import combinations
from typing import Any

from tests.support.faults.making import at
from tests.support.generated_faults.connections import (
    DNS,
    NODE_PORT,
    PLAIN_PODS,
    PORT,
    REMOTE_HOST,
    ROUTED_POD,
    ROUTER,
    TENANTS,
    WEB,
)
from tests.support.lab.places import until
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import DEFAULT_VPC, EIP_TARGET, NODES, Listener, Service, pod

_CHAINS = ("KUBE-SERVICES", "KUBE-NODEPORTS", "KUBE-MARK-MASQ", "OVN-POSTROUTING")
_COMMON_RULES = (
    "-A PREROUTING -j KUBE-SERVICES",
    "-A OUTPUT -j KUBE-SERVICES",
    "-A POSTROUTING -j OVN-POSTROUTING",
    "-A KUBE-MARK-MASQ -j MARK --or-mark 0x4000",
    "-A KUBE-SERVICES -m addrtype --dst-type LOCAL -j KUBE-NODEPORTS",
    "-A OVN-POSTROUTING -m mark --mark 0x4000/0x4000 -j MASQUERADE",
    "-A OVN-POSTROUTING -s 10.16.0.0/16 ! -d 10.16.0.0/16 -j MASQUERADE",
)


class ConnectedLab(RunningLab):
    """A lab in which every allowed connection of ``random_connection`` works."""

    def start(self) -> None:
        self.cluster.election_timer_ms = 8000  # no election on a busy machine
        super().start()
        _prepare(self)


def _prepare(lab: RunningLab) -> None:
    _remove_source_route(lab)
    at(lab, f"wire: ip addr add {ROUTER}/16 dev under; ip addr add {REMOTE_HOST}/32 dev under")
    at(lab, f"wire: ip link set lo up; ip route replace 172.18.0.0/16 dev under src {REMOTE_HOST}")
    lab.patch("Service", WEB.name, WEB.namespace, _add_node_port)
    for node in NODES:
        # With the userspace datapath, the kernel also answers ARP requests on eth0. rp_filter stops that.
        at(lab, f"{node.name}: sysctl -w net.ipv4.ip_forward=1 net.ipv4.conf.eth0.rp_filter=1")
        at(lab, f"{node.name}: sysctl -w net.ipv6.conf.all.forwarding=1")
    for node in NODES:
        at(lab, f"{node.name}: ip neigh flush dev br-phys; ovs-appctl tnl/neigh/flush")
        at(lab, f"{node.name}: ovs-appctl revalidator/purge")  # a cached flow would hide the next ARP reply
        at(lab, f"{node.name}: ip route add default via {ROUTER}; {nat_command()}")
    pods = (each.key for each in (*PLAIN_PODS, ROUTED_POD, *TENANTS))
    for place in (*pods, "wire", "gateway", *(node.name for node in NODES)):
        lab.cluster.servers.add(Listener(place, "TCP", PORT))
        lab.cluster.servers.add(Listener(place, "UDP", PORT))
    lab.cluster.sync()
    for sender, receiver in combinations(NODES, 2):
        until(partial(lab.cluster.ping, sender.name, receiver.join4), "the tunnels")


def _remove_source_route(lab: RunningLab) -> None:
    """Remove the lab's own fault: a pod with a floating address cannot reply to other subnets."""

    def edit(vpc: dict[str, Any]) -> None:
        routes = vpc["spec"]["policyRoutes"]
        routes[:] = [route for route in routes if EIP_TARGET not in route["match"]]

    lab.patch("Vpc", DEFAULT_VPC, "", edit)
    at(lab, f"nb: --policy=src-ip lr-route-del {DEFAULT_VPC} {EIP_TARGET}")
    at(lab, f"nb: lr-policy-del {DEFAULT_VPC} 29050 'ip4.src == {EIP_TARGET}'")


def _add_node_port(service: dict[str, Any]) -> None:
    service["spec"] |= {"type": "NodePort", "externalTrafficPolicy": "Cluster"}
    service["spec"]["ports"][0]["nodePort"] = NODE_PORT


def nat_command(services: Sequence[Service] = (DNS, WEB)) -> str:
    """Return the command that replaces the nat table of a node."""
    rules = [rule for service in services if service.backends for rule in _service_rules(service)]
    lines = ["*nat", *(f"-N {chain}" for chain in _CHAINS), *rules, *_COMMON_RULES, "COMMIT"]
    return f"printf '%s\\n' {shlex.join(lines)} | iptables-restore"


def _service_rules(service: Service) -> Iterator[str]:
    port, name = service.ports[0], service.name.upper().replace("-", "")
    chain = f"KUBE-SVC-{name}"
    match = (
        f'-p {port.protocol.lower()} -m comment --comment "{service.namespace}/{service.name}:{port.name}"'
    )
    yield f"-N {chain}"
    yield f"-A KUBE-SERVICES -d {service.ips[0]} {match} --dport {port.port} -j {chain}"
    if service.name == WEB.name:
        yield f"-N KUBE-EXT-{name}"
        yield f"-A KUBE-NODEPORTS {match} --dport {NODE_PORT} -j KUBE-EXT-{name}"
        yield f"-A KUBE-EXT-{name} -j {chain}"
    yield f"-A {chain} -j KUBE-MARK-MASQ"
    for index, key in enumerate(service.backends):
        left, endpoint = len(service.backends) - index, f"KUBE-SEP-{name}{index}"
        share = f"-m statistic --mode random --probability {1 / left:.5f}" if left > 1 else ""
        yield f"-N {endpoint}"
        yield f"-A {chain} {share} -j {endpoint}"
        yield f"-A {endpoint} {match} -j DNAT --to-destination {pod(key).ips[0]}:{port.target}"
