"""The expressions of nftables that are evaluated. Any other is unknown. Source: libnftables-json(5)."""

import operator
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import reduce
from ipaddress import IPv4Address, IPv6Address, ip_address
from typing import Any

from ko_tui.ovn.addresses import in_networks
from ko_tui.ovn.linux.logic import all_hold
from ko_tui.ovn.linux.nft_text import describe
from ko_tui.ovn.linux.packet import KernelPacket, OwnerId, Symbol, in_range
from ko_tui.ovn.linux.rules import Context
from ko_tui.ovn.work import spend

OPERATORS = {"&": operator.and_, "|": operator.or_, "^": operator.xor}
_TCP_FLAGS = {"fin": 1, "syn": 2, "rst": 4, "psh": 8, "ack": 16, "urg": 32, "ecn": 64, "cwr": 128}
_STATES = {"invalid": 1, "established": 2, "related": 4, "new": 8, "untracked": 64}
_STATUS = {"snat": 16, "dnat": 32}
_FLAGS = _TCP_FLAGS | _STATES | _STATUS

_Field = Callable[[KernelPacket, Context], Any]


class AbsentError(Exception):
    """The packet does not have a field, so the rule does not match, whatever its operator."""


class Elements:
    """The keys of a set or map with their data. They are indexed by their first part if that is a word."""

    def __init__(self, elements: Iterable[Any], *, is_map: bool) -> None:
        self._by_word: dict[str, list[tuple[Any, Any]]] = {}
        self.all = []
        for element in elements:
            spend(1)
            key, data = element if is_map else (element, None)
            key = _bare_key(key)
            first = key["concat"][0] if isinstance(key, dict) and "concat" in key else key
            self._by_word.setdefault(first if isinstance(first, str) else "", []).append((key, data))
            self.all.append((key, data))

    def find(self, value: Any) -> list[tuple[bool | None, Any]]:
        """Return the data of the elements that a value may match, each after True if it does, or else None."""
        first = value[0] if isinstance(value, list) else value
        candidates = self.all
        if isinstance(first, IPv4Address | IPv6Address):
            candidates = [pair for word in (str(first), "", "*") for pair in self._by_word.get(word, ())]
        spend(4 * len(candidates))
        return [(fits, data) for key, data in candidates if (fits := equals(value, key)) is not False]


def _bare_key(key: Any) -> Any:
    """Return a key without its notes. One with a statement, such as a limit, stays as it is, and is unknown."""
    match key:
        case {"elem": {"val": bare, **notes}} if notes.keys() <= {"comment", "timeout", "expires", "counter"}:
            return bare
    return key


def evaluate(node: Any, packet: KernelPacket, context: Context) -> Any:
    """Return the value of an expression; a list for a concatenation; None if it is unknown. Raises AbsentError."""
    if not isinstance(node, dict):
        return constant(node)
    [(kind, operands)] = node.items()
    if kind == "concat":
        return [evaluate(part, packet, context) for part in operands]
    if node == {"ct": {"key": "status"}}:  # only some of its bits are known
        return None
    match node:
        case {"&": [{"ct": {"key": "status"}}, mask]} if not constant(mask) & ~sum(_STATUS.values()):
            return FIELDS["ct status"](packet, context) & constant(mask)
    if kind in OPERATORS:
        return reduce(OPERATORS[kind], (evaluate(part, packet, context) for part in operands))
    read = FIELDS.get(describe(node))
    return read(packet, context) if read else None


def constant(node: Any) -> int:
    """Return a number, or the bits of some flags. Raises KeyError."""
    if isinstance(node, int):
        return node
    if isinstance(node, str):
        return _FLAGS[node]
    return reduce(operator.or_, map(constant, node if isinstance(node, list) else node["|"]))


def equals(value: Any, key: Any) -> bool | None:
    """Return whether a value is a constant, or is in a prefix or a range; None if that is unknown."""
    match value, key:
        case (None, _) | (_, "*"):
            return None
        case list(), {"concat": parts}:
            return all_hold(map(equals, value, parts, strict=False))
        case _, {"range": [low, high]}:
            return is_within(value, low, high)
        case IPv4Address() | IPv6Address(), {"prefix": {"addr": address, "len": length}}:
            return in_networks(str(value), f"{address}/{length}")
        case int(), _:
            return bool(value == constant(key))
    return _equals_word(value, key)


def _equals_word(value: Any, key: Any) -> bool | None:
    match value, key:
        case IPv4Address() | IPv6Address(), str():
            return bool(value == ip_address(key))
        case Symbol(), str() | int():
            return key in value or (key, value.number) == ("icmpv6", 58)
        case OwnerId(), int():
            return is_within(value, key, key)
        case str(), bool() | 0:
            return bool(value) == bool(key)
        case str(), str():
            return bool(value.startswith(key[:-1]) if key.endswith("*") else value == key)
    return None


