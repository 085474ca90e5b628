"""The filter for OpenFlow flows, in the syntax of ovs-flowviz(8)."""

import ipaddress
import operator
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial

from ko_tui.ovn.ovs_flow import match_fields
from ko_tui.util.filters import read_filter
from ko_tui.util.regex import regex
lazy from ko_tui.ovn.output.dump_flows import Rate

_FlowTest = Callable[["Rate"], bool]
_Describe = Callable[["Rate"], str]

_NUMERIC_FIELDS: dict[str, Callable[[Rate], float]] = {
    "table": lambda rate: -1 if rate.flow.table is None else rate.flow.table,
    "priority": lambda rate: rate.flow.priority,
    "n_packets": lambda rate: rate.flow.packets or 0,
    "n_bytes": lambda rate: rate.flow.bytes or 0,
    "rate": lambda rate: rate.per_second or 0.0,
}
_PORT_FIELDS = ("tp_src", "tp_dst", "tcp_src", "tcp_dst", "udp_src", "udp_dst", "sctp_src", "sctp_dst")
_OPERATORS: dict[str, Callable[[float, float], bool]] = {
    "=": operator.eq,
    "!=": operator.ne,
    "<": operator.lt,
    ">": operator.gt,
    "<=": operator.le,
    ">=": operator.ge,
}
_SIGNS = r"!=|<=|>=|~=|=|<|>|~"
_COMPARISON = regex(rf"^([A-Za-z][\w.]*)({_SIGNS})(.+)$")
_SPACED_SIGN = regex(rf"(?<=\w)\s+({_SIGNS})\s+(?=\S)")  # ``n_packets > 0`` is one term


def filter_flows(
    rates: Sequence[Rate], text: str, stage_of: _Describe, names_of: _Describe = lambda _: ""
) -> list[Rate]:
    """Return the flows that match a filter. Its terms are comparisons or texts, joined by and, or and not.

    ``stage_of`` returns the logical stage of a flow. ``names_of`` returns what the screen shows for a flow, which a
    term also searches.
    """
    alternatives = _parse(text, stage_of, names_of)
    if not alternatives:
        return list(rates)
    return [
        rate
        for rate in rates
        if any(all(test(rate) == expected for test, expected in terms) for terms in alternatives)
    ]


def _parse(text: str, stage_of: _Describe, names_of: _Describe) -> list[list[tuple[_FlowTest, bool]]]:
    """Return the alternatives of a filter; each is a list of tests with their expected results."""
    alternatives: list[list[tuple[_FlowTest, bool]]] = [[]]
    negations = 0
    for word in _SPACED_SIGN.sub(r"\1", text).split():
        if word in ("or", "||"):
            alternatives.append([])
        elif word in ("not", "!"):
            negations += 1
        elif word not in ("and", "&&"):
            term = word.lstrip("!")
            test = _comparison(term, stage_of)
            if test is None:
                term = word.removeprefix("!")
                test = _text_search(term, names_of)
            negations += len(word) - len(term)
            alternatives[-1].append((test, negations % 2 == 0))
            negations = 0
    return [terms for terms in alternatives if terms]  # the term after a final ``or`` is not typed yet


def _text_search(text: str, names_of: _Describe) -> _FlowTest:
    test = read_filter(text).test or bool
    return lambda rate: bool(test(rate.flow.raw) or test(names_of(rate)))


def _comparison(term: str, stage_of: _Describe) -> _FlowTest | None:
    """Return the test for a term such as ``table=12``; None if the term is not a comparison."""
    parts = _COMPARISON.match(term)
    if parts is None:
        return None
    name, sign, value = parts.groups()
    expected = sign != "!="
    if name == "cookie":
        cookie = value.lower().removeprefix("0x").zfill(8)[:8]
        return lambda rate: (rate.flow.cookie == cookie) == expected
    if name == "stage":
        return lambda rate: (value in stage_of(rate)) == expected
    if name == "port":
        return lambda rate: _has_port(rate, value) == expected
    if name in _NUMERIC_FIELDS:
        return _numeric_comparison(_NUMERIC_FIELDS[name], sign, value)
    if "," in value or sign == "~" or name in ("actions", "duration"):
        return None  # a copied part of a flow
    return partial(_compare_match_field, name, sign, value)


def _numeric_comparison(number_of: Callable[[Rate], float], sign: str, value: str) -> _FlowTest | None:
    number = _number(value)
    if number is None or sign not in _OPERATORS:
        return None
    return lambda rate: _OPERATORS[sign](number_of(rate), number)


def _compare_match_field(name: str, sign: str, value: str, rate: Rate) -> bool:
    """Compare a field of the match as a number, else as text. ``~=`` applies the field's prefix or mask."""
    field = match_fields(rate.flow.match.lower()).get(name)
    if not field:
        return False
    if sign == "~=":
        return _overlaps(field, value)
    field_number = _number(field)
    number = _number(value)
    if field_number is not None and number is not None:
        return _OPERATORS[sign](field_number, number)
    return sign in ("=", "!=") and (field == value.lower()) == (sign == "=")


def _has_port(rate: Rate, port: str) -> bool:
    return any(
        _overlaps(value, port)
        for name, value in match_fields(rate.flow.match.lower()).items()
        if name in _PORT_FIELDS
    )


def _overlaps(field: str, value: str) -> bool:
    """Return whether a field matches ``value``, or lies within the network ``value``."""
    try:
        field_network = ipaddress.ip_network(field, strict=False)
        network = ipaddress.ip_network(value, strict=False)
    except ValueError:
        return _matches_under_mask(field, value)
    return field_network.version == network.version and field_network.overlaps(network)


def _matches_under_mask(field: str, value: str) -> bool:
    bits_text, _, mask_text = field.partition("/")
    bits = _number(bits_text)
    mask = _number(mask_text) if mask_text else -1
    number = _number(value)
    if isinstance(bits, int) and isinstance(mask, int) and isinstance(number, int):
        return bits & mask == number & mask
    return field == value.lower()


def _number(text: str) -> int | float | None:
    with suppress(ValueError):
        return int(text, 0)
    with suppress(ValueError):
        return float(text)
    return None
