"""Faults of the kernel lab in a node's IP stack, at its NIC and on the wire."""

from tests.support.faults.kernel_cases import (
    CLIENT,
    CONTROL_IP,
    GENEVE_FILTER,
    WEB_0,
    WEB_0_IP,
    WEB_0_IP6,
    WEB_1,
    WEB_1_IP,
    WORKER2_IP,
    WORKER_IP,
    Change,
    Loss,
    asymmetric_route,
    case,
    esp_policy,
    firewall,
    mtu,
    segmenting_nic,
    serving,
    source_routing,
    sysctl,
    tc_filter,
)
from tests.support.faults.table import NO_WIRE, WIRE
from tests.support.faults.traffic import PORT, connections, datagrams, perl, pings, stop
from tests.support.lab.topology import CONTROL, WORKER, WORKER2

FIREWALLD = """nft -f - <<'END'
table inet firewalld {
    chain filter_INPUT {
        type filter hook input priority filter + 10; policy accept;
        ct state established,related accept
        meta l4proto { icmp, tcp } accept
        reject with icmpx admin-prohibited
    }
}
END"""

LEAKED_CONNECTIONS = r"""
use IO::Socket::INET;
my $server = IO::Socket::INET->new(LocalAddr => "127.0.0.1:9100", Listen => 8, ReuseAddr => 1) or die $@;
my $address = $server->sockname;
for (1 .. $ARGV[0]) {
    socket my $client, AF_INET, SOCK_STREAM, 0 or die $!;
    setsockopt $client, SOL_SOCKET, SO_LINGER, pack "ii", 1, 0;
    connect $client, $address or die $!;
    accept my $accepted, $server or die $!;
    push @held, $client, $accepted;
}
if (my $pid = fork) { setpgrp $pid, $pid; open my $file, ">", "/tmp/fault-leak.pid"; print $file $pid; exit }
close STDOUT; close STDERR; sleep;
"""
"""Keeps connections open: a full conntrack table does not evict established ones."""
CONNTRACK_MAX = "nsenter -t 1 -n sysctl {} net.netfilter.nf_conntrack_max"
"""One value for all namespaces, set in the first. Each namespace has a count of its own."""

_FIREWALLS = (
    case(
        "firewalld rejects the tunnel",
        f"{CLIENT} {WEB_0} icmp",
        pings(WEB_0_IP),
        Change(WORKER2, FIREWALLD, "nft delete table inet firewalld"),
        loss=Loss(
            WORKER2,
            "node stack",
            WORKER2,
            "The last rule of an nftables input chain on worker2 rejects UDP 6081.",
        ),
        report="ovn-kubernetes/ovn-kubernetes#1263",
    ),
    case(
        "the client's node accepts only known ports",
        f"{CLIENT} {WEB_1} tcp 8080",
        connections(WEB_1_IP, 8080),
        firewall(
            WORKER,
            "-P INPUT DROP",
            "-A INPUT -i lo -j ACCEPT",
            "-A INPUT -s 172.18.0.0/16 -p tcp -j ACCEPT",
            "-A INPUT -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT",
            "-A INPUT -p udp --dport 4789 -j ACCEPT",
            "-A INPUT -p icmp -j ACCEPT",
        ),
        loss=Loss(
            WORKER,
            "node stack",
            "INPUT",
            "The worker's INPUT policy is DROP and no rule accepts UDP 6081; tunnelled replies are new flows to it.",
        ),
        report="antrea-io/antrea#7823",
    ),
    case(
        "a protection against UDP floods limits the tunnel",
        f"{CLIENT} {WEB_0} udp {PORT}",
        datagrams(WEB_0_IP),
        serving(WEB_0, "udp"),
        firewall(
            WORKER,
            "-N UDP-FLOOD",
            "-A OUTPUT -o eth0 -p udp -j UDP-FLOOD",
            "-A UDP-FLOOD -m limit --limit 3/sec --limit-burst 3 -j RETURN",
            "-A UDP-FLOOD -j DROP",
        ),
        loss=Loss(
            WORKER,
            "node stack",
            "UDP-FLOOD",
            "The worker's chain UDP-FLOOD drops outgoing UDP above 3 packets a second, the tunnel's included.",
        ),
    ),
    case(
        "Tailscale drops the addresses of the join subnet",
        f"node//{WORKER} 100.64.0.4 icmp",
        pings("100.64.0.4"),
        firewall(
            WORKER2,
            "-N ts-input",
            "-A INPUT -j ts-input",
            "-A ts-input -s 100.115.92.0/23 ! -i tailscale0 -j RETURN",
            "-A ts-input -s 100.64.0.0/10 ! -i tailscale0 -j DROP",
        ),
        loss=Loss(
            WORKER2,
            "node stack",
            "ts-input",
            "The chain ts-input on worker2 drops packets from 100.64.0.0/10, which contains the join subnet.",
        ),
        report="tailscale/tailscale#12555",
    ),
    case(
        "iptables-legacy drops what iptables-nft accepts for a node port",
        f"{CLIENT} {CONTROL_IP} tcp 30080",
        connections(CONTROL_IP, 30080),
        sysctl(CONTROL, "net.ipv4.ip_forward", 1),
        firewall(
            CONTROL,
            f"-A PREROUTING -p tcp --dport 30080 -j DNAT --to-destination {WEB_1_IP}:8080",
            f"-A POSTROUTING -d {WEB_1_IP} -p tcp -j MASQUERADE",
            table="nat",
        ),
        firewall(CONTROL, "-A FORWARD -s 10.16.0.0/16 -j ACCEPT", "-A FORWARD -d 10.16.0.0/16 -j ACCEPT"),
        # A legacy table exists until its module is unloaded.
        Change(CONTROL, "true", "modprobe -r iptable_filter || true"),
        firewall(CONTROL, "-P FORWARD DROP", program="iptables-legacy"),
        loss=Loss(
            CONTROL,
            "node stack",
            "FORWARD",
            "The FORWARD policy of iptables-legacy on the control plane is DROP; only iptables-nft accepts the pods.",
        ),
        report="cloudnativelabs/kube-router#1069",
    ),
    case(
        "the conntrack table of a node is full",
        f"{CLIENT} {WEB_0} tcp 8080",
        connections(WEB_0_IP, 8080),
        firewall(WORKER2, "-A INPUT -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT"),
        Change(WORKER2, f"ulimit -n 4096; {perl(LEAKED_CONNECTIONS, 2000)}", stop("leak")),
        Change(
            WORKER2,
            f"{CONNTRACK_MAX.format('-n')} >/tmp/fault-conntrack; {CONNTRACK_MAX.format('-qw')}=2000",
            f"{CONNTRACK_MAX.format('-qw')}=$(cat /tmp/fault-conntrack); rm /tmp/fault-conntrack",
        ),
        loss=Loss(
            WORKER2,
            "node stack",
            "conntrack",
            "The conntrack table of worker2 has reached nf_conntrack_max, so packets of new flows are dropped.",
        ),
        report="kubernetes/kubernetes#71261",
    ),
)

