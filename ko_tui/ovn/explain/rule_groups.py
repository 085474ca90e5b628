"""Group the rules of a table that differ only by their ports and addresses. Works for logical flows and OpenFlow."""

from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from typing import NamedTuple

from msgspec import Struct

from ko_tui.util.regex import regex

MIN_GROUP = 3  # rules; fewer are easier to read one by one
_TESTED_FIELD = regex(r"(?<![\w.])([\w.]+(?:\[[\d.]+\])?)(?: =|=)?$")


class RuleShape(NamedTuple):
    """A rule without its ports and addresses, which are in ``values``. ``texts[i]`` comes before ``values[i]``.

    Rules are grouped if their ``texts`` and their ``kind`` are equal.
    """

    texts: tuple[str, ...]
    values: Sequence[str]
    kind: Hashable = None


class RuleGroup[R](Struct, frozen=True, eq=False):
    """Similar rules of one priority, or a single rule.

    ``examples`` are a few of them: whatever differs among the rules also differs among these. ``value_counts`` has the
    number of distinct values of each tested field that has several.
    """

    rules: Sequence[R]
    examples: Sequence[R] = ()
    value_counts: Mapping[str, int] = {}


def group_rules[R](rules: Iterable[R], shape_of: Callable[[R], RuleShape]) -> list[RuleGroup[R]]:
    """Return the rules in groups, each at the place of its first rule."""
    similar: dict[tuple[tuple[str, ...], Hashable], list[tuple[R, Sequence[str]]]] = {}
    for rule in rules:
        texts, values, kind = shape_of(rule)
        similar.setdefault((texts, kind), []).append((rule, values))
    groups = []
    for (texts, _), members in similar.items():
        if len(members) >= MIN_GROUP:
            groups.append(_make_group(texts, members))
        else:
            groups += [RuleGroup([rule]) for rule, _ in members]
    return groups


def _make_group[R](texts: Sequence[str], members: Sequence[tuple[R, Sequence[str]]]) -> RuleGroup[R]:
    rules = [rule for rule, _ in members]
    examples = {0, len(rules) - 1}
    counts: dict[str, int] = {}
    columns = zip(*(values for _, values in members), strict=True)
    for text, column in zip(texts, columns, strict=False):
        count = len(set(column))
        if count == 1:
            continue
        examples.add(next(index for index, value in enumerate(column) if value != column[0]))
        if field := _TESTED_FIELD.search(text):
            counts.setdefault(field[1], count)
    return RuleGroup(rules, [rules[index] for index in sorted(examples)], counts)
