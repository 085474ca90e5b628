"""The matches of iptables that are evaluated. Any other is unknown. Sources: iptables(8), iptables-extensions(8)."""

from collections.abc import Callable, Collection, Mapping, Sequence
from functools import partial
from ipaddress import ip_address
from typing import NamedTuple

from ko_tui.ovn.addresses import in_networks
from ko_tui.ovn.linux.logic import all_hold, any_holds, negate
from ko_tui.ovn.linux.packet import KernelPacket, has_mark, has_protocol, in_range
from ko_tui.ovn.linux.rules import MISS, UNKNOWN_CONDITION, Context, Effect, Statement, action, condition

Options = Mapping[str, str]
"""The value of each option. A negated one starts with "! "."""
_OptionTest = Callable[[KernelPacket, str, Context], bool | None]


class Extension(NamedTuple):
    """A match or a target with the ``options`` that are evaluated. Any other may change the meaning of these."""

    options: Collection[str]
    build: Callable[[Options], Statement]


def match_statement(name: str, options: Options) -> Statement:
    """Return the statement for ``-m NAME``. The name "" stands for the options that need no extension."""
    match = MATCHES.get(name)
    if match is None or options.keys() - match.options:
        return UNKNOWN_CONDITION
    return match.build(options)


def _each(tests: Mapping[str, _OptionTest]) -> Extension:
    """Return a match whose options must all hold."""
    return Extension(tests, lambda options: condition(partial(_all_match, tests, options)))


def _all_match(
    tests: Mapping[str, _OptionTest], options: Options, packet: KernelPacket, context: Context
) -> bool | None:
    return all_hold(
        negate(tests[option](packet, value.removeprefix("! "), context), value.startswith("! "))
        for option, value in options.items()
    )


def _in_network(address: str, value: str) -> bool | None:
    _, has_mask, mask = value.partition("/")
    return None if has_mask and not mask.isdecimal() else in_networks(address, value)


def _is_between(address: str, value: str) -> bool:
    low, high = (int(ip_address(end)) for end in value.split("-"))
    return low <= int(ip_address(address)) <= high


def _is_interface(name: str, pattern: str) -> bool:
    return name.startswith(pattern[:-1]) if pattern.endswith("+") else name == pattern


def _has_state(packet: KernelPacket, value: str, _context: Context) -> bool:
    return not packet.states.isdisjoint(value.split(","))


def _has_flags(packet: KernelPacket, value: str, _context: Context) -> bool:
    examined, wanted = (set(flags.split(",")) - {"NONE"} for flags in value.split())
    return packet.tcp_flags & examined == wanted


def _has_icmp_type(packet: KernelPacket, value: str, _context: Context) -> bool:
    return value.removesuffix("/0") in ("any", str(packet.icmp_type.number))


def _of_tuple[T](read: Callable[[KernelPacket], T], test: Callable[[T, str], bool | None]) -> _OptionTest:
    """Return the test of a field in conntrack's original tuple. An empty field is unknown."""
    return lambda packet, value, _: test(field, value) if (field := read(packet)) else None


def _matches_connection(options: Options, packet: KernelPacket, context: Context) -> bool | None:
    """Without an entry in conntrack, only ``--ctstate`` counts, and a rule without it does not match."""
    if not packet.is_tracked:
        options = {option: value for option, value in options.items() if option == "--ctstate"}
    return bool(options) and _all_match(_CONNTRACK, options, packet, context)


def _has_either_port(packet: KernelPacket, value: str, _context: Context) -> bool | None:
    return any_holds(in_range(port, value) for port in (packet.port, packet.source_port))


def _has_type(address: str, value: str, context: Context) -> bool | None:
    """For IPv6, the types do not exclude each other."""
    known = ("LOCAL", "MULTICAST") if ":" in address else ("LOCAL", "MULTICAST", "BROADCAST", "UNICAST")
    return context.kernel.address_type(address) == value.lower() if value in known else None


def _is_in_set(packet: KernelPacket, value: str, context: Context) -> bool | None:
    name, sides = value.split()
    return context.is_member(name, context.kernel.ipsets()[name].contains(packet, sides.split(",")))


def _is_bridged(packet: KernelPacket, _value: str, context: Context) -> bool | None:
    return None if context.kernel.has_ports(packet.in_interface) else False


def _has_connection_mark(options: Options, packet: KernelPacket, _context: Context) -> bool:
    value = options["--mark"]
    return packet.is_tracked and has_mark(packet.ct_mark, value.removeprefix("! ")) != value.startswith("! ")


