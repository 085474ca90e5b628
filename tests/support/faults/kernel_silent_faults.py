"""Faults of the kernel lab where all devices are up and the sender gets no error, and similar healthy connections."""

from tests.support.faults.kernel_cases import (
    CLIENT,
    CONTROL_IP,
    WEB_0,
    WEB_0_IP,
    WEB_1,
    WEB_1_IP,
    WORKER2_IP,
    WORKER_IP,
    Change,
    Loss,
    case,
    encrypted,
    firewall,
    mtu,
    segmenting_nic,
    serving,
    tc_filter,
)
from tests.support.faults.table import NO_WIRE, WIRE
from tests.support.faults.traffic import (
    PORT,
    connections,
    datagrams,
    perl,
    pings,
    retried_upload,
    small_and_large_pings,
    stream,
)
from tests.support.lab.topology import CONTROL, WORKER, WORKER2

_SECOND_IP = "172.18.0.200"
_SECOND_ADDRESS = Change(
    WORKER, f"ip addr add {_SECOND_IP}/32 dev eth0", f"ip addr del {_SECOND_IP}/32 dev eth0"
)
_KUBE_FIREWALL = firewall(
    WORKER,
    "-N KUBE-FIREWALL",
    "-A OUTPUT -j KUBE-FIREWALL",
    "-A KUBE-FIREWALL -m mark --mark 0x8000/0x8000 -j DROP",
)
_BURST = """use IO::Socket::INET;
my $socket = IO::Socket::INET->new(PeerAddr => "127.0.0.1:$ARGV[0]", Proto => "udp");
send $socket, "log", 0 for 1 .. 2000"""
_FULL_SOCKET = Change(WEB_0, f"kill -STOP $(cat /tmp/fault-udp.pid); {perl(_BURST, PORT)}")
_REPLY_STATE = f"src {WORKER2_IP} dst {WORKER_IP} proto esp spi 0x1002"
_UPLOAD = stream(WEB_0_IP, up=20_000)


def _route(node: str, address: str, options: str) -> Change:
    return Change(node, f"ip route add {address} dev eth0 {options}", f"ip route del {address} dev eth0")


def _tailscale_route(node: str, network: str) -> Change:
    return Change(
        node,
        "ip link add tailscale0 up mtu 1280 type dummy; ip addr add 100.101.7.9/32 dev tailscale0; "
        f"ip route add {network} dev tailscale0 table 52; ip rule add pref 5270 lookup 52",
        "ip rule del pref 5270; ip link del tailscale0",
    )


