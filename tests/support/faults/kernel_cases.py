"""What the cases of the kernel lab share: their constructors, addresses, and changes that several of them make."""

from dataclasses import dataclass

from tests.support.faults.making import Fault, Layer
from tests.support.faults.traffic import Traffic, server, stop
from tests.support.lab import topology
from tests.support.lab.workloads import veth

CLIENT, WEB_0, WEB_1 = "default/client", "default/web-0", "default/web-1"
CLIENT_VETH, WEB_0_VETH, WEB_1_VETH = (veth(topology.pod(key)) for key in (CLIENT, WEB_0, WEB_1))
WEB_0_IP, WEB_0_IP6 = topology.pod(WEB_0).ips
WEB_1_IP, WEB_1_IP6 = topology.pod(WEB_1).ips
CONTROL_IP, WORKER_IP, WORKER2_IP = (node.ip for node in topology.NODES)
DNS_IP, WEB_IP, WEB_IP6 = "10.96.0.10", "10.96.0.100", "fd00:10:96::64"

GENEVE_FILTER = "protocol ip u32 match ip protocol 17 0xff match ip dport 6081 0xffff"
"""A tc filter, without its action, for the outer packets of the tunnel."""


@dataclass(frozen=True)
class Change:
    """A command that is run in a place of the lab, and the command that undoes it."""

    place: str
    make: str
    end: str = "true"


@dataclass(frozen=True)
class Loss:
    """Where packets are lost, a literal fact that a right answer contains, and the cause in one sentence.

    Where the cause cannot be read from Kube-OVN's pods, the fact is the name of a node.
    """

    node: str
    layer: Layer
    fact: str
    truth: str


_NO_LOSS = Loss("", "", "", "")


def case(
    name: str, packet: str, traffic: Traffic, *changes: Change, loss: Loss = _NO_LOSS, report: str = ""
) -> Fault:
    """Return a fault, or a healthy connection if there is no ``loss``. Changes are undone in reverse order."""
    source = packet.split()[0].removeprefix("node//")
    return Fault(
        name,
        packet,
        cause=loss.fact,
        make=[f"{change.place}: {change.make}" for change in changes],
        end=[f"{change.place}: {change.end}" for change in reversed(changes)],
        sends=traffic.sends,
        report=report,
        check=f"{source}: {traffic.check}",
        node=loss.node,
        layer=loss.layer,
        truth=loss.truth,
    )


def serving(pod: str, protocol: str) -> Change:
    """Return the change that runs a TCP or UDP server in a pod."""
    return Change(pod, server(protocol), stop(protocol))


def firewall(place: str, *rules: str, table: str = "filter", program: str = "iptables") -> Change:
    """Return the change that fills an empty table with rules in the form of iptables-save."""
    lines = "\n".join((f"*{table}", *rules, "COMMIT"))
    policies = [
        f"{program} -t {table} -P {rule.split()[1]} ACCEPT" for rule in rules if rule.startswith("-P")
    ]
    return Change(
        place,
        f"{program}-restore <<'END'\n{lines}\nEND",
        "; ".join((*policies, f"{program} -t {table} -F", f"{program} -t {table} -X")),
    )


def sysctl(place: str, name: str, value: int) -> Change:
    """Return the change that sets a kernel parameter of a network namespace, and later its old value."""
    saved = f"/tmp/fault-{place.replace('/', '-')}-{name}"
    return Change(
        place,
        f"sysctl -n {name} >{saved}; sysctl -qw {name}={value}",
        f"sysctl -qw {name}=$(cat {saved}); rm {saved}",
    )


def mtu(place: str, device: str, value: int, usual: int) -> Change:
    """Return the change that sets the MTU of a device."""
    return Change(place, f"ip link set {device} mtu {value}", f"ip link set {device} mtu {usual}")


