"""The limits of ``make lint``: each measure finds its kind, and the list of exceptions can only shrink."""

import pytest

from lint.limits import shrunk, violations
from lint.measures import LIMITS, Module


def branches(count: int) -> str:
    return "def decide(x):\n" + "    if x: x()\n" * count


CASES = {
    "complexity": (branches(19), branches(20), {"m.py:decide": 21}),
    "high-complexity": (branches(9), branches(10), {"total": 1}),
    "nested-conditionals": ("a if x else b", "a if x else b if y else c", {"m.py": 1}),
    "conditional-loops": ("for a in b: ...", "for a in b if c else (): ...", {"m.py": 1}),
    "parallel-assignments": ("a, b = b, a", "a, b = x, y", {"m.py": 1}),
    "banners": ("# a comment\n", "# -- a topic --\n", {"m.py": 1}),
}
"""Limit -> code that keeps it, code that exceeds it, and what is measured then."""


@pytest.mark.parametrize("name", LIMITS)
def test_a_measure_begins_at_its_limit(name: str) -> None:
    within, beyond, expected = CASES[name]
    assert LIMITS[name].measure([Module("m.py", within)]) == {}
    assert LIMITS[name].measure([Module("m.py", beyond)]) == expected


@pytest.mark.parametrize(
    ("measured", "count"),
    [({"a.py": 600}, 0), ({"a.py": 601}, 1), ({"a.py": 599}, 1), ({}, 1), ({"a.py": 600, "b.py": 501}, 1)],
)
def test_only_the_listed_value_passes(measured: dict[str, int], count: int) -> None:
    assert len(list(violations({"complexity": measured}, {"complexity": {"a.py": 600}}))) == count


def test_shrinking_never_adds_or_raises_an_exception() -> None:
    allowed = {"complexity": {"grown.py": 600, "shorter.py": 600, "split.py": 600}}
    measured = {"complexity": {"grown.py": 700, "shorter.py": 550, "new.py": 501}}
    assert shrunk(measured, allowed) == {"complexity": {"grown.py": 600, "shorter.py": 550}}
