"""Faults of the kernel lab in the settings of one interface, and a client's firewall with and without a fault."""

from tests.support.faults.kernel_cases import (
    GENEVE_FILTER,
    WEB_0,
    WEB_0_IP,
    WEB_0_IP6,
    WEB_1,
    WEB_1_IP,
    WEB_1_IP6,
    Change,
    Loss,
    case,
    firewall,
    serving,
    sysctl,
    tc_filter,
)
from tests.support.faults.kernel_reported_faults import HOST, HOST_IP, MASQUERADE
from tests.support.faults.traffic import (
    PORT,
    background,
    connections,
    datagrams,
    lossless_upload,
    pings,
    retried_upload,
    stop,
)
from tests.support.lab.topology import CONTROL, WORKER, WORKER2

_SERVER = "default/server"
_CLIENT_IP, _SERVER_IP = "10.16.0.10", "10.16.0.11"

FAULTS = (
    case(
        "a pod has changed its MAC address",
        f"{WEB_1} {_SERVER_IP} udp {PORT}",
        datagrams(_SERVER_IP, replies=False),
        serving(_SERVER, "udp"),
        Change(
            _SERVER,
            "ip link set eth0 address 02:00:00:00:12:34",
            "ip link set eth0 address {mac:server.default}",
        ),
        loss=Loss(WORKER, "pod", "MAC address", "The server ignores frames for its former MAC address."),
    ),
    case(
        "a node has a stale MAC address for the join gateway",
        f"node//{WORKER2} {WEB_0_IP} tcp 8080",
        connections(WEB_0_IP, 8080),
        Change(
            WORKER2,
            "ip neigh replace 100.64.0.1 dev ovn0 lladdr 02:00:00:00:be:ef nud permanent",
            "ip neigh del 100.64.0.1 dev ovn0",
        ),
        loss=Loss(WORKER2, "ovs", "be:ef", "No port has the MAC address in worker2's ARP entry."),
        report="antrea-io/antrea#129",
    ),
    case(
        "a packet mark sends the tunnel to another routing table",
        f"{WEB_1} {_CLIENT_IP} icmp",
        pings(_CLIENT_IP),
        Change(
            CONTROL,
            "ip link add wan0 up type dummy; ip route add default dev wan0 table 77",
            "ip link del wan0",
        ),
        Change(CONTROL, "ip rule add pref 5210 fwmark 0x80000/0xff0000 lookup 77", "ip rule del pref 5210"),
        firewall(CONTROL, "-A OUTPUT -p udp --dport 6081 -j MARK --set-mark 0x80000", table="mangle"),
        loss=Loss(CONTROL, "node stack", "through wan0", "Marked tunnel packets are routed to wan0."),
        report="cilium/cilium#35338",
    ),
    case(
        "forwarding is off on the NIC alone",
        f"{WEB_1} {HOST_IP} udp {PORT}",
        datagrams(HOST_IP),
        serving("wire", "udp"),
        HOST,
        firewall(CONTROL, f"-A {MASQUERADE}", table="nat"),
        sysctl(CONTROL, "net.ipv4.ip_forward", 1),
        sysctl(CONTROL, "net.ipv4.conf.eth0.forwarding", 0),
        loss=Loss(CONTROL, "node stack", "eth0.forwarding", "Replies that enter by eth0 are not forwarded."),
        report="deckhouse/deckhouse#7278",
    ),
    case(
        "a policer on the NIC loses part of an upload",
        f"{WEB_0} {WEB_1_IP6} tcp {PORT}",
        lossless_upload(WEB_1_IP6, 30_000),
        serving(WEB_1, "tcp"),
        tc_filter(WORKER2, "eth0", "egress", f"{GENEVE_FILTER} police rate 300kbit burst 12k mtu 64k drop"),
        loss=Loss(WORKER2, "nic", "police", "A tc filter limits worker2's tunnel to 300 kbit/s."),
    ),
    case(
        "netem in the client loses part of an upload",
        f"{WEB_0} {WEB_1_IP} tcp {PORT}",
        retried_upload(WEB_1_IP, 20_000),
        serving(WEB_1, "tcp"),
        Change(WEB_0, "tc qdisc add dev eth0 root netem corrupt 30%", "tc qdisc del dev eth0 root"),
        loss=Loss(CONTROL, "pod", "netem", "web-1 drops the packets that netem corrupts in web-0."),
    ),
    case(
        "a client's firewall drops the replies",
        f"{WEB_1} {WEB_0_IP6} udp {PORT}",
        datagrams(WEB_0_IP6),
        serving(WEB_0, "udp"),
        firewall(WEB_1, "-A INPUT -p udp -j DROP", program="ip6tables"),
        loss=Loss(CONTROL, "pod", "-p udp -j DROP", "web-1 drops all incoming UDP."),
    ),
)

HEALTHY = (
    case(
        "a client's firewall drops only other packets",
        f"{WEB_1} {WEB_0_IP} udp {PORT}",
        datagrams(WEB_0_IP),
        serving(WEB_0, "udp"),
        firewall(WEB_1, "-P INPUT DROP", "-A INPUT -m conntrack --ctstate ESTABLISHED -j ACCEPT"),
        Change(_SERVER, background(pings(WEB_1_IP).sends, "noise"), stop("noise")),
    ),
)
