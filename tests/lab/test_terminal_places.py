"""Other places than the trace, on the real cluster: the console, the dashboard, a poor terminal."""

from pathlib import Path

import pytest

from tests.integration.e2e.terminal import PROGRAM, Terminal
from tests.support.lab.running import RunningLab
from tests.support.prerequisites import needs_tmux

pytestmark = [pytest.mark.e2e, pytest.mark.lab, needs_tmux]


def test_the_console_refuses_what_changes_something(running_lab: RunningLab, tmp_path: Path) -> None:
    with Terminal(PROGRAM, tmp_path, environment=running_lab.environment()) as terminal:
        terminal.wait("Dropping now")
        terminal.keys(":")
        terminal.type("console")
        terminal.keys("Enter")
        terminal.wait("Type a tool", ">")
        terminal.type("nbctl ls-add evil")
        terminal.keys("Enter")
        terminal.wait("Blocked (read-only mode)", "not a known read-only command")
        terminal.type("nbctl ls-list")
        terminal.keys("Enter")
        assert "evil" not in terminal.wait("(ovn-default)").split("Console", 1)[1].split("\n", 1)[1]


def test_a_dashboard_takes_no_acting_keys(running_lab: RunningLab, tmp_path: Path) -> None:
    command = [*PROGRAM, "--dashboard"]
    with Terminal(command, tmp_path, width=120, height=40, environment=running_lab.environment()) as terminal:
        terminal.wait("Northbound DB  3/3", "✔ ovn-northd", "Dropping now")
        terminal.keys("2", ":", "4")
        assert "Status" in terminal.wait("4 is turned off").splitlines()[0]


def test_a_poor_terminal_gets_plain_signs(running_lab: RunningLab, tmp_path: Path) -> None:
    poor = {**running_lab.environment(), "LANG": "C", "LC_ALL": "C", "NO_COLOR": "1"}
    with Terminal(PROGRAM, tmp_path, environment=poor) as terminal:
        shown = terminal.wait("Dropping now")
        drawn = [line for line in shown.splitlines() if "hostile" not in line]
        assert all(character.isascii() for line in drawn for character in line)
