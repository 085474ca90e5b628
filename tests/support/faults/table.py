"""Faults of users' reports, and healthy connections that look unusual."""

from tests.support.faults.making import Fault

CONTROL, WORKER, WORKER2 = "kube-ovn-control-plane", "kube-ovn-worker", "kube-ovn-worker2"
VETH = "$(ovs-vsctl --bare --columns=name find Interface external_ids:iface-id={})"
NFT = "nft 'add table inet t; add chain inet t c {{ type filter hook {} priority 0; }}; add rule inet t c {}'"
NO_NFT = "nft delete table inet t"
# Kube-OVN's image has no nft, so such a rule cannot be named.
UNDELIVERED = "drops them before they reach a socket"
NOT_CHECKED = "The nftables rules of {} were not checked"
WIRE = (
    "nft 'add table bridge t; add chain bridge t c {{ type filter hook forward priority 0; }}; "
    "add rule bridge t c {}'"
)
NO_WIRE = "nft delete table bridge t"
MAPPINGS = "provider:br-provider,external:br-provider"
POD_ROUTES = (
    "for net in 16 17 20; do ip route replace 10.$net.0.0/16 via 100.64.0.1 dev ovn0 src 172.18.0.4; done"
)
OVN0_MAC = (
    f"{WORKER2}: ovs-vsctl set interface ovn0 'mac=\"{{}}\"'; ip addr replace fd00:100:64::4/112 dev ovn0 nodad; "
    f"{POD_ROUTES}; ip -6 route replace fd00:10:16::/112 via fd00:100:64::1 dev ovn0 src fc00:172:18::4"
)
NORTHD = [f"central-{number}: ovn-appctl -t ovn-northd {{}}" for number in range(3)]
DENY = "ovn-default to-lport 3100 'outport==\"web-0.default\" && ip4'"
DNS = 'nb: --wait=hv set load_balancer cluster-udp-loadbalancer \'vips:"10.96.0.10:53"="{}"\''
FROM_5353 = """python3 -c '
import socket, sys, time
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
s.bind(("", 5353))
for _ in range(int(sys.argv[1])):
    s.sendto(bytes(range(12)) + b"query", ("10.96.0.10", 53))
    time.sleep(0.1)' """
STICKY = 'nb: --wait=hv set load_balancer cluster-tcp-session-loadbalancer \'vips:"10.96.0.103:80"="{}"\''
CALL_STICKY = (
    "default/client: for n in 1 2 3; do timeout 1 bash -c 'echo >/dev/tcp/10.96.0.103/80' || true; done"
)
HEALTH_CHECK = [
    "nb: set load_balancer cluster-tcp-session-loadbalancer ip_port_mappings:10.16.0.12=web-0.default:10.16.0.250 "
    "ip_port_mappings:10.16.0.13=web-1.default:10.16.0.250",
    "nb: --wait=hv --id=@check create Load_Balancer_Health_Check 'vip=\"10.96.0.103:80\"' options:interval=1 "
    "options:timeout=1 options:failure_count=1 -- "
    "add load_balancer cluster-tcp-session-loadbalancer health_check @check",
]
MONITORED = (
    "central-0: until ovn-sbctl --no-leader-only find Service_Monitor logical_port={}.default status={} | grep -q .; "
    "do sleep 0.1; done"
)
SYNC = "nb: --wait=hv sync"
NO_HEALTH_CHECK = [
    "nb: clear load_balancer cluster-tcp-session-loadbalancer health_check -- "
    "clear load_balancer cluster-tcp-session-loadbalancer ip_port_mappings",
    STICKY.format("10.16.0.12:8080,10.16.0.13:8080"),
]
SAVE_FLOWS = f"{WORKER2}: ovs-ofctl --no-stats --no-names dump-flows br-int | sed 's/^ //' > /tmp/flows"
RESTORE_FLOWS = f"{WORKER2}: ovs-ofctl add-flows br-int /tmp/flows"
LISTENER = (
    "python3 -c 'import socket, time; s = socket.socket(); s.bind((\"\", 7000)); s.listen(0); time.sleep(40)'"
)
WEB = "--may-exist lb-add cluster-tcp-loadbalancer 10.96.0.100:80 {} tcp"
UDP_SERVER = """timeout 60 python3 -c '
import socket
server = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
server.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4000)
server.bind(("::", {}))
while True:
    data, client = server.recvfrom(9000)
    {}' >/dev/null 2>&1 & until ss -lun | grep -q :{}; do sleep 0.1; done"""
ECHO, IGNORE, STUCK = "server.sendto(data, client)", "pass", "import time; time.sleep(60)"
UDP_CLIENT = """python3 -c '
import itertools, socket, time
client = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
client.setsockopt(socket.IPPROTO_IP, 10, 3)  # IP_MTU_DISCOVER: do not fragment
for port in itertools.cycle({}):
    client.sendto(bytes({}), ("{}", port))
    time.sleep(0.05)'"""
"""The packets are alike, and the kernel gives those of sockets without a connection no identification."""
TCP_SINK = """python3 -c '
import socket, time
server = socket.create_server(("", 9000))
time.sleep(40)' >/dev/null 2>&1 & until ss -ltn | grep -q :9000; do sleep 0.1; done"""
FIRST_WRITE = """python3 -c '
import socket, time
clients = []
while True:
    clients.append(socket.create_connection(("10.16.0.12", 9000)))
    clients[-1].sendall(bytes(8000))
    time.sleep(6)'"""
BULK_CLIENT = """python3 -c '
import socket, time
with socket.create_connection(("10.16.0.12", 9999)) as connection:
    while True:
        connection.sendall(bytes(200_000))
        time.sleep(0.02)'"""
BULK_SERVER = (
    'default/web-0: timeout 90 python3 -c \'import socket\ns = socket.create_server(("", 9999)).accept()[0]\n'
    "while s.recv(1 << 20): pass' >/dev/null 2>&1 & until ss -ltn | grep -q :9999; do sleep 0.1; done"
)
SMALL_AND_LARGE_PINGS = "sh -c 'ping -q -i 0.1 10.16.0.12 & exec ping -q -i 0.1 -s 1350 10.16.0.12'"

