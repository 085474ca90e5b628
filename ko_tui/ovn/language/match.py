"""OVN's match language: text to a typed tree and back.

``parse(text)`` gives the tree or raises ``ExpressionError``. The tree is immutable, comparable and hashable; ``str()``
is its text in OVN's own spelling, and parsing that gives an equal tree. Facts: ovn-sb(5), Logical_Flow match, and what
OVN accepts and refuses (compared with OVN 23.03 itself in tests/differential_language).

A tree is in OVN's own normal shape: ``a && (b && c)`` is one And of three terms, parentheses around a single
term are gone, and a comparison has its field on the left.

The nodes are msgspec structs: they behave as frozen dataclasses do, and are made ten times faster.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import lru_cache
from typing import Literal, NoReturn, TypeVar, cast

from msgspec import Struct

from ko_tui.catalog import text_for
from ko_tui.i18n import tr
from ko_tui.ovn.language import lexer, symbols
from ko_tui.ovn.language.symbols import Symbol, SymbolTable
from ko_tui.ovn.versions import DEFAULT, OvnVersion

T = TypeVar("T")
Operator = Literal["==", "!=", "<", "<=", ">", ">="]
_NEGATED: dict[Operator, Operator] = {"==": "!=", "!=": "==", "<": ">=", "<=": ">", ">": "<=", ">=": "<"}


class Constant(Struct, frozen=True, gc=False):
    """An integer: ``value`` has no bits outside ``mask`` (None: all bits count). Hashing: 1 and 0x1 differ."""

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
        # Identity: hashing a member of an enumeration is slow.
        shape = self.format
        if shape is lexer.IPV4:
            return 32
        if shape is lexer.ETHERNET:
            return 48
        if shape is lexer.IPV6:
            return 128
        return self.value.bit_length()


def constant_of(number: lexer.Number) -> Constant:
    """Return the constant that a token spells. OVN writes 0 for 0x0: these are one constant."""
    shape = number.format
    if shape is lexer.HEXADECIMAL and not number.value and not number.mask:
        shape = lexer.DECIMAL
    return Constant(number.value, shape, number.mask)


class StringConstant(Struct, frozen=True, gc=False):
    """A quoted string; ``value`` is what it means, escapes undone."""

    value: str

    def __str__(self) -> str:
        return lexer.quote(self.value)


class AddressSet(Struct, frozen=True, gc=False):
    """``$name``: all addresses of an Address_Set, which for ``pg_ip4`` and ``pg_ip6`` names is a port group's."""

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
Required = Mapping[str, Sequence[Value]]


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
        return " && ".join([f"({t})" if isinstance(t, Or) else str(t) for t in self.terms])


class Or(Struct, frozen=True, gc=False):
    """``a || b || c``: two terms or more, none of them an Or."""

    terms: tuple[Expression, ...]

    def __str__(self) -> str:
        return " || ".join([f"({t})" if isinstance(t, And) else str(t) for t in self.terms])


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


def fold(
    expression: Expression,
    of_term: Callable[[Term, bool], T],
    every: Callable[[list[T]], T],
    some: Callable[[list[T]], T],
    *,
    negated: bool = False,
) -> T:
    """Return what ``of_term`` gives for each term, joined by ``every`` and ``some``.

    Its second argument is whether the term is negated: negation moves inward. A range is two comparisons, and a bit
    or predicate is compared with 0.
    """
    if isinstance(expression, Not):
        return fold(expression.term, of_term, every, some, negated=not negated)
    if isinstance(expression, Range):
        expression = And(expression.parts)
    if isinstance(expression, And | Or):
        found = [fold(term, of_term, every, some, negated=negated) for term in expression.terms]
        return every(found) if isinstance(expression, And) is not negated else some(found)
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


# -- Parsing: recursive descent over the tokens, with OVN's own checks --


MAX_PARENTHESES = 100
"""OVN refuses parentheses nested deeper than this."""
_OPERATORS = frozenset(("==", "!=", "<", "<=", ">", ">="))
_TURNED = {"==": "==", "!=": "!=", "<": ">", "<=": ">=", ">": "<", ">=": "<="}
_TRUTHS = (lexer.Number(0, lexer.DECIMAL), lexer.Number(1, lexer.DECIMAL))


class ExpressionError(lexer.LanguageError):
    """A match that OVN would refuse: ``message`` says why, ``offset`` (characters) where."""


