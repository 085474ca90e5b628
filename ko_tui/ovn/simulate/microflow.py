"""Build the packet that a microflow describes, as ovn-trace(8) does.

Each term sets bits of the packet and implies its prerequisites: ``tcp.dst == 80`` makes it TCP. If a term leaves a
choice (``ip`` is IPv4 or IPv6), the other terms must decide it. Bits that no term sets are 0.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from ko_tui.ovn.language.match import (
    And,
    Boolean,
    ChassisResident,
    Compare,
    Constant,
    Expression,
    FieldRef,
    Not,
    Or,
    Range,
    StringConstant,
    comparisons,
    terms,
)
from ko_tui.ovn.language.match_parser import ExpressionError, parse
from ko_tui.ovn.simulate.matching import UNKNOWN_PORT, Scope, UnknownName, definition
from ko_tui.ovn.simulate.packet_state import EMPTY, FieldLocation, State, locate_field
from ko_tui.ovn.simulate.southbound import Datapath, Southbound
from ko_tui.ovn.versions import OvnVersion

MAX_PATTERNS = 2_000
"""A microflow that needs more intermediate patterns than this counts as ambiguous."""
_KEY_BITS = 128
_KEY_MASK = (1 << _KEY_BITS) - 1
_OFFSETS = {key: number * _KEY_BITS for number, key in enumerate(EMPTY)}


class MicroflowError(ValueError):
    """The microflow is invalid. The message is printed instead of a trace."""


def find_datapath(southbound: Southbound, datapath: str | None, microflow: Expression) -> Datapath:
    """Return the named datapath, or that of the microflow's inport. Raises MicroflowError."""
    if datapath is not None:
        named = southbound.datapath(datapath)
        if named is None:
            raise MicroflowError(f'unknown datapath "{datapath}"\n')
        return named
    inports = _inports(microflow)
    if len(inports) != 1:
        listed = ", ".join(sorted(inports)) or "none"
        raise _parse_error(
            f'the packet needs one inport, but has {listed}. Write inport == "PORT" or name a datapath'
        )
    port = southbound.ports.get(name := inports.pop())
    if port is None:
        raise MicroflowError(f'unknown port "{name}"\n')
    return port.datapath


def _inports(microflow: Expression) -> set[str]:
    compared = (term for term in comparisons(microflow) if term.field.name == "inport")
    return {value.value for term in compared for value in term.values if isinstance(value, StringConstant)}


def parse_microflow(text: str, version: OvnVersion) -> Expression:
    """Return a microflow as a tree. Raises MicroflowError."""
    try:
        return parse(text, version=version)
    except ExpressionError as error:
        raise _parse_error(str(error)) from None


def initial_state(microflow: Expression, scope: Scope) -> State:
    """Return the state with which ovn-trace starts. Raises MicroflowError.

    ``ip.dscp`` and ``ip.ecn`` are always 0, because Open vSwitch's match takes no part of that byte (mf_set in
    lib/meta-flow.c). It stores only 8 bits of ``ct_state``.
    """
    state = packet_of(microflow, scope)[0]
    state["nw_tos"] = 0
    state["ct_state"] &= 0xFF
    return state


def packet_of(microflow: Expression, scope: Scope) -> tuple[State, dict[str, int]]:
    """Return the state and, for each key, which bits the microflow sets. Raises MicroflowError."""
    patterns = [_Pattern(0, 0)]
    undecided: Expression = microflow
    for term in sorted(terms(microflow), key=_ambiguity):
        narrowed = _narrow_term(patterns, term, scope)
        if not narrowed:
            raise _parse_error(f"{term} contradicts the rest of the packet. Remove one of them")
        if _widest(patterns) and not _widest(narrowed):
            undecided = term
        patterns = narrowed
    packet = _widest(patterns)
    if packet is None:
        raise _ambiguous(undecided)
    known = {key: bits for key, bits in _by_key(packet.mask).items() if bits}
    return _by_key(packet.value), known


class _Pattern(NamedTuple):
    """The packets whose bits under ``mask`` are ``value``. Both numbers hold all keys of a state side by side."""

    value: int
    mask: int

    def overlaps(self, other: _Pattern) -> bool:
        return not (self.value ^ other.value) & self.mask & other.mask

    def covers(self, other: _Pattern) -> bool:
        return not self.mask & ~other.mask and self.overlaps(other)

    def without(self, other: _Pattern) -> Iterator[_Pattern]:
        """Yield the patterns of the packets that ``other`` does not have: one for each bit that can differ."""
        if not self.overlaps(other):
            yield self
            return
        for bit in _bits(other.mask & ~self.mask):
            yield _Pattern(self.value | bit & ~other.value, self.mask | bit)


class _TooManyPatterns(Exception):
    """There are more than MAX_PATTERNS."""


def _narrow_term(patterns: list[_Pattern], term: Expression, scope: Scope) -> list[_Pattern]:
    """Return the part of the patterns that satisfies a term of a microflow. Raises MicroflowError."""
    try:
        return _narrow(patterns, term, scope)
    except _TooManyPatterns:
        raise _ambiguous(term) from None
    except UnknownName as error:
        raise _parse_error(f"{error} is unknown. Write one value in its place") from None


def _narrow(
    patterns: list[_Pattern], term: Expression, scope: Scope, negated: bool = False
) -> list[_Pattern]:
    """Return the part of the patterns that satisfies a term, or its negation."""
    match term:
        case Not(inner):
            return _narrow(patterns, inner, scope, not negated)
        case Range():
            return _narrow(patterns, And(term.parts), scope, negated)
        case And() | Or():
            return _narrow_joined(patterns, term, scope, negated)
        case FieldRef():
            return _narrow(patterns, Compare(term, "!=", Constant(0)), scope, negated)
        case Compare():
            return _narrow_compared(patterns, term.negated if negated else term, scope)
        case Boolean() | ChassisResident():  # for ovn-trace every port is resident
            holds = term != Boolean(False)
            return patterns if holds is not negated else []