def is_within(value: Any, low: Any, high: Any) -> bool | None:
    """Return whether a value is in a range, including its ends; None if that is unknown."""
    if isinstance(value, IPv4Address | IPv6Address):
        return int(ip_address(low)) <= int(value) <= int(ip_address(high))
    if isinstance(value, OwnerId):
        return value.is_in(f"{low}-{high}")
    return in_range(value, f"{low}-{high}") if isinstance(value, int) else None


def _of(header: str, read: Callable[[KernelPacket], Any]) -> _Field:
    """Return a field that only packets with each of the words in ``header`` have."""

    def field(packet: KernelPacket, _context: Context) -> Any:
        present = {"th", "ip6" if packet.family == 6 else "ip", packet.protocol, "ct" * packet.is_tracked}
        if packet.protocol == "arp" or not present.issuperset(header.split()):
            raise AbsentError
        return read(packet)

    return field


def _bits(flags: Mapping[str, int], names: Iterable[str]) -> int:
    return sum(flags.get(name.lower(), 0) for name in names)


def _original_source(packet: KernelPacket) -> IPv4Address | IPv6Address | None:
    return ip_address(packet.original_source) if packet.original_source else None


def _reverse_path(flags: Sequence[str]) -> _Field:
    def device(packet: KernelPacket, context: Context) -> str:
        devices = context.reverse_devices(packet, uses_mark="mark" in flags)
        if "iif" not in flags:
            return next(iter(devices), "")
        if packet.in_interface in devices:
            return packet.in_interface
        if devices and packet.family == 6:  # IPv6 then prefers another route on that device
            raise LookupError
        return ""

    return device


_ADDRESSES: Mapping[str, Callable[[KernelPacket], Any]] = {
    "saddr": lambda packet: ip_address(packet.source),
    "daddr": lambda packet: ip_address(packet.destination),
}
_PORTS: Mapping[str, Callable[[KernelPacket], Any]] = {
    "sport": lambda packet: packet.source_port or None,
    "dport": lambda packet: packet.port or None,
}
FIELDS: Mapping[str, _Field] = {
    **{f"{ip} {name}": _of(ip, read) for ip in ("ip", "ip6") for name, read in _ADDRESSES.items()},
    **{f"{th} {name}": _of(th, read) for th in ("th", "tcp", "udp", "sctp") for name, read in _PORTS.items()},
    **{
        f"fib {' . '.join(('saddr', *flags))} oif": _reverse_path(flags)
        for flags in ((), ("iif",), ("mark",), ("mark", "iif"))
    },
    "ip protocol": _of("ip", lambda packet: packet.ip_protocol),
    "ip6 nexthdr": _of("ip6", lambda packet: packet.ip_protocol),
    "ip6 hoplimit": _of("ip6", lambda packet: 255 if packet.phase == "nd" else None),
    "tcp flags": _of("tcp", lambda packet: _bits(_TCP_FLAGS, packet.tcp_flags)),
    "icmp type": _of("ip icmp", lambda packet: packet.icmp_type),
    "icmpv6 type": _of("ip6 icmp", lambda packet: packet.icmp_type),
    "meta l4proto": _of("th", lambda packet: packet.ip_protocol),
    "meta nfproto": _of("th", lambda packet: f"ipv{packet.family}"),
    "meta iif": lambda packet, _: packet.in_interface,
    "meta oif": lambda packet, _: packet.interface,
    "meta iifname": lambda packet, _: packet.in_interface,
    "meta oifname": lambda packet, _: packet.interface,
    "meta mark": lambda packet, _: packet.mark,
    "meta skuid": lambda packet, _: packet.owner.user,
    "meta skgid": lambda packet, _: packet.owner.group,
    "ct state": lambda packet, _: _bits(_STATES, packet.states),
    "ct status": _of("ct", lambda packet: _bits(_STATUS, packet.states)),
    "ct mark": _of("ct", lambda packet: packet.ct_mark),
    "ct original ip daddr": _of("ct ip", lambda packet: ip_address(packet.original_destination)),
    "ct original ip6 daddr": _of("ct ip6", lambda packet: ip_address(packet.original_destination)),
    "ct original ip saddr": _of("ct ip", _original_source),
    "ct original ip6 saddr": _of("ct ip6", _original_source),
    "ct original proto-dst": _of("ct", lambda packet: packet.original_port or None),
    "ct protocol": _of("ct", lambda packet: packet.ip_protocol),
    "ct original protocol": _of("ct", lambda packet: packet.ip_protocol),
    "fib saddr type": lambda packet, context: context.kernel.address_type(packet.source),
    "fib daddr type": lambda packet, context: context.kernel.address_type(packet.destination),
}
