"""Faults of the kernel lab in a pod, at its veth, in Open vSwitch and at the tunnel device."""

from tests.support.faults.kernel_cases import (
    CLIENT,
    CLIENT_VETH,
    DNS_IP,
    WEB_0,
    WEB_0_IP,
    WEB_0_VETH,
    WEB_1,
    WEB_1_IP,
    WEB_1_IP6,
    WEB_1_VETH,
    WEB_IP,
    WEB_IP6,
    WORKER2_IP,
    Change,
    Loss,
    case,
    firewall,
    mtu,
    policing,
    port_qos,
    serving,
    sysctl,
    tc_filter,
)
from tests.support.faults.traffic import (
    PORT,
    connections,
    datagrams,
    pings,
    retried_download,
    small_and_large_pings,
    stream,
)
from tests.support.lab.topology import CONTROL, WORKER, WORKER2, node

TUNNEL_TO_WORKER2 = f"ovn-{node(WORKER2).chassis[:6]}-0"
CONTROLLER_PID = "$(cat /var/run/ovn/ovn-controller.pid)"
CLIENT_ZONE = "$(ovs-vsctl get bridge br-int external_ids:ct-zone-client.default | tr -dc 0-9)"

_IN_PODS = (
    case(
        "a chaos experiment has left its packet loss",
        f"{CLIENT} {WEB_1} icmp",
        pings(WEB_1_IP),
        Change(WEB_1, "tc qdisc add dev eth0 root netem loss 40%", "tc qdisc del dev eth0 root"),
        loss=Loss(CONTROL, "pod", "netem", "A netem qdisc on eth0 in web-1 drops 40% of its replies."),
        report="litmuschaos/litmus#3530",
    ),
    case(
        "a redirect to a sidecar that does not run",
        f"{CLIENT} {WEB_0} tcp 8080",
        connections(WEB_0_IP, 8080),
        firewall(
            WEB_0,
            "-N ISTIO_INBOUND",
            "-A PREROUTING -p tcp -j ISTIO_INBOUND",
            "-A ISTIO_INBOUND -p tcp --dport 15021 -j RETURN",
            "-A ISTIO_INBOUND -p tcp -j REDIRECT --to-ports 15006",
            table="nat",
        ),
        loss=Loss(
            WORKER2,
            "pod",
            "15006",
            "web-0 listens on 8080, but a NAT rule in it redirects connections to the closed port 15006.",
        ),
    ),
    case(
        "one endpoint has opened its port only for IPv4",
        f"default/server {WEB_IP6} tcp 80",
        connections(WEB_IP6, 80, checked=20),
        firewall(
            WEB_1, "-P INPUT DROP", "-A INPUT -p icmp -j ACCEPT", "-A INPUT -p tcp --dport 8080 -j ACCEPT"
        ),
        firewall(WEB_1, "-P INPUT DROP", "-A INPUT -p ipv6-icmp -j ACCEPT", program="ip6tables"),
        loss=Loss(
            CONTROL,
            "pod",
            "INPUT",
            "The ip6tables chain INPUT of the endpoint web-1 has the policy DROP and no rule for port 8080.",
        ),
    ),
)

_AT_VETHS = (
    case(
        "a rate limit with a burst smaller than a write",
        f"{CLIENT} {WEB_0} tcp {PORT}",
        stream(WEB_0_IP, up=60_000),
        serving(WEB_0, "tcp"),
        policing(WORKER, CLIENT_VETH, rate=100, burst=80),
        loss=Loss(
            WORKER,
            "veth",
            "100",
            "Ingress policing of the client's interface (100 kbit/s, burst 80 kbit) drops its large TCP packets.",
        ),
        report="ovn-kubernetes/ovn-kubernetes#880",
    ),
    case(
        "the node's end of a veth has a small MTU",
        f"{CLIENT} {WEB_0} icmp",
        small_and_large_pings(WEB_0_IP, 1350),
        mtu(WORKER2, WEB_0_VETH, 1300, usual=1400),
        loss=Loss(
            WORKER2, "veth", "1300", "The node's end of web-0's veth has MTU 1300; the pods have 1400."
        ),
    ),
    case(
        "a forgotten loss annotation, over IPv6",
        f"{CLIENT} {WEB_1_IP6} udp {PORT}",
        datagrams(WEB_1_IP6),
        serving(WEB_1, "udp"),
        port_qos(CONTROL, WEB_1_VETH, "type=linux-netem other_config:loss=30"),
        loss=Loss(
            CONTROL, "veth", "netem", "A linux-netem QoS of web-1's port drops 30% of the packets to it."
        ),
    ),
    case(
        "the bandwidth plugin's device is down",
        f"{CLIENT} svc/default/web tcp 80",
        connections(WEB_IP, 80),
        Change(WORKER, "ip link add bwp3f9a1c07d2e4 type ifb", "ip link del bwp3f9a1c07d2e4"),
        tc_filter(
            WORKER,
            CLIENT_VETH,
            "ingress",
            "protocol ip u32 match u32 0 0 action mirred egress redirect dev bwp3f9a1c07d2e4",
        ),
        loss=Loss(
            WORKER,
            "veth",
            CLIENT_VETH,
            "A tc ingress filter on the client's veth redirects its packets to an ifb device that is down.",
        ),
    ),
)

