"""What port security, conntrack and NAT do with packets, as tables.

``tests/lab/differential/test_packet_tables.py`` confirms each row with real packets, and records the database on
which ``make test`` compares the simulator with them.
"""

from collections.abc import Iterable, Sequence
from ipaddress import ip_address
from typing import NamedTuple

from ko_tui.ovn.simulate.conntrack import Tracker
from ko_tui.ovn.simulate.options import SimulationOptions
from ko_tui.ovn.simulate.simulator import Simulator
from tests.lab.differential.frames import Frame
from tests.lab.differential.real import bindings_of, told
from tests.support.folders import FIXTURES

DATABASE = FIXTURES / "southbound" / "packet-tables.db.gz"
# By switch: its ports with their addresses.
PORTS = {
    "secure": {"open": "", "mac": "", "four": "", "six": "", "subnet": "", "host": ""},
    "filtered": {"inner": "10.1.0.1", "outer": "10.1.0.2"},
    "pods": {"a": "10.2.0.1 fd02::1", "b": "10.2.0.2 fd02::2", "c": "10.2.0.3", "d": "10.2.0.4"},
    "outside": {"x": "172.20.0.50"},
}
_NAMES = [*(name for ports in PORTS.values() for name in ports), "gateway", "uplink", "other"]
MACS = {name: f"0a:00:00:00:00:{number:02x}" for number, name in enumerate(_NAMES, 1)}
_ALLOWED = {"mac": "", "four": "10.0.0.1", "six": "fd00::1", "subnet": "10.0.1.0/24", "host": "10.0.2.5/24"}
CLUSTER = [
    "sb chassis-add ch1 geneve 127.0.0.1",
    *(f"ls-add {switch}" for switch in PORTS),
    *(
        f"lsp-add {switch} {name} -- lsp-set-addresses {name} '{f'{MACS[name]} {addresses}'.strip()}'"
        for switch, ports in PORTS.items()
        for name, addresses in ports.items()
    ),
    *(f"lsp-set-port-security {name} '{f'{MACS[name]} {ips}'.strip()}'" for name, ips in _ALLOWED.items()),
    """acl-add filtered from-lport 1 'inport == "inner" && ip' allow-related""",
    """acl-add filtered to-lport 1 'outport == "inner" && ip' drop""",
    "acl-add filtered from-lport 2 'udp.dst == 7 && ct.est' drop",
    "lb-add web 10.96.0.1:80 10.2.0.2:8080 tcp -- ls-lb-add pods web",
    "lb-add web6 [fd96::1]:80 [fd02::2]:8080 tcp -- ls-lb-add pods web6",
    "lb-add any 10.96.0.2 10.2.0.2 -- ls-lb-add pods any",
    "lb-add own 10.96.0.3:80 10.2.0.2:8083 udp -- ls-lb-add pods own",
    "set Load_Balancer own options:hairpin_snat_ip=10.96.0.99",
    "lr-add router -- set Logical_Router router options:chassis=ch1",
    f"lrp-add router router-pods {MACS['gateway']} 10.2.0.254/24 fd02::fe/64",
    f"lrp-add router router-outside {MACS['uplink']} 172.20.0.1/24",
    "attach pods router-pods",
    "attach outside router-outside",
    "lr-nat-add router snat 172.20.0.8 10.2.0.4/30",
    "lr-nat-add router dnat_and_snat 172.20.0.9 10.2.0.3",
    f"static-mac-binding-add router-outside 172.20.0.51 {MACS['x']}",
    "lb-add public 172.20.0.10:53 10.2.0.2:5353 udp -- lr-lb-add router public",
]
LOST = ""


class Packet(NamedTuple):
    """A packet from a port to the MAC address of ``via``, and what must become of it.

    ``text`` is ``PROTOCOL SOURCE SOURCE_PORT > DESTINATION PORT``; the ports of ICMP are its type and code.
    ``arrives`` is the receiving port, followed by the new ends if they change. ``more`` has further microflow terms.
    """

    sender: str
    via: str
    text: str
    arrives: str
    more: str = ""

    @property
    def ends(self) -> str:
        return self.text.partition(" ")[2]

    @property
    def microflow(self) -> str:
        terms = [f'inport == "{self.sender}"', f"eth.dst == {MACS[self.via]}", *self._header(), self.more]
        if "eth.src" not in self.more:
            terms.append(f"eth.src == {MACS[self.sender]}")
        return " && ".join(filter(None, terms))

    def _header(self) -> list[str]:
        protocol, source, first, _, destination, second = self.text.split()
        if protocol == "arp":
            return ["arp.op == 1", f"arp.spa == {source}", f"arp.tpa == {destination}"]
        family = 6 if ":" in source else 4
        ends = [f"ip{family}.src == {source}", f"ip{family}.dst == {destination}", "ip.ttl == 255"]
        if protocol == "icmp":
            return [*ends, f"icmp{family}.type == {first}", f"icmp{family}.code == {second}"]
        return [*ends, f"{protocol}.src == {first}", f"{protocol}.dst == {second}"]

    def arrival(self, deliveries: Iterable[tuple[str, Frame]]) -> str:
        """Return where and as what this packet was delivered, in the form of ``arrives``."""
        found = []
        for port, frame in deliveries:
            source, destination = (self._address(value) for value in (frame.ip_source, frame.ip_destination))
            ends = f"{source} {frame.from_port} > {destination} {frame.to_port}"
            found.append(port if ends == self.ends else f"{port} {ends}")
        return ", ".join(sorted(found))

    def _address(self, value: int) -> str:
        return str(ip_address(value.to_bytes(16 if ":" in self.text else 4)))


