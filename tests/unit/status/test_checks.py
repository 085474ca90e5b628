"""The keys and facts of findings, and reports of them."""

from collections import Counter

import pytest

from ko_tui.backend.commands.report_result import report_result
from ko_tui.backend.model.finding import Finding, Report, unread
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.model.severity import Severity
from ko_tui.render.lines import plain
from ko_tui.render.report import report_lines
from ko_tui.texts.i18n import tr
from tests.support.faults_for_tests import AnyFault
from tests.support.problem_examples import subclasses_in_network
from tests.support.texts import PACKAGE


def test_the_key_of_a_problem_is_written_in_one_file() -> None:
    keys = {problem.key for problem in subclasses_in_network(Problem) if "." in vars(problem).get("key", "")}
    files = Counter(
        key for path in PACKAGE.rglob("*.py") for key in keys.intersection(path.read_text("utf-8").split('"'))
    )
    assert {key for key in keys if files[key] != 1} == set()


def test_a_finding_keeps_only_its_plain_facts() -> None:
    assert unread("logs", tr("no response")).facts == {"name": "logs", "advice": ""}


@pytest.mark.parametrize(
    ("nodes", "said"), [(2, " on n00, n01"), (9, " 9 places (n00, n01, n02 and others)")]
)
def test_many_places_with_the_same_result_are_one(nodes: int, said: str) -> None:
    checks = [
        Finding(
            AnyFault("geneve.port"),
            Severity.INFO,
            "Geneve port (UDP 6081)",
            "no listener",
            next_step="Check it.",
            object=f"n{number:02}",
        )
        for number in range(nodes)
    ]
    lines = [plain(line) for line in report_lines(checks, 100, show_passed=False)]
    assert sum("Geneve port" in line for line in lines) == 1
    assert f" INFO     Geneve port (UDP 6081){said}" in lines


@pytest.mark.parametrize(
    ("checks", "status"),
    [
        ([], 3),
        ([Finding(AnyFault("northd.many"), Severity.WARNING, "")], 1),
        ([Finding(AnyFault("geneve.port"), Severity.INFO, "")], 0),
        ([unread("x", "")], 3),
    ],
)
def test_the_exit_status_of_a_report(checks: list[Finding], status: int) -> None:
    assert report_result(Report("", checks)).exit_status == status
