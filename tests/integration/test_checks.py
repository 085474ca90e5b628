"""The tests of ``tests/unit/test_checks.py`` that take long."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from itertools import product
from string import Formatter

from ko_tui.backend.operations.model import declared
from ko_tui.texts import read, texts_in
from tests.shown_texts import ROOT, parsed, shown_texts

CHECKS = read("en", "checks")
Assigned = dict[str, list[ast.expr]]


def calls() -> Iterator[tuple[str, ast.Call, Assigned]]:
    """Yield the place and the call of each ``found``, with what its function assigns to names."""
    for path in sorted(ROOT.rglob("*.py")):
        for function in ast.walk(parsed(path)):
            if not isinstance(function, ast.FunctionDef):
                continue
            assigned: Assigned = {}
            for node in ast.walk(function):
                if isinstance(node, ast.Assign):
                    target, value = node.targets[0], node.value
                    pairs = [(target, value)]
                    if isinstance(target, ast.Tuple) and isinstance(value, ast.Tuple):
                        pairs = list(zip(target.elts, value.elts, strict=True))
                    for name, one in pairs:
                        assigned.setdefault(getattr(name, "id", ""), []).append(one)
            for node in ast.walk(function):
                if isinstance(node, ast.Call) and getattr(node.func, "id", "") == "found":
                    yield f"{path.name}:{node.lineno}", node, assigned


def keys(key: ast.expr) -> list[str]:
    """Return the checks that an argument can name; none for a variable."""
    if isinstance(key, ast.IfExp):
        return keys(key.body) + keys(key.orelse)
    parts = key.values if isinstance(key, ast.JoinedStr) else [key]
    texts = [re.escape(str(part.value)) if isinstance(part, ast.Constant) else ".+" for part in parts]
    return [name for name in CHECKS if texts != [".+"] and re.fullmatch("".join(texts), name)]


def cases(key: str, argument: ast.expr, assigned: Assigned) -> set[str]:
    """Return what an argument can be: the texts in it, or any case of the check."""
    if isinstance(argument, ast.IfExp):
        return cases(key, argument.body, assigned) | cases(key, argument.orelse, assigned)
    if isinstance(argument, ast.Constant):
        return {str(argument.value)}
    if isinstance(argument, ast.Name) and argument.id in assigned:
        return set().union(*(cases(key, value, assigned) for value in assigned[argument.id]))
    return {name for name, value in CHECKS[key].items() if isinstance(value, dict)} | {""}


def test_every_call_names_a_check_and_gives_the_values_of_its_texts() -> None:
    made = shown_texts().constants
    for place, call, assigned in calls():
        values = {keyword.arg for keyword in call.keywords}
        many = [{"", "many"} if "count" in values else {""}]
        for key in keys(call.args[0]) if None not in values else []:
            made.add(key)
            for chosen in product(*many, *(cases(key, one, assigned) for one in call.args[1:])):
                texts = declared(key, chosen)
                parts = (texts_in("en", "checks")[text] for part, text in texts.items() if part != "severity")
                blanks = {name for text in parts for _, name, _, _ in Formatter().parse(text) if name}
                assert blanks <= values, f"{place}: {key} {chosen} lacks {blanks - values}"
    assert CHECKS.keys() - made == {"component"}  # what its own checks have in common
