"""Find the bits that a match tests for equality, without parsing every match."""

from __future__ import annotations

import re
from collections.abc import Iterator
from functools import cache

from ko_tui.ovn.language.lexer import parse_number
from ko_tui.ovn.language.match import ChassisResident, Compare, Expression, Range, terms, walk
from ko_tui.ovn.language.match_parser import parse_or_none
from ko_tui.ovn.simulate.matching import (
    UNMATCHED,
    Scope,
)
from ko_tui.ovn.simulate.packet_state import FieldLocation, locate_field
from ko_tui.ovn.versions import OvnVersion
from ko_tui.util.regex import regex

Key = tuple[object, ...]
# A dimension of a group: a key of the state and which of its bits; for a port group, the port's field and no bits.
Dimension = tuple[str, int]
_CONSTANT = regex(
    r"""( \{[^{}"]*(?:"[^"\\]*"[^{}"]*)*\} | "[^"\\]*(?:\\.[^"\\]*)*"
        | (?<=[=<>][ ])(?: [@$][\w.]+ | [0-9a-fA-F:][0-9a-fA-F:.x/]* ) )""",
    re.VERBOSE | re.DOTALL,
)
"""What a comparison is made with: at most one text of each comparison."""
_SEVERAL = regex(r'[, \\]|""')


def signature(match: str, scope: Scope) -> tuple[tuple[Dimension, ...], Key] | None:
    """Return the bits that a match tests for equality and their values; None when it can never match here.

    Matches that differ by their constants alone are parsed once: a cluster has thousands of them.
    """
    texts = _CONSTANT.split(match)
    shapes = _shapes(scope.version)
    shape = "?".join(texts[::2])
    if shape not in shapes:
        tree = parse_or_none(match, scope.version)
        if tree is None:
            return (), ()
        shapes[shape] = list(_required(tree, len(texts) // 2, scope.version))
    bits: dict[str, tuple[int, int]] = {}
    group: tuple[str, str] | None = None
    for at, place in shapes[shape]:
        text = texts[at].strip("{ }")
        if _SEVERAL.search(text):
            continue
        mask = place.mask
        if text[0] == "@":
            group = group or (place.key, text[1:])
            continue
        if text[0] == '"':
            value = scope.number(text[1:-1])
            if value is None:
                return None
        elif (constant := parse_number(text)) is not None:
            value = constant.value << place.shift
            if constant.mask is not None:
                mask &= constant.mask << place.shift
        else:
            continue
        if mask:
            old_mask, old_value = bits.get(place.key, (0, 0))
            bits[place.key] = (old_mask | mask, old_value | value & mask)
    names = sorted(bits)
    dimensions = tuple((name, bits[name][0]) for name in names)
    values: Key = tuple(bits[name][1] for name in names)
    if group is not None:
        return (*dimensions, (group[0], 0)), (*values, group[1])
    return dimensions, values


@cache
def _shapes(version: OvnVersion) -> dict[str, list[tuple[int, FieldLocation]]]:
    """Return what is known of matches without their constants: where the constant of each required field is."""
    return {}


def _required(match: Expression, constants: int, version: OvnVersion) -> Iterator[tuple[int, FieldLocation]]:
    """Yield the place of each field that a match requires to have one value, and the position of the value's text."""
    required = {id(term) for term in terms(match)}
    compared = [term for term in walk(match) if isinstance(term, Compare | Range | ChassisResident)]
    for at, term in enumerate(compared if len(compared) == constants else ()):  # 80 == tcp.dst has no text
        if id(term) in required and isinstance(term, Compare) and term.op == "==":
            place = locate_field(version, term.field)
            if place is not None and term.field.name not in UNMATCHED:
                yield 2 * at + 1, place