_ROUTES = (
    case(
        "no route to the tunnel address",
        f"{CLIENT} {WEB_0} icmp",
        pings(WEB_0_IP),
        Change(WORKER, f"ip route add unreachable {WORKER2_IP}", f"ip route del unreachable {WORKER2_IP}"),
        loss=Loss(
            WORKER, "node stack", WORKER2_IP, "The worker's route to worker2's tunnel address is unreachable."
        ),
    ),
    case(
        "a Docker network overlaps the nodes' network",
        f"{WEB_1} {WEB_0} tcp 8080",
        connections(WEB_0_IP, 8080),
        Change(
            CONTROL,
            "ip link add br-5f1c2a9e77d0 up type bridge; ip addr add 172.18.0.5/31 dev br-5f1c2a9e77d0",
            "ip link del br-5f1c2a9e77d0",
        ),
        loss=Loss(
            CONTROL,
            "node stack",
            "br-5f1c2a9e77d0",
            "The control plane routes worker2's tunnel address to a local Docker bridge, where ARP fails.",
        ),
        report="docker/for-linux#1422",
    ),
    case(
        "strict reverse path filter with a second NIC",
        f"{CLIENT} {WEB_0} icmp",
        pings(WEB_0_IP),
        *asymmetric_route(),
        sysctl(WORKER2, "net.ipv4.conf.all.rp_filter", 0),
        sysctl(WORKER2, "net.ipv4.conf.eth0.rp_filter", 1),
        loss=Loss(
            WORKER2,
            "node stack",
            "rp_filter",
            "eth0 of worker2 has rp_filter=1, and the route back to the worker uses mg.",
        ),
    ),
    case(
        "a cloud agent's source route hides the routes to pods",
        f"node//{WORKER} {WEB_0} tcp 8080",
        connections(WEB_0_IP, 8080),
        source_routing(WORKER, WORKER_IP),
        loss=Loss(
            WORKER,
            "node stack",
            "eth0",
            "An ip rule sends packets from the worker's address to table 30400, which routes pods by eth0, not ovn0.",
        ),
        report="projectcalico/calico#4662",
    ),
)

