"""Compile matches to functions of a packet's state.

The work that does not depend on the packet is done once: negation moves inward, each field adds its prerequisites
(which stay positive under negation), subfields become bits of their field, and predicates are expanded.
Source: lib/expr.c of OVN.
"""

import operator
from collections.abc import Callable, Container, Iterable, Mapping, Sequence
from copy import copy
from functools import cache, partial

from msgspec import Struct

from ko_tui.ovn.language import match, match_parser
from ko_tui.ovn.language import symbols as symbol_tables
from ko_tui.ovn.language.lexer import parse_number
from ko_tui.ovn.simulate.packet_state import EVERY_NODE, FieldLocation, State, locate_field
from ko_tui.ovn.versions import DEFAULT, OvnVersion
from ko_tui.util.last_parsed import LastParsed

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
    """A match refers to something unknown, usually a missing address set. ovn-trace skips such a flow."""


def always(state: State) -> bool:
    """Match every packet: ``1``."""
    return True


def never(state: State) -> bool:
    """Match no packet: ``0``."""
    return False


@cache
def definition(text: str, version: OvnVersion) -> match.Expression:
    """Parse the prerequisites of a symbol or the expansion of a predicate."""
    return match_parser.parse(text, version=version)


def _parse_addresses(addresses: tuple[str, ...]) -> Sequence[tuple[int, int]]:
    """Return the values and masks of an address set. ovn-trace also skips invalid ones."""
    numbers = [number for number in map(parse_number, addresses) if number is not None]
    return [(number.value, -1 if number.mask is None else number.mask) for number in numbers]


_ADDRESS_SETS = LastParsed(max_sources=4096)  # all datapaths share them
_CONSTANT = {True: always, False: never}


class Scope:
    """Resolves the names in a match: the ports and groups of one datapath, and the database's address sets."""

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
        self.port_number = cache(port_number)
        self.resident = resident
        self.chassis = chassis
        self.unknown: bool | None = None
        """The result of a comparison with something unknown. None: such a comparison raises UnknownName."""
        self.known: Mapping[str, int] | None = None
        """Which bits of a packet's state are known; None: all of them."""
        self.opposite = self
        self.shared_tests: dict[match.Compare, Test] | None = None
        """The comparisons that name no port, which are compiled once for all datapaths of a database."""
        self._predicates: dict[str, Test] = {}
        self._constants: dict[match.Value, Sequence[tuple[int, int]]] = {}

    def partial(self, known: Mapping[str, int] | None) -> tuple[Scope, Scope]:
        """Return the "must match" and "may match" scopes for packets of which only the bits ``known`` are known.

        In both, unknown sets and ``is_chassis_resident`` count as unknown values.
        """
        must = copy(self)
        may = copy(self)
        for scope, other in ((must, may), (may, must)):
            scope.unknown = scope is may
            scope.known = known
            scope.opposite = other
            scope.shared_tests = None
            scope._predicates = {}
        return must, may

    def constants(self, value: match.Value) -> Sequence[tuple[int, int]]:
        """Return the (value, mask) pairs that ``value`` stands for. Raises UnknownName.

        Ports become their numbers, or UNKNOWN_PORT if the datapath does not have them.
        """
        if isinstance(value, match.Constant):
            return ((value.value, -1 if value.mask is None else value.mask),)
        constants = self._constants.get(value)
        if constants is None:
            constants = self._constants[value] = self._resolve(value)
        return constants

    def _resolve(
        self, value: match.AddressSet | match.PortGroup | match.StringConstant
    ) -> Sequence[tuple[int, int]]:
        if isinstance(value, match.StringConstant):
            return [self._port_constant(value.value)]
        is_group = isinstance(value, match.PortGroup)
        members = self.port_group(value.name) if is_group else self.address_set(value.name)
        if members is None:
            raise UnknownName(str(value))
        if is_group:
            return [self._port_constant(port) for port in members]
        return _ADDRESS_SETS.get(value.name, _parse_addresses, members)

    def _port_constant(self, port: str) -> tuple[int, int]:
        number = self.port_number(port)
        return UNKNOWN_PORT if number is None else number, -1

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
        return _shared_comparison(term.negated if negated else term, scope)
    if isinstance(term, match.Boolean):
        return _CONSTANT[term.value is not negated]
    if scope.unknown is not None:
        return _CONSTANT[scope.unknown]
    anywhere = scope.resident(term.port)
    chassis = scope.chassis(term.port)

    def is_resident(state: State) -> bool:
        node = state["chassis"]
        if node == EVERY_NODE:
            return (chassis > 0) is not negated
        return (chassis == node if node > 0 else anywhere) is not negated

    return is_resident


class _Pair(Struct, frozen=True):
    """Two tests. A method of a struct takes a third of the memory of a closure, and a cluster has many tests."""

    first: Test
    second: Test

    def both(self, state: State) -> bool:
        first = self.first  # a call of the attribute itself is slower
        second = self.second
        return first(state) and second(state)


class _Tests(Struct, frozen=True):
    tests: tuple[Test, ...]

    def every(self, state: State) -> bool:
        for test in self.tests:  # noqa: SIM110 (half the time of all())
            if not test(state):
                return False
        return True

    def some(self, state: State) -> bool:
        for test in self.tests:  # noqa: SIM110
            if test(state):
                return True
        return False


class _Bits(Struct, frozen=True):
    """Some bits of a packet's state, and the value that they are compared with."""

    key: str
    mask: int
    expected: int

    def equal(self, state: State) -> bool:
        return state[self.key] & self.mask == self.expected

    def differ(self, state: State) -> bool:
        return state[self.key] & self.mask != self.expected