def _sent(sender: str, text: str, passes: bool, more: str = "") -> list[Packet]:
    return [Packet(sender, "open", text, "open" if passes else LOST, more)]


def _received(receiver: str, text: str, passes: bool, more: str = "") -> list[Packet]:
    return [Packet("open", receiver, text, receiver if passes else LOST, more)]


def _own(field: str, port: str) -> str:
    return f"{field} == {MACS[port]}"


_LINK_LOCAL = "fe80::800:ff:fe00:4"  # of six
_SOLICITATION = "icmp fd00::1 135 > fd00::9 0"
_ADVERTISEMENT = "icmp fd00::1 136 > fd00::9 0"
PORT_SECURITY = {
    "any IPv4 source": _sent("mac", "udp 10.9.9.9 1 > 10.0.0.9 2", True),
    "any IPv6 source": _sent("mac", "udp fd09::9 1 > fd00::9 2", True),
    "foreign MAC": _sent("mac", "udp 10.9.9.9 1 > 10.0.0.9 2", False, _own("eth.src", "other")),
    "own source": _sent("four", "udp 10.0.0.1 1 > 10.0.0.9 2", True),
    "foreign source": _sent("four", "udp 10.0.0.2 1 > 10.0.0.9 2", False),
    "IPv6 from an IPv4 port": _sent("four", "udp fd00::1 1 > fd00::9 2", False),
    "IPv4 from an IPv6 port": _sent("six", "udp 10.0.0.1 1 > 10.0.0.9 2", False),
    "source in the subnet": _sent("subnet", "udp 10.0.1.77 1 > 10.0.0.9 2", True),
    "source outside the subnet": _sent("subnet", "udp 10.0.2.77 1 > 10.0.0.9 2", False),
    "source next to a host": _sent("host", "udp 10.0.2.6 1 > 10.0.0.9 2", False),
    "broadcast as the source": _sent("host", "udp 10.0.2.255 1 > 10.0.0.9 2", False),
    "DHCP discovery": _sent("four", "udp 0.0.0.0 68 > 255.255.255.255 67", True),
    "no source, other port": _sent("four", "udp 0.0.0.0 68 > 255.255.255.255 69", False),
    "no source, TCP": _sent("four", "tcp 0.0.0.0 68 > 255.255.255.255 67", False),
    "DHCP from a foreign source": _sent("four", "udp 10.0.0.2 68 > 255.255.255.255 67", False),
    "own ARP": _sent("four", "arp 10.0.0.1 0 > 10.0.0.9 0", True, _own("arp.sha", "four")),
    "ARP of a foreign address": _sent("four", "arp 10.0.0.2 0 > 10.0.0.9 0", False, _own("arp.sha", "four")),
    "ARP of a foreign MAC": _sent("four", "arp 10.0.0.1 0 > 10.0.0.9 0", False, _own("arp.sha", "other")),
    "ARP of any address": _sent("mac", "arp 10.9.9.9 0 > 10.0.0.9 0", True, _own("arp.sha", "mac")),
    "own IPv6 source": _sent("six", "udp fd00::1 1 > fd00::9 2", True),
    "link-local source": _sent("six", f"udp {_LINK_LOCAL} 1 > fd00::9 2", True),
    "foreign IPv6 source": _sent("six", "udp fd00::2 1 > fd00::9 2", False),
    "IPv6 ping": _sent("six", "icmp fd00::1 128 > fd00::9 0", True),
    "own solicitation": _sent("six", _SOLICITATION, True, _own("nd.sll", "six")),
    "solicitation without a MAC": _sent("six", _SOLICITATION, True),
    "own advertisement": _sent(
        "six", _ADVERTISEMENT, True, f"nd.target == fd00::1 && {_own('nd.tll', 'six')}"
    ),
    "advertisement of a foreign MAC": _sent(
        "six", _ADVERTISEMENT, False, f"nd.target == fd00::1 && {_own('nd.tll', 'other')}"
    ),
    "advertisement of a foreign address": _sent("six", _ADVERTISEMENT, False, "nd.target == fd00::2"),
    "any destination": _received("mac", "udp 10.0.0.9 1 > 10.9.9.9 2", True),
    "own destination": _received("four", "udp 10.0.0.9 1 > 10.0.0.1 2", True),
    "foreign destination": _received("four", "udp 10.0.0.9 1 > 10.0.0.2 2", False),
    "broadcast": _received("four", "udp 10.0.0.9 1 > 255.255.255.255 2", True),
    "multicast": _received("four", "udp 10.0.0.9 1 > 239.1.1.1 2", True),
    "above multicast": _received("four", "udp 10.0.0.9 1 > 240.1.1.1 2", False),
    "destination in the subnet": _received("subnet", "udp 10.0.0.9 1 > 10.0.1.77 2", True),
    "broadcast of a host's subnet": _received("host", "udp 10.0.0.9 1 > 10.0.2.255 2", True),
    "destination next to a host": _received("host", "udp 10.0.0.9 1 > 10.0.2.6 2", False),
    "ARP for any address": _received("four", "arp 10.0.0.9 0 > 10.9.9.9 0", True, _own("arp.sha", "open")),
    "own IPv6 destination": _received("six", "udp fd00::9 1 > fd00::1 2", True),
    "link-local destination": _received("six", f"udp fd00::9 1 > {_LINK_LOCAL} 2", True),
    "foreign IPv6 destination": _received("six", "udp fd00::9 1 > fd00::2 2", False),
    "IPv6 multicast": _received("six", "udp fd00::9 1 > ff05::1 2", True),
    "IPv6 multicast to an IPv4 port": _received("four", "udp fd00::9 1 > ff05::1 2", False),
    "IPv4 broadcast to an IPv6 port": _received("six", "udp 10.0.0.9 1 > 255.255.255.255 2", False),
}


