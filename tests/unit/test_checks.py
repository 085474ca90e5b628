"""The declared list of checks: each is made somewhere, with all the values that its texts name."""

from __future__ import annotations

import pytest

from ko_tui.backend.operations.model import Check, Report, Severity, found
from ko_tui.cli.output import print_report
from ko_tui.render.lines import plain
from ko_tui.render.report import report_lines


def test_a_case_that_is_a_severity_keeps_the_title_alone() -> None:
    check = found("ipv4.tcp_mtu_probing", "ok", about="n1", value="1")
    assert (check.severity, check.title, check.evidence) == (Severity.OK, "tcp_mtu_probing", "1")
    assert not check.next_step and check.object == "n1"


@pytest.mark.parametrize(("nodes", "said"), [(2, " on n01"), (9, " 9 places (n00, n01, n02 and others)")])
def test_many_places_with_the_same_result_are_one(nodes: int, said: str) -> None:
    checks = [found("geneve.port", about=f"n{number:02}", program="") for number in range(nodes)]
    lines = [plain(line) for line in report_lines(checks, 100, well=False)]
    assert sum("Geneve port" in line for line in lines) == (nodes if nodes == 2 else 1)
    assert f" INFO     Geneve port (UDP 6081){said}" in lines


@pytest.mark.parametrize(
    ("checks", "status"),
    [
        ([], 3),
        ([found("northd.many", active=2, states="")], 1),
        ([found("geneve.port", program="")], 0),
        ([found("unread", name="x", why="", advice="")], 3),
    ],
)
def test_the_exit_status_of_a_report(checks: list[Check], status: int) -> None:
    assert print_report(Report("", checks)) == status
