"""The declared list of checks: each is made somewhere, with all the values that its texts name."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from itertools import product
from string import Formatter

import pytest

from ko_tui.backend.commands.report_result import report_result
from ko_tui.backend.model.finding import Finding, Report, Severity, definition_of, make_finding
from ko_tui.catalog import read_texts, texts_by_key
from ko_tui.i18n import tr
from ko_tui.render.lines import plain
from ko_tui.render.report import report_lines
from tests.support.texts import PACKAGE

CHECKS = read_texts("checks")
Assigned = dict[str, list[ast.expr]]


def calls(function_name: str = "make_finding") -> Iterator[tuple[str, ast.Call, Assigned]]:
    """Yield the place and the call of each finding, with what its function assigns to names."""
    for path in sorted(PACKAGE.rglob("*.py")):
        if f"{function_name}(" not in path.read_text(encoding="utf-8"):
            continue
        for function in ast.walk(ast.parse(path.read_text(encoding="utf-8"))):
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
                if isinstance(node, ast.Call) and getattr(node.func, "id", "") == function_name:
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


def placeholders_of(key: str, chosen: tuple[str, ...]) -> set[str]:
    texts = definition_of(key, chosen)
    parts = (texts_by_key("checks")[text] for part, text in texts.items() if part != "severity")
    return {name for text in parts for _, name, _, _ in Formatter().parse(text) if name}


def test_every_call_names_a_check_and_gives_the_values_of_its_texts() -> None:
    made = {
        word for path in PACKAGE.rglob("*.py") for word in re.findall(r'"([\w.-]+)"', path.read_text("utf-8"))
    }
    for place, call, assigned in calls():
        values = {keyword.arg for keyword in call.keywords}
        many = [{"", "many"} if "count" in values else {""}]
        for key in keys(call.args[0]) if None not in values else []:
            made.add(key)
            for chosen in product(*many, *(cases(key, one, assigned) for one in call.args[1:])):
                blanks = placeholders_of(key, chosen)
                assert blanks <= values, f"{place}: {key} {chosen} lacks {blanks - values}"
    assert CHECKS.keys() <= made


def test_a_finding_keeps_only_its_plain_facts() -> None:
    finding = make_finding("geneve.port", "ok", program=tr("the kernel"), port=6081)
    assert finding.facts == {"port": 6081}


def test_a_case_that_is_a_severity_keeps_the_title_alone() -> None:
    check = make_finding("ipv4.tcp_mtu_probing", "ok", about="n1", value="1")
    assert (check.severity, check.title, check.evidence) == (Severity.OK, "tcp_mtu_probing", "1")
    assert not check.next_step and check.object == "n1"


@pytest.mark.parametrize(
    ("nodes", "said"), [(2, " on n00, n01"), (9, " 9 places (n00, n01, n02 and others)")]
)
def test_many_places_with_the_same_result_are_one(nodes: int, said: str) -> None:
    checks = [make_finding("geneve.port", about=f"n{number:02}", program="") for number in range(nodes)]
    lines = [plain(line) for line in report_lines(checks, 100, show_passed=False)]
    assert sum("Geneve port" in line for line in lines) == 1
    assert f" INFO     Geneve port (UDP 6081){said}" in lines


@pytest.mark.parametrize(
    ("checks", "status"),
    [
        ([], 3),
        ([Finding(Severity.WARNING, "northd.many", "")], 1),
        ([make_finding("geneve.port", program="")], 0),
        ([make_finding("unread", name="x", why="", advice="")], 3),
    ],
)
def test_the_exit_status_of_a_report(checks: list[Finding], status: int) -> None:
    assert report_result(Report("", checks)).exit_status == status
