"""The values of action arguments, and a parser for each type of value. Source: ovn-sb(5)."""

from collections.abc import Callable, Container, Sequence
from functools import partial
from typing import Any, cast

from msgspec import Struct

from ko_tui.ovn.language import lexer, match
from ko_tui.ovn.language.symbols import Symbol
from ko_tui.ovn.language.token_reader import TokenReader
from ko_tui.texts.i18n import tr

ANY_WIDTH = range(129)
"""Every field width in bits; 0 is a string field."""


class ActionError(lexer.LanguageError):
    """Actions that OVN would refuse, with the reason in ``message`` and the character position in ``offset``."""


class ArgumentReader(TokenReader):
    """A cursor over the tokens of an action list. ``scope`` determines which fields can be assigned."""

    error = ActionError
    scope = "anywhere"

    def operand(self, widths: Container[int], *, write: bool = False) -> tuple[Symbol, match.FieldRef, int]:
        """Parse a field of one of these widths, 0 for a string; return its symbol, the reference and its width."""
        start = self.at
        symbol, field, width = operand = self.field()
        if symbol.kind == "predicate":
            self.fail(tr("{field} is a predicate, not a field", field=field), start)
        if width not in widths:
            self.fail(
                tr(
                    "{field} {note}: it cannot be used here",
                    field=field,
                    note=f"has {width} bits" if width else "is a string",
                ),
                start,
            )
        if write and symbol.scope not in (self.scope, "any"):
            self.fail(tr("{field} cannot be assigned here", field=field), start)
        return operand


ValueParser = Callable[[ArgumentReader], Any]
"""Parses the value of one argument. Raises ActionError."""


class Ports(Struct, frozen=True):
    """A port, or with ``last`` a range."""

    first: int
    last: int | None = None

    def __str__(self) -> str:
        return str(self.first) if self.last is None else f"{self.first}-{self.last}"


class LbBackend(Struct, frozen=True):
    """A load balancer backend. Only ``ct_lb_mark_local`` gives a ``logical_port``."""

    address: match.Constant
    port: int | None = None
    logical_port: str | None = None

    def __str__(self) -> str:
        text = str(self.address)
        if self.port is not None:
            text = f"[{text}]:{self.port}" if self.address.format is lexer.IPV6 else f"{text}:{self.port}"
        return text if self.logical_port is None else f"{lexer.quote(self.logical_port)}:{text}"


class Members(Struct, frozen=True):
    """The choices of ``select``, as pairs of id and weight."""

    weights: tuple[tuple[int, int], ...]
    hash_fields: str | None = None

    def __str__(self) -> str:
        listed = ", ".join(f"{member}={weight}" for member, weight in self.weights)
        if self.hash_fields is None:
            return listed
        return f"values=({listed}); hash_fields={lexer.quote(self.hash_fields)}"


def number_parser(lowest: int, highest: int) -> ValueParser:
    """Return the parser of a decimal number."""

    def parse(reader: ArgumentReader) -> int:
        token = reader.values[reader.at]
        if (
            not isinstance(token, lexer.Number)
            or token.format is not lexer.DECIMAL
            or token.mask is not None
            or not lowest <= token.value <= highest
        ):
            reader.unexpected(tr("a number from {lowest} to {highest}", lowest=lowest, highest=highest))
        reader.at += 1
        return token.value

    return parse


_port = number_parser(0, 65535)


def field_parser(widths: Container[int], *, write: bool = False) -> ValueParser:
    """Return the parser of a field of one of these widths."""
    return lambda reader: reader.operand(widths, write=write)[1]


def choice_parser(*choices: str, kind: str = lexer.ID) -> ValueParser:
    """Return the parser of one of ``choices``, or of any value if there are none.

    ``kind`` is ``lexer.ID`` for a keyword and ``lexer.STRING`` for a quoted string.
    """

    def parse(reader: ArgumentReader) -> str | match.StringConstant:
        value = cast(str, reader.values[reader.at])
        if reader.kinds[reader.at] != kind or (choices and value not in choices):
            reader.unexpected(" or ".join(choices) or tr("a string in quotes"))
        reader.at += 1
        return match.StringConstant(value) if kind == lexer.STRING else value

    return parse


