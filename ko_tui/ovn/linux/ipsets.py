"""The sets that rules of iptables refer to. Only the listed types and options are evaluated. Source: ipset(8)."""

from collections.abc import Collection, Sequence
from typing import NamedTuple

from ko_tui.ovn.addresses import in_networks, parse_address, parse_network
from ko_tui.ovn.linux.logic import all_hold, any_holds
from ko_tui.ovn.linux.packet import KernelPacket
from ko_tui.ovn.work import spend
from ko_tui.util.regex import regex

SET_TYPES = (
    "bitmap:ip",
    "bitmap:port",
    "hash:ip",
    "hash:net",
    "hash:ip,port",
    "hash:net,port",
    "hash:ip,port,ip",
    "hash:ip,port,net",
)
SET_OPTIONS = (
    "family",
    "hashsize",
    "maxelem",
    "bucketsize",
    "initval",
    "range",
    "netmask",
    "timeout",
    "counters",
    "comment",
)
MEMBER_OPTIONS = ("timeout", "packets", "bytes", "comment")
_VALUES = regex(r'"[^"]*"|\binet6?\b|(?<!\S)\d\S*')
_NETMASK = regex(r"netmask (\S+)")


class IpSet(NamedTuple):
    """``members`` are by their first part, or under "" if that is a network. Each has its options after it."""

    type: str
    options: str
    members: dict[str, list[str]]

    def contains(self, packet: KernelPacket, sides: Sequence[str]) -> bool | None:
        """Return whether the ``src`` or ``dst`` sides of a packet are a member; None if that is unknown."""
        dimensions = self.type.partition(":")[2].split(",")
        if not self.members or len(sides) < len(dimensions):
            return False
        if self.type not in SET_TYPES or not _has_only(self.options, SET_OPTIONS):
            return None
        key = [self._part(packet, *pair) for pair in zip(dimensions, sides, strict=False)]
        results = []
        for member in (*self.members.get(key[0], ()), *self.members.get("", ())):
            spend(4 + len(member) // 64)
            parts, _, options = member.partition(" ")
            fits = all_hold(map(_fits, key, parts.split(","), strict=False))
            if fits is not False and not _has_only(options, MEMBER_OPTIONS):
                return None
            results.append(fits)
        return any_holds(results)

    def _part(self, packet: KernelPacket, dimension: str, side: str) -> str:
        if dimension == "port":
            port = packet.source_port if side == "src" else packet.port
            is_bare = self.type == "bitmap:port" and packet.protocol in ("tcp", "udp")
            return str(port) if is_bare else f"{packet.protocol}:{port}"
        address = packet.source if side == "src" else packet.destination
        netmask = _NETMASK.search(self.options)
        network = parse_network(f"{address}/{netmask[1]}") if netmask else None
        return str(network.network_address if network else parse_address(address))


def _has_only(options: str, known: Collection[str]) -> bool:
    return all(word in known for word in _VALUES.sub("", options).split())


def _fits(own: str, part: str) -> bool | None:
    if own.startswith("icmp") and "icmp" in part:
        return None
    return in_networks(own, part) if "/" in part else own == part


def parse_ipsets(text: str) -> dict[str, IpSet]:
    """Return the sets in the output of ``ipset save``, by name."""
    sets = {}
    for line in text.splitlines():
        match line.split(maxsplit=2):
            case ["create", name, definition]:
                kind, _, options = definition.partition(" ")
                sets[name] = IpSet(kind, options, {})
            case ["add", name, member] if name in sets:
                first = member.partition(" ")[0].partition(",")[0]
                sets[name].members.setdefault("" if "/" in first else first, []).append(member)
    return sets
