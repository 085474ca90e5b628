"""Find the edits of a request that may make its packet satisfy a match. A simulation must confirm them."""

from collections.abc import Callable, Iterator, Sequence
from functools import reduce
from itertools import chain, islice, product
from operator import or_
from typing import Any

from msgspec import Struct

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.ovn.explain.values import address_format
from ko_tui.ovn.language.lexer import Format, format_value, parse_number
from ko_tui.ovn.language.match import Compare, Constant, Expression, Term, fold
from ko_tui.ovn.packet import Protocol
from ko_tui.ovn.simulate.matching import Scope, compare_bits, compile_match, definition
from ko_tui.ovn.simulate.options import ct_state
from ko_tui.ovn.simulate.packet_state import (
    ND_SOLICITATION,
    Eth,
    FieldLocation,
    Proto,
    State,
    locate_field,
)

Edit = dict[str, Any]
"""New values for some fields of a TraceRequest."""

MAX_EDITS = 24  # for one expression
MAX_ENDPOINTS = 4  # for one comparison
_ENDS = {
    "source": ("inport", "eth.src", "ip4.src", "ip6.src", "arp.spa", "arp.sha"),
    "destination": ("outport", "eth.dst", "ip4.dst", "ip6.dst", "arp.tpa", "nd.target"),
}
_CHOICES: dict[str, dict[int, Edit]] = {
    "eth.type": {Eth.IP: {"family": 4}, Eth.IPV6: {"family": 6}, Eth.ARP: {"protocol": Protocol.ARP_REQUEST}},
    "ip.proto": {
        Proto.TCP: {"protocol": Protocol.TCP},
        Proto.UDP: {"protocol": Protocol.UDP},
        Proto.SCTP: {"protocol": Protocol.SCTP},
        Proto.ICMP: {"protocol": Protocol.ICMP, "family": 4},
        Proto.ICMPV6: {"protocol": Protocol.ICMP, "family": 6},
    },
    "arp.op": {1: {"protocol": Protocol.ARP_REQUEST}, 2: {"protocol": Protocol.ARP_REPLY}},
    "icmp4.type": {},
    "icmp4.code": {},
    "icmp6.type": {ND_SOLICITATION: {"protocol": Protocol.ND_NS}},
    "icmp6.code": {},
    "ct_state": {ct_state(state): {"ct": (state,) * 4} for state in ("new", "est", "est,rpl", "rel", "inv")},
}
# The field of a request for each key of a packet's state.
_SETTINGS = {
    "tp_src": "src_port",
    "tp_dst": "dst_port",
    "nw_ttl": "ttl",
    "tcp_flags": "tcp_flags",
    "eth.src": "src_mac",
    "eth.dst": "dst_mac",
    "nw_src": "src_ip",
    "ipv6_src": "src_ip",
    "nw_dst": "destination",
    "ipv6_dst": "destination",
    "nd_target": "destination",
}


class EditFinder(Struct, frozen=True):
    """Edits for a packet with this ``state``. It prefers the ``endpoints``, in their order, to invented addresses."""

    state: State
    scope: Scope
    endpoints: Sequence[Endpoint]

    def edits(self, expression: Expression, *, negated: bool = False) -> list[Edit]:
        """Return alternative edits. A term on what only OVN sets, such as a register, adds nothing to them."""
        return fold(expression, self._for_term, _combine, _alternatives, negated=negated)

    def _for_term(self, term: Term, negated: bool) -> list[Edit]:
        if not isinstance(term, Compare):
            return [{}]
        term = term.negated if negated else term
        if compile_match(term, self.scope)(self.state):
            return [{}]
        version = self.scope.version
        symbol = self.scope.symbols[term.field.name]
        if symbol.kind == "predicate":
            is_denied = (term.op == "==") is (term.value == Constant(0))
            return self.edits(definition(symbol.expansion, version), negated=is_denied)
        location = locate_field(version, term.field)
        values = list(self._for_field(term, location)) if location else []
        return _combine([self.edits(definition(symbol.prerequisites or "1", version)), values or [{}]])

    def _for_field(self, term: Compare, location: FieldLocation) -> Iterator[Edit]:
        test = compare_bits(location, term.op, term.values, self.scope)
        key = location.key
        name = self.scope.symbols[term.field.name].parent or term.field.name
        if name in _CHOICES:
            yield from (edit for value, edit in _CHOICES[name].items() if test({key: value}))
        elif test(self.state):  # only a prerequisite fails
            yield {}
        else:
            yield from islice(self._for_endpoints(name, lambda value: test({key: value})), MAX_ENDPOINTS)
            values = (
                value
                for value in self._values_near(term, location)
                if key in _SETTINGS and test({key: value})
            )
            notation = address_format(name)
            for value in islice(values, 2):
                yield {_SETTINGS[key]: value if notation is Format.DECIMAL else format_value(value, notation)}

    def _values_near(self, term: Compare, location: FieldLocation) -> Iterator[int]:
        """Yield values at, within and next to those of a comparison."""
        other_bits = self.state[location.key] & ~location.mask
        for value, mask in (constant for each in term.values for constant in self.scope.constants(each)):
            for near in (value | 1 & ~mask, (value | ~mask) + 1, value - 1):
                yield other_bits | near << location.shift & location.mask

    def _for_endpoints(self, field: str, fits: Callable[[int], bool]) -> Iterator[Edit]:
        """Yield an edit for each workload that has a fitting port or address."""
        end = next((end for end, names in _ENDS.items() if field in names), None)
        seen = set()
        for endpoint in self.endpoints:
            workload = endpoint.switch, endpoint.namespace, endpoint.workload or endpoint.name
            if end is None or workload in seen or (end == "source" and endpoint.why_untraceable):
                continue
            for value, text in self._values_of(endpoint, field):
                if value is not None and fits(value):
                    seen.add(workload)
                    yield {end: text if end == "destination" else endpoint.key}

    def _values_of(self, endpoint: Endpoint, field: str) -> Iterator[tuple[int | None, str]]:
        """Yield what a packet from or to an endpoint may have in a field, with the name of that destination."""
        if field.endswith("port"):
            for port in (endpoint.lsp, f"{endpoint.vpc}-{endpoint.switch}"):
                yield self.scope.port_number(port), endpoint.key
            return
        for address in (endpoint.mac, *endpoint.ips):
            number = parse_number(address)
            if number and number.format is address_format(field):
                is_usual = address in (endpoint.mac, endpoint.ip(4), endpoint.ip(6))
                yield number.value, endpoint.key if is_usual else address


def _combine(parts: list[list[Edit]]) -> list[Edit]:
    return [reduce(or_, edits, {}) for edits in islice(product(*parts), MAX_EDITS)]


def _alternatives(parts: list[list[Edit]]) -> list[Edit]:
    return sorted(chain.from_iterable(parts), key=len)[:MAX_EDITS]