class TokenReader:
    """A place in a list of tokens, and the parts that matches and actions share: fields and constants."""

    error: type[lexer.LanguageError] = ExpressionError

    def __init__(self, text: str, symbols: SymbolTable) -> None:
        self.text = text
        self.symbols = symbols
        self.kinds, self.values, self.starts, self.ends = lexer.tokenize(text)
        self.at = 0

    def fail(self, message: str, at: int | None = None) -> NoReturn:
        """Raise the error at token ``at`` (the present one by default); a bad token tells its own story."""
        if at is None:
            at = self.at
            if self.kinds[at] is lexer.ERROR:
                message = cast(str, self.values[at])
        raise self.error(message, self.starts[at])

    def unexpected(self, expected: str) -> NoReturn:
        """Raise: something else than ``expected`` is here."""
        at = self.at
        if self.kinds[at] == lexer.END:
            self.fail(tr("{expected} is missing at the end", expected=expected))
        actual = self.text[self.starts[at] : self.ends[at]]
        if len(actual) > 40:
            actual = actual[:37] + "..."
        self.fail(tr("{actual} stands where {expected} was expected", actual=actual, expected=expected))

    def accept(self, kind: str) -> bool:
        """Go past the present token when it is of ``kind``."""
        if self.kinds[self.at] == kind:
            self.at += 1
            return True
        return False

    def expect(self, kind: str) -> None:
        """Go past the present token, which must be of ``kind``."""
        if self.kinds[self.at] != kind:
            self.unexpected(kind)
        self.at += 1

    def accept_id(self, name: str) -> bool:
        """Go past the present token when it is the word ``name``."""
        if self.kinds[self.at] == lexer.ID and self.values[self.at] == name:
            self.at += 1
            return True
        return False

    def small_integer(self, expected: str = "language.small_number") -> int:
        """Parse a decimal number below 2**31."""
        number = self.values[self.at]
        if (
            not isinstance(number, lexer.Number)
            or number.format is not lexer.DECIMAL
            or number.mask is not None
            or number.value > 0x7FFFFFFF
        ):
            self.unexpected(text_for(expected))
        self.at += 1
        return number.value

    def symbol(self) -> Symbol:
        """Parse the name of a symbol."""
        at = self.at
        symbol = self.symbols.get(cast(str, self.values[at])) if self.kinds[at] == lexer.ID else None
        if symbol is None:
            if self.kinds[at] == lexer.ID:
                self.fail(tr("{values} is not a field of this OVN version", values=self.values[at]))
            self.unexpected(tr("a field"))
        self.at = at + 1
        return symbol

    def field(self) -> tuple[Symbol, FieldRef, int]:
        """Parse a field or some of its bits; return its symbol, the reference, and the number of bits."""
        start = self.at
        symbol = self.symbol()
        width = symbol.width
        if self.kinds[self.at] != "[":
            return symbol, FieldRef(symbol.name), width
        self.at += 1
        if not width:
            self.fail(tr("{name} is a string: it has no bits to choose", name=symbol.name), start)
        low = high = self.small_integer("language.bit_number")
        if self.accept(".."):
            high = self.small_integer("language.bit_number")
        self.expect("]")
        if low > high:
            self.fail(tr("the bits {low}..{high} run backwards", low=low, high=high), start)
        if high >= width:
            self.fail(
                tr(
                    "{name} has {width} bits: bit {high} does not exist",
                    name=symbol.name,
                    width=width,
                    high=high,
                ),
                start,
            )
        if high - low + 1 == width:
            return symbol, FieldRef(symbol.name), width
        if symbol.level == "nominal":
            self.fail(tr("{name} is nominal: it can only be used as a whole", name=symbol.name), start)
        return symbol, FieldRef(symbol.name, low, high), high - low + 1

    def constant(self) -> Value:
        """Parse one constant."""
        at = self.at
        kind = self.kinds[at]
        value = self.values[at]
        constant: Value
        if kind == lexer.INTEGER:
            constant = constant_of(cast(lexer.Number, value))
        elif kind == lexer.STRING:
            constant = StringConstant(cast(str, value))
        elif kind == lexer.ADDRESS_SET:
            constant = AddressSet(cast(str, value))
        elif kind == lexer.PORT_GROUP:
            constant = PortGroup(cast(str, value))
        elif kind == lexer.TEMPLATE:
            self.fail(tr("the template ^{value} was not filled in", value=value))
        else:
            self.unexpected(tr("a constant"))
        self.at = at + 1
        return constant

    def constants(self) -> Value | ConstantSet:
        """Parse one constant, or a set in braces whose commas may be left out."""
        if not self.accept("{"):
            return self.constant()
        values = [self.constant()]
        textual = isinstance(values[0], StringConstant | PortGroup)
        self.accept(",")
        while not self.accept("}"):
            at = self.at
            value = self.constant()
            if isinstance(value, StringConstant | PortGroup) is not textual:
                self.fail(tr("a set holds either numbers or strings, not both"), at)
            values.append(value)
            self.accept(",")
        return ConstantSet(tuple(values))

    def check_type(self, symbol: Symbol, values: tuple[Value, ...], at: int) -> None:
        """Refuse numbers for string fields, strings for others, and numbers that do not fit."""
        width = symbol.width
        for value in values:
            if isinstance(value, StringConstant | PortGroup):
                if width:
                    self.fail(
                        tr("{name} is a number and cannot be compared with a string", name=symbol.name), at
                    )
            elif not width:
                self.fail(tr("{name} is a string and cannot be compared with a number", name=symbol.name), at)
            elif isinstance(value, Constant) and value.width > width:
                needed = value.width
                name = symbol.name
                text = tr(
                    "{value} needs {width} bits but {name} has {available}",
                    value=value,
                    width=needed,
                    name=name,
                    available=width,
                )
                self.fail(text, at)