text = choice_parser(kind=lexer.STRING)


def texts(reader: ArgumentReader) -> tuple[match.StringConstant, ...]:
    """Parse a list of quoted strings."""
    strings = []
    while reader.kinds[reader.at] == lexer.STRING:
        strings.append(text(reader))
        reader.accept(",")
    return tuple(strings)


def flag(reader: ArgumentReader) -> bool:
    """Return True, for an argument that has a name but no value."""
    return True


def numbers(reader: ArgumentReader) -> match.Value | match.ConstantSet:
    """Parse a number or an address, or several in braces."""
    at = reader.at
    value = reader.constants()
    constants = value.values if isinstance(value, match.ConstantSet) else (value,)
    for constant in constants:
        if not isinstance(constant, match.Constant):
            reader.fail(tr("{value} is not a number or an address", value=constant), at)
    return value


def address(reader: ArgumentReader, families: Sequence[str] = (lexer.IPV4, lexer.IPV6)) -> match.Constant:
    """Parse an IPv4 or IPv6 address."""
    token = reader.values[reader.at]
    if not isinstance(token, lexer.Number) or token.format not in families or token.mask is not None:
        reader.unexpected(tr("an IP address") if len(families) > 1 else "an IPv4 address")
    return cast(match.Constant, reader.constant())


def ports(reader: ArgumentReader) -> Ports:
    """Parse ``80`` or ``80-90``."""
    first = number_parser(1, 65535)(reader)
    return Ports(first, number_parser(first + 1, 65535)(reader) if reader.accept("-") else None)


def backends(reader: ArgumentReader) -> tuple[LbBackend, ...]:
    """Parse a list such as ``10.0.0.1:80,[fd00::1]:80``."""
    lb_backends = []
    while reader.kinds[reader.at] in (lexer.STRING, lexer.INTEGER, "["):
        logical_port = None
        if reader.kinds[reader.at] == lexer.STRING:
            logical_port = text(reader).value
            reader.expect(":")
        bracketed = reader.accept("[")
        host = address(reader)
        if bracketed:
            reader.expect("]")
        port = _port(reader) if reader.accept(":") else 0
        lb_backends.append(LbBackend(host, port or None, logical_port))
        reader.accept(",")
    return tuple(lb_backends)


def members(reader: ArgumentReader) -> Members:
    """Parse ``1=10, 2=20``. The default weight is 100."""
    weights = []
    while reader.kinds[reader.at] == lexer.INTEGER:
        member = _port(reader)
        weights.append((member, number_parser(1, 65535)(reader) if reader.accept("=") else 100))
        reader.accept(",")
    if len(weights) < 2:
        reader.unexpected(tr("a second member"))
    return Members(tuple(weights))


def hashed_members(reader: ArgumentReader) -> Members:
    """Parse ``1=10, 2=20`` or ``values=(1=10, 2=20); hash_fields="..."``."""
    if not reader.accept_id("values"):
        return members(reader)
    reader.expect("=")
    reader.expect("(")
    weights = members(reader).weights
    reader.expect(")")
    reader.expect(";")
    choice_parser("hash_fields")(reader)
    reader.expect("=")
    return Members(weights, text(reader).value)


def observation_point(reader: ArgumentReader) -> match.Value | match.ConstantSet | match.FieldRef:
    """Parse a sample's observation point: a constant, or a field that holds it."""
    return reader.operand((32,))[1] if reader.kinds[reader.at] == lexer.ID else reader.constants()


PARSERS: dict[str, ValueParser] = {
    "field": field_parser(ANY_WIDTH),
    "target": field_parser(ANY_WIDTH, write=True),
    "constants": ArgumentReader.constants,
    "numbers": numbers,
    "text": text,
    "texts": texts,
    "flag": flag,
    "address": address,
    "ipv4": partial(address, families=(lexer.IPV4,)),
    "ports": ports,
    "backends": backends,
    "members": members,
    "hashed_members": hashed_members,
    "point": observation_point,
}
"""The parsers that ``actions.toml`` refers to by name."""
