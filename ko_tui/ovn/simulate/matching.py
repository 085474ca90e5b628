"""Matches compiled to functions of a packet's state.

What OVN does with a match before it looks at a packet is done here once: negation moves inward, each field brings
its prerequisites (which stay positive under negation), subfields become bits of their field, and predicates what
they stand for. Facts: lib/expr.c of OVN.
"""

from __future__ import annotations

import operator
from collections.abc import Callable, Iterable, Mapping, Sequence
from copy import copy
from functools import cache, partial

from ko_tui.ovn.language import match, match_parser
from ko_tui.ovn.language import symbols as symbol_tables
from ko_tui.ovn.language.lexer import parse_number
from ko_tui.ovn.simulate.packet_state import FieldLocation, State, locate_field
from ko_tui.ovn.versions import DEFAULT, OvnVersion

Test = Callable[[State], bool]
UNKNOWN_PORT = -1
_COMPARE: Mapping[str, Callable[[int, int], bool]] = {
    "<": operator.lt,
    "<=": operator.le,
    ">": operator.gt,
    ">=": operator.ge,
}


UNMATCHED = frozenset({"ip.dscp", "ip.ecn"})
"""Fields that nodes leave out of a match: such a rule applies to every IP packet."""


class UnknownName(Exception):
    """A match needs what is unknown: mostly a set that the database does not have. ovn-trace skips such a flow."""


def always(state: State) -> bool:
    """Match every packet: ``1``."""
    return True


def never(state: State) -> bool:
    """Match no packet: ``0``."""
    return False


@cache
def definition(text: str, version: OvnVersion) -> match.Expression:
    """Return the prerequisites of a symbol, or what a predicate stands for, as a tree."""
    return match_parser.parse(text, version=version)


_CONSTANT = {True: always, False: never}


class Scope:
    """What the names in a match mean: ports and groups of one datapath, address sets of the database."""

    def __init__(
        self,
        version: OvnVersion,
        address_set: Callable[[str], tuple[str, ...] | None],
        port_group: Callable[[str], tuple[str, ...] | None],
        port_number: Callable[[str], int | None],
        resident: Callable[[str], bool],
        chassis: Callable[[str], int] = lambda _: 0,
    ) -> None:
        self.version = version
        self.symbols = symbol_tables.table(version)
        self.address_set = address_set
        self.port_group = port_group
        self.port_number = port_number
        self.resident = resident
        self.chassis = chassis
        self.unknown: bool | None = None
        """What a comparison with something unknown counts as; None: everything is known."""
        self.known: Mapping[str, int] | None = None
        """Which bits of a packet's state are known; None: all of them."""
        self.opposite = self
        self.doubts: Callable[[str, int], bool] | None = None
        """Whether a set or group may hold a value of a key, though its members do not say so."""
        self._predicates: dict[str, Test] = {}
        self._constants: dict[match.Value, Sequence[tuple[int, int]]] = {}
        self._numbers: dict[str, int | None] = {}

    def partial(self, known: Mapping[str, int] | None) -> tuple[Scope, Scope]:
        """Return two scopes for packets of which only ``known`` is known: what must match, and what may.

        In both a match may name sets that are unknown, and ask where a port is.
        """
        must = copy(self)
        may = copy(self)
        for scope, other in ((must, may), (may, must)):
            scope.unknown = scope is may
            scope.known = known
            scope.opposite = other
            scope._predicates = {}
        return must, may

    def number(self, port: str) -> int | None:
        """Return a port's number, from the cache after the first time."""
        if port not in self._numbers:
            self._numbers[port] = self.port_number(port)
        return self._numbers[port]

    def constants(self, value: match.Value) -> Sequence[tuple[int, int]]:
        """Return what a comparison with ``value`` asks for, as (value, mask); ports as their numbers.

        Those that the datapath does not have are UNKNOWN_PORT. Raises UnknownName.
        """
        if isinstance(value, match.Constant):
            return ((value.value, -1 if value.mask is None else value.mask),)
        known = self._constants.get(value)
        if known is None:
            known = self._constants[value] = self._read(value)
        return known

    def _read(
        self, value: match.AddressSet | match.PortGroup | match.StringConstant
    ) -> Sequence[tuple[int, int]]:
        if isinstance(value, match.AddressSet):
            texts = self.address_set(value.name)
            numbers = map(parse_number, texts or ())  # ovn-trace leaves out what is no number
            found = [(n.value, -1 if n.mask is None else n.mask) for n in numbers if n is not None]
        else:
            texts = self.port_group(value.name) if isinstance(value, match.PortGroup) else (value.value,)
            ports = map(self.number, texts or ())
            found = [(UNKNOWN_PORT if port is None else port, -1) for port in ports]
        if texts is None:
            raise UnknownName(str(value))
        return found

    def predicate(self, name: str) -> Test:
        """Return the test for a predicate or prerequisite, given as its expression."""
        test = self._predicates.get(name)
        if test is None:
            test = self._predicates[name] = compile_match(definition(name, self.version), self)
        return test


@cache
def empty_scope() -> Scope:
    """Return the scope of matches that name no port and no set."""
    return Scope(DEFAULT, lambda _: None, lambda _: None, lambda _: None, lambda _: False)