_IN_OPEN_VSWITCH = (
    case(
        "a pod has reached the limit of its conntrack zone",
        f"{CLIENT} svc/kube-system/kube-dns udp 53",
        datagrams(DNS_IP, 53),
        Change(
            WORKER,
            f"ovs-appctl dpctl/ct-set-limits zone={CLIENT_ZONE},limit=10",
            f"ovs-appctl dpctl/ct-del-limits zone={CLIENT_ZONE}",
        ),
        loss=Loss(
            WORKER,
            "ovs",
            "limit",
            "The client's conntrack zone is limited to 10 connections, so the datapath drops its new queries.",
        ),
    ),
    case(
        "a stale tunnel port has the address of a node",
        f"{CLIENT} {WEB_0} tcp 8080",
        connections(WEB_0_IP, 8080),
        Change(
            WORKER,
            # Of two ports with the same address, the one that comes first gets it.
            f"kill -STOP {CONTROLLER_PID}; "
            f"ovs-vsctl del-port {TUNNEL_TO_WORKER2}; "
            "ovs-vsctl add-port br-int ovn-bb41d9-0 -- set interface ovn-bb41d9-0 "
            f"type=geneve options:remote_ip={WORKER2_IP} options:key=flow options:csum=true || true; "
            f"kill -CONT {CONTROLLER_PID}; "
            f"ovs-vsctl --timeout=15 wait-until interface {TUNNEL_TO_WORKER2} ofport=-1",
            # ovs-vswitchd does not retry the port by itself; ovn-controller creates it again.
            f"ovs-vsctl del-port ovn-bb41d9-0; ovs-vsctl del-port {TUNNEL_TO_WORKER2}; "
            f"ovs-vsctl --timeout=15 wait-until interface {TUNNEL_TO_WORKER2} 'ofport>0'",
        ),
        loss=Loss(
            WORKER,
            "ovs",
            "File exists",
            "The worker cannot add its tunnel to worker2, because the stale port ovn-bb41d9-0 has the same remote_ip.",
        ),
        report="ovn-kubernetes/ovn-kubernetes#1010",
    ),
    case(
        "a node has no memory for fragments",
        f"{CLIENT} {WEB_0} udp {PORT}",
        datagrams(WEB_0_IP, size=4000),
        serving(WEB_0, "udp"),
        sysctl(WORKER2, "net.ipv4.ipfrag_low_thresh", 0),
        sysctl(WORKER2, "net.ipv4.ipfrag_high_thresh", 1024),
        loss=Loss(
            WORKER2,
            "ovs",
            "frag",
            "Conntrack in worker2's datapath cannot reassemble the datagrams: ipfrag_high_thresh is reached.",
        ),
    ),
)

_AT_TUNNEL_DEVICES = (
    case(
        "the tunnel device is down",
        f"{CLIENT} {WEB_0} icmp",
        pings(WEB_0_IP),
        Change(WORKER2, "ip link set genev_sys_6081 down", "ip link set genev_sys_6081 up"),
        loss=Loss(WORKER2, "tunnel device", "genev_sys_6081", "genev_sys_6081 is down on worker2."),
        report="kubeovn/kube-ovn#4705",
    ),
    case(
        "a download from a node whose NIC has a lower MTU than at installation",
        f"{CLIENT} {WEB_1} tcp {PORT}",
        retried_download(WEB_1_IP, 60_000),
        serving(WEB_1, "tcp"),
        mtu(CONTROL, "eth0", 1400, usual=1500),
        loss=Loss(
            CONTROL,
            "tunnel device",
            "MTU",
            "eth0 of the control plane has MTU 1400, too small for web-1's full-sized replies with the Geneve header.",
        ),
    ),
)

FAULTS = (*_IN_PODS, *_AT_VETHS, *_IN_OPEN_VSWITCH, *_AT_TUNNEL_DEVICES)
