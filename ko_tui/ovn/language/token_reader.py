"""The grammar that matches and actions share: fields and constants."""

from typing import NoReturn, cast

from ko_tui.ovn.language import lexer
from ko_tui.ovn.language.match import (
    AddressSet,
    Constant,
    ConstantSet,
    FieldRef,
    PortGroup,
    StringConstant,
    Value,
    constant_of,
)
from ko_tui.ovn.language.symbols import Symbol, SymbolTable
from ko_tui.texts.i18n import tr


class TokenReader:
    """A cursor over the tokens of a text. ``at`` is the index of the current token; subclasses set ``error``."""

    error: type[lexer.LanguageError]

    def __init__(self, text: str, symbols: SymbolTable) -> None:
        self.text = text
        self.symbols = symbols
        self.kinds, self.values, self.starts, self.ends = lexer.tokenize(text)
        self.at = 0

    def fail(self, message: str, at: int | None = None) -> NoReturn:
        """Raise ``error`` at token ``at``.

        The default is the current token. If that is invalid, the lexer's message replaces ``message``.
        """
        if at is None:
            at = self.at
            if self.kinds[at] is lexer.ERROR:
                message = cast(str, self.values[at])
        raise self.error(message, self.starts[at])

    def unexpected(self, expected: str) -> NoReturn:
        """Raise ``error`` because the current token is not what ``expected`` describes."""
        at = self.at
        if self.kinds[at] == lexer.END:
            self.fail(tr("{expected} is missing at the end", expected=expected))
        actual = self.text[self.starts[at] : self.ends[at]]
        if len(actual) > 40:
            actual = actual[:37] + "..."
        self.fail(tr("expected {expected}, found {actual}", actual=actual, expected=expected))

    def accept(self, kind: str) -> bool:
        """Consume the current token if it is of ``kind``, and return whether it was."""
        if self.kinds[self.at] == kind:
            self.at += 1
            return True
        return False

    def expect(self, kind: str) -> None:
        """Consume the current token, which must be of ``kind``."""
        if self.kinds[self.at] != kind:
            self.unexpected(kind)
        self.at += 1

    def accept_id(self, name: str) -> bool:
        """Consume the current token if it is the identifier ``name``, and return whether it was."""
        if self.kinds[self.at] == lexer.ID and self.values[self.at] == name:
            self.at += 1
            return True
        return False

    def bit_number(self) -> int:
        """Parse a decimal number below 2**31."""
        number = self.values[self.at]
        if (
            not isinstance(number, lexer.Number)
            or number.format is not lexer.DECIMAL
            or number.mask is not None
            or number.value > 0x7FFFFFFF
        ):
            self.unexpected(tr("a bit number"))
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
            self.fail(tr("{name} is a string: it has no bits to select", name=symbol.name), start)
        low = high = self.bit_number()
        if self.accept(".."):
            high = self.bit_number()
        self.expect("]")
        if low > high:
            self.fail(tr("the bit range {low}..{high} is reversed", low=low, high=high), start)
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
        holds_strings = isinstance(values[0], StringConstant | PortGroup)
        self.accept(",")
        while not self.accept("}"):
            at = self.at
            value = self.constant()
            if isinstance(value, StringConstant | PortGroup) is not holds_strings:
                self.fail(tr("a set can contain either numbers or strings, not both"), at)
            values.append(value)
            self.accept(",")
        return ConstantSet(tuple(values))

    def check_type(self, symbol: Symbol, values: tuple[Value, ...], at: int) -> None:
        """Refuse numbers for string fields, strings for numeric fields, and numbers that are too wide."""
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
                message = tr(
                    "{value} needs {width} bits but {name} has {available}",
                    value=value,
                    width=value.width,
                    name=symbol.name,
                    available=width,
                )
                self.fail(message, at)
