"""What the hosts do: open connections, address packets to a next hop, accept them, and reply."""

from collections import defaultdict
from functools import cache, partial

from ko_tui.ovn.addresses import parse_networks
from ko_tui.ovn.packet import DEFAULT_TTL, ECHO_TYPES, TCP_SYN, Protocol
from ko_tui.ovn.sets.fields import (
    CHASSIS,
    DATAPATH,
    DST_PORT,
    ETH_DST,
    ETH_SRC,
    ETH_TYPE,
    FLAGS,
    ICMP_TYPE,
    INPORT,
    IP_DST,
    IP_SRC,
    OUTPORT,
    PROTOCOL,
    SRC_PORT,
    TCP_FLAGS,
    TTL,
    Bits,
    Fields,
)
from ko_tui.ovn.sets.hosts import Hosts, Link, Sender, address_number, port_addresses
from ko_tui.ovn.sets.labels import Numbering
from ko_tui.ovn.sets.network import Network
from ko_tui.ovn.sets.space import PacketSet, Space, Variable
from ko_tui.ovn.sets.traffic import Traffic
from ko_tui.ovn.sets.values import Cases, Free, Source, Value
from ko_tui.ovn.simulate.network import NetworkWalker, entry_chassis
from ko_tui.ovn.simulate.options import ASSUMED_MAC
from ko_tui.ovn.simulate.packet_state import Eth, Proto
from ko_tui.ovn.simulate.southbound import parse_mac

PROTOCOLS = (Protocol.TCP, Protocol.UDP, Protocol.SCTP, Protocol.ICMP)
"""By the value of the variable PROTOCOL. ICMP stands for a ping."""
_SYN_ACK = 0x12
_LINK = DATAPATH._replace(key="link")