class ExpressionReader(TokenReader):
    """The grammar of matches."""

    depth = 0
    negated = False

    def expression(self) -> Expression:
        """Parse terms joined by ``&&``, or by ``||``."""
        term = self.term()
        joint = self.kinds[self.at]
        if joint != "&&" and joint != "||":
            return term
        family: type[And] | type[Or] = And if joint == "&&" else Or
        terms: list[Expression] = []
        while True:
            if type(term) is family:
                terms.extend(term.terms)
            else:
                terms.append(term)
            if self.kinds[self.at] != joint:
                break
            self.at += 1
            term = self.term()
        if self.kinds[self.at] in ("&&", "||"):
            self.fail(tr("&& and || together need parentheses"))
        return family(tuple(terms))

    def term(self) -> Expression:
        """Parse a term, perhaps negated."""
        kind = self.kinds[self.at]
        if kind == "!":
            start = self.at
            self.at += 1
            self.negated = not self.negated
            atomic = self.kinds[self.at] == "("
            inner = self.group() if atomic else self.simple()
            self.negated = not self.negated
            if not atomic and isinstance(inner, Compare | Range):
                self.fail(tr("what ! negates needs parentheses"), start)
            return Not(inner)
        if kind == "(":
            return self.group()
        return self.simple()

    def group(self) -> Expression:
        """Parse an expression in parentheses."""
        if self.depth >= MAX_PARENTHESES:
            self.fail(tr("parentheses are nested deeper than {limit}", limit=MAX_PARENTHESES))
        self.at += 1
        self.depth += 1
        inner = self.expression()
        self.depth -= 1
        self.expect(")")
        return inner

    def simple(self) -> Expression:
        """Parse a comparison, a predicate, a bit, a constant truth or a function."""
        at = self.at
        kind = self.kinds[at]
        if kind != lexer.ID:
            return self.constant_first()
        if self.kinds[at + 1] == "(":
            return self.function()
        symbol, field, bits = self.field()
        op = self.kinds[self.at]
        if op in _OPERATORS:
            self.at += 1
            value_at = self.at
            value = self.constants()
            return self.compare(symbol, field, cast(Operator, op), value, at, value_at)
        if not bits or op == "=":
            self.unexpected(tr("a comparison operator"))
        if bits > 1 and not self.negated:
            self.fail(
                tr(
                    "{field} has {bits} bits: write {field} != 0 to test that it is not 0",
                    field=field,
                    bits=bits,
                ),
                at,
            )
        if symbol.kind == "predicate" and symbol.level == "nominal" and self.negated:
            self.fail(tr("{field} is nominal: it cannot be negated", field=field), at)
        return field

    def function(self) -> Expression:
        """Parse ``is_chassis_resident("port")``, the only function."""
        if self.values[self.at] != "is_chassis_resident":
            self.fail(tr("unknown function: {values}", values=self.values[self.at]))
        self.at += 2
        if self.kinds[self.at] != lexer.STRING:
            self.unexpected(tr("a port's name in quotes"))
        port = cast(str, self.values[self.at])
        self.at += 1
        self.expect(")")
        return ChassisResident(port)

    def constant_first(self) -> Expression:
        """Parse ``0``, ``1``, ``5 == field`` or ``5 < field < 9``."""
        at = self.at
        first = self.constants()
        op = self.kinds[self.at]
        if op not in _OPERATORS:
            number = self.values[at]
            if isinstance(number, lexer.Number) and number in _TRUTHS:
                return Boolean(number.value == 1)
            self.unexpected(tr("a comparison operator"))
        self.at += 1
        symbol, field, _ = self.field()
        turned = cast(Operator, _TURNED[op])
        second_op = self.kinds[self.at]
        if second_op not in _OPERATORS:
            return self.compare(symbol, field, turned, first, at, at)
        self.at += 1
        second_at = self.at
        second = self.constants()
        if op[0] not in "<>" or second_op[0] != op[0]:
            self.fail(tr("a range has the form low < field < high, with < or <= (or both reversed)"), at)
        self.compare(symbol, field, turned, first, at, at)
        self.compare(symbol, field, cast(Operator, second_op), second, at, second_at)
        low = cast(Value, first)
        high = cast(Value, second)
        if op[0] == "<":
            return _range(low, op, field, second_op, high)
        return _range(high, _TURNED[second_op], field, turned, low)

    def compare(
        self,
        symbol: Symbol,
        field: FieldRef,
        op: Operator,
        value: Value | ConstantSet,
        at: int,
        value_at: int,
    ) -> Compare:
        """Check a comparison as OVN does; ``at`` and ``value_at`` are its first token and its value's."""
        values = value.values if isinstance(value, ConstantSet) else (value,)
        self.check_type(symbol, values, value_at)
        equality = op == "==" or op == "!="
        if not equality:
            if isinstance(value, ConstantSet):
                self.fail(tr("a set can only be compared with == or !="), value_at)
            if symbol.level != "ordinal":
                self.fail(
                    tr(
                        "{name} is {level}: it can only be compared with == or !=",
                        name=symbol.name,
                        level=symbol.level,
                    ),
                    at,
                )
            if isinstance(value, Constant) and value.mask is not None:
                self.fail(
                    tr("a masked value can only be compared with == or !=; compare some bits instead"),
                    value_at,
                )
        if symbol.level == "nominal":
            if symbol.kind == "predicate":
                for each in values:
                    if not isinstance(each, Constant):
                        continue
                    if not (each.value & 1) ^ (op == "!=") ^ self.negated:
                        self.fail(tr("{name} is nominal: it cannot be negated", name=symbol.name), at)
            elif op != ("!=" if self.negated else "=="):
                self.fail(tr("{name} is nominal: it can only be tested for equality", name=symbol.name), at)
        return Compare(field, op, value)

    def whole(self) -> Expression:
        """Parse the whole text as one expression."""
        tree = self.expression()
        if self.kinds[self.at] != lexer.END:
            self.unexpected(tr("the end"))
        return tree


