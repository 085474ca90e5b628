"""Find the bits that a match tests for equality, without parsing every match."""

import re
from collections.abc import Iterator, Sequence
from functools import cache, lru_cache

from ko_tui.ovn.addresses import packed
from ko_tui.ovn.language.lexer import parse_number
from ko_tui.ovn.language.match import ChassisResident, Compare, Expression, Range, terms, walk
from ko_tui.ovn.language.match_cache import cached_by_match
from ko_tui.ovn.language.match_parser import parse_or_none
from ko_tui.ovn.simulate.matching import (
    UNMATCHED,
    Scope,
)
from ko_tui.ovn.simulate.packet_state import FieldLocation, locate_field
from ko_tui.ovn.versions import OvnVersion
from ko_tui.util.regex import regex

Key = tuple[object, ...]
# A key of the state and a mask of its bits. For a port group: the port field, with mask 0.
Dimension = tuple[str, int]
_CONSTANT = regex(
    r"""( \{[^{}"]*(?:"[^"\\]*"[^{}"]*)*\} | "[^"\\]*(?:\\.[^"\\]*)*"
        | (?<=[=<>][ ])(?: [@$][\w.]+ | [0-9a-fA-F:][0-9a-fA-F:.x/]* ) )""",
    re.VERBOSE | re.DOTALL,
)
"""The right-hand side of a comparison. It matches at most once in each comparison."""
_SEVERAL = regex(r'[, \\]|""')
_ADDRESS_TERM = regex(
    r" == (?:([0-9.]{7,15})|((?:[0-9a-f]{2}:){5}[0-9a-f]{2})|([0-9a-f]*:[0-9a-f:]+))(?: &&|\Z)"
)
_NOT_A_PLAIN_CONJUNCTION = regex(r"[|(\\]|/[/*]")  # alternatives, nesting, escapes or comments
_SHARED_FLOWS = 8192  # matches to remember: all switches have the same flows for Services


@cached_by_match(_SHARED_FLOWS)
def required_address(match: str, version: OvnVersion) -> tuple[Dimension, int] | None:
    """Return a field and the address that a packet must have in it, if that is plain from the text of a match.

    This takes a fraction of the time of :func:`signature`. Most flows of a large cluster are for one address.
    """
    term = _ADDRESS_TERM.search(match)
    if term is None or _NOT_A_PLAIN_CONJUNCTION.search(match):
        return None
    before, _, field = match[: term.start()].rpartition("&& ")
    location = None if before.count('"') % 2 else _locate_compared(field, version)
    if location is None:
        return None
    ipv4, mac, ipv6 = term.groups()
    octets = bytes.fromhex(mac.replace(":", "")) if mac else packed(ipv4 or ipv6)
    if not octets:
        return None
    address = int.from_bytes(octets)
    return (location.key, location.mask), address << location.shift & location.mask


@lru_cache(256)
def _locate_compared(field: str, version: OvnVersion) -> FieldLocation | None:
    """Return where a packet has a field that nodes compare with numbers; None for any other name."""
    equalities = _equalities(f"{field} == 0", version) if re.fullmatch(r"[\w.]+", field) else ()
    return next((location for location, _ in equalities), None)


def signature(match: str, scope: Scope) -> tuple[tuple[Dimension, ...], Key] | None:
    """Return the bits that a match tests for equality, and their values; None if it names an unknown port."""
    bits: dict[str, tuple[int, int]] = {}  # key of the state -> mask and value
    group: tuple[str, str] | None = None  # the port field and the name of the first port group
    for location, text in _equalities(match, scope.version):
        mask = location.mask
        if text[0] == "@":
            group = group or (location.key, text[1:])
            continue
        if text[0] == '"':
            value = scope.port_number(text[1:-1])
            if value is None:
                return None
        elif (constant := parse_number(text)) is not None:
            value = constant.value << location.shift
            if constant.mask is not None:
                mask &= constant.mask << location.shift
        else:
            continue
        if mask:
            old_mask, old_value = bits.get(location.key, (0, 0))
            bits[location.key] = (old_mask | mask, old_value | value & mask)
    keys = sorted(bits)
    dimensions = tuple((key, bits[key][0]) for key in keys)
    values: Key = tuple(bits[key][1] for key in keys)
    if group is not None:
        return (*dimensions, (group[0], 0)), (*values, group[1])
    return dimensions, values


@cached_by_match(_SHARED_FLOWS)
def _equalities(match: str, version: OvnVersion) -> Sequence[tuple[FieldLocation, str]]:
    """Return the field and the constant's text for each top-level ``==`` with a single value.

    Matches that differ only in their constants are parsed once, because a cluster has thousands of them.
    """
    parts = _CONSTANT.split(match)
    shapes = _shapes(version)
    shape = "?".join(parts[::2])
    if shape not in shapes:
        tree = parse_or_none(match, version)
        if tree is None:
            return ()
        shapes[shape] = list(_required(tree, len(parts) // 2, version))
    constants = ((location, parts[position].strip("{ }")) for position, location in shapes[shape])
    return [(location, text) for location, text in constants if not _SEVERAL.search(text)]


@cache
def _shapes(version: OvnVersion) -> dict[str, list[tuple[int, FieldLocation]]]:
    """Return the cache from a match without its constants to the result of ``_required``."""
    return {}


def _required(match: Expression, constants: int, version: OvnVersion) -> Iterator[tuple[int, FieldLocation]]:
    """Yield the position of the constant in the split match, and the field, for each top-level ``==``."""
    top_level = {id(term) for term in terms(match)}
    compared = [term for term in walk(match) if isinstance(term, Compare | Range | ChassisResident)]
    if len(compared) != constants:
        return  # _CONSTANT missed one, as in 80 == tcp.dst, so the positions would be wrong
    for number, term in enumerate(compared):
        if id(term) in top_level and isinstance(term, Compare) and term.op == "==":
            location = locate_field(version, term.field)
            if location is not None and term.field.name not in UNMATCHED:
                yield 2 * number + 1, location
