"""Parse the neighbours, sockets, device settings, IPsec policies and virtual servers of a kernel."""

from itertools import pairwise
from typing import NamedTuple

from ko_tui.ovn.addresses import in_networks, parse_address
from ko_tui.ovn.linux.packet import KernelPacket

_IPVS_PROTOCOLS = {"-t": "tcp", "-u": "udp", "--sctp-service": "sctp"}


class Neighbour(NamedTuple):
    """An entry of the ARP or NDP table. ``mac`` is "" if it is not known."""

    mac: str = ""
    state: str = ""

    @property
    def is_unreachable(self) -> bool:
        return self.state in ("FAILED", "INCOMPLETE")

    @property
    def is_static(self) -> bool:
        return self.state in ("PERMANENT", "NOARP")


def find_neighbour(text: str, address: str, device: str) -> Neighbour:
    """Return an entry in the output of ``ip neigh``; an empty one if there is none."""
    for line in text.splitlines():
        if line.startswith(f"{address} dev {device} "):
            words = line.split()
            return Neighbour(dict(pairwise(words)).get("lladdr", ""), next(filter(str.isupper, words), ""))
    return Neighbour()


class Listener(NamedTuple):
    """A listening socket. The ``address`` "*" stands for both families. ``device`` is the one that it is bound to."""

    protocol: str
    address: str
    port: int
    device: str = ""
    is_full: bool = False  # its process does not accept the connections that wait

    def accepts(self, address: str, device: str) -> bool:
        """Return whether the socket gets packets for an address that arrive on a device."""
        wildcard = "::" if ":" in address else "0.0.0.0"
        is_bound = self.address in ("*", wildcard) or parse_address(self.address) == parse_address(address)
        return is_bound and self.device in ("", device)


def parse_listeners(text: str) -> list[Listener]:
    """Return the sockets in the output of ``ss -Hlntu``."""
    listeners = []
    for line in text.splitlines():
        protocol, _state, waiting, backlog, local, *_ = line.split()
        host, _, port = local.rpartition(":")
        address, _, device = host.replace("[", "").replace("]", "").partition("%")
        is_full = protocol == "tcp" and int(waiting) > int(backlog)
        if port.isdecimal():
            listeners.append(Listener(protocol, address.removeprefix("::ffff:"), int(port), device, is_full))
    return listeners


def parse_netconf(text: str) -> dict[str, dict[str, str]]:
    """Return the settings of each device, and of ``all``, in the output of ``ip netconf``."""
    lines = (words for words in map(str.split, text.splitlines()) if len(words) > 1)
    return {words[1]: dict(pairwise(words[2:])) for words in lines}


def matching_xfrm_policies(text: str, packet: KernelPacket, direction: str) -> list[str]:
    """Return the policies in the output of ``ip xfrm policy`` that select a packet, each as one line."""
    own = {"dir": direction, "proto": packet.protocol, "sport": packet.source_port, "dport": packet.port}
    policies = []
    for line in text.replace("\n\t", " ").splitlines():
        selector = dict(pairwise(line.partition(" tmpl ")[0].replace("ipv6-icmp", "icmp").split()))
        if (
            {"src", "dst", "dir"} <= selector.keys()
            and in_networks(packet.source, selector["src"])
            and in_networks(packet.destination, selector["dst"])
            and all(selector.get(name) in (None, str(value)) for name, value in own.items())
        ):
            policies.append(" ".join(line.split()))
    return policies


def parse_virtual_servers(text: str) -> dict[tuple[str, str], list[str]]:
    """Return the real servers that get new connections, by protocol and ``ADDRESS:PORT``, from ``ipvsadm -Sn``."""
    servers: dict[tuple[str, str], list[str]] = {}
    for words in map(str.split, text.splitlines()):
        if len(words) > 2 and words[1] in _IPVS_PROTOCOLS:
            real = servers.setdefault((_IPVS_PROTOCOLS[words[1]], words[2]), [])
            options = dict(pairwise(words))
            if "-r" in options and options.get("-w") != "0":
                real.append(options["-r"])
    return servers


def parse_device_counters(text: str) -> dict[str, dict[str, int]]:
    """Return the counters of each device in /proc/net/dev, such as ``rx_bytes``. Other files may precede it."""
    heading, _, rows = text.partition("\n face |")[2].partition("\n")
    received, _, sent = heading.partition("|")
    names = [*(f"rx_{name}" for name in received.split()), *(f"tx_{name}" for name in sent.split())]
    devices = (row.rpartition(":") for row in rows.splitlines())
    return {
        device.strip(): dict(zip(names, map(int, values.split()), strict=True))
        for device, _, values in devices
        if len(values.split()) == len(names) and all(map(str.isdecimal, values.split()))
    }
