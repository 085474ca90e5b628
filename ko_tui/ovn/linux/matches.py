"""The conditions of iptables rules. Sources: iptables(8), iptables-extensions(8), ipset(8)."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from ipaddress import ip_address
from typing import NamedTuple, Protocol

from ko_tui.ovn.addresses import in_networks
from ko_tui.ovn.linux.packet import KernelPacket, has_mark, in_range

_ECHO_TYPES = {(4, False): "8", (4, True): "0", (6, False): "128", (6, True): "129"}
_ND_TYPES = {(6, False): "135", (6, True): "136"}
# These count, remember or configure another condition.
_ALWAYS = {
    "--nfacct-name",
    "--set",
    "--name",
    "--mask",
    "--rsource",
    "--seconds",
    "--reap",
    "--mode",
    "--packet",
}


class IpSet(NamedTuple):
    """``dimensions`` are the parts of its type, such as ``ip`` and ``port``. A member has its options after it."""

    dimensions: Sequence[str]
    members: list[str]


class Lookups(Protocol):
    """What conditions look up outside of the packet."""

    def ipsets(self) -> Mapping[str, IpSet]: ...

    def is_local(self, address: str) -> bool: ...


def parse_ipsets(text: str) -> dict[str, IpSet]:
    """Return the sets in the output of ``ipset save``, by name."""
    sets = {}
    for line in text.splitlines():
        match line.split(maxsplit=2):
            case ["create", name, definition]:
                sets[name] = IpSet(definition.split()[0].partition(":")[2].split(","), [])
            case ["add", name, member] if name in sets:
                sets[name].members.append(member)
    return sets


def condition_holds(option: str, value: str, packet: KernelPacket, lookups: Lookups | None) -> bool | None:
    """Return whether a packet meets a condition; None if that is unknown. A negated ``value`` starts with "! "."""
    try:
        holds = _holds(option, value.removeprefix("! "), packet, lookups)
    except ValueError:
        return None
    return None if holds is None else holds is not value.startswith("! ")


def _holds(option: str, value: str, packet: KernelPacket, lookups: Lookups | None) -> bool | None:
    if option in _ALWAYS:
        return True
    if option in _OF_PACKET:
        return _OF_PACKET[option](packet, value)
    if lookups is not None and option == "--match-set":
        name, sides = value.split()
        ipset = lookups.ipsets().get(name)
        return None if ipset is None else _is_in_set(packet, ipset, sides.split(","))
    if lookups is not None and option in ("--src-type", "--dst-type"):
        address = packet.source if option == "--src-type" else packet.destination
        return ("LOCAL" if lookups.is_local(address) else "UNICAST") in value.split(",")
    return None


def _is_in_set(packet: KernelPacket, ipset: IpSet, sides: Sequence[str]) -> bool | None:
    if not ipset.members or len(sides) < len(ipset.dimensions):
        return False
    if set(ipset.dimensions) - {"ip", "net", "port"} or any(" nomatch" in member for member in ipset.members):
        return None
    for member in ipset.members:
        parts = zip(ipset.dimensions, sides, member.split()[0].split(","), strict=False)
        if all(_fits_member(packet, *part) for part in parts):
            return True
    return False


def _fits_member(packet: KernelPacket, dimension: str, side: str, value: str) -> bool:
    if dimension != "port":
        return in_networks(packet.source if side == "src" else packet.destination, value)
    port = packet.source_port if side == "src" else packet.port
    return value in (str(port), f"{packet.protocol}:{port}")


def _is_interface(name: str, pattern: str) -> bool:
    return name.startswith(pattern[:-1]) if pattern.endswith("+") else name == pattern


def _has_state(packet: KernelPacket, value: str) -> bool:
    states = value.split(",")
    return packet.state in states or (bool(packet.asked) and "DNAT" in states)


def _has_flags(packet: KernelPacket, value: str) -> bool:
    examined, wanted = (set(flags.split(",")) - {"NONE"} for flags in value.split())
    opening = {"SYN", "ACK"} if packet.is_reply else {"SYN"}
    return ({"ACK"} if packet.phase == "ack" else opening) & examined == wanted


def _has_icmp_type(packet: KernelPacket, value: str) -> bool:
    types = _ND_TYPES if packet.phase == "nd" else _ECHO_TYPES
    return value.removesuffix("/0") in ("any", types[packet.family, packet.is_reply])


def _has_original_destination(packet: KernelPacket, value: str) -> bool:
    return in_networks(packet.asked or (packet.source if packet.is_reply else packet.destination), value)


def _is_between(address: str, value: str) -> bool:
    low, high = (int(ip_address(end)) for end in value.split("-"))
    return low <= int(ip_address(address)) <= high


_OF_PACKET: Mapping[str, Callable[[KernelPacket, str], bool | None]] = {
    "-s": lambda packet, value: in_networks(packet.source, value),
    "-d": lambda packet, value: in_networks(packet.destination, value),
    "-p": lambda packet, value: value.removeprefix("ipv6-") in (packet.protocol, "all"),
    "-i": lambda packet, value: _is_interface(packet.in_interface, value),
    "-o": lambda packet, value: _is_interface(packet.interface, value),
    "-f": lambda _packet, _value: False,
    "--src-range": lambda packet, value: _is_between(packet.source, value),
    "--dst-range": lambda packet, value: _is_between(packet.destination, value),
    "--sport": lambda packet, value: in_range(packet.source_port, value),
    "--sports": lambda packet, value: in_range(packet.source_port, value),
    "--dport": lambda packet, value: in_range(packet.port, value),
    "--dports": lambda packet, value: in_range(packet.port, value),
    "--ports": lambda packet, value: in_range(packet.port, value) or in_range(packet.source_port, value),
    "--pkt-type": lambda _packet, value: value == "unicast",
    "--hl-eq": lambda packet, value: value == "255" if packet.phase == "nd" else None,
    "--mark": has_mark,
    "--state": _has_state,
    "--ctstate": _has_state,
    "--ctorigdst": _has_original_destination,
    "--tcp-flags": _has_flags,
    "--icmp-type": _has_icmp_type,
    "--icmpv6-type": _has_icmp_type,
}
