"""Look up the route of a packet in the rules and tables that ip(8) prints. Sources: ip-rule(8), ip-route(8).

Only the listed selectors and attributes are evaluated. A route that depends on any other is unknown.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import pairwise, zip_longest
from typing import NamedTuple

from ko_tui.ovn.addresses import in_networks
from ko_tui.ovn.linux.logic import all_hold, negate
from ko_tui.ovn.linux.packet import KernelPacket, has_mark, has_protocol, in_range
from ko_tui.ovn.work import limited_work, spend

MAX_ROUTE_STEPS = 2_000_000  # enough for a table of 400,000 routes
_REJECTIONS = ("unreachable", "blackhole", "prohibit")
_TYPES = (*_REJECTIONS, "local", "broadcast", "multicast", "anycast", "throw")
_RULE_FLAGS = (*_REJECTIONS, "not", "nop", "[detached]", "[unresolved]")
RULE_ACTIONS = ("lookup", "goto", "proto", "suppress_prefixlength", "realms")
SELECTORS: Mapping[str, Callable[[KernelPacket, str], bool | None]] = {
    "from": lambda packet, value: value == "all" or in_networks(packet.source, value),
    "to": lambda packet, value: in_networks(packet.destination, value),
    "iif": lambda packet, value: value == (packet.in_interface or "lo"),
    "oif": lambda _packet, _value: False,  # only for a socket that is bound to a device
    "fwmark": lambda packet, value: has_mark(packet.mark, value),
    "ipproto": lambda packet, value: has_protocol(packet, value.removeprefix("ipproto-")),
    "sport": lambda packet, value: in_range(packet.source_port, value),
    "dport": lambda packet, value: in_range(packet.port, value),
    "uidrange": lambda packet, value: packet.owner.user.is_in(value),
}
ROUTE_ATTRIBUTES = (
    *("via", "dev", "src", "table", "metric", "proto", "scope", "pref", "expires", "error", "weight", "nhid"),
    *("mtu", "advmss", "initcwnd", "initrwnd", "hoplimit"),
)
_ROUTE_FLAGS = ("inet", "inet6", "nexthop", "onlink", "linkdown", "lock")
_MIN_HOP_LIMIT = 16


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
    def rejects(self) -> bool:
        return self.type in (*_REJECTIONS, "none")

    @property
    def result(self) -> tuple[object, ...]:
        """What it does with a packet."""
        return () if self.rejects else (self.type, self.devices, self.gateway, self.source)

    @property
    def description(self) -> str:
        """The rule and the route as ip(8) prints them."""
        return "; ".join(filter(None, (self.rule and f"ip rule {self.rule}", self.text)))


def parse_routes(text: str, family: int) -> list[Route]:
    """Return the routes of ``ip route show table all``. Of several next hops, a route has the first."""
    lines = text.replace("\n\t", " ").splitlines()
    return [_parse_route(words, family) for words in map(str.split, lines) if len(words) > 1]


def _parse_route(words: Sequence[str], family: int) -> Route:
    kind, network, *attributes = words if words[0] in _TYPES else ("unicast", *words)
    if network == "default":
        network = "::/0" if family == 6 else "0.0.0.0/0"
    pairs = _pairs(attributes, _ROUTE_FLAGS)
    values = dict(reversed(pairs))
    may_expire = int(values.get("hoplimit", _MIN_HOP_LIMIT)) < _MIN_HOP_LIMIT
    return Route(
        "unknown" if may_expire or values.keys() - ROUTE_ATTRIBUTES else kind,
        network,
        device=values.get("dev", ""),
        gateway=values.get("via", ""),
        source=values.get("src", ""),
        table=dict(pairwise(words)).get("table", "main"),
        metric=int(values.get("metric", 0)),
        text=" ".join(words),
        devices=tuple(value for name, value in pairs if name == "dev"),
    )


def _pairs(words: Sequence[str], flags: Sequence[str]) -> list[tuple[str, str]]:
    paired = [word for word in words if word not in flags]
    return list(zip_longest(paired[::2], paired[1::2], fillvalue=""))


def best_route(routes: Sequence[Route], table: str, address: str) -> Route | None:
    """Return the most specific route of a table to an address."""
    in_table = [route for route in routes if route.table == table]
    spend(len(routes) // 16 + 4 * len(in_table))
    matching = (route for route in in_table if in_networks(address, route.network))
    return min(matching, key=lambda route: (-route.prefix_length, route.metric), default=None)


@limited_work("ip rule", MAX_ROUTE_STEPS)
def find_route(rules: str, routes: Sequence[Route], packet: KernelPacket) -> Route:
    """Return the route of a packet. ``rules`` is the output of ``ip rule show``. Raises WorkLimitError."""
    spend(len(rules) // 8)
    lines = list(filter(None, map(str.split, rules.splitlines())))
    *guesses, (route, _) = _possible_routes(lines, routes, packet)
    for guess, rule in guesses:
        if guess.result != route.result:
            return Route("unknown", rule=rule)
    for variant, doubt in packet.variants()[1:]:
        other = find_route(rules, routes, variant)
        if other.result != route.result:
            return Route("unknown", text=doubt, rule=other.rule or route.rule)
    return route


def _possible_routes(
    rules: Sequence[Sequence[str]], routes: Sequence[Route], packet: KernelPacket
) -> Iterator[tuple[Route, str]]:
    """Yield the route and the text of each rule that may select a packet, up to the first that does."""
    first_priority = 0
    for words in rules:
        values = dict(_pairs(words[1:], _RULE_FLAGS))
        selects = negate(_selects(values, packet), "not" in words)
        if selects is False or int(words[0].rstrip(":")) < first_priority or "[unresolved]" in words:
            continue
        if route := _route_by_rule(words, values, routes, packet.destination):
            yield route, " ".join(words)
            if selects:
                return
        elif selects:
            first_priority = int(values.get("goto", 0))
        elif "lookup" not in values:
            yield Route("unknown"), " ".join(words)
    yield Route("none"), ""


def _selects(values: Mapping[str, str], packet: KernelPacket) -> bool | None:
    try:
        return all_hold(
            SELECTORS[name](packet, value) if name in SELECTORS else None
            for name, value in values.items()
            if name not in RULE_ACTIONS
        )
    except ValueError:
        return None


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