def tc_filter(place: str, device: str, direction: str, *filters: str) -> Change:
    """Return the change that adds tc filters to the ingress or egress of a device."""
    added = [f"tc filter add dev {device} {direction} {text}" for text in filters]
    return Change(
        place, "; ".join((f"tc qdisc add dev {device} clsact", *added)), f"tc qdisc del dev {device} clsact"
    )


def policing(node: str, device: str, rate: int, burst: int) -> Change:
    """Return the change that limits what a pod sends, as the annotation egress_rate does (kbit/s and kbit)."""
    command = f"ovs-vsctl set interface {device} ingress_policing_rate={{}} ingress_policing_burst={{}}"
    return Change(node, command.format(rate, burst), command.format(0, 0))


def port_qos(node: str, device: str, settings: str) -> Change:
    """Return the change that gives a port a QoS row, as the annotations ingress_rate, latency and loss do."""
    return Change(
        node,
        f"ovs-vsctl set port {device} qos=@qos -- --id=@qos create qos {settings}",
        f"qos=$(ovs-vsctl get port {device} qos); ovs-vsctl clear port {device} qos -- destroy qos $qos; "
        f"tc qdisc del dev {device} root || true",
    )


def esp_policy(node: str, direction: str, source: str, destination: str) -> Change:
    """Return the change that requires IPsec for the tunnel between two addresses, as ovs-monitor-ipsec does."""
    selector = f"src {source} dst {destination} proto udp dport 6081 dir {direction}"
    return Change(
        node,
        f"ip xfrm policy add {selector} tmpl proto esp mode transport reqid 1",
        f"ip xfrm policy delete {selector}; ip xfrm state flush",
    )


def encrypted(source: tuple[str, str], destination: tuple[str, str], spi: int) -> tuple[Change, ...]:
    """Return the changes that encrypt one direction of a tunnel; each end is a node and its address."""
    (sender, sender_ip), (receiver, receiver_ip) = source, destination
    state = (
        f"ip xfrm state add src {sender_ip} dst {receiver_ip} proto esp spi {spi} reqid 1 mode transport "
        f"enc 'cbc(aes)' 0x{'11' * 16} auth-trunc 'hmac(sha256)' 0x{'22' * 32} 128"
    )
    return (
        Change(sender, state),
        Change(receiver, state),
        esp_policy(sender, "out", sender_ip, receiver_ip),
        esp_policy(receiver, "in", sender_ip, receiver_ip),
    )


def segmenting_nic(node: str) -> Change:
    """Return the change after which a node puts real frames on the wire: a veth passes large TCP packets whole."""
    command = "ethtool -K eth0 tx-udp_tnl-segmentation {0} tx-udp_tnl-csum-segmentation {0}"
    return Change(node, command.format("off"), command.format("on"))


def asymmetric_route() -> tuple[Change, Change]:
    """Return the changes after which worker2 receives from the worker on eth0 and replies by a second NIC, ``mg``.

    The worker keeps the MAC address of eth0, as it would with a router between the two.
    """
    return (
        Change(
            topology.WORKER,
            f"ping -nqc 1 {WORKER2_IP}; set -- $(ip neigh show {WORKER2_IP} dev eth0); "
            f"ip neigh replace {WORKER2_IP} dev eth0 lladdr $3 nud permanent",
            f"ip neigh del {WORKER2_IP} dev eth0",
        ),
        Change(
            topology.WORKER2,
            "ip link add mg link eth0 type macvlan; sysctl -qw net.ipv4.conf.mg.arp_ignore=1; "
            f"ip addr add 192.168.7.4/24 dev mg; ip link set mg up; ip route add {WORKER_IP} dev mg src {WORKER2_IP}",
            "ip link del mg",
        ),
    )


def source_routing(node: str, source: str) -> Change:
    """Return the change that routes all packets from an address by eth0, as nm-cloud-setup does."""
    return Change(
        node,
        "ip route add 172.18.0.0/16 dev eth0 table 30400; ip route add default via 172.18.0.1 table 30400; "
        f"ip rule add pref 30400 from {source} lookup 30400",
        "ip rule del pref 30400; ip route flush table 30400",
    )
