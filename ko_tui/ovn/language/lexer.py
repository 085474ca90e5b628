"""The tokens of OVN's match and action languages.

Facts: ovn-sb(5), Logical_Flow, and the behaviour of OVN's own lexer. Both languages share one set of tokens.
Input is text; offsets are characters from its start. Nothing here raises for bad input: a token of kind
``ERROR`` carries the message, and the parser that reaches it reports it.
"""

import re
import socket
from enum import StrEnum
from functools import lru_cache

from msgspec import Struct

from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex

END = "end"
ID = "id"
STRING = "string"
INTEGER = "integer"
ADDRESS_SET = "$"
PORT_GROUP = "@"
TEMPLATE = "^"
ERROR = "error"
"""Kinds of the tokens that carry a value; every other kind is the punctuation itself (``&&``, ``<->``, ``{``)."""


class Format(StrEnum):
    """How an integer constant is spelled."""

    DECIMAL = "decimal"
    HEXADECIMAL = "hexadecimal"
    IPV4 = "ipv4"
    IPV6 = "ipv6"
    ETHERNET = "ethernet"


DECIMAL = Format.DECIMAL
HEXADECIMAL = Format.HEXADECIMAL
IPV4 = Format.IPV4
IPV6 = Format.IPV6
ETHERNET = Format.ETHERNET


class Number(Struct, frozen=True, gc=False):
    """An integer token: its value, its mask when it has one, and its spelling."""

    value: int
    format: Format
    mask: int | None = None


class LanguageError(ValueError):
    """Text that is not in the language, with a ``message`` and its ``offset`` in characters."""

    def __init__(self, message: str, offset: int) -> None:
        super().__init__(tr("{message} (at offset {offset})", message=message, offset=offset))
        self.message = message
        self.offset = offset


_WORD = regex(
    r"""(?:[ \t\n\r\v\f]+|//[^\n\0]*|/\*[^\n\0]*?\*/)*
    (?:
      (?P<id>(?![a-fA-F][0-9a-fA-F]*:)[A-Za-z_][A-Za-z0-9_.]*)
     |(?P<op>&&|\|\||==|!=|<=|>=|<->|--|\.\.|[(){}\[\]=!<>,;-]|:(?!:))
     |(?P<integer>[0-9A-Fa-f:][0-9A-Za-z:]*(?:\.(?!\.)[0-9A-Za-z]*)*)
      (?P<slash>/[0-9A-Za-z:]*(?:\.(?!\.)[0-9A-Za-z]*)*)?
     |"(?P<string>[^"\\\0]*(?:\\[^\0][^"\\\0]*)*)"
     |(?P<name>[$@^][A-Za-z_.][A-Za-z0-9_.]*)
     |(?P<end>\Z)
     |(?P<error>.)
    )""",
    re.VERBOSE | re.DOTALL,
)
_ETHERNET = regex(r"(?:(?:0[xX])?[0-9a-fA-F]+:){5}(?:0[xX])?[0-9a-fA-F]+\Z")
_ESCAPE = regex(r"\\(.)", re.DOTALL)
_HEX4 = regex(r"[0-9a-fA-F]{4}")
_PLAIN = {'"': '"', "\\": "\\", "/": "/", "b": "\b", "f": "\f", "n": "\n", "r": "\r", "t": "\t"}
Tokens = tuple[list[str], list[object], list[int], list[int]]
"""Kinds, values, start and end offsets of all tokens; the last is ``END``."""