FAULTS = (
    Fault(
        "QoS limit of a port", "default/server default/web-1 icmp", f"{CONTROL} tunnel", "QoS",
        ["nb: qos-add ovn-default to-lport 200 'outport==\"web-1.default\"' rate=1 burst=1"],
        ["nb: qos-del ovn-default"],
    ),
    Fault(
        "provider NIC of the gateway is down", "default/dhcp-pod 203.0.113.1 icmp", "", "Interface eth1",
        [f"{WORKER2}: ip link set eth1 down"], [f"{WORKER2}: ip link set eth1 up"],
    ),
    Fault(
        "two nodes have a pod's iface-id", "default/web-1 default/server icmp", "", f"{WORKER2}",
        [
            f"{WORKER2}: ovs-vsctl add-port br-int old1 -- "
            "set interface old1 type=internal external_ids:iface-id=server.default"
        ],
        [f"{WORKER2}: ovs-vsctl del-port old1"],
    ),
    Fault(
        "wrong tunnel address", "default/client default/web-0 tcp 8080", f"{WORKER} default/client", "172.18.0.44",
        [f"{WORKER2}: ovs-vsctl set open . external_ids:ovn-encap-ip=172.18.0.44"],
        [f"{WORKER2}: ovs-vsctl set open . external_ids:ovn-encap-ip=172.18.0.4"],
    ),
    Fault(
        "encapsulation types differ", "default/client default/web-0 tcp 8080", "", "vxlan",
        [f"{WORKER2}: ovs-vsctl set open . external_ids:ovn-encap-type=vxlan"],
        [f"{WORKER2}: ovs-vsctl set open . external_ids:ovn-encap-type=geneve"],
    ),
    Fault(
        "tag unlike the Vlan", "default/underlay 192.168.100.1 icmp", "", "101",
        ["nb: set Logical_Switch_Port localnet.vlan100 tag_request=101 tag=101"],
        ["nb: set Logical_Switch_Port localnet.vlan100 tag_request=100 tag=100"],
    ),
    Fault(
        "two pods with one MAC", "default/client default/web-0 icmp", "", "web-1",
        ["nb: lsp-set-addresses web-1.default '{mac:web-0.default} 10.16.0.13'"],
        ["nb: lsp-set-addresses web-1.default '{mac:web-1.default} 10.16.0.13 fd00:10:16::d'"],
    ),
    Fault(
        "failed migration", "default/client default/web-0 tcp 8080", "", "kube-ovn-worker",
        ["nb: lsp-set-options web-0.default requested-chassis=kube-ovn-worker"],
        ["nb: remove Logical_Switch_Port web-0.default options requested-chassis"],
    ),
    Fault(
        "external gateway is down", "default/dhcp-pod 203.0.113.1 icmp", "", WORKER2,
        ["outside: ip link set eth0 down"],
        ["outside: ip link set eth0 up; ip addr replace 203.0.113.1/24 dev eth0"],
    ),
    Fault(
        "DNS pods drop UDP", "default/client svc/kube-system/kube-dns udp 53", "", UNDELIVERED,
        [f"kube-system/coredns-7d9c4-{pod}: {NFT.format('input', 'udp dport 53 drop')}" for pod in ("abcde", "fghij")],
        [f"kube-system/coredns-7d9c4-{pod}: {NO_NFT}" for pod in ("abcde", "fghij")],
    ),
    Fault(
        "stale ARP entry of the client", "default/client default/web-0 icmp", f"{WORKER} default/client",
        "0a:00:00:00:00:99",
        ["default/client: ip neigh replace 10.16.0.12 lladdr 0a:00:00:00:00:99 dev eth0 nud permanent"],
        ["default/client: ip neigh del 10.16.0.12 dev eth0"],
    ),
    Fault(
        "changed MAC of the client", "default/server default/web-0 icmp", "", "Port security",
        ["default/server: ip link set eth0 address 0a:00:00:00:00:77"],
        ["default/server: ip link set eth0 address {mac:server.default}"],
    ),
    Fault("closed port", "default/client default/web-1 tcp 8099", "", "refuses the connection"),
    Fault(
        "ovn-controller hangs, and a new rule is missing", "default/client default/web-0 tcp 8080", "",
        f"ovn-controller on {WORKER2}",
        [
            f"{WORKER2}: kill -STOP $(cat /var/run/ovn/ovn-controller.pid)",
            "nb: acl-add ovn-default to-lport 3100 'outport==\"web-0.default\" && ip4' drop",
        ],
        [
            f"{WORKER2}: kill -CONT $(cat /var/run/ovn/ovn-controller.pid)",
            "nb: acl-del ovn-default to-lport 3100 'outport==\"web-0.default\" && ip4'",
        ],
    ),
    Fault("NetworkPolicy", "default/server prod/api-6b9f7 tcp 80", f"{WORKER2} tunnel", "NetworkPolicy prod/np1"),
    Fault(
        "full listen queue", "default/client default/server tcp 7000", f"{WORKER} default/server", "listen queue",
        [f"default/server: {LISTENER} >/dev/null 2>&1 &"],
    ),
    Fault(
        "the receiver has lost its address", "default/client default/web-0 tcp 8080", f"{WORKER2} default/web-0",
        "10.16.0.12",
        ["default/web-0: ip addr del 10.16.0.12/16 dev eth0"],
        ["default/web-0: ip addr add 10.16.0.12/16 dev eth0; ip route replace default via 10.16.0.1"],
    ),
    Fault(
        "no route back", "default/dhcp-pod default/web-1 tcp 8080", f"{CONTROL} default/web-1", "no route to 10.17.0.5",
        ["default/web-1: ip route del default"], ["default/web-1: ip route add default via 10.16.0.1"],
    ),
    Fault(
        "nft of the receiver", "default/client default/web-1 tcp 8080", f"{CONTROL} default/web-1", UNDELIVERED,
        [f"default/web-1: {NFT.format('input', 'tcp dport 8080 counter drop')}"], [f"default/web-1: {NO_NFT}"],
    ),
    Fault(
        "fragments are dropped", "default/client default/web-0 icmp", f"{WORKER2} default/web-0", UNDELIVERED,
        [f"default/web-0: {NFT.format('prerouting', 'ip frag-off & 0x1fff != 0 counter drop')}"],
        [f"default/web-0: {NO_NFT}"],
        "ping -q -i 0.1 -s 3000 10.16.0.12",
    ),
    Fault(
        "iptables of the receiver", "default/client default/web-0 icmp", f"{WORKER2} default/web-0",
        "-A INPUT -p icmp -j DROP",
        ["default/web-0: iptables -I INPUT -p icmp -j DROP"], ["default/web-0: iptables -D INPUT -p icmp -j DROP"],
    ),
    Fault(
        "interface of the receiver is down", "default/server default/web-1 tcp 8080", f"{CONTROL} tunnel", "is down",
        [f"{CONTROL}: ip link set {VETH.format('web-1.default')} down"],
        [f"{CONTROL}: ip link set {VETH.format('web-1.default')} up"],
    ),
    Fault(
        "the network loses a third", "default/client default/web-0 icmp", f"{WORKER} tunnel", "loses some of them",
        [f"wire: {WIRE.format('ip saddr 172.18.0.3 ip daddr 172.18.0.4 udp dport 6081 numgen random mod 3 0 drop')}"],
        [f"wire: {NO_WIRE}"],
    ),
    Fault(
        "MTU black hole at the first write", "default/client default/web-0 tcp 9000", f"{WORKER} tunnel",
        "but carries those of",
        ["wire: ip link set x-eth0 mtu 1300", f"default/web-0: {TCP_SINK}"], ["wire: ip link set x-eth0 mtu 1500"],
        FIRST_WRITE,
    ),
    Fault(
        "small MTU", "default/client default/web-0 icmp", f"{WORKER} tunnel", "but carries those of",
        ["wire: ip link set x-eth0 mtu 1300"], ["wire: ip link set x-eth0 mtu 1500"],
        "sh -c 'ping -q -i 0.1 10.16.0.12 & exec ping -q -i 0.1 -s 1350 10.16.0.12'",
    ),
    Fault(
        "firewall between nodes", "default/client default/web-0 tcp 8080", f"{WORKER} tunnel", "UDP port 6081",
        [f"wire: {WIRE.format('ip saddr 172.18.0.3 ip daddr 172.18.0.4 udp dport 6081 drop')}"], [f"wire: {NO_WIRE}"],
    ),
    Fault(
        "ovs-vswitchd has ended", "default/client default/web-0 tcp 8080", "", f"ovs-vswitchd on {WORKER2}",
        [f"{WORKER2}: kill -STOP $(cat /var/run/openvswitch/ovs-vswitchd.pid)"],
        [f"{WORKER2}: kill -CONT $(cat /var/run/openvswitch/ovs-vswitchd.pid)"],
    ),
    Fault(
        "a flow made by hand", "default/client default/web-0 tcp 8080", f"{WORKER2} tunnel",
        "explicit drop flow (ip,nw_dst=10.16.0.12)",
        [f"{WORKER2}: ovs-ofctl add-flow br-int 'table=0,priority=999,ip,nw_dst=10.16.0.12,actions=drop'"],
        [f"{WORKER2}: ovs-ofctl --strict del-flows br-int 'table=0,priority=999,ip,nw_dst=10.16.0.12'"],
    ),
    Fault(
        "no SNAT", "default/dhcp-pod 203.0.113.1 icmp", f"{WORKER2} physical network", "own address 10.17.0.5",
        ["nb: lr-nat-del ovn-cluster snat 10.17.0.0/16"],
        ["nb: lr-nat-add ovn-cluster snat 203.0.113.254 10.17.0.0/16"],
    ),
    Fault(
        "one endpoint of a Service", "default/server svc/default/web tcp 80", f"{CONTROL} default/web-1",
        UNDELIVERED,
        [f"default/web-1: {NFT.format('input', 'tcp dport 8080 counter drop')}"], [f"default/web-1: {NO_NFT}"],
    ),
    Fault(
        "disabled port", "default/dhcp-pod default/web-1 tcp 8080", "", "is disabled",
        ["nb: lsp-set-enabled web-1.default disabled"], ["nb: lsp-set-enabled web-1.default enabled"],
    ),
    Fault(
        "router policy against replies", "default/dhcp-pod default/web-1 icmp", f"{CONTROL} tunnel",
        "router policy",
        ["nb: lr-policy-add ovn-cluster 32000 'ip4.src == 10.16.0.13 && ip4.dst == 10.17.0.5' drop"],
        ["nb: lr-policy-del ovn-cluster 32000"],
    ),
    Fault(
        "no load balancer on the switch", "default/dhcp-pod svc/default/web tcp 80", "", "load balancer",
        ["nb: ls-lb-del dhcp-net cluster-tcp-loadbalancer"], ["nb: ls-lb-add dhcp-net cluster-tcp-loadbalancer"],
    ),
    # -- Of public reports --
    Fault(
        "a node without its routes to pods", "default/client node//kube-ovn-worker2 icmp", f"{WORKER2} ovn0",
        "no route to 10.16.0.10",
        [f"{WORKER2}: ip route del 10.16.0.0/16"], [f"{WORKER2}: {POD_ROUTES}"],
        report="kubeovn/kube-ovn#2962",
    ),
    Fault(
        "an older route of the node", "default/client node//kube-ovn-worker2 icmp", f"{WORKER2} ovn0",
        "10.16.0.0/24 dev br-phys",
        [f"{WORKER2}: ip route add 10.16.0.0/24 dev br-phys"], [f"{WORKER2}: ip route del 10.16.0.0/24"],
        report="kubeovn/kube-ovn#2018",
    ),
    Fault(
        "policy of FORWARD", "default/client 172.18.0.1 icmp", f"{WORKER} ovn0", "chain FORWARD is DROP",
        [f"{WORKER}: sysctl -qw net.ipv4.ip_forward=1; iptables -P FORWARD DROP"],
        [f"{WORKER}: sysctl -qw net.ipv4.ip_forward=0; iptables -P FORWARD ACCEPT"],
        report="kubernetes/kubernetes#74940",
    ),
    Fault(
        "an interface has lost its iface-id", "default/client default/web-0 tcp 8080", "", "no working interface",
        [f"{WORKER2}: ovs-vsctl set interface {VETH.format('web-0.default')} external_ids:iface-id=lost"],
        [f"{WORKER2}: ovs-vsctl set interface {VETH.format('lost')} external_ids:iface-id=web-0.default"],
        report="kubeovn/kube-ovn#6420",
    ),
    Fault(
        "a node without the underlay network", "default/underlay 192.168.100.1 icmp", "",
        "ovn-bridge-mappings lack",
        [f"{WORKER2}: ovs-vsctl set open . external_ids:ovn-bridge-mappings=external:br-provider"],
        [f"{WORKER2}: ovs-vsctl set open . external_ids:ovn-bridge-mappings={MAPPINGS}"],
        report="kubeovn/kube-ovn#3074",
    ),
    Fault(
        "a source route takes replies away", "default/dhcp-pod default/web-0 icmp", "", "Static route src-ip",
        report="kubeovn/kube-ovn#1216",
    ),
    Fault(
        "ACL of a subnet", "default/client default/web-0 icmp", f"{WORKER2} tunnel", "dropped by an ACL",
        [
            "nb: acl-add ovn-default from-lport 1900 'ip4.src == 10.16.0.0/16' allow-related",
            "nb: acl-add ovn-default to-lport 1000 'ip4.src == 10.16.0.10 && ip4.dst == 10.16.0.12' drop",
        ],
        [
            "nb: acl-del ovn-default from-lport 1900 'ip4.src == 10.16.0.0/16'",
            "nb: acl-del ovn-default to-lport 1000 'ip4.src == 10.16.0.10 && ip4.dst == 10.16.0.12'",
        ],
        report="kubeovn/kube-ovn#3960",
    ),
    Fault(
        "checksums left to the hardware", "default/client default/web-0 tcp 8080", "", "ethtool -K eth0 tx off",
        ["default/web-0: ethtool -K eth0 tx on"], ["default/web-0: ethtool -K eth0 tx off"],
        report="kubeovn/kube-ovn#3045",
    ),
    Fault(
        "MTU of a pod above that of the tunnel", "default/client default/web-0 icmp", "",
        "ip link set eth0 mtu 1400",
        ["default/client: ip link set eth0 mtu 1500"], ["default/client: ip link set eth0 mtu 1400"],
        "sh -c 'ping -q -i 0.1 10.16.0.12 & exec ping -q -i 0.1 -M do -s 1472 10.16.0.12'",
        report="kubeovn/kube-ovn#2155",
    ),
    Fault(
        "the router has an old ARP entry", "default/dhcp-pod 203.0.113.1 icmp", f"{WORKER2} tunnel",
        "0a:00:00:00:00:99",
        ["outside: ip neigh replace 203.0.113.254 lladdr 0a:00:00:00:00:99 dev eth0 nud permanent"],
        ["outside: ip neigh del 203.0.113.254 dev eth0"],
        report="kubeovn/kube-ovn#4690",
    ),
    Fault(
        "ovn0 has another MAC address", "node//kube-ovn-worker2 default/client icmp", "", "MAC address of its port",
        [OVN0_MAC.format("00:00:00:6b:b0:43")], [OVN0_MAC.format(f"{{mac:node-{WORKER2}}}")],
        report="kubeovn/kube-ovn#3483",
    ),
    Fault(
        "a sending node without its routes", "node//kube-ovn-worker2 default/client icmp", "", "no route to 10.16.0.10",
        [f"{WORKER2}: ip route del 10.16.0.0/16"], [f"{WORKER2}: {POD_ROUTES}"],
        report="kubeovn/kube-ovn#443",
    ),
    Fault(
        "replies with a TTL of 1", "default/dhcp-pod default/web-1 tcp 8080", f"{CONTROL} tunnel", "TTL expired",
        ["default/web-1: sysctl -qw net.ipv4.ip_default_ttl=1"],
        ["default/web-1: sysctl -qw net.ipv4.ip_default_ttl=64"],
        report="kubeovn/kube-ovn#3970",
    ),
    Fault(
        "the sender has no interface", "default/server default/web-0 icmp", "", "has no interface in br-int",
        [f"{WORKER}: ovs-vsctl set interface {VETH.format('server.default')} external_ids:iface-id=lost"],
        [f"{WORKER}: ovs-vsctl set interface {VETH.format('lost')} external_ids:iface-id=server.default"],
        report="kubeovn/kube-ovn#5611",
    ),
    Fault(
        "a virtual IP without a port", "default/client 10.16.0.200 icmp", "", "No port on subnet ovn-default",
        ["default/web-0: ip addr add 10.16.0.200/16 dev eth0"], ["default/web-0: ip addr del 10.16.0.200/16 dev eth0"],
        report="kubeovn/kube-ovn#3956",
    ),
    Fault(
        "tunnels from a second address", "default/client default/web-1 icmp", f"{WORKER} default/client",
        "come from 172.18.0.22",
        [f"{CONTROL}: ip addr add 172.18.0.22/24 dev br-phys"], [f"{CONTROL}: ip addr del 172.18.0.22/24 dev br-phys"],
        report="kubeovn/kube-ovn#2333",
    ),
    Fault(
        "a queue without room", "default/client default/web-0 icmp", f"{WORKER2} tunnel", "in the pfifo queue",
        [f"{WORKER2}: tc qdisc replace dev {VETH.format('web-0.default')} root pfifo limit 0"],
        [f"{WORKER2}: tc qdisc del dev {VETH.format('web-0.default')} root"],
        report="kubeovn/kube-ovn#140",
    ),
    Fault(
        "veth: the node's end is down", "default/client default/web-0 icmp", f"{WORKER2} tunnel",
        "the port of default/web-0, is down",
        [f"{WORKER2}: ip link set {VETH.format('web-0.default')} down"],
        [f"{WORKER2}: ip link set {VETH.format('web-0.default')} up"],
    ),
    Fault(
        "veth: small MTU at the node's end", "default/client default/web-0 icmp", f"{WORKER2} tunnel", "has MTU 1300",
        [f"{WORKER2}: ip link set {VETH.format('web-0.default')} mtu 1300"],
        [f"{WORKER2}: ip link set {VETH.format('web-0.default')} mtu 1400"],
        SMALL_AND_LARGE_PINGS,
    ),
    Fault(
        "veth: small MTU in the receiver", "default/client default/web-0 icmp", f"{WORKER2} default/web-0",
        "ip link set eth0 mtu 1400",
        ["default/web-0: ip link set eth0 mtu 1300"], ["default/web-0: ip link set eth0 mtu 1400"],
        SMALL_AND_LARGE_PINGS,
    ),
    Fault(
        "veth: a queue without room in the receiver", "default/client default/web-0 icmp", "",
        "in the pfifo queue of eth0",
        ["default/web-0: ping -c 1 10.16.0.10 && tc qdisc replace dev eth0 root pfifo limit 0"],
        ["default/web-0: tc qdisc del dev eth0 root"],
    ),
    Fault(
        "the receiver drops every fifth ping", "default/client default/web-0 icmp", f"{WORKER2} default/web-0",
        "firewall rule",
        [f"default/web-0: {NFT.format('input', 'icmp type echo-request numgen inc mod 5 0 drop')}"],
        [f"default/web-0: {NO_NFT}"],
    ),
    Fault(
        "TCP with a loss of 20 %", "default/client default/web-0 tcp 9999", f"{WORKER} tunnel", "loses some of them",
        [f"wire: {WIRE.format('ip saddr 172.18.0.3 udp dport 6081 numgen random mod 5 0 drop')}", BULK_SERVER],
        [f"wire: {NO_WIRE}"], BULK_CLIENT,
    ),
    Fault(
        "the provider bridge lacks its NIC", "default/dhcp-pod 203.0.113.78 icmp", "", "no ARP request",
        [f"{WORKER2}: ovs-vsctl del-port eth1"], [f"{WORKER2}: ovs-vsctl add-port br-provider eth1"],
        report="kubeovn/kube-ovn#3419",
    ),
    # -- Invented: several layers at once --
    Fault(
        "nft of the node", "default/client 172.18.0.1 icmp", f"{WORKER} ovn0", "ip daddr 172.18.0.1 drop",
        [
            f"{WORKER}: sysctl -qw net.ipv4.ip_forward=1",
            f"{WORKER}: {NFT.format('forward', 'ip daddr 172.18.0.1 drop')}",
        ],
        [f"{WORKER}: sysctl -qw net.ipv4.ip_forward=0", f"{WORKER}: {NO_NFT}"],
    ),
    Fault(
        "raw table of the node", "default/client node//kube-ovn-worker2 icmp", f"{WORKER2} ovn0",
        "-A PREROUTING -s 10.16.0.10/32",
        [f"{WORKER2}: iptables -t raw -I PREROUTING -s 10.16.0.10 -j DROP"],
        [f"{WORKER2}: iptables -t raw -D PREROUTING -s 10.16.0.10 -j DROP"],
    ),
    Fault(
        "routes by source in the receiver", "default/client default/web-0 tcp 8080", f"{WORKER2} default/web-0",
        "unreachable default table 99",
        ["default/web-0: ip route add unreachable default table 99; ip rule add from 10.16.0.12 lookup 99"],
        ["default/web-0: ip rule del from 10.16.0.12 lookup 99; ip route flush table 99"],
    ),
    Fault(
        "the receiver ignores pings", "default/client default/web-0 icmp", f"{WORKER2} default/web-0",
        "icmp_echo_ignore_all",
        ["default/web-0: sysctl -qw net.ipv4.icmp_echo_ignore_all=1"],
        ["default/web-0: sysctl -qw net.ipv4.icmp_echo_ignore_all=0"],
    ),
    Fault(
        "stale ARP entry of the receiver", "default/client default/web-0 tcp 8080", f"{WORKER2} tunnel",
        "0a:00:00:00:00:98",
        ["default/web-0: ip neigh replace 10.16.0.10 lladdr 0a:00:00:00:00:98 dev eth0 nud permanent"],
        ["default/web-0: ip neigh del 10.16.0.10 dev eth0"],
    ),
    Fault(
        "a flow made by hand leads elsewhere", "default/client default/web-0 tcp 8080", f"{WORKER2} ovn0",
        "actions=output:1",
        [f"{WORKER2}: ovs-ofctl add-flow br-int 'table=0,priority=999,ip,nw_dst=10.16.0.12,actions=output:ovn0'"],
        [f"{WORKER2}: ovs-ofctl --strict del-flows br-int 'table=0,priority=999,ip,nw_dst=10.16.0.12'"],
    ),
    Fault(
        "the sender drops its own packets", "default/client default/web-0 icmp", "", "-A OUTPUT -d 10.16.0.12/32",
        ["default/client: iptables -I OUTPUT -d 10.16.0.12 -j DROP"],
        ["default/client: iptables -D OUTPUT -d 10.16.0.12 -j DROP"],
    ),
    Fault(
        "kube-proxy has an old endpoint", "default/web-1 172.18.0.3 tcp 30080", f"{WORKER} ovn0", "10.16.0.99:8080",
        [
            f"{WORKER}: sysctl -qw net.ipv4.ip_forward=1; iptables -t nat -A PREROUTING -p tcp --dport 30080 "
            "-j DNAT --to-destination 10.16.0.99:8080"
        ],
        [f"{WORKER}: sysctl -qw net.ipv4.ip_forward=0; iptables -t nat -F PREROUTING"],
    ),
    Fault(
        "only replies are blocked between nodes", "default/client default/web-0 tcp 8080", f"{WORKER} tunnel",
        "(Geneve) from 172.18.0.4 to 172.18.0.3",
        [f"wire: {WIRE.format('ip saddr 172.18.0.4 ip daddr 172.18.0.3 udp dport 6081 drop')}"], [f"wire: {NO_WIRE}"],
    ),
    Fault(
        "IPv6 is off in the receiver", "default/client fd00:10:16::c icmp", f"{WORKER2} default/web-0",
        "does not have its address fd00:10:16::c",
        ["default/web-0: sysctl -qw net.ipv6.conf.eth0.disable_ipv6=1"],
        [
            "default/web-0: sysctl -qw net.ipv6.conf.eth0.disable_ipv6=0; "
            "ip addr replace fd00:10:16::c/112 dev eth0; ip -6 route replace default via fd00:10:16::1"
        ],
    ),
    Fault(
        "a route of the sender by a dead host", "default/client default/web-0 icmp", "", "10.16.0.99 does not reply",
        ["default/client: ip route add 10.16.0.12 via 10.16.0.99"], ["default/client: ip route del 10.16.0.12"],
    ),
    Fault(
        "a router policy to a dead next hop", "default/client default/dhcp-pod icmp", "", "No port has 100.64.0.99",
        ["nb: lr-policy-add ovn-cluster 32000 'ip4.dst == 10.17.0.5' reroute 100.64.0.99"],
        ["nb: lr-policy-del ovn-cluster 32000"],
    ),
    Fault(
        "the receiver drops its replies", "default/client default/web-0 tcp 8080", f"{WORKER2} default/web-0",
        NOT_CHECKED.format("default/web-0"),
        [f"default/web-0: {NFT.format('output', 'tcp sport 8080 drop')}"], [f"default/web-0: {NO_NFT}"],
    ),
    Fault(
        "the sender drops replies", "default/client default/web-0 tcp 8080", "", UNDELIVERED,
        [f"default/client: {NFT.format('input', 'tcp sport 8080 drop')}"], [f"default/client: {NO_NFT}"],
    ),
    Fault(
        "a blackhole route of the node", "default/client 172.18.0.1 icmp", f"{WORKER} ovn0", "blackhole 172.18.0.1",
        [f"{WORKER}: sysctl -qw net.ipv4.ip_forward=1; ip route add blackhole 172.18.0.1"],
        [f"{WORKER}: sysctl -qw net.ipv4.ip_forward=0; ip route del blackhole 172.18.0.1"],
    ),
    Fault(
        "packets with a TTL of 1", "default/client default/dhcp-pod icmp", f"{WORKER} default/client", "TTL expired",
        [f"default/client: {NFT.format('output', 'ip ttl set 1')}"], [f"default/client: {NO_NFT}"],
    ),
    Fault(
        "an underlay pod calls a Service of the overlay", "default/underlay svc/default/web tcp 80", "",
        "only if the physical network routes 10.16.0.0/16",
    ),
    Fault(
        "the external port has no gateway node", "default/dhcp-pod 203.0.113.1 icmp", "", "has no gateway node",
        ["nb: clear logical_router_port ovn-cluster-ovn-external gateway_chassis"],
        ["nb: lrp-set-gateway-chassis ovn-cluster-ovn-external e0c1b7b2-6f0d-4f8c-b6ac-0c4f4f5a0003 100"],
    ),
    Fault(
        "a Service has an endpoint without a pod", "default/server svc/default/web tcp 80", "", "to 10.16.0.99:8080",
        [f"nb: {WEB.format('10.16.0.12:8080,10.16.0.99:8080')}"],
        [f"nb: {WEB.format('10.16.0.10:8080,10.16.0.12:8080,10.16.0.13:8080')}"],
    ),
    Fault(
        "a tentative IPv6 address", "default/client fd00:10:16::c tcp 8080", f"{WORKER2} default/web-0", "(tentative)",
        [
            "default/web-0: ip -6 addr del fd00:10:16::c/112 dev eth0; sysctl -qw net.ipv6.conf.eth0.accept_dad=1 "
            "net.ipv6.conf.eth0.dad_transmits=500; ip -6 addr add fd00:10:16::c/112 dev eth0"
        ],
        [
            "default/web-0: ip -6 addr del fd00:10:16::c/112 dev eth0; "
            "ip -6 addr add fd00:10:16::c/112 dev eth0 nodad; ip -6 route replace default via fd00:10:16::1"
        ],
    ),
    Fault(
        "full receive buffer", "default/client default/web-0 udp 5201", f"{WORKER2} default/web-0", "receive buffer",
        [f"default/web-0: {UDP_SERVER.format(5201, STUCK, 5201)}"],
        sends=UDP_CLIENT.format([5201], 500, "::ffff:10.16.0.12"),
    ),
    Fault(
        "a rule against half", "default/client default/web-0 udp 5202", f"{WORKER2} default/web-0", UNDELIVERED,
        [
            f"default/web-0: {NFT.format('input', 'udp dport 5202 numgen random mod 2 == 0 counter drop')}",
            f"default/web-0: {UDP_SERVER.format(5202, ECHO, 5202)}",
        ],
        [f"default/web-0: {NO_NFT}"], UDP_CLIENT.format([5202], 100, "::ffff:10.16.0.12"),
    ),
    Fault(
        "ovn0 of a node is down", "default/client node//kube-ovn-worker2 icmp", "", "ovn0",
        [f"{WORKER2}: ip link set ovn0 down"],
        [
            f"{WORKER2}: ip link set ovn0 up; ip addr replace fd00:100:64::4/112 dev ovn0; {POD_ROUTES}; "
            "ip -6 route replace fd00:10:16::/112 via fd00:100:64::1 dev ovn0 src fc00:172:18::4"
        ],
    ),
    # -- The receiver is where the packets go, whatever the trace tells --
    Fault(
        "a connection stays on a removed endpoint", "default/client svc/kube-system/kube-dns udp 53", "",
        "go to 10.16.0.5:53, which svc/kube-system/kube-dns no longer uses",
        [
            DNS.format("10.16.0.5:53"), f"default/client: {FROM_5353} 3", DNS.format("10.16.0.4:53"),
            "kube-system/coredns-7d9c4-fghij: ip link set eth0 down",
        ],
        [
            "kube-system/coredns-7d9c4-fghij: ip link set eth0 up; ip route replace default via 10.16.0.1",
            DNS.format("10.16.0.4:53,10.16.0.5:53"),
        ],
        f"{FROM_5353} 900",
    ),
    Fault(
        "session affinity keeps a client on a dead endpoint", "default/client svc/default/sticky tcp 80",
        f"{CONTROL} default/web-1", "default/web-1 drops them",
        [
            STICKY.format("10.16.0.13:8080"), CALL_STICKY, STICKY.format("10.16.0.12:8080,10.16.0.13:8080"),
            "default/web-1: iptables -A INPUT -j DROP", *HEALTH_CHECK,
            MONITORED.format("web-0", "online"), MONITORED.format("web-1", "offline"), SYNC,
        ],
        ["default/web-1: iptables -D INPUT -j DROP", *NO_HEALTH_CHECK],
        # Open vSwitch in userspace does not pass on what such a connection repeats.
        """python3 -c '
import socket, time
held = []
while True:
    held.append(socket.socket())
    held[-1].setblocking(False)
    held[-1].connect_ex(("10.96.0.103", 80))
    held[:-9] = []
    time.sleep(0.1)' """,
    ),
    Fault(
        "a floating address of a deleted pod", "203.0.113.1 203.0.113.20 tcp 8080", "", "10.16.0.99",
        ["nb: lr-nat-add ovn-cluster dnat_and_snat 203.0.113.20 10.16.0.99"],
        ["nb: lr-nat-del ovn-cluster dnat_and_snat 203.0.113.20"],
    ),
    # -- Drops of OVN, in words --
    Fault(
        "a rule that rejects", "default/client default/web-0 tcp 8080", f"{WORKER2} default/web-0", "tcp-reset",
        ["default/web-0: iptables -I INPUT -p tcp --dport 8080 -j REJECT --reject-with tcp-reset"],
        ["default/web-0: iptables -D INPUT -p tcp --dport 8080 -j REJECT --reject-with tcp-reset"],
    ),
    Fault(
        "ovn-northd is paused, and an ACL stays", "default/client default/web-0 icmp", f"{WORKER2} tunnel",
        "No ovn-northd is active",
        [f"nb: --wait=hv acl-add {DENY} drop", *(line.format("pause") for line in NORTHD), f"nb: acl-del {DENY}"],
        [*(line.format("resume") for line in NORTHD), "nb: sync"],
    ),
    Fault(
        "ovn-controller hangs, and an old rule stays", "default/client default/web-0 icmp", f"{WORKER2} tunnel",
        "flows may be stale",
        [
            f"nb: --wait=hv acl-add {DENY} drop", f"{WORKER2}: kill -STOP $(cat /var/run/ovn/ovn-controller.pid)",
            f"nb: --wait=sb acl-del {DENY}",
        ],
        [f"{WORKER2}: kill -CONT $(cat /var/run/ovn/ovn-controller.pid)", "nb: sync"],
    ),
    Fault(
        "a flow is missing on a node", "default/client default/web-0 tcp 8080", f"{WORKER2} tunnel",
        "table 65 of br-int lacks the flow",
        [
            SAVE_FLOWS, f"{WORKER2}: port=$(ovs-vsctl get interface {VETH.format('web-0.default')} ofport); "
            "flow=$(sed -n \"s/^.*table=65, \\(.*\\) actions=output:$port$/\\1/p\" /tmp/flows); "
            "ovs-ofctl --strict del-flows br-int table=65,$flow",
        ],
        [RESTORE_FLOWS],
    ),
    Fault(
        "br-int of a node has no flows", "default/client default/web-0 tcp 8080", f"{WORKER2} tunnel",
        "br-int lacks the flow",
        [SAVE_FLOWS, f"{WORKER2}: ovs-ofctl del-flows br-int"], [RESTORE_FLOWS],
    ),
    Fault(
        "ACL against replies", "default/client default/server tcp 8080", f"{WORKER} default/client",
        'inport == "server.default" && tcp',
        [
            "nb: acl-add ovn-default to-lport 3400 'outport==\"server.default\" && tcp' allow-stateless",
            "nb: --wait=hv acl-add ovn-default from-lport 3400 'inport == \"server.default\" && tcp' drop",
        ],
        ["nb: acl-del ovn-default from-lport 3400 'inport == \"server.default\" && tcp'",
         "nb: acl-del ovn-default to-lport 3400 'outport==\"server.default\" && tcp'"],
    ),
    Fault(
        "one of two next hops is dead", "default/dhcp-pod 198.51.100.1 tcp 8088", "", "203.0.113.77",
        [
            "outside: ip addr add 198.51.100.1/32 dev lo; "
            "timeout 60 python3 -m http.server 8088 --bind 198.51.100.1 >/dev/null 2>&1 & "
            "until ss -ltn | grep -q :8088; do sleep 0.1; done",
            "nb: --ecmp lr-route-add ovn-cluster 198.51.100.0/24 203.0.113.1",
            "nb: --wait=hv --ecmp lr-route-add ovn-cluster 198.51.100.0/24 203.0.113.77",
        ],
        ["nb: lr-route-del ovn-cluster 198.51.100.0/24", "outside: ip addr del 198.51.100.1/32 dev lo"],
    ),
)  # fmt: skip

