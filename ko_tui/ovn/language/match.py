"""The syntax tree of OVN's match language. Source: ovn-sb(5), Logical_Flow match.

``match_parser.parse`` builds the tree. It is immutable, comparable and hashable; ``str()`` prints it as OVN does,
and parsing that text gives an equal tree.

A tree is in OVN's normal form: ``a && (b && c)`` is one And of three terms, parentheses around a single term are
removed, and a comparison has its field on the left.

The nodes are msgspec structs, which are ten times faster to create than frozen dataclasses.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Literal

from msgspec import Struct

from ko_tui.ovn.language import lexer

Operator = Literal["==", "!=", "<", "<=", ">", ">="]
_NEGATED: dict[Operator, Operator] = {"==": "!=", "!=": "==", "<": ">=", "<=": ">", ">": "<=", ">=": "<"}


class Constant(Struct, frozen=True, gc=False):
    """An integer. ``value`` has no bits outside ``mask`` (None: all bits count). 1 and 0x1 are not equal."""

    value: int
    format: lexer.Format = lexer.Format.DECIMAL
    mask: int | None = None

    def __str__(self) -> str:
        return lexer.format_number(self.value, self.format, self.mask)

    @property
    def width(self) -> int:
        """Return the fewest bits a field must have to be compared with it."""
        if self.mask is not None:
            return self.mask.bit_length()
        # A lookup table would be slower: hashing an enum member is slow.
        notation = self.format
        if notation is lexer.IPV4:
            return 32
        if notation is lexer.ETHERNET:
            return 48
        if notation is lexer.IPV6:
            return 128
        return self.value.bit_length()


def constant_of(number: lexer.Number) -> Constant:
    """Return the constant of an integer token. 0x0 becomes 0, as OVN prints it."""
    notation = number.format
    if notation is lexer.HEXADECIMAL and not number.value and not number.mask:
        notation = lexer.DECIMAL
    return Constant(number.value, notation, number.mask)


class StringConstant(Struct, frozen=True, gc=False):
    """A quoted string. ``value`` is unescaped."""

    value: str

    def __str__(self) -> str:
        return lexer.quote(self.value)


class AddressSet(Struct, frozen=True, gc=False):
    """``$name``: the addresses of an Address_Set. ``$pg_ip4`` and ``$pg_ip6`` are those of the port group ``pg``."""

    name: str

    def __str__(self) -> str:
        return f"${self.name}"

    @property
    def port_group(self) -> tuple[str, Literal[4, 6]] | None:
        """Return the port group's name and the IP version, when the name has the form of a port group's set."""
        base, _, family = self.name.rpartition("_")
        if base and family in ("ip4", "ip6"):
            return base, 4 if family == "ip4" else 6
        return None


class PortGroup(Struct, frozen=True, gc=False):
    """``@name``: all ports of a Port_Group."""

    name: str

    def __str__(self) -> str:
        return f"@{self.name}"


Value = Constant | StringConstant | AddressSet | PortGroup
RequiredValues = Mapping[str, Sequence[Value]]


class ConstantSet(Struct, frozen=True, gc=False):
    """``{a, b}``: values in braces, at least one."""

    values: tuple[Value, ...]

    def __str__(self) -> str:
        return "{" + ", ".join(map(str, self.values)) + "}"


class FieldRef(Struct, frozen=True, gc=False):
    """A field, or the bits ``low`` to ``high`` of it; both None for the whole field.

    As a term of an expression it is true when it is not 0: a predicate (``ip4``) or bits (``eth.src[40]``).
    """

    name: str
    low: int | None = None
    high: int | None = None

    def __str__(self) -> str:
        if self.low is None:
            return self.name
        if self.low == self.high:
            return f"{self.name}[{self.low}]"
        return f"{self.name}[{self.low}..{self.high}]"


class Compare(Struct, frozen=True, gc=False):
    """``field op value``; a set compares with each of its values."""

    field: FieldRef
    op: Operator
    value: Value | ConstantSet

    def __str__(self) -> str:
        return f"{self.field} {self.op} {self.value}"

    @property
    def values(self) -> tuple[Value, ...]:
        """Return the values compared with, one or many."""
        return self.value.values if isinstance(self.value, ConstantSet) else (self.value,)

    @property
    def negated(self) -> Compare:
        """Return the comparison that holds where this one does not."""
        return Compare(self.field, _NEGATED[self.op], self.value)


class Range(Struct, frozen=True, gc=False):
    """``low < field <= high``: each operator is ``<`` or ``<=``."""

    low: Value
    low_op: Literal["<", "<="]
    field: FieldRef
    high_op: Literal["<", "<="]
    high: Value

    def __str__(self) -> str:
        return f"{self.low} {self.low_op} {self.field} {self.high_op} {self.high}"

    @property
    def parts(self) -> tuple[Compare, Compare]:
        """Return the two comparisons that a range stands for."""
        above: Operator = ">" if self.low_op == "<" else ">="
        return Compare(self.field, above, self.low), Compare(self.field, self.high_op, self.high)


class Boolean(Struct, frozen=True, gc=False):
    """``1``: always, ``0``: never."""

    value: bool

    def __str__(self) -> str:
        return "1" if self.value else "0"


class ChassisResident(Struct, frozen=True, gc=False):
    """``is_chassis_resident("port")``: whether the port lives on the chassis that evaluates it."""

    port: str

    def __str__(self) -> str:
        return f"is_chassis_resident({lexer.quote(self.port)})"


class Not(Struct, frozen=True, gc=False):
    """``!term``."""

    term: Expression

    def __str__(self) -> str:
        if isinstance(self.term, FieldRef | Boolean | ChassisResident):
            return f"!{self.term}"
        return f"!({self.term})"


class And(Struct, frozen=True, gc=False):
    """``a && b && c``: two terms or more, none of them an And."""

    terms: tuple[Expression, ...]

    def __str__(self) -> str:
        return " && ".join([f"({term})" if isinstance(term, Or) else str(term) for term in self.terms])


class Or(Struct, frozen=True, gc=False):
    """``a || b || c``: two terms or more, none of them an Or."""

    terms: tuple[Expression, ...]

    def __str__(self) -> str:
        return " || ".join([f"({term})" if isinstance(term, And) else str(term) for term in self.terms])


Term = Compare | Boolean | ChassisResident
Expression = And | Or | Not | Range | FieldRef | Term


def terms(expression: Expression) -> tuple[Expression, ...]:
    """Return the terms that must all hold, in written order."""
    return expression.terms if isinstance(expression, And) else (expression,)


def walk(expression: Expression) -> Iterator[Expression]:
    """Yield the expression and all its terms, outer before inner, in written order."""
    yield expression
    if isinstance(expression, And | Or):
        for term in expression.terms:
            yield from walk(term)
    elif isinstance(expression, Not):
        yield from walk(expression.term)


def fold[T](
    expression: Expression,
    of_term: Callable[[Term, bool], T],
    every: Callable[[list[T]], T],
    some: Callable[[list[T]], T],
    *,
    negated: bool = False,
) -> T:
    """Reduce an expression: map each term with ``of_term``, and combine with ``every`` (and) and ``some`` (or).

    Negation moves inward; the second argument of ``of_term`` is whether the term is negated. A range counts as two
    comparisons, and a bit or predicate as a comparison with 0.
    """
    if isinstance(expression, Not):
        return fold(expression.term, of_term, every, some, negated=not negated)
    if isinstance(expression, Range):
        expression = And(expression.parts)
    if isinstance(expression, And | Or):
        results = [fold(term, of_term, every, some, negated=negated) for term in expression.terms]
        return every(results) if isinstance(expression, And) is not negated else some(results)
    if isinstance(expression, FieldRef):
        expression = Compare(expression, "!=", Constant(0))
    return of_term(expression, negated)


def comparisons(expression: Expression) -> Iterator[Compare]:
    """Yield every comparison, in written order; a range is two."""
    for term in walk(expression):
        if isinstance(term, Compare):
            yield term
        elif isinstance(term, Range):
            yield from term.parts


def fields(expression: Expression) -> Iterator[FieldRef]:
    """Yield every field and predicate the expression names, in written order."""
    for term in walk(expression):
        if isinstance(term, FieldRef):
            yield term
        elif isinstance(term, Compare | Range):
            yield term.field


def field_name_of(term: Expression) -> str:
    """Return the name of the field that a term tests; "" for any other term."""
    if isinstance(term, FieldRef):
        return term.name
    return term.field.name if isinstance(term, Compare | Range) else ""