def tokenize(text: str) -> Tokens:
    """Return all tokens. Invalid text becomes an ``ERROR`` token, which only counts if the parser reaches it."""
    kinds: list[str] = []
    values: list[object] = []
    starts: list[int] = []
    ends: list[int] = []
    position = 0
    match = _WORD.match
    while True:
        token = match(text, position)
        # The last alternative takes any character, so there is always a match.
        assert token is not None
        group = token.lastgroup
        assert group is not None
        position = token.end()
        kind: str
        value: object = None
        if group == "id":
            kind = ID
            value = token[group]
            start = token.start(group)
        elif group == "op":
            kind = token[group]
            start = token.start(group)
        elif group == "integer" or group == "slash":
            start = token.start("integer")
            number = integer(token["integer"], token["slash"])
            kind, value = (ERROR, number) if isinstance(number, str) else (INTEGER, number)
        elif group == "string":
            start = token.start(group) - 1
            kind, value = unescape(token[group])
        elif group == "name":
            start = token.start(group)
            kind = token[group][0]
            value = token[group][1:]
        elif group == "end":
            kind = END
            start = position
        else:
            start = token.start(group)
            kind = ERROR
            value = _error_message(text, start)
            position = _after_error(text, start)
        kinds.append(kind)
        values.append(value)
        starts.append(start)
        ends.append(position)
        if kind is END:
            return kinds, values, starts, ends


def _after_error(text: str, offset: int) -> int:
    """Return where the tokens continue after the bad one that begins at ``offset``."""
    if text[offset] in ('"', "\0"):
        return len(text)
    if text.startswith("/*", offset):
        line = text.find("\n", offset)
        return len(text) if line < 0 else line
    return offset + 1


def _error_message(text: str, offset: int) -> str:
    char = text[offset]
    if char == '"':
        return tr("this string has no closing quote")
    if char in "$@^":
        return tr("{char} needs a name after it", char=char)
    if char in "&|":
        return tr("a single {char} has no meaning here: write {char}{char}", char=char)
    if char == "/":
        if text.startswith("/*", offset):
            return tr("this comment is not closed on the same line")
        return tr("/ must separate a value from its mask, or begin a comment")
    if char == ".":
        return tr("a single . is valid only inside a name or a number")
    if char.isascii() and char.isprintable():
        return tr("the character {char} has no meaning here", char=char)
    if "\udc80" <= char <= "\udcff":  # how Python reads bytes that are not UTF-8
        return tr("the byte 0x{code:02X} is not UTF-8", code=ord(char) & 255)
    return tr("the character U+{code:04X} is not allowed here", code=ord(char))


def integer(text: str, slash: str | None = None) -> Number | str:
    """Return the number that ``text`` spells, with the mask of ``slash`` (with its ``/``), or an error message."""
    number = _plain(text)
    if slash is None or isinstance(number, str):
        return number
    mask = _plain(slash[1:])
    if isinstance(mask, str):
        return mask if slash != "/" else tr("a mask must follow the /")
    shape = number.format
    if shape is mask.format:
        bits = mask.value
    elif shape is IPV4 and mask.format is DECIMAL and mask.value & 0xFFFFFFFF <= 32:
        bits = prefix_mask(mask.value & 0xFFFFFFFF, 32)
    elif shape is IPV6 and mask.format is DECIMAL and mask.value & 0xFFFFFFFF <= 128:
        bits = prefix_mask(mask.value & 0xFFFFFFFF, 128)
    elif shape is DECIMAL and mask.format is HEXADECIMAL and number.value == 0:
        shape = HEXADECIMAL
        bits = mask.value
    else:
        return tr("value and mask have different formats, or the prefix length is too large")
    return Number(number.value & bits, shape, bits)


@lru_cache(maxsize=4096)
def parse_number(text: str) -> Number | None:
    """Return the number that a text such as ``10.0.0.0/8`` spells; None for other texts."""
    value, slash, mask = text.partition("/")
    number = integer(value, slash + mask if slash else None)
    return number if isinstance(number, Number) else None


def prefix_mask(length: int, width: int) -> int:
    """Return the mask of ``width`` bits whose first ``length`` bits are ones."""
    return ((1 << length) - 1) << (width - length)


def _plain(text: str) -> Number | str:
    """Return a number without a mask, or an error message."""
    if text.isdecimal():
        return _decimal(text)
    if len(text) == 17 and _ETHERNET.match(text):
        return _ethernet(text)
    if text[:2] in ("0x", "0X"):
        return _hexadecimal(text[2:])
    return _ip_address(text) or tr("this is neither a number nor an address")


