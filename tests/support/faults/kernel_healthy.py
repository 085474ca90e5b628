"""Connections of the kernel lab that lose nothing, although their packets or their nodes look suspicious."""

from tests.support.faults.kernel_cases import (
    CLIENT,
    CLIENT_VETH,
    CONTROL_IP,
    DNS_IP,
    GENEVE_FILTER,
    WEB_0,
    WEB_0_IP,
    WEB_0_IP6,
    WEB_0_VETH,
    WEB_1,
    WEB_1_IP,
    WEB_1_IP6,
    WEB_1_VETH,
    WEB_IP,
    WORKER2_IP,
    WORKER_IP,
    Change,
    asymmetric_route,
    case,
    encrypted,
    esp_policy,
    firewall,
    mtu,
    policing,
    port_qos,
    segmenting_nic,
    serving,
    source_routing,
    sysctl,
    tc_filter,
)
from tests.support.faults.traffic import PORT, background, connections, datagrams, pings, stop, stream
from tests.support.lab.topology import CONTROL, WORKER, WORKER2

_OFFLOADS = (
    case(
        "an upload in packets larger than the MTU",
        f"{CLIENT} {WEB_0} tcp {PORT}",
        stream(WEB_0_IP, up=60_000),
        serving(WEB_0, "tcp"),
    ),
    case(
        "a download over IPv6 that one NIC segments and the other merges",
        f"{CLIENT} {WEB_1_IP6} tcp {PORT}",
        stream(WEB_1_IP6, down=40_000),
        serving(WEB_1, "tcp"),
        segmenting_nic(CONTROL),
    ),
    case(
        "large first writes with checksum offload off at the tunnel device",
        f"{CLIENT} {WEB_0} tcp {PORT}",
        connections(WEB_0_IP, PORT, size=8000),
        serving(WEB_0, "tcp"),
        Change(WORKER, "ethtool -K genev_sys_6081 tx off", "ethtool -K genev_sys_6081 tx on"),
    ),
    case(
        "datagrams in fragments",
        f"{CLIENT} {WEB_0} udp {PORT}",
        datagrams(WEB_0_IP, size=4000),
        serving(WEB_0, "udp"),
    ),
)

_PORTS = (
    case(
        "one-way UDP while the receiver drops another client",
        f"{CLIENT} {WEB_0} udp {PORT}",
        datagrams(WEB_0_IP, replies=False),
        serving(WEB_0, "udp"),
        firewall(WEB_0, f"-A INPUT -s {WEB_1_IP} -p udp --dport {PORT} -j DROP"),
        Change(WEB_1, background(datagrams(WEB_0_IP).sends, "other"), stop("other")),
    ),
    case(
        "tc filters that drop other packets",
        f"{CLIENT} {WEB_0} tcp 8080",
        connections(WEB_0_IP, 8080),
        tc_filter(
            WORKER,
            CLIENT_VETH,
            "ingress",
            "pref 1 protocol ip u32 match ip protocol 1 0xff action drop",
            "pref 2 matchall action pass",
        ),
        tc_filter(WORKER2, "eth0", "ingress", f"{GENEVE_FILTER} match ip src {CONTROL_IP} action drop"),
        Change(CLIENT, background(pings(WEB_1_IP).sends, "other"), stop("other")),
    ),
    case(
        "rate limits that are not reached",
        f"{CLIENT} {WEB_0} tcp {PORT}",
        stream(WEB_0_IP, up=30_000),
        serving(WEB_0, "tcp"),
        policing(WORKER, CLIENT_VETH, rate=100_000, burst=80_000),
        port_qos(WORKER2, WEB_0_VETH, "type=linux-htb other_config:max-rate=100000000"),
    ),
    case(
        "latency and jitter without loss",
        f"{CLIENT} {WEB_1} icmp",
        pings(WEB_1_IP),
        port_qos(
            CONTROL, WEB_1_VETH, "type=linux-netem other_config:latency=400000 other_config:jitter=200000"
        ),
    ),
    case(
        "drop counters of an outage that is over",
        f"{CLIENT} {WEB_0_IP6} icmp",
        pings(WEB_0_IP6),
        Change(
            WORKER2,
            f"tc qdisc add dev {WEB_0_VETH} root pfifo limit 0",
            f"tc qdisc del dev {WEB_0_VETH} root",
        ),
        Change(CLIENT, f"! ping -nq -c 10 -i 0.1 -W 1 {WEB_0_IP6}"),
        Change(
            WORKER2,
            f"tc qdisc change dev {WEB_0_VETH} root pfifo limit 1000; ip link set genev_sys_6081 down",
        ),
        Change(CLIENT, f"! ping -nq -c 10 -i 0.1 -W 1 {WEB_0_IP6}"),
        Change(WORKER2, "ip link set genev_sys_6081 up"),
    ),
)

_NODES = (
    case(
        "a strict firewall that accepts the tunnel",
        "default/server svc/default/web tcp 80",
        connections(WEB_IP, 80, checked=12),
        firewall(WORKER2, "-A PREROUTING -p udp --dport 6081 -j NOTRACK", table="raw"),
        firewall(
            WORKER2,
            "-P INPUT DROP",
            "-N CLUSTER",
            "-A INPUT -i lo -j ACCEPT",
            "-A INPUT -s 172.18.0.0/16 -j CLUSTER",
            "-A INPUT -p udp --dport 6081 -j DROP",
            "-A INPUT -j REJECT --reject-with icmp-host-prohibited",
            "-A CLUSTER -p udp -m multiport --dports 4789,6081 -j ACCEPT",
            "-A CLUSTER -p tcp -j ACCEPT",
            # Packets between pods do not pass the node's chains.
            "-A FORWARD -d 10.16.0.0/16 -j DROP",
        ),
    ),
    case(
        "IPsec is broken only towards another node",
        f"{CLIENT} {WEB_0} icmp",
        pings(WEB_0_IP),
        esp_policy(WORKER2, "in", CONTROL_IP, WORKER2_IP),
        esp_policy(WORKER, "out", WORKER_IP, CONTROL_IP),
        Change(WEB_1, background(pings(WEB_0_IP).sends, "other"), stop("other")),
    ),
    case(
        "an encrypted tunnel",
        f"{CLIENT} {WEB_0} tcp 8080",
        connections(WEB_0_IP, 8080),
        *encrypted((WORKER, WORKER_IP), (WORKER2, WORKER2_IP), spi=0x1001),
        *encrypted((WORKER2, WORKER2_IP), (WORKER, WORKER_IP), spi=0x1002),
    ),
    case(
        "an asymmetric route with a loose reverse path filter",
        f"{CLIENT} {WEB_0} icmp",
        pings(WEB_0_IP),
        # The larger of the two values applies.
        sysctl(WORKER2, "net.ipv4.conf.all.rp_filter", 2),
        sysctl(WORKER2, "net.ipv4.conf.eth0.rp_filter", 1),
        *asymmetric_route(),
    ),
    case(
        "a node with a source route for another address",
        f"node//{WORKER} {WEB_0} tcp 8080",
        connections(WEB_0_IP, 8080),
        source_routing(WORKER, "172.18.0.33"),
    ),
    case(
        "small DNS queries over a NIC with a small MTU",
        f"{CLIENT} svc/kube-system/kube-dns udp 53",
        datagrams(DNS_IP, 53),
        mtu(CONTROL, "eth0", 1400, usual=1500),
    ),
)

HEALTHY = (*_OFFLOADS, *_PORTS, *_NODES)
