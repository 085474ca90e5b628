"""Each command prints the same in a process of its own, where imports are lazy, as in the process of the tests."""

import re
import shlex
import subprocess
import sys

import pytest

from ko_tui.cli.entry import main
from ko_tui.command_list import QUERIES
from tests.support.folders import ROOT
from tests.unit.outputs.commands import TEXT_ONLY, WITH_JSON

LINES = {line.split()[0]: line for line in reversed((WITH_JSON | TEXT_ONLY).values())}


def without_numbers(text):
    """Ages and durations differ between two runs."""
    return re.sub(r"\d+", "0", text).split()


def test_no_command_is_left_out():
    assert QUERIES.keys() - LINES.keys() == {"mcp"}  # a server: its own tests start it as a process


@pytest.mark.parametrize("command", sorted(LINES))
def test_a_command_in_a_fresh_process(command, capsys, monkeypatch):
    words = ["--demo", *shlex.split(LINES[command])]
    monkeypatch.chdir(ROOT)
    done = subprocess.run(
        [sys.executable, "-m", "ko_tui", *words], capture_output=True, text=True, stdin=subprocess.DEVNULL
    )
    status = main(words)
    out, err = capsys.readouterr()
    assert without_numbers(done.stderr) == without_numbers(err)
    assert without_numbers(done.stdout) == without_numbers(out)
    assert done.returncode == status