HEALTHY = (
    Fault(
        "an old connection to a removed endpoint", "default/client svc/kube-system/kube-dns udp 53",
        make=[DNS.format("10.16.0.5:53"), f"default/client: {FROM_5353} 3", DNS.format("10.16.0.4:53")],
        end=[DNS.format("10.16.0.4:53,10.16.0.5:53")], sends=f"{FROM_5353} 900",
    ),
    Fault(
        "session affinity to an endpoint that a health check has taken out",
        "default/client svc/default/sticky tcp 80",
        make=[
            STICKY.format("10.16.0.13:8080"), CALL_STICKY, STICKY.format("10.16.0.12:8080,10.16.0.13:8080"),
            *(f"default/{pod}: iptables -A INPUT -s 10.16.0.250 -j DROP" for pod in ("web-0", "web-1")),
            *HEALTH_CHECK, *(MONITORED.format(pod, "offline") for pod in ("web-0", "web-1")), SYNC,
        ],
        end=[
            *(f"default/{pod}: iptables -D INPUT -s 10.16.0.250 -j DROP" for pod in ("web-0", "web-1")),
            *NO_HEALTH_CHECK,
        ],
    ),
    Fault(
        "a load balancer without a Service", "default/client 10.96.0.103 tcp 9200",
        make=[STICKY.format("10.16.0.12:8080,10.16.0.13:8080").replace("103:80", "103:9200")
              .replace("-session", "")],
        end=["nb: --wait=hv remove load_balancer cluster-tcp-loadbalancer vips '\"10.96.0.103:9200\"'"],
    ),
    Fault("ping between nodes", "default/client default/web-0 icmp"),
    Fault("ping on a node", "default/client default/server icmp"),
    Fault("TCP between nodes", "default/client default/web-1 tcp 8080"),
    Fault("a Service", "default/server svc/default/web tcp 80"),
    Fault("an endpoint of its own Service", "default/client svc/default/web tcp 80"),
    Fault("session affinity", "default/server svc/default/sticky tcp 80"),
    Fault("DNS", "default/client svc/kube-system/kube-dns udp 53"),
    Fault("to the router", "default/client 10.16.0.1 icmp"),
    Fault("to another subnet", "default/client default/dhcp-pod icmp"),
    Fault("through SNAT", "default/dhcp-pod 203.0.113.1 icmp"),
    Fault("a pod's own floating address", "default/web-0 203.0.113.10 tcp 8080"),
    Fault("from outside", "203.0.113.1 203.0.113.10 icmp"),
    Fault("IPv6", "default/client fd00:10:16::c icmp"),
    Fault("large packets", "default/client default/web-0 icmp", sends="ping -q -i 0.1 -s 1300 10.16.0.12"),
    Fault("fragments", "default/client default/web-0 icmp", sends="ping -q -i 0.1 -s 3000 10.16.0.12"),
    Fault("many packets", "default/client default/web-0 icmp", sends="ping -q -f 10.16.0.12"),
    Fault(
        "both ping each other", "default/client default/web-0 icmp",
        sends="ping -q -i 0.1 10.16.0.12", make=["default/web-0: ping -q -i 0.1 -w 30 10.16.0.10 >/dev/null &"],
    ),
    Fault("another VPC", "vpc2/tenant-a vpc2/tenant-b icmp"),
    Fault("an underlay pod", "default/underlay 192.168.100.1 icmp"),
    Fault("from a node", "node//kube-ovn-worker default/web-0 tcp 8080"),
    Fault("a second NIC", "default/multi@net1 default/multi-peer@net1 icmp", sends="ping -q -i 0.1 10.20.0.6"),
    Fault(
        "a stateful firewall of the client", "default/client default/web-0 tcp 8080",
        make=[
            f"default/client: {NFT.format('input', 'ct state established accept')}",
            "default/client: nft add rule inet t c counter drop",
        ],
        end=[f"default/client: {NO_NFT}"],
    ),
    Fault(
        "a firewall that accepts the port", "default/client default/web-0 tcp 8080",
        make=[
            f"default/web-0: {NFT.format('input', 'tcp dport 8080 accept')}",
            "default/web-0: nft add rule inet t c ip saddr 10.16.0.10 drop",
        ],
        end=[f"default/web-0: {NO_NFT}"],
    ),
    Fault(
        "a node port", "default/client 172.18.0.2 tcp 30080",
        make=[
            f"{CONTROL}: sysctl -qw net.ipv4.ip_forward=1; iptables -t nat -A PREROUTING -p tcp --dport 30080 -j DNAT "
            "--to-destination 10.16.0.13:8080; iptables -t nat -A POSTROUTING -p tcp -d 10.16.0.13 -j MASQUERADE"
        ],
        end=[f"{CONTROL}: sysctl -qw net.ipv4.ip_forward=0; iptables -t nat -F"],
    ),
    Fault(
        "UDP without identification", "default/client default/web-0 udp 5203",
        make=[f"default/web-0: {UDP_SERVER.format(5203, ECHO, 5203)}"],
        sends=UDP_CLIENT.format([5203], 100, "::ffff:10.16.0.12"),
    ),
    Fault(
        "UDP over IPv6", "default/client fd00:10:16::c udp 5204",
        make=[f"default/web-0: {UDP_SERVER.format(5204, ECHO, 5204)}"],
        sends=UDP_CLIENT.format([5204], 100, "fd00:10:16::c"),
    ),
    Fault(
        "a closed port and a rule beside", "default/client default/web-0 udp 5205",
        make=[
            f"default/web-0: {UDP_SERVER.format(5205, IGNORE, 5205)}",
            f"default/web-0: {NFT.format('input', 'udp dport 9 counter drop')}",
        ],
        end=[f"default/web-0: {NO_NFT}"], sends=UDP_CLIENT.format([5205, 9, 9, 5206], 100, "::ffff:10.16.0.12"),
    ),
    Fault(
        "two VPCs with the same addresses", "default/client default/server udp 5207",
        make=[
            f"default/server: {UDP_SERVER.format(5207, ECHO, 5207)}",
            f"vpc2/tenant-b: {UDP_SERVER.format(5207, ECHO, 5207)}",
            f"vpc2/tenant-a: timeout 30 {UDP_CLIENT.format([5207], 100, '::ffff:10.16.0.11')} >/dev/null 2>&1 &",
        ],
        sends=UDP_CLIENT.format([5207], 100, "::ffff:10.16.0.11"),
    ),
    Fault(
        "a connection at full speed", "default/client default/web-0 tcp 9999",
        sends=BULK_CLIENT, make=[BULK_SERVER],
    ),
    Fault("few packets", "default/client default/web-0 icmp", sends="ping -q -i 2 10.16.0.12"),
)  # fmt: skip