class Stacks:
    """``first`` has the fields of the first packet of ``every`` connection; the ``unresolved`` ones are not sent."""

    def __init__(self, network: Network, space: Space, hosts: Hosts) -> None:
        self._space = space
        self._family = hosts.family
        senders = {
            number: sender
            for number, sender in enumerate(hosts.senders)
            if sender.port in network.southbound.ports and (sender.addresses or sender.is_outside)
        }
        self._links = Numbering((0, Link()))
        inside = {network.port_number(each.port): each for each in senders.values() if not each.is_outside}
        self._addresses = {port: list(map(address_number, each.addresses)) for port, each in inside.items()}
        self._macs = {port: parse_mac(each.mac) or 0 for port, each in inside.items()}
        self._link_of = {port: self._link_number(network, each) for port, each in inside.items()}
        self._neighbours = self._find_neighbours(network)
        self._physical = network.physical
        self.first = Fields(space)
        self._write_senders(network, senders)
        self._write_headers()
        self.every = self._write_addresses(hosts, senders)
        self.unresolved = self._address(self.first, self.first.value(_LINK, self.every))

    def _link_number(self, network: Network, sender: Sender) -> int:
        return self._links.number((network.southbound.ports[sender.port].datapath.tunnel_key, sender.link))

    def _find_neighbours(self, network: Network) -> dict[int, dict[int, int]]:
        """Return the MAC addresses on each switch, by IP address."""
        neighbours = defaultdict[int, dict[int, int]](dict)
        for name, mac, addresses in port_addresses(network.southbound, self._family):
            port = network.southbound.ports[name]
            if port.type != "virtual":
                switch = (port.peer or port).datapath if port.datapath.kind == "router" else port.datapath
                neighbours[switch.tunnel_key] |= dict.fromkeys(
                    map(address_number, addresses), parse_mac(mac) or 0
                )
        for number, own in self._addresses.items():
            known = neighbours[network.ports[number].datapath.tunnel_key]
            unlisted = (address for address in own if address not in known)
            known |= dict.fromkeys((own[0], *unlisted), self._macs[number])
        return neighbours

    def _write_senders(self, network: Network, senders: dict[int, Sender]) -> None:
        columns = defaultdict(list)
        entry = cache(partial(entry_chassis, network.southbound))
        for number, sender in senders.items():
            port = network.southbound.ports[sender.port]
            chassis = network.southbound.chassis_of(port.name) or entry(
                port.datapath, parse_mac(sender.link.gateway_mac) or 0
            )
            values = {
                DATAPATH: port.datapath.tunnel_key,
                INPORT: network.port_number(port.name),
                CHASSIS: max(chassis, 0),
                ETH_SRC: parse_mac(sender.mac) or 0,
                IP_SRC[self._family]: address_number(sender.addresses[0]) if sender.addresses else 0,
                _LINK: self._link_number(network, sender),
            }
            selector = self._space.equal(Variable.SENDER, number)
            for bits, value in values.items():
                columns[bits].append((value, selector))
        for bits, cases in columns.items():
            self.first.write(bits, self._space.all, Cases(cases))

    def _write_headers(self) -> None:
        space = self._space
        numbers = (Proto.TCP, Proto.UDP, Proto.SCTP, Proto.ICMP if self._family == 4 else Proto.ICMPV6)
        headers: dict[Bits, Source] = {
            ETH_TYPE: Eth.IP if self._family == 4 else Eth.IPV6,
            PROTOCOL: Cases(
                (number, space.equal(Variable.PROTOCOL, at)) for at, number in enumerate(numbers)
            ),
            SRC_PORT: Free(Variable.SOURCE_PORT),
            DST_PORT: Free(Variable.PORT),
            TTL: DEFAULT_TTL,
            TCP_FLAGS: TCP_SYN,
            ICMP_TYPE: ECHO_TYPES[self._family][0],
        }
        for bits, source in headers.items():
            self.first.write(bits, space.all, source)

    def _write_addresses(self, hosts: Hosts, senders: dict[int, Sender]) -> PacketSet:
        """Write the destinations and the addresses outside, and return the connections with at most one end there."""
        space = self._space
        listed = {number: address_number(text) for number, text in enumerate(hosts.destinations) if text}
        outside = Free(Variable.OUTSIDE, frozenset(listed.values()))
        to_outside = space.equal(Variable.DESTINATION, len(hosts.destinations))
        from_outside = space.among(Variable.SENDER, (n for n, sender in senders.items() if sender.is_outside))
        addresses = Cases((address, space.equal(Variable.DESTINATION, n)) for n, address in listed.items())
        self.first.write(IP_DST[self._family], space.all, addresses)
        self.first.write(IP_DST[self._family], to_outside, outside)
        self.first.write(IP_SRC[self._family], from_outside, outside)
        destinations = space.among(Variable.DESTINATION, listed) | (to_outside - from_outside)
        return (space.among(Variable.SENDER, senders) & destinations) - self._to_entrances(senders)

    def _to_entrances(self, senders: dict[int, Sender]) -> PacketSet:
        """Return the connections from outside to the host that would forward them. They do not enter OVN."""
        space = self._space
        own = {sender.port: sender.addresses for sender in senders.values() if not sender.is_outside}
        return space.union(
            self.first.having(
                IP_DST[self._family], space.equal(Variable.SENDER, n), *map(address_number, own[sender.port])
            )
            for n, sender in senders.items()
            if sender.is_outside and sender.port in own
        )

    def _address(self, fields: Fields, links: Value) -> PacketSet:
        """Write the MAC address of the next hop, and return the packets that have none."""
        destination = IP_DST[self._family]
        gateways = links.mapped(lambda number: parse_mac(self._links.values[number][1].gateway_mac) or 0, 48)
        fields.store(ETH_DST, gateways)
        unresolved = []
        for number, packets in links.split().items():
            switch, link = self._links.values[number]
            networks = [
                (int(each.network_address), int(each.netmask)) for each in parse_networks(link.network)
            ]
            on_link = packets & fields.among(destination, packets, networks)
            found = on_link if switch in self._physical else self._space.none
            fields.write(ETH_DST, found, parse_mac(ASSUMED_MAC) or 0)
            found |= fields.look_up(
                ETH_DST, destination, self._neighbours[switch], on_link if networks else packets
            )
            unresolved.append((on_link if link.gateway_mac else packets) - found)
        return self._space.union(unresolved)

    def received(self, fields: Fields, packets: PacketSet) -> PacketSet:
        """Return the packets whose output port is that of a sender."""
        outports = fields.value(OUTPORT, packets)
        return packets - fields.having(OUTPORT, packets, *outports.constants() - self._addresses.keys())

    def accepted(self, fields: Fields, packets: PacketSet) -> PacketSet:
        """Return the packets that a sender has received for one of its own addresses."""
        rest = packets
        for position in range(max(map(len, self._addresses.values()), default=0)):
            own = {port: addresses[position % len(addresses)] for port, addresses in self._addresses.items()}
            destination = fields.value(IP_DST[self._family], rest)
            expected = fields.value(OUTPORT, rest).mapped(
                defaultdict(int, own).__getitem__, destination.width
            )
            rest -= expected.equals(destination)
        return packets - rest

    def reply(self, traffic: Traffic, packets: PacketSet) -> PacketSet:
        """Turn received requests into their replies, and return those that have no next hop."""
        fields = traffic.fields
        ports = fields.value(OUTPORT, packets)
        traffic.replies |= packets
        fields.take(fields, [*traffic.way_back, (INPORT, OUTPORT)], packets)
        fields.store(ETH_SRC, ports.mapped(lambda port: self._macs.get(port, 0), ETH_SRC.width))
        fields.clear(packets, (OUTPORT.key, FLAGS.key, "pkt.mark", *NetworkWalker.cleared))
        for bits, value in (
            (TTL, DEFAULT_TTL),
            (TCP_FLAGS, _SYN_ACK),
            (ICMP_TYPE, ECHO_TYPES[self._family][1]),
        ):
            fields.write(bits, packets, value)
        return self._address(fields, ports.mapped(lambda port: self._link_of.get(port, 0)))
