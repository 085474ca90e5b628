"""Look up the route of a packet in the rules and tables that ip(8) prints. Sources: ip-rule(8), ip-route(8)."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from itertools import pairwise
from typing import NamedTuple

from ko_tui.ovn.addresses import in_networks
from ko_tui.ovn.linux.packet import KernelPacket, has_mark, in_range

_REJECTIONS = ("unreachable", "blackhole", "prohibit")
_TYPES = (*_REJECTIONS, "local", "broadcast", "multicast", "anycast", "throw")
_RULE_FLAGS = (*_REJECTIONS, "not", "nop", "[detached]", "[unresolved]")
_RULE_ACTIONS = ("lookup", "goto", "proto", "suppress_prefixlength", "realms")
_PROTOCOL_NUMBERS = {"1": "icmp", "58": "icmp", "ipv6-icmp": "icmp", "6": "tcp", "17": "udp", "132": "sctp"}
_SELECTORS: Mapping[str, Callable[[KernelPacket, str], bool]] = {
    "from": lambda packet, value: value == "all" or in_networks(packet.source, value),
    "to": lambda packet, value: in_networks(packet.destination, value),
    "iif": lambda packet, value: value == (packet.in_interface or "lo"),
    "oif": lambda _packet, _value: False,  # only for a socket that is bound to a device
    "tos": lambda _packet, _value: False,
    "fwmark": has_mark,
    "ipproto": lambda packet, value: (
        _PROTOCOL_NUMBERS.get(value.removeprefix("ipproto-"), value) == packet.protocol
    ),
    "sport": lambda packet, value: in_range(packet.source_port, value),
    "dport": lambda packet, value: in_range(packet.port, value),
}


class Route(NamedTuple):
    """A route. One that a routing ``rule`` rejects, or that depends on an unknown selector, has only a ``type``."""

    type: str  # as in ip-route(8); "none" without a route; "unknown"
    network: str = ""
    device: str = ""
    gateway: str = ""
    source: str = ""
    table: str = "main"
    metric: int = 0
    text: str = ""
    rule: str = ""  # that selected a table other than the usual ones
    devices: tuple[str, ...] = ()  # of all next hops

    @property
    def prefix_length(self) -> int:
        return int(self.network.partition("/")[2] or 128)

    @property
    def is_usable(self) -> bool:
        return self.type in ("unicast", "local")

    @property
    def description(self) -> str:
        """The rule and the route as ip(8) prints them."""
        return "; ".join(filter(None, (self.rule and f"ip rule {self.rule}", self.text)))


def parse_routes(text: str, family: int) -> list[Route]:
    """Return the routes of ``ip route show table all``. Of several next hops, a route has the first."""
    lines = text.replace("\n\t", " ").splitlines()
    return [_parse_route(words, family) for words in map(str.split, lines) if len(words) > 1]


def _parse_route(words: Sequence[str], family: int) -> Route:
    kind, network = words[:2] if words[0] in _TYPES else ("unicast", words[0])
    if network == "default":
        network = "::/0" if family == 6 else "0.0.0.0/0"
    pairs = list(pairwise(word for word in words if word not in ("inet", "inet6")))
    values = dict(reversed(pairs))
    return Route(
        "unknown" if values.keys() & {"encap", "from", "tos"} else kind,
        network,
        device=values.get("dev", ""),
        gateway=values.get("via", ""),
        source=values.get("src", ""),
        table=values.get("table", "main"),
        metric=int(values.get("metric", 0)),
        text=" ".join(words),
        devices=tuple(value for name, value in pairs if name == "dev"),
    )


def best_route(routes: Sequence[Route], table: str, address: str) -> Route | None:
    """Return the most specific route of a table to an address."""
    matching = (route for route in routes if route.table == table and in_networks(address, route.network))
    return min(matching, key=lambda route: (-route.prefix_length, route.metric), default=None)


def find_route(rules: str, routes: Sequence[Route], packet: KernelPacket) -> Route:
    """Return the route of a packet. ``rules`` is the output of ``ip rule show``."""
    first_priority = 0
    for words in map(str.split, rules.splitlines()):
        if not words or int(words[0].rstrip(":")) < first_priority:
            continue
        paired = [word for word in words[1:] if word not in _RULE_FLAGS]
        values = dict(zip(paired[::2], paired[1::2], strict=False))
        selects = _selects(values, packet)
        if selects is ("not" in words):
            continue
        route = _route_by_rule(words, values, routes, packet.destination)
        if selects is None and (route or "goto" in values):
            return Route("unknown", rule=" ".join(words))
        if route:
            return route
        if "[unresolved]" not in words:
            first_priority = int(values.get("goto", 0))
    return Route("none")


def _selects(values: Mapping[str, str], packet: KernelPacket) -> bool | None:
    try:
        if not all(_SELECTORS[name](packet, value) for name, value in values.items() if name in _SELECTORS):
            return False
    except ValueError:
        return None
    return None if values.keys() - {*_SELECTORS, *_RULE_ACTIONS} else True


def _route_by_rule(
    words: Sequence[str], values: Mapping[str, str], routes: Sequence[Route], address: str
) -> Route | None:
    if rejection := next((word for word in words if word in _REJECTIONS), ""):
        return Route(rejection, rule=" ".join(words))
    route = best_route(routes, values.get("lookup", ""), address)
    if route is None or route.type == "throw":
        return None
    if route.is_usable and route.prefix_length <= int(values.get("suppress_prefixlength", -1)):
        return None
    return route if route.table in ("main", "local") else route._replace(rule=" ".join(words))
