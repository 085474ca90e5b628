"""Conflicts between rows: duplicate values, nested networks, and rules that hide other rules."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from functools import lru_cache
from typing import TypeVar

from ko_tui.ovn.addresses import is_subnet
from ko_tui.ovn.output.listings import Acl, Policy, Qos
from ko_tui.util.regex import regex

_Key = TypeVar("_Key", bound=Hashable)
_Rule = TypeVar("_Rule", Policy, Acl, Qos)
_ADDRESS_TEST = regex(r"(?P<field>ip[46]\.(?:src|dst)) == (?P<value>[0-9a-fA-F.:]+(?:/\d+)?)")


def shared_keys(pairs: Iterable[tuple[_Key, str]]) -> dict[_Key, list[str]]:
    """Return each key that is paired with more than one distinct value, with those values."""
    values_by_key: dict[_Key, dict[str, None]] = defaultdict(dict)
    for key, value in pairs:
        values_by_key[key][value] = None
    return {key: list(values) for key, values in values_by_key.items() if len(values) > 1}


def repeated(keys: Iterable[_Key]) -> dict[_Key, int]:
    """Return each key that occurs more than once, with its count."""
    return {key: count for key, count in Counter(keys).items() if count > 1}


def hidden_rules(
    rules: Sequence[_Rule], table: Callable[[_Rule], object], effect: Callable[[_Rule], object]
) -> Iterator[tuple[_Rule, _Rule]]:
    """Yield each rule that never applies, with the first earlier rule that takes all of its packets.

    ``rules`` are in the order of evaluation. Only rules of the same ``table`` with a different ``effect`` count.
    """
    for index, rule in enumerate(rules):
        for earlier in rules[:index]:
            competes = table(earlier) == table(rule) and covers(earlier.match, rule.match)
            if competes and effect(earlier) != effect(rule):
                yield rule, earlier
                break


def covers(wide: str, narrow: str) -> bool:
    """Return whether the match ``wide`` selects every packet that ``narrow`` does.

    Only equal terms, protocols and addresses are compared. In any other case the result is False.
    """
    narrow_terms = _terms(narrow)
    return all(
        term in narrow_terms or any(_term_covers(term, other) for other in narrow_terms)
        for term in _terms(wide)
    )


@lru_cache(4096)
def _terms(match: str) -> list[str]:
    """Return the terms of a plain conjunction. Any other match is one term."""
    return match.split(" && ") if set("|!(").isdisjoint(match) else [match]


def _term_covers(wide: str, narrow: str) -> bool:
    outer = _ADDRESS_TEST.fullmatch(wide)
    inner = _ADDRESS_TEST.fullmatch(narrow)
    if outer and inner and outer["field"] == inner["field"]:
        return is_subnet(inner["value"], outer["value"])
    return narrow.startswith(f"{wide}.") or (wide == "ip" and narrow.startswith(("ip4", "ip6")))