def _has_reverse_path(options: Options, packet: KernelPacket, context: Context) -> bool:
    devices = context.reverse_devices(packet, uses_mark="--validmark" in options)
    is_valid = bool(devices) if "--loose" in options else packet.in_interface in devices
    return is_valid != ("--invert" in options)


def _statistic(options: Options, packet: KernelPacket, _context: Context) -> Sequence[Effect]:
    value = options.get("--probability") or options["--every"]
    number = float(value.removeprefix("! "))
    share = number if "--probability" in options else 1 / number
    if 0 < share < 1:
        return [Effect(packet), Effect(packet, MISS)]
    return [Effect(packet, MISS if bool(share) == value.startswith("! ") else "")]


_PORTS: Mapping[str, _OptionTest] = {
    "--sport": lambda packet, value, _: in_range(packet.source_port, value),
    "--dport": lambda packet, value, _: in_range(packet.port, value),
}
_CONNTRACK: Mapping[str, _OptionTest] = {
    "--ctstate": _has_state,
    "--ctproto": lambda packet, value, _: has_protocol(packet, value),
    "--ctorigsrc": _of_tuple(lambda packet: packet.original_source, _in_network),
    "--ctorigdst": _of_tuple(lambda packet: packet.original_destination, _in_network),
    "--ctorigsrcport": _of_tuple(lambda packet: packet.original_source_port, in_range),
    "--ctorigdstport": _of_tuple(lambda packet: packet.original_port, in_range),
}
MATCHES: Mapping[str, Extension] = {
    "": _each(
        {
            "-s": lambda packet, value, _: _in_network(packet.source, value),
            "-d": lambda packet, value, _: _in_network(packet.destination, value),
            "-p": lambda packet, value, _: has_protocol(packet, value),
            "-i": lambda packet, value, _: _is_interface(packet.in_interface, value),
            "-o": lambda packet, value, _: _is_interface(packet.interface, value),
            "-f": lambda *_: False,
        }
    ),
    "addrtype": _each(
        {
            "--src-type": lambda packet, value, context: _has_type(packet.source, value, context),
            "--dst-type": lambda packet, value, context: _has_type(packet.destination, value, context),
        }
    ),
    "comment": Extension(("--comment",), lambda _: action()),
    "connmark": Extension(("--mark",), lambda options: condition(partial(_has_connection_mark, options))),
    "conntrack": Extension(_CONNTRACK, lambda options: condition(partial(_matches_connection, options))),
    "hl": _each({"--hl-eq": lambda packet, value, _: value == "255" if packet.phase == "nd" else None}),
    "icmp": _each({"--icmp-type": _has_icmp_type}),
    "icmp6": _each({"--icmpv6-type": _has_icmp_type}),
    "iprange": _each(
        {
            "--src-range": lambda packet, value, _: _is_between(packet.source, value),
            "--dst-range": lambda packet, value, _: _is_between(packet.destination, value),
        }
    ),
    "mark": _each({"--mark": lambda packet, value, _: has_mark(packet.mark, value)}),
    "multiport": _each(
        {"--sports": _PORTS["--sport"], "--dports": _PORTS["--dport"], "--ports": _has_either_port}
    ),
    "nfacct": Extension(("--nfacct-name",), lambda _: action()),
    "owner": _each(
        {
            "--uid-owner": lambda packet, value, _: packet.owner.user.is_in(value),
            "--gid-owner": lambda packet, value, _: packet.owner.group.is_in(value),
        }
    ),
    "physdev": _each({"--physdev-is-in": _is_bridged}),
    "pkttype": _each({"--pkt-type": lambda packet, value, _: value == "unicast"}),
    "recent": _each(dict.fromkeys(("--set", "--name", "--mask", "--rsource"), lambda *_: True)),
    "rpfilter": Extension(
        ("--loose", "--validmark", "--invert"), lambda options: condition(partial(_has_reverse_path, options))
    ),
    "rt": Extension(("--rt-type",), lambda _: action(MISS)),  # the packet has no routing header
    "sctp": _each(_PORTS),
    "set": _each({"--match-set": _is_in_set}),
    "state": _each({"--state": _has_state}),
    "statistic": Extension(
        ("--mode", "--probability", "--every", "--packet"), lambda options: partial(_statistic, options)
    ),
    "tcp": _each({**_PORTS, "--tcp-flags": _has_flags}),
    "udp": _each(_PORTS),
}