FAULTS = (
    case(
        "tunnel packets leave with a second address of the node",
        f"{CLIENT} {WEB_0} icmp",
        pings(WEB_0_IP),
        _SECOND_ADDRESS,
        _route(WORKER, WORKER2_IP, f"src {_SECOND_IP}"),
        loss=Loss(
            WORKER2,
            "ovs",
            _SECOND_IP,
            "The worker's route selects a source address for which worker2 has no tunnel port.",
        ),
        report="moby/moby#53004",
    ),
    case(
        "an accepted VPN route takes the replies to a node",
        f"{CLIENT} {WEB_0} tcp 8080",
        connections(WEB_0_IP, 8080),
        _tailscale_route(WORKER2, WORKER_IP),
        loss=Loss(
            WORKER2,
            "node stack",
            "tailscale0",
            "Table 52 of worker2 routes the worker's tunnel address to tailscale0.",
        ),
        report="tailscale/tailscale#6231",
    ),
    case(
        "the route to a node has a lower MTU than the NIC",
        f"{CLIENT} {WEB_0} icmp",
        small_and_large_pings(WEB_0_IP, 1360),
        _route(WORKER, WORKER2_IP, "mtu 1400"),
        loss=Loss(
            WORKER,
            "tunnel device",
            "1400",
            "The worker's route to worker2 has MTU 1400, too small for the Geneve header.",
        ),
        report="ovn-kubernetes/ovn-kubernetes#5153",
    ),
    case(
        "a receiver has lost its IPsec key",
        f"{CLIENT} {WEB_0} icmp",
        pings(WEB_0_IP),
        *encrypted((WORKER, WORKER_IP), (WORKER2, WORKER2_IP), spi=0x1001),
        *encrypted((WORKER2, WORKER2_IP), (WORKER, WORKER_IP), spi=0x1002),
        Change(WORKER2, f"ip xfrm state delete src {WORKER_IP} dst {WORKER2_IP} proto esp spi 0x1001"),
        loss=Loss(
            WORKER2,
            "node stack",
            f"{WORKER2} drops",
            "worker2 has no xfrm state for the worker's ESP packets (XfrmInNoStates).",
        ),
        report="cilium/cilium#44335",
    ),
    case(
        "two nodes have different IPsec keys",
        f"{CLIENT} {WEB_0} tcp 8080",
        connections(WEB_0_IP, 8080),
        *encrypted((WORKER, WORKER_IP), (WORKER2, WORKER2_IP), spi=0x1001),
        *encrypted((WORKER2, WORKER2_IP), (WORKER, WORKER_IP), spi=0x1002),
        Change(
            WORKER,
            f"ip xfrm state delete {_REPLY_STATE}; ip xfrm state add {_REPLY_STATE} reqid 1 mode transport "
            f"enc 'cbc(aes)' 0x{'33' * 16} auth-trunc 'hmac(sha256)' 0x{'44' * 32} 128",
        ),
        loss=Loss(
            WORKER,
            "node stack",
            f"{WORKER} drops",
            "The worker has another key for worker2's SPI (XfrmInStateProtoError).",
        ),
        report="cilium/cilium#34221",
    ),
    case(
        "a VPN's packet mark has the kubelet's drop bit",
        f"{CLIENT} {WEB_1} tcp 8080",
        connections(WEB_1_IP, 8080),
        _KUBE_FIREWALL,
        firewall(WORKER, "-A OUTPUT -p udp -j MARK --set-mark 0xca6c", table="mangle"),
        loss=Loss(
            WORKER,
            "node stack",
            "KUBE-FIREWALL",
            "The worker marks UDP with 0xca6c, and KUBE-FIREWALL drops the bit 0x8000.",
        ),
        report="kubernetes/kubernetes#113659",
    ),
    case(
        "the receive buffer of a log collector is full",
        f"{CLIENT} {WEB_0} udp {PORT}",
        datagrams(WEB_0_IP, replies=False),
        serving(WEB_0, "udp"),
        _FULL_SOCKET,
        loss=Loss(
            WORKER2, "pod", "buffer", "The server in web-0 does not read, so its socket drops the datagrams."
        ),
        report="netdata/netdata#4086",
    ),
    case(
        "the pod's end of a veth has a small MTU",
        f"{CLIENT} {WEB_0} udp {PORT}",
        datagrams(WEB_0_IP, size=1340, replies=False),
        serving(WEB_0, "udp"),
        mtu(WEB_0, "eth0", 1280, usual=1400),
        loss=Loss(
            WORKER2,
            "veth",
            "1280",
            "eth0 in web-0 has MTU 1280, so its veth drops one-way datagrams of 1380 bytes.",
        ),
    ),
    case(
        "the network loses a fifth of an upload",
        f"{CLIENT} {WEB_0} tcp {PORT}",
        retried_upload(WEB_0_IP, 20_000),
        serving(WEB_0, "tcp"),
        segmenting_nic(WORKER),
        Change(
            "wire",
            WIRE.format(f"ip daddr {WORKER2_IP} udp dport 6081 numgen random mod 5 == 0 drop"),
            NO_WIRE,
        ),
        loss=Loss(
            WORKER, "wire", WORKER2, "The network drops 20% of the frames to worker2, whatever their size."
        ),
    ),
    case(
        "a tc filter is left on the tunnel device",
        f"{CLIENT} {WEB_1} icmp",
        pings(WEB_1_IP),
        tc_filter(
            CONTROL, "genev_sys_6081", "ingress", f"protocol ip u32 match ip dst {WEB_1_IP} action drop"
        ),
        loss=Loss(
            CONTROL,
            "tunnel device",
            "genev_sys_6081",
            "A tc ingress filter on the control plane's tunnel device drops packets to web-1.",
        ),
    ),
    case(
        "a host port takes the tunnel's port",
        f"{CLIENT} {WEB_0} udp {PORT}",
        datagrams(WEB_0_IP),
        serving(WEB_0, "udp"),
        Change(WORKER2, "true", "conntrack -D -p udp --dport 6081 || true"),
        firewall(
            WORKER2,
            "-N CNI-HOSTPORT-DNAT",
            "-A PREROUTING -m addrtype --dst-type LOCAL -j CNI-HOSTPORT-DNAT",
            "-A CNI-HOSTPORT-DNAT -p udp --dport 6000:6100 -j DNAT --to-destination 10.16.0.99",
            table="nat",
        ),
        loss=Loss(
            WORKER2,
            "node stack",
            "CNI-HOSTPORT-DNAT",
            "A DNAT rule on worker2 sends UDP 6000-6100, with the tunnel, to a pod.",
        ),
    ),
)

HEALTHY = (
    case(
        "a second address, a VPN route and a packet mark that spare the tunnel",
        f"{CLIENT} {WEB_1} tcp 8080",
        connections(WEB_1_IP, 8080),
        _SECOND_ADDRESS,
        _tailscale_route(WORKER, "192.168.0.0/16"),
        _KUBE_FIREWALL,
        _route(WORKER, CONTROL_IP, "mtu 1400"),
        firewall(WORKER, "-A OUTPUT -p udp -j MARK --set-mark 0x80000", table="mangle"),
    ),
    case(
        "an upload to a pod with a small MTU",
        f"{CLIENT} {WEB_0} tcp {PORT}",
        _UPLOAD,
        serving(WEB_0, "tcp"),
        mtu(WEB_0, "eth0", 1280, usual=1400),
        segmenting_nic(WORKER),
    ),
    case(
        "a log collector whose buffer was full earlier",
        f"{CLIENT} {WEB_0} udp {PORT}",
        datagrams(WEB_0_IP, replies=False),
        serving(WEB_0, "udp"),
        _FULL_SOCKET,
        Change(WEB_0, "kill -CONT $(cat /tmp/fault-udp.pid)"),
    ),
)
