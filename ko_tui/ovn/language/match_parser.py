"""Parse OVN's match language into the tree of ``match``, by recursive descent and with OVN's own checks.

Sources: ovn-sb(5), Logical_Flow match, and what OVN accepts and refuses (see tests/lab/differential/language).
"""

from collections.abc import Sequence
from typing import Literal, cast

from ko_tui.ovn.language import lexer, symbols
from ko_tui.ovn.language.match import (
    And,
    Boolean,
    ChassisResident,
    Compare,
    Constant,
    ConstantSet,
    Expression,
    FieldRef,
    Not,
    Operator,
    Or,
    Range,
    RequiredValues,
    Value,
    terms,
)
from ko_tui.ovn.language.match_cache import cached_by_match
from ko_tui.ovn.language.symbols import Symbol
from ko_tui.ovn.language.token_reader import TokenReader
from ko_tui.ovn.versions import DEFAULT, OvnVersion
from ko_tui.texts.i18n import tr
from ko_tui.util.sharing import shared

MAX_PARENTHESES = 100
"""OVN refuses parentheses nested deeper than this."""
_OPERATORS = frozenset(("==", "!=", "<", "<=", ">", ">="))
_MIRRORED = {"==": "==", "!=": "!=", "<": ">", "<=": ">=", ">": "<", ">=": "<="}
_BOOLEANS = (lexer.Number(0, lexer.DECIMAL), lexer.Number(1, lexer.DECIMAL))


class ExpressionError(lexer.LanguageError):
    """A match that OVN would refuse, with the reason in ``message`` and the character position in ``offset``."""


class ExpressionReader(TokenReader):
    """The grammar of matches."""

    error = ExpressionError
    depth = 0  # of open parentheses
    negated = False  # inside an odd number of "!"

    def expression(self) -> Expression:
        """Parse terms joined by ``&&``, or by ``||``."""
        term = self.term()
        connective = self.kinds[self.at]
        if connective != "&&" and connective != "||":
            return term
        node_type: type[And] | type[Or] = And if connective == "&&" else Or
        terms: list[Expression] = []
        while True:
            if type(term) is node_type:
                terms.extend(term.terms)
            else:
                terms.append(term)
            if self.kinds[self.at] != connective:
                break
            self.at += 1
            term = self.term()
        if self.kinds[self.at] in ("&&", "||"):
            self.fail(tr("&& and || together need parentheses"))
        return node_type(tuple(terms))

    def term(self) -> Expression:
        """Parse a term, which may be negated."""
        kind = self.kinds[self.at]
        if kind == "!":
            start = self.at
            self.at += 1
            self.negated = not self.negated
            has_parentheses = self.kinds[self.at] == "("
            inner = self.group() if has_parentheses else self.primary()
            self.negated = not self.negated
            if not has_parentheses and isinstance(inner, Compare | Range):
                self.fail(tr("the operand of ! needs parentheses"), start)
            return Not(inner)
        if kind == "(":
            return self.group()
        return self.primary()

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

    def primary(self) -> Expression:
        """Parse a comparison, a predicate, a bit, 0, 1 or a function."""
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
            if isinstance(number, lexer.Number) and number in _BOOLEANS:
                return Boolean(number.value == 1)
            self.unexpected(tr("a comparison operator"))
        self.at += 1
        symbol, field, _ = self.field()
        mirrored = cast(Operator, _MIRRORED[op])
        second_op = self.kinds[self.at]
        if second_op not in _OPERATORS:
            return self.compare(symbol, field, mirrored, first, at, at)
        self.at += 1
        second_at = self.at
        second = self.constants()
        if op[0] not in "<>" or second_op[0] != op[0]:
            self.fail(tr("a range has the form low < field < high, with < or <= (or both reversed)"), at)
        self.compare(symbol, field, mirrored, first, at, at)
        self.compare(symbol, field, cast(Operator, second_op), second, at, second_at)
        low = cast(Value, first)
        high = cast(Value, second)
        if op[0] == "<":
            return _range(low, op, field, second_op, high)
        return _range(high, _MIRRORED[second_op], field, mirrored, low)

    def compare(
        self,
        symbol: Symbol,
        field: FieldRef,
        op: Operator,
        value: Value | ConstantSet,
        at: int,
        value_at: int,
    ) -> Compare:
        """Check a comparison as OVN does, and return it. It starts at token ``at``, its value at ``value_at``."""
        values = value.values if isinstance(value, ConstantSet) else (value,)
        self.check_type(symbol, values, value_at)
        if op != "==" and op != "!=":
            self._check_ordering(symbol, value, at, value_at)
        if symbol.level == "nominal":
            if symbol.kind == "predicate":
                self._check_nominal_predicate(symbol, op, values, at)
            elif op != ("!=" if self.negated else "=="):
                self.fail(tr("{name} is nominal: it can only be tested for equality", name=symbol.name), at)
        return shared(Compare(shared(field), shared(op), value))

    def _check_ordering(self, symbol: Symbol, value: Value | ConstantSet, at: int, value_at: int) -> None:
        """Refuse operands that ``<``, ``<=``, ``>`` and ``>=`` do not apply to."""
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
                tr("a masked value can only be compared with == or !=; compare some bits instead"), value_at
            )

    def _check_nominal_predicate(
        self, symbol: Symbol, op: Operator, values: tuple[Value, ...], at: int
    ) -> None:
        """Refuse a comparison that requires a nominal predicate to be false."""
        is_inverted = (op == "!=") != self.negated
        for value in values:
            if isinstance(value, Constant) and bool(value.value & 1) == is_inverted:
                self.fail(tr("{name} is nominal: it cannot be negated", name=symbol.name), at)

    def parse_all(self) -> Expression:
        """Parse the whole text as one expression."""
        tree = self.expression()
        if self.kinds[self.at] != lexer.END:
            self.unexpected(tr("the end"))
        return tree


def _range(low: Value, low_op: str, field: FieldRef, high_op: str, high: Value) -> Range:
    return Range(low, cast(Literal["<", "<="], low_op), field, cast(Literal["<", "<="], high_op), high)


def parse(text: str, *, version: OvnVersion = DEFAULT) -> Expression:
    """Parse a match; the sets that it names need not exist. Raises ``ExpressionError``, nothing else."""
    return ExpressionReader(text, symbols.table(version)).parse_all()


@cached_by_match(1 << 16)
def parse_or_none(text: str, version: OvnVersion) -> Expression | None:
    """Return the tree of a match, cached, or None if it is invalid. OVN ignores a flow with an invalid match."""
    try:
        return parse(text, version=version)
    except ExpressionError:
        return None


@cached_by_match(8192)
def required_values(text: str, version: OvnVersion) -> RequiredValues:
    """Return the values that a match allows for each field that it fixes; 1 or 0 for a bit or a predicate.

    Only top-level terms count, and only the first for each field. The result is empty for an invalid match.
    """
    tree = parse_or_none(text, version)
    if tree is None:
        return {}
    values: dict[str, Sequence[Value]] = {}
    for term in terms(tree):
        if isinstance(term, FieldRef):
            values.setdefault(str(term), (Constant(1),))
        elif isinstance(term, Not) and isinstance(term.term, FieldRef):
            values.setdefault(str(term.term), (Constant(0),))
        elif isinstance(term, Compare) and term.op == "==":
            values.setdefault(str(term.field), term.values)
    return values