def all_of(tests: Iterable[Test]) -> Test:
    """Return a test that is True when all tests are."""
    kept = [test for test in tests if test is not always]
    if never in kept:
        return never
    if len(kept) < 2:
        return kept[0] if kept else always
    return _Pair(*kept).both if len(kept) == 2 else _Tests(tuple(kept)).every


def any_of(tests: Iterable[Test]) -> Test:
    """Return a test that is True when any test is."""
    kept = [test for test in tests if test is not never]
    if always in kept:
        return always
    if len(kept) < 2:
        return kept[0] if kept else never
    return _Tests(tuple(kept)).some


def _shared_comparison(term: match.Compare, scope: Scope) -> Test:
    tests = scope.shared_tests
    is_port = not scope.symbols[term.field.name].width
    if tests is None or is_port:
        return _compile_comparison(term, scope)
    test = tests.get(term)
    if test is None:
        test = tests[term] = _compile_comparison(term, scope)
    return test


def _compile_comparison(term: match.Compare, scope: Scope) -> Test:
    symbol = scope.symbols[term.field.name]
    if symbol.kind == "predicate":
        return _compile_predicate(term, symbol.expansion, scope)
    location = locate_field(scope.version, term.field)
    if location is None:
        return never
    test = _compare_if_known(location, term, scope)
    if term.field.name in UNMATCHED:
        test = _true_on_nodes(test)
    if symbol.prerequisites:
        return all_of([scope.predicate(symbol.prerequisites), test])
    return test


def _compile_predicate(term: match.Compare, expansion: str, scope: Scope) -> Test:
    """Compile the comparison of a predicate such as ``tcp`` with 0 or 1."""
    tests = []
    for value in term.values:
        if isinstance(value, match.Constant):
            must_hold = bool(value.value & 1) is not (term.op == "!=")
            tests.append(
                scope.predicate(expansion) if must_hold else _negation(scope.opposite.predicate(expansion))
            )
    return any_of(tests) if term.op == "==" else all_of(tests)


def _compare_if_known(location: FieldLocation, term: match.Compare, scope: Scope) -> Test:
    """Compile a comparison; its result is ``scope.unknown`` if it needs unknown bits or an unknown set."""
    try:
        if scope.known is not None and _tests_unknown_bits(location, term.values, scope, scope.known):
            raise UnknownName(term.field.name)
        return compare_bits(location, term.op, term.values, scope)
    except UnknownName:
        if scope.unknown is None:
            raise
        return _CONSTANT[scope.unknown]


def _true_on_nodes(test: Test) -> Test:
    """Return a test that applies only when simulating ovn-trace, where the packet has no chassis."""
    return lambda state: state["chassis"] != 0 or test(state)


def _tests_unknown_bits(
    location: FieldLocation, values: tuple[match.Value, ...], scope: Scope, known: Mapping[str, int]
) -> bool:
    """Return whether a comparison looks at bits of the state that are not known. Raises UnknownName."""
    unknown = location.mask & ~known.get(location.key, 0)
    masks = (mask for value in values for _, mask in scope.constants(value))
    return bool(unknown) and any(mask << location.shift & unknown for mask in masks)


def _negation(test: Test) -> Test:
    return lambda state: not test(state)


def compare_bits(location: FieldLocation, op: str, values: tuple[match.Value, ...], scope: Scope) -> Test:
    """Compile a comparison of a field's bits. OVN truncates a longer value to its lowest bits."""
    shift = location.shift
    field_mask = location.mask
    constants = [constant for value in values for constant in scope.constants(value)]
    operands = [
        (value << shift & mask << shift & field_mask, mask << shift & field_mask)
        for value, mask in constants
        if value != UNKNOWN_PORT
    ]
    if op != "==" and len(operands) < len(constants):
        return never  # a comparison with an unknown port is false, even with !=
    if op in _COMPARE:
        return _compare_order(location, op, operands)
    if len(operands) == 1:
        return _compare_equal(location.key, op, *operands[0])
    is_member = _member_test(location, operands)
    return is_member if op == "==" else _negation(is_member)


def _compare_order(location: FieldLocation, op: str, operands: list[tuple[int, int]]) -> Test:
    """Compile ``<``, ``<=``, ``>`` or ``>=``. ovn-trace compares with each member of a set in turn."""
    key = location.key
    field_mask = location.mask
    relation = _COMPARE[op]
    trivial_bound = {">=": 0, "<=": field_mask}.get(op)

    def compare_with(bound: int) -> Test:
        return lambda state: relation(state[key] & field_mask, bound)

    return all_of(
        compare_with(value) for value, mask in operands if mask == field_mask and value != trivial_bound
    )


def _compare_equal(key: str, op: str, expected: int, mask: int) -> Test:
    if not mask:
        return _CONSTANT[op == "=="]
    bits = _Bits(key, mask, expected)
    return bits.equal if op == "==" else bits.differ


class _Members(Struct, frozen=True):
    """A field, and the ``exact`` values and the prefixes (value and mask) that it is compared with."""

    key: str
    mask: int
    exact: Container[int]
    prefixes: Sequence[tuple[int, int]]

    def contain(self, state: State) -> bool:
        value = state[self.key] & self.mask
        if value in self.exact:
            return True
        for prefix, mask in self.prefixes:  # noqa: SIM110 (half the time of any())
            if value & mask == prefix:
                return True
        return False


def _member_test(location: FieldLocation, operands: list[tuple[int, int]]) -> Test:
    """Return a test for whether a field has one of several values or prefixes."""
    if not operands:
        return never
    field_mask = location.mask
    exact = dict.fromkeys(value for value, mask in operands if mask == field_mask)  # smaller than a set
    prefixes = tuple((value, mask) for value, mask in operands if mask != field_mask)
    return _Members(location.key, field_mask, exact, prefixes).contain