def _range(low: Value, low_op: str, field: FieldRef, high_op: str, high: Value) -> Range:
    return Range(low, cast(Literal["<", "<="], low_op), field, cast(Literal["<", "<="], high_op), high)


def parse(text: str, *, version: OvnVersion = DEFAULT) -> Expression:
    """Parse a match; the sets that it names need not exist. Raises ``ExpressionError``, nothing else."""
    return ExpressionReader(text, symbols.table(version)).whole()


@lru_cache(maxsize=1 << 16)
def parsed(text: str, version: OvnVersion = DEFAULT) -> Expression | None:
    """Return the tree of a match, or None when it is not in the language: OVN leaves out such a flow."""
    try:
        return parse(text, version=version)
    except ExpressionError:
        return None


@lru_cache(maxsize=8192)
def required(text: str, version: OvnVersion = DEFAULT) -> Required:
    """Return what a match requires of each field, 1 or 0 of a bit: one value, or several of which it has one."""
    found: dict[str, Sequence[Value]] = {}
    tree = parsed(text, version)
    for term in terms(tree) if tree is not None else ():
        bit = term.term if isinstance(term, Not) else term
        if isinstance(bit, FieldRef):
            found.setdefault(str(bit), (Constant(int(bit is term)),))
        elif isinstance(term, Compare) and term.op == "==":
            found.setdefault(str(term.field), term.values)
    return found
