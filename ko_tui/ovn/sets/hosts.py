"""The ends of connections: who sends, to which addresses, and by which next hop."""

from collections.abc import Iterator, Sequence
from ipaddress import ip_interface
from typing import NamedTuple

from ko_tui.ovn.ovsdb.rows import many
from ko_tui.ovn.simulate.network import load_balancers
from ko_tui.ovn.simulate.southbound import Southbound, parse_address, parse_mac


class Link(NamedTuple):
    """A sender's routes: directly to its ``network``, and otherwise to ``gateway_mac`` if it has one.

    Without a network, it sends directly to the ports of its switch. On a physical network, every address resolves.
    """

    network: str = ""
    gateway_mac: str = ""


class Sender(NamedTuple):
    """A host behind a logical port. It sends from the first of its ``addresses``, and accepts packets for all.

    With ``is_outside``, it stands for all clients whose packets enter by that port. Otherwise, without an address
    it sends nothing.
    """

    port: str
    mac: str
    addresses: tuple[str, ...]
    link: Link = Link()
    is_outside: bool = False


class Hosts(NamedTuple):
    """The senders and the destination addresses of one IP family. A set refers to them by their positions.

    Keep the members of a workload together: that makes the sets many times smaller.
    """

    family: int
    senders: Sequence[Sender]
    destinations: Sequence[str]

    @classmethod
    def of(cls, southbound: Southbound, family: int = 4) -> Hosts:
        """Return the ports of pods, VMs and nodes as senders, and their addresses and all VIPs as destinations."""
        ports = southbound.ports
        addressed = list(port_addresses(southbound, family))
        links = {
            peer.datapath: Link(str(ip_interface(addresses[0]).network), mac)
            for name, mac, addresses in addressed
            if (peer := ports[name].peer) and ports[name].datapath.kind == "router"
        }
        by_port: dict[str, Sender] = {}
        for name, mac, addresses in addressed:
            if not ports[name].type:
                first = by_port.get(name, Sender(name, mac, (), links.get(ports[name].datapath, Link())))
                by_port[name] = first._replace(addresses=first.addresses + addresses)
        senders = sorted(by_port.values(), key=lambda sender: (sender.link, sender.port.split(".")[::-1]))
        vips = (balancer.vip.text for balancer in load_balancers(southbound) if balancer.vip.family == family)
        own = (address for sender in senders for address in sender.addresses)
        return cls(family, senders, list(dict.fromkeys((*own, *vips))))


def port_addresses(southbound: Southbound, family: int) -> Iterator[tuple[str, str, tuple[str, ...]]]:
    """Yield the name, a MAC address and its IP addresses for each port. Those of routers have a prefix length."""
    for row in southbound.database.table("Port_Binding").rows(("logical_port", "mac")):
        for mac, *words in filter(None, map(str.split, many(row["mac"]))):
            addresses = tuple(
                word for word in words if (":" in word) == (family == 6) and address_number(word)
            )
            if addresses and parse_mac(mac) is not None and row["logical_port"] in southbound.ports:
                yield row["logical_port"], mac, addresses


def address_number(text: str) -> int:
    """Return an IP address as the value of its field; 0 if it is invalid."""
    number = parse_address(text.partition("/")[0]) or 0
    return number if ":" in text else number & 0xFFFFFFFF
