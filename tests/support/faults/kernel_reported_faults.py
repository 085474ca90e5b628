"""Faults of the kernel lab whose cause a public report states, and healthy connections that resemble them."""

from dataclasses import replace

from tests.support.faults.kernel_cases import (
    CLIENT,
    CONTROL_IP,
    DNS_IP,
    WEB_0,
    WEB_0_IP,
    WEB_IP,
    WORKER2_IP,
    Change,
    Loss,
    case,
    firewall,
    serving,
    sysctl,
)
from tests.support.faults.making import Fault
from tests.support.faults.traffic import PORT, connections, datagrams, pings, small_and_large_pings, stream
from tests.support.lab.topology import CONTROL, EXTERNAL_GATEWAY, WORKER, WORKER2

HOST_IP = "172.18.0.1"
"""A host in the nodes' network; its place is ``wire``."""
FLOATING_IP = "203.0.113.10"
"""Of web-0."""

_ONE_FLOW = f"-e 4193 {HOST_IP}"
"""The end of a ping command whose packets all belong to one conntrack entry."""
MASQUERADE = "POSTROUTING -s 10.16.0.0/16 ! -d 10.16.0.0/16 -j MASQUERADE"

HOST = Change("wire", f"ip addr add {HOST_IP}/16 dev under", f"ip addr del {HOST_IP}/16 dev under")
_VPN = Change(
    CLIENT,
    "ip link add tun0 up type dummy; ip addr add 10.8.8.5/24 dev tun0; "
    "ip route add 0.0.0.0/1 via 10.8.8.1; ip route add 128.0.0.0/1 via 10.8.8.1",
    "ip link del tun0",
)
_REPLIES_BY_ANOTHER_NODE = (
    HOST,
    serving("wire", "tcp"),
    sysctl(WORKER, "net.ipv4.ip_forward", 1),
    sysctl(CONTROL, "net.ipv4.ip_forward", 1),
    Change("wire", f"ip route add 10.16.0.0/16 via {CONTROL_IP}", "ip route del 10.16.0.0/16"),
)


def _ipvs_addresses(node: str, *addresses: str) -> Change:
    """Return the change that gives a node the addresses of Services, as kube-proxy does in IPVS mode."""
    added = [f"ip addr add {address}/32 dev kube-ipvs0" for address in addresses]
    return Change(node, "; ".join(("ip link add kube-ipvs0 type dummy", *added)), "ip link del kube-ipvs0")


def _from_outside(fault: Fault) -> Fault:
    """Return a case of the external gateway with its check in the place of that address."""
    return replace(fault, check=fault.check.replace(EXTERNAL_GATEWAY, "outside", 1))


FAULTS = (
    case(
        "a Service's external IP is the address of a node",
        f"{CLIENT} {WEB_0} icmp",
        pings(WEB_0_IP),
        _ipvs_addresses(WORKER, WEB_IP, WORKER2_IP),
        loss=Loss(
            WORKER,
            "node stack",
            "kube-ipvs0",
            "kube-ipvs0 of the worker has worker2's tunnel address, so the tunnel's packets never leave the worker.",
        ),
        report="kubernetes/kubernetes#127410",
    ),
    case(
        "a VPN sidecar takes the route to the DNS Service",
        f"{CLIENT} svc/kube-system/kube-dns udp 53",
        datagrams(DNS_IP, 53),
        _VPN,
        loss=Loss(WORKER, "pod", "tun0", "The client's route 0.0.0.0/1 sends its queries to tun0, not eth0."),
        report="passteque/gluetun#188",
    ),
    case(
        "replies to a node are larger than the MTU of ovn0",
        f"node//{WORKER} {WEB_0} udp {PORT}",
        datagrams(WEB_0_IP, size=1340),
        serving(WEB_0, "udp"),
        Change(
            WORKER,
            "ovs-vsctl set interface ovn0 mtu_request=1300",
            "ovs-vsctl set interface ovn0 mtu_request=1400",
        ),
        loss=Loss(
            WORKER, "ovs", "1300", "ovn0 of the worker has MTU 1300, and web-0's replies have 1380 bytes."
        ),
        report="kubeovn/kube-ovn#2825",
    ),
    _from_outside(
        case(
            "packets from outside are larger than the pod's MTU",
            f"{EXTERNAL_GATEWAY} {FLOATING_IP} icmp",
            small_and_large_pings(FLOATING_IP, 1450),
            loss=Loss(
                WORKER2,
                "veth",
                "1400",
                "The external network has MTU 1500 and web-0's veth 1400; Open vSwitch does not fragment.",
            ),
            report="ovn-kubernetes/ovn-kubernetes#2225",
        )
    ),
    case(
        "kube-proxy drops replies that return by another node",
        f"{CLIENT} {HOST_IP} tcp {PORT}",
        connections(HOST_IP, PORT),
        *_REPLIES_BY_ANOTHER_NODE,
        firewall(
            CONTROL,
            "-N KUBE-FORWARD",
            "-A FORWARD -j KUBE-FORWARD",
            "-A KUBE-FORWARD -m conntrack --ctstate INVALID -j DROP",
        ),
        loss=Loss(
            CONTROL,
            "node stack",
            "INVALID",
            "Replies return by the control plane, which saw no SYN, so KUBE-FORWARD drops them as INVALID.",
        ),
        report="kubernetes/kubernetes#94861",
    ),
    case(
        "a flow is older than the rule that masquerades it",
        f"{CLIENT} {HOST_IP} icmp",
        pings(_ONE_FLOW),
        HOST,
        sysctl(WORKER, "net.ipv4.ip_forward", 1),
        firewall(WORKER, "-A POSTROUTING -s 172.17.0.0/16 -j MASQUERADE", table="nat"),
        Change(CLIENT, f"! ping -nq -c 2 -i 0.2 -W 1 {_ONE_FLOW}"),
        Change(WORKER, f"iptables -t nat -A {MASQUERADE}"),
        Change(CLIENT, f"ping -nq -c 2 -i 0.2 -W 2 {HOST_IP}"),
        loss=Loss(
            WORKER,
            "node stack",
            "conntrack",
            "The worker's conntrack entry of the flow has no SNAT, so its packets leave with the pod's address.",
        ),
        report="kubeovn/kube-ovn#4193",
    ),
)

HEALTHY = (
    case(
        "replies return by another node that forwards them",
        f"{CLIENT} {HOST_IP} tcp {PORT}",
        connections(HOST_IP, PORT),
        *_REPLIES_BY_ANOTHER_NODE,
    ),
    case(
        "a VPN sidecar with a route to Services, on a node in IPVS mode",
        f"{CLIENT} svc/kube-system/kube-dns udp 53",
        datagrams(DNS_IP, 53),
        _VPN,
        Change(CLIENT, "ip route add 10.96.0.0/12 via 10.16.0.1", "ip route del 10.96.0.0/12"),
        _ipvs_addresses(WORKER, WEB_IP, DNS_IP),
    ),
    _from_outside(
        case(
            "an upload from outside, where the MTU is larger than the pod's",
            f"{EXTERNAL_GATEWAY} {FLOATING_IP} tcp {PORT}",
            stream(FLOATING_IP, up=30_000),
            serving(WEB_0, "tcp"),
        )
    ),
)