def _decimal(digits: str) -> Number | str:
    if digits[0] == "0" and len(digits) > 1:
        return tr("a decimal number cannot begin with 0")
    if len(digits) > 20 or (value := int(digits)) >= 1 << 64:
        return tr("a decimal number must be less than 2**64")
    return Number(value, DECIMAL)


def _ethernet(text: str) -> Number:
    return Number(int.from_bytes(bytes(int(octet, 16) & 0xFF for octet in text.split(":"))), ETHERNET)


def _hexadecimal(digits: str) -> Number | str:
    if not digits:
        return tr("hexadecimal digits must follow 0x")
    if digits.strip("0123456789abcdefABCDEF"):
        return tr("this hexadecimal number contains an invalid digit")
    if len(digits.lstrip("0")) > 256:
        return tr("a hexadecimal number cannot have more than 1024 bits")
    return Number(int(digits, 16), HEXADECIMAL)


def _ip_address(text: str) -> Number | None:
    if not 0 < len(text) < 46:
        return None
    family, shape = (socket.AF_INET6, IPV6) if ":" in text else (socket.AF_INET, IPV4)
    try:
        return Number(int.from_bytes(socket.inet_pton(family, text)), shape)
    except OSError, ValueError:  # A NUL character causes a ValueError.
        return None


def unescape(text: str) -> tuple[str, str]:
    """Return ``(STRING, value)`` of the inside of a quoted string, or ``(ERROR, message)``."""
    if "\\" not in text:
        return STRING, text
    out: list[str] = []
    position = 0
    while escape := _ESCAPE.search(text, position):
        out.append(text[position : escape.start()])
        position = escape.end()
        if escape[1] == "u":
            code = _unit(text, position)
            position += 4
            if 0xD800 <= code < 0xDC00:
                low = _unit(text, position + 2) if text[position : position + 2] == "\\u" else -1
                if not 0xDC00 <= low < 0xE000:
                    return ERROR, "half of a surrogate pair in a \\u escape"
                code = 0x10000 + ((code - 0xD800) << 10) + (low - 0xDC00)
                position += 6
            if code <= 0:
                return ERROR, "a \\u escape needs four hexadecimal digits, not all of them 0"
            out.append(chr(code))
        elif escape[1] in _PLAIN:
            out.append(_PLAIN[escape[1]])
        else:
            return ERROR, tr("\\{escape} is not a valid escape in a string", escape=escape[1])
    out.append(text[position:])
    return STRING, "".join(out)


def _unit(text: str, offset: int) -> int:
    digits = _HEX4.match(text, offset)
    return int(digits[0], 16) if digits else -1


_QUOTED = {c: f"\\u{c:04x}" for c in [*range(32), *range(0xDC00, 0xE000)]} | {
    ord(v): f"\\{k}" for k, v in _PLAIN.items() if k != "/"
}


def quote(text: str) -> str:
    """Return ``text`` as a quoted string of the language."""
    return f'"{text.translate(_QUOTED)}"'


def format_value(value: int, shape: Format) -> str:
    """Return ``value`` in OVN's spelling of ``shape``."""
    if shape is DECIMAL:
        return str(value)
    if shape is HEXADECIMAL:
        return hex(value) if value else "0"
    if shape is IPV4:
        return ip4(value)
    return ip6(value) if shape is IPV6 else mac(value)


def ip4(value: int) -> str:
    return f"{value >> 24}.{value >> 16 & 255}.{value >> 8 & 255}.{value & 255}"


def ip6(value: int) -> str:
    return socket.inet_ntop(socket.AF_INET6, value.to_bytes(16, "big"))


def mac(value: int) -> str:
    return value.to_bytes(6, "big").hex(":")


def format_number(value: int, shape: Format, mask: int | None) -> str:
    """Return a constant in OVN's spelling: an address mask that is a prefix is printed as its length."""
    text = format_value(value, shape)
    if mask is None:
        return text
    width = {IPV4: 32, IPV6: 128}.get(shape)
    if width is not None:
        length = mask.bit_count()
        if mask == prefix_mask(length, width):
            return f"{text}/{length}"
    return f"{text}/{format_value(mask, shape)}"