def _out(protocol: str, source: int, destination: int, passes: bool = True, more: str = "") -> Packet:
    text = f"{protocol} 10.1.0.1 {source} > 10.1.0.2 {destination}"
    return Packet("inner", "outer", text, "outer" if passes else LOST, more)


def _back(protocol: str, source: int, destination: int, passes: bool = True, more: str = "") -> Packet:
    text = f"{protocol} 10.1.0.2 {source} > 10.1.0.1 {destination}"
    return Packet("outer", "inner", text, "inner" if passes else LOST, more)


SYN, SYN_ACK, ACK, FIN = (f"tcp.flags == {flags}" for flags in (2, 18, 16, 1))
# Only replies reach inner. It may send to UDP port 7 until that connection is established.
CONNTRACK = {
    "no request": [_back("udp", 53, 4000, False)],
    "reply": [_out("udp", 4000, 53), _back("udp", 53, 4000)],
    "reply to another port": [_out("udp", 4000, 53), _back("udp", 53, 4001, False)],
    "reply from another port": [_out("udp", 4000, 53), _back("udp", 54, 4000, False)],
    "reply in another protocol": [_out("udp", 4000, 53), _back("tcp", 53, 4000, False, SYN_ACK)],
    "new without a reply": [_out("udp", 4000, 7), _out("udp", 4000, 7), _out("udp", 4000, 7)],
    "established by a reply": [_out("udp", 4000, 7), _back("udp", 7, 4000), _out("udp", 4000, 7, False)],
    "handshake": [
        _out("tcp", 4000, 80, more=SYN),
        _back("tcp", 80, 4000, more=SYN_ACK),
        _out("tcp", 4000, 80, more=ACK),
    ],
    "SYN-ACK first": [_out("tcp", 4000, 80, False, SYN_ACK)],
    "FIN first": [_out("tcp", 4000, 80, False, FIN)],
    "ACK first": [_out("tcp", 4000, 80, more=ACK)],
    "ping": [_out("icmp", 8, 0), _back("icmp", 0, 0)],
    "ping in return": [_out("icmp", 8, 0), _back("icmp", 8, 0, False)],
    "echo reply first": [_out("icmp", 0, 0, False)],
    "ICMP error without a connection": [_back("icmp", 3, 3, False)],
}
NAT = {
    "Service with another port": [
        Packet("a", "gateway", "tcp 10.2.0.1 4000 > 10.96.0.1 80", "b 10.2.0.1 4000 > 10.2.0.2 8080", SYN),
        Packet("b", "a", "tcp 10.2.0.2 8080 > 10.2.0.1 4000", "a 10.96.0.1 80 > 10.2.0.1 4000", SYN_ACK),
        Packet("a", "gateway", "tcp 10.2.0.1 4000 > 10.96.0.1 80", "b 10.2.0.1 4000 > 10.2.0.2 8080", ACK),
    ],
    "IPv6 Service": [
        Packet("a", "gateway", "tcp fd02::1 4000 > fd96::1 80", "b fd02::1 4000 > fd02::2 8080", SYN),
        Packet("b", "a", "tcp fd02::2 8080 > fd02::1 4000", "a fd96::1 80 > fd02::1 4000", SYN_ACK),
    ],
    "other port of a Service": [Packet("a", "gateway", "tcp 10.2.0.1 4000 > 10.96.0.1 81", LOST, SYN)],
    "VIP without a port": [
        Packet("a", "gateway", "udp 10.2.0.1 4000 > 10.96.0.2 9", "b 10.2.0.1 4000 > 10.2.0.2 9"),
        Packet("b", "a", "udp 10.2.0.2 9 > 10.2.0.1 4000", "a 10.96.0.2 9 > 10.2.0.1 4000"),
    ],
    "backend without a request": [Packet("b", "a", "udp 10.2.0.2 9 > 10.2.0.1 4000", "a")],
    "hairpin": [
        Packet("b", "gateway", "tcp 10.2.0.2 4000 > 10.96.0.1 80", "b 10.96.0.1 4000 > 10.2.0.2 8080", SYN),
        Packet(
            "b", "gateway", "tcp 10.2.0.2 8080 > 10.96.0.1 4000", "b 10.96.0.1 80 > 10.2.0.2 4000", SYN_ACK
        ),
    ],
    "hairpin with its own source": [
        Packet("b", "gateway", "udp 10.2.0.2 4000 > 10.96.0.3 80", "b 10.96.0.99 4000 > 10.2.0.2 8083"),
        Packet("b", "gateway", "udp 10.2.0.2 8083 > 10.96.0.99 4000", "b 10.96.0.3 80 > 10.2.0.2 4000"),
    ],
    "SNAT": [
        Packet("d", "gateway", "udp 10.2.0.4 4000 > 172.20.0.50 53", "x 172.20.0.8 4000 > 172.20.0.50 53"),
        Packet("x", "uplink", "udp 172.20.0.50 53 > 172.20.0.8 4000", "d 172.20.0.50 53 > 10.2.0.4 4000"),
    ],
    "SNAT of a ping": [
        Packet("d", "gateway", "icmp 10.2.0.4 8 > 172.20.0.50 0", "x 172.20.0.8 8 > 172.20.0.50 0"),
        Packet("x", "uplink", "icmp 172.20.0.50 0 > 172.20.0.8 0", "d 172.20.0.50 0 > 10.2.0.4 0"),
    ],
    "next hop with a static MAC binding": [
        Packet("d", "gateway", "udp 10.2.0.4 4000 > 172.20.0.51 53", "x 172.20.0.8 4000 > 172.20.0.51 53")
    ],
    "SNAT address without a request": [Packet("x", "uplink", "udp 172.20.0.50 53 > 172.20.0.8 4000", LOST)],
    "floating IP": [
        Packet("x", "uplink", "udp 172.20.0.50 4000 > 172.20.0.9 53", "c 172.20.0.50 4000 > 10.2.0.3 53"),
        Packet("c", "gateway", "udp 10.2.0.3 53 > 172.20.0.50 4000", "x 172.20.0.9 53 > 172.20.0.50 4000"),
    ],
    "from a floating IP": [
        Packet("c", "gateway", "udp 10.2.0.3 4000 > 172.20.0.50 53", "x 172.20.0.9 4000 > 172.20.0.50 53")
    ],
    "load balancer of a router": [
        Packet("x", "uplink", "udp 172.20.0.50 4000 > 172.20.0.10 53", "b 172.20.0.50 4000 > 10.2.0.2 5353"),
        Packet("b", "gateway", "udp 10.2.0.2 5353 > 172.20.0.50 4000", "x 172.20.0.10 53 > 172.20.0.50 4000"),
    ],
}
EXCHANGES = PORT_SECURITY | CONNTRACK | NAT


def simulated(simulator: Simulator, packets: Sequence[Packet]) -> list[str]:
    """Return the arrival of each packet in the simulator. They share their connections."""
    options = SimulationOptions(tracker=Tracker())
    bindings = bindings_of(simulator)
    arrivals = []
    for packet in packets:
        simulation = simulator.run(None, packet.microflow, options)
        assert simulation.steps, simulation.text
        options = SimulationOptions(tracker=simulation.tracker)
        arrivals.append(packet.arrival(told(simulation, packet.sender, bindings)[0].deliveries))
    return arrivals