_IPSEC = (
    case(
        "one node still requires IPsec",
        f"{CLIENT} {WEB_0_IP6} icmp",
        pings(WEB_0_IP6),
        esp_policy(WORKER2, "in", WORKER_IP, WORKER2_IP),
        loss=Loss(
            WORKER2,
            "node stack",
            "IPsec",
            "An xfrm policy left on worker2 requires ESP for the tunnel, and the worker sends it unencrypted.",
        ),
        report="openshift/cluster-network-operator#2372",
    ),
    case(
        "IPsec has no security association for the replies",
        f"{CLIENT} {WEB_1} udp {PORT}",
        datagrams(WEB_1_IP),
        serving(WEB_1, "udp"),
        esp_policy(CONTROL, "out", CONTROL_IP, WORKER_IP),
        loss=Loss(
            CONTROL,
            "node stack",
            "IPsec",
            "The control plane has an xfrm policy for its tunnel to the worker, but no state to encrypt with.",
        ),
    ),
)

_NICS = (
    case(
        "another CNI has left a tc filter on the NIC",
        f"{CLIENT} {WEB_1} icmp",
        pings(WEB_1_IP),
        tc_filter(CONTROL, "eth0", "ingress", f"{GENEVE_FILTER} action drop"),
        loss=Loss(CONTROL, "nic", "eth0", "A tc ingress filter on eth0 of the control plane drops UDP 6081."),
        report="cilium/cilium#30609",
    ),
    case(
        "the NIC's queue for the tunnel overflows",
        f"{CLIENT} {WEB_0} udp {PORT}",
        datagrams(WEB_0_IP, size=1200),
        serving(WEB_0, "udp"),
        Change(
            WORKER,
            "tc qdisc add dev eth0 root handle 1: prio bands 4; "
            "tc qdisc add dev eth0 parent 1:4 tbf rate 32kbit burst 2000 limit 3000; "
            f"tc filter add dev eth0 parent 1: {GENEVE_FILTER} flowid 1:4",
            "tc qdisc del dev eth0 root",
        ),
        loss=Loss(
            WORKER,
            "nic",
            "tbf",
            "A tbf qdisc on the worker's eth0 limits the tunnel to 32 kbit/s and is full.",
        ),
    ),
)

_WIRE = (
    case(
        "MTU black hole at the first write",
        f"{CLIENT} {WEB_0} tcp {PORT}",
        connections(WEB_0_IP, PORT, size=8000),
        serving(WEB_0, "tcp"),
        segmenting_nic(WORKER),
        mtu("wire", "x-eth0", 1400, usual=1500),
        loss=Loss(
            WORKER,
            "wire",
            "MTU",
            "The switch port to worker2 has MTU 1400 and drops full-sized tunnel packets.",
        ),
    ),
    case(
        "one link of a bundle is dead",
        f"{CLIENT} {WEB_1} udp {PORT}",
        datagrams(WEB_1_IP),
        serving(WEB_1, "udp"),
        Change("wire", WIRE.format(f"ip daddr {CONTROL_IP} udp dport 6081 udp sport & 3 == 0 drop"), NO_WIRE),
        loss=Loss(
            WORKER,
            "wire",
            CONTROL,
            "The network drops a quarter of the flows to the control plane, chosen by the outer source port.",
        ),
    ),
    case(
        "a static ARP entry outlives a node's NIC",
        f"{WEB_1} {WEB_0} icmp",
        pings(WEB_0_IP),
        Change(
            CONTROL,
            f"ip neigh replace {WORKER2_IP} dev eth0 lladdr 0a:00:00:00:00:44 nud permanent",
            f"ip neigh del {WORKER2_IP} dev eth0",
        ),
        loss=Loss(
            CONTROL,
            "wire",
            "0a:00:00:00:00:44",
            "The control plane has a permanent ARP entry with a MAC address that worker2 no longer has.",
        ),
    ),
    case(
        "tunnel packets arrive with a bad checksum",
        f"{CLIENT} {WEB_0} tcp 8080",
        connections(WEB_0_IP, 8080),
        # A veth does not verify a checksum that was left to the hardware.
        Change(WORKER, "ethtool -K eth0 tx off", "ethtool -K eth0 tx on"),
        tc_filter(
            "wire", "w-eth0", "ingress", f"{GENEVE_FILTER} action pedit munge offset 26 u16 set 0x1234"
        ),
        loss=Loss(
            WORKER2,
            "node stack",
            "checksum",
            "The worker's tunnel packets have a wrong outer UDP checksum, so worker2 discards them.",
        ),
        report="kubeovn/kube-ovn#723",
    ),
)

FAULTS = (*_FIREWALLS, *_ROUTES, *_IPSEC, *_NICS, *_WIRE)