def _narrow_joined(patterns: list[_Pattern], joined: And | Or, scope: Scope, negated: bool) -> list[_Pattern]:
    if isinstance(joined, Or) is not negated:
        return _distinct(
            pattern for term in joined.terms for pattern in _narrow(patterns, term, scope, negated)
        )
    for term in joined.terms:
        patterns = _narrow(patterns, term, scope, negated)
    return patterns


def _narrow_compared(patterns: list[_Pattern], term: Compare, scope: Scope) -> list[_Pattern]:
    symbol = scope.symbols[term.field.name]
    if symbol.kind == "predicate":
        return _narrow_predicate(patterns, term, scope)
    if symbol.prerequisites:  # they hold under negation too
        patterns = _narrow(patterns, definition(symbol.prerequisites, scope.version), scope)
    location = locate_field(scope.version, term.field)
    if location is None:
        return []
    named = [_pattern_at(location, value, mask) for value, mask in _values(term, location.width, scope)]
    if symbol.level == "nominal":  # ovn-trace takes such a field whole, or leaves it out
        whole = _pattern_at(location, 0, -1).mask
        named = [pattern if pattern.mask == whole else _Pattern(0, 0) for pattern in named]
    return _subtract(patterns, named) if term.op == "!=" else _intersect(patterns, named)


def _narrow_predicate(patterns: list[_Pattern], term: Compare, scope: Scope) -> list[_Pattern]:
    expansion = definition(scope.symbols[term.field.name].expansion, scope.version)
    named = {value & 1 for operand in term.values for value, _ in scope.constants(operand)}
    allowed = named if term.op == "==" else {0, 1} - named
    if allowed == {0, 1}:
        return patterns
    holding = _narrow(patterns, expansion, scope) if allowed else []
    return _subtract(patterns, holding) if allowed == {0} else holding


def _values(term: Compare, width: int, scope: Scope) -> Iterator[tuple[int, int]]:
    """Yield value and mask of what a comparison names; of ``<`` and the like, the prefixes that satisfy it."""
    for operand in term.values:
        for value, mask in scope.constants(operand):
            if value == UNKNOWN_PORT:
                raise MicroflowError(f"unknown port {operand} in this datapath\n")
            if term.op in ("==", "!="):
                yield value, mask
            else:
                yield from _prefixes(term.op, value, width)


def _prefixes(op: str, bound: int, width: int) -> Iterator[tuple[int, int]]:
    """Yield value and mask of the prefixes that hold the numbers of ``width`` bits beyond a bound.

    As in OVN, the bound of ``<=`` is a choice of its own.
    """
    most = (1 << width) - 1
    if bound > most:  # OVN takes any constant for a single bit, as in reg0[0] < 70000
        yield from [(0, 0)] if op.startswith("<") else []
        return
    if op.startswith(">"):  # the same as "less than" with all bits flipped
        flipped = _prefixes(op.replace(">", "<"), most - bound, width)
        yield from ((~value & mask, mask) for value, mask in flipped)
        return
    if op == "<=":
        yield bound, 0 if bound == most else most
    for bit in _bits(bound):
        yield bound & -bit & ~bit, most & -bit


def _pattern_at(location: FieldLocation, value: int, mask: int) -> _Pattern:
    bits = mask << location.shift & location.mask & _KEY_MASK
    offset = _OFFSETS[location.key]
    return _Pattern((value << location.shift & bits) << offset, bits << offset)


def _intersect(patterns: Sequence[_Pattern], others: Sequence[_Pattern]) -> list[_Pattern]:
    pairs = ((pattern, other) for pattern in patterns for other in others if pattern.overlaps(other))
    return _distinct(
        _Pattern(pattern.value | other.value, pattern.mask | other.mask) for pattern, other in pairs
    )


def _subtract(patterns: list[_Pattern], others: Sequence[_Pattern]) -> list[_Pattern]:
    for other in others:
        patterns = _distinct(rest for pattern in patterns for rest in pattern.without(other))
    return patterns


def _distinct(patterns: Iterable[_Pattern]) -> list[_Pattern]:
    """Return each pattern once. Raises _TooManyPatterns."""
    distinct: dict[_Pattern, None] = {}
    for pattern in patterns:
        distinct[pattern] = None
        if len(distinct) > MAX_PATTERNS:
            raise _TooManyPatterns
    return [*distinct]


def _widest(patterns: Sequence[_Pattern]) -> _Pattern | None:
    """Return the pattern that covers all others; None when there is none, so that a choice is left."""
    widest = min(patterns, key=lambda pattern: pattern.mask.bit_count())
    return widest if all(map(widest.covers, patterns)) else None


def _ambiguity(term: Expression) -> int:
    """Rank a term by how many choices it may leave. Applying unambiguous terms first keeps the patterns few."""
    if isinstance(term, Compare) and term.op == "==" and len(term.values) == 1:
        return 0
    return 1 if isinstance(term, FieldRef) else 2


def _bits(number: int) -> Iterator[int]:
    """Yield the set bits of a number, lowest first."""
    while number:
        yield number & -number
        number &= number - 1


def _by_key(number: int) -> State:
    return {key: number >> offset & _KEY_MASK for key, offset in _OFFSETS.items()}


def _ambiguous(term: Expression) -> MicroflowError:
    return _parse_error(
        f"{term} matches more than one packet. Give each field one value, as in tcp.dst == 80"
    )


def _parse_error(message: str) -> MicroflowError:
    return MicroflowError(f"error parsing flow: {message}.\n")