def judge(expression: match.Expression, state: State, scopes: tuple[Scope, Scope]) -> bool | None:
    """Return whether the packet matches; None when that depends on something unknown (see ``Scope.partial``)."""
    must, may = scopes
    if compile_match(expression, must)(state):
        return True
    return None if compile_match(expression, may)(state) else False


def compile_match(expression: match.Expression, scope: Scope) -> Test:
    """Compile ``expression`` to a test. Raises UnknownName."""
    return match.fold(expression, partial(_compile_term, scope), all_of, any_of)


def _compile_term(scope: Scope, term: match.Term, negated: bool) -> Test:
    if isinstance(term, match.Compare):
        return _compare(term.negated if negated else term, scope)
    if isinstance(term, match.Boolean):
        return _CONSTANT[term.value is not negated]
    if scope.unknown is not None:
        return _CONSTANT[scope.unknown]
    anywhere = scope.resident(term.port)
    chassis = scope.chassis(term.port)
    return lambda state: (chassis == state["chassis"] if state["chassis"] > 0 else anywhere) is not negated


def all_of(tests: Iterable[Test]) -> Test:
    """Return a test that is True when all tests are."""
    kept = [test for test in tests if test is not always]
    if never in kept or len(kept) < 2:
        return never if never in kept else kept[0] if kept else always
    first, *others = kept
    if len(others) == 1:
        second = others[0]
        return lambda state: first(state) and second(state)

    def every(state: State) -> bool:
        for test in kept:  # noqa: SIM110 (half the time of all())
            if not test(state):
                return False
        return True

    return every


def any_of(tests: Iterable[Test]) -> Test:
    """Return a test that is True when any test is."""
    kept = [test for test in tests if test is not never]
    if always in kept or len(kept) < 2:
        return always if always in kept else kept[0] if kept else never

    def some(state: State) -> bool:
        for test in kept:  # noqa: SIM110
            if test(state):
                return True
        return False

    return some


def _compare(term: match.Compare, scope: Scope) -> Test:
    ref = term.field
    op = term.op
    values = term.values
    symbol = scope.symbols[ref.name]
    if symbol.kind == "predicate":
        positive = [(v.value & 1 == 1) is not (op == "!=") for v in values if isinstance(v, match.Constant)]
        expansion = symbol.expansion
        tests = [
            scope.predicate(expansion) if p else _negation(scope.opposite.predicate(expansion))
            for p in positive
        ]
        return any_of(tests) if op == "==" else all_of(tests)
    place = locate_field(scope.version, ref)
    if place is None:
        return never
    try:
        if scope.known is not None and _tested_bits(place, values) & ~scope.known.get(place.key, 0):
            raise UnknownName(ref.name)
        test = _test(place, op, values, scope)
    except UnknownName:
        if scope.unknown is None:
            raise
        test = _CONSTANT[scope.unknown]
    if scope.doubts is not None and any(
        isinstance(value, match.AddressSet | match.PortGroup) for value in values
    ):
        key = place.key
        by_members = test
        doubts = scope.doubts
        test = lambda state: doubts(key, state[key]) or by_members(state)  # noqa: E731
    if ref.name in UNMATCHED:
        as_written = test
        test = lambda state: state["chassis"] != 0 or as_written(state)  # noqa: E731
    if symbol.prerequisites:
        return all_of([scope.predicate(symbol.prerequisites), test])
    return test


def _tested_bits(place: FieldLocation, values: tuple[match.Value, ...]) -> int:
    """Return the bits of the state that a comparison looks at."""
    masks = [value.mask if isinstance(value, match.Constant) else None for value in values]
    return place.mask & (masks[0] << place.shift if len(masks) == 1 and masks[0] is not None else -1)


def _negation(test: Test) -> Test:
    return lambda state: not test(state)


def _test(place: FieldLocation, op: str, values: tuple[match.Value, ...], scope: Scope) -> Test:
    """Compare some bits of a field. OVN truncates a longer value to its lowest bits."""
    key = place.key
    shift = place.shift
    field_mask = place.mask
    found = [constant for value in values for constant in scope.constants(value)]
    wanted = [
        (value << shift & mask << shift & field_mask, mask << shift & field_mask)
        for value, mask in found
        if value != UNKNOWN_PORT
    ]
    if op != "==" and len(wanted) < len(found):
        return never  # a name that is no port here compares as false, for != too
    if op in _COMPARE:  # ovn-trace compares with each member of a set in turn
        relation = _COMPARE[op]
        ignored = {">=": 0, "<=": field_mask}.get(op)

        def beyond(bound: int) -> Test:
            return lambda state: relation(state[key] & field_mask, bound)

        bounds = [value for value, mask in wanted if mask == field_mask and value != ignored]
        return all_of(map(beyond, bounds))
    if len(wanted) == 1:
        ((expected, mask),) = wanted
        if not mask:
            return _CONSTANT[op == "=="]
        if op == "==":
            return lambda state: state[key] & mask == expected
        return lambda state: state[key] & mask != expected
    members = frozenset(v for v, mask in wanted if mask == field_mask)
    pairs = [(v, mask) for v, mask in wanted if mask != field_mask]

    def within(state: State) -> bool:
        value = state[key] & field_mask
        if value in members:
            return True
        for prefix, mask in pairs:  # noqa: SIM110
            if value & mask == prefix:
                return True
        return False

    if op == "==":
        return within if wanted else never
    return _negation(within)
