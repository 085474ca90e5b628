"""A check in a new module runs in every command, without an edit elsewhere. Each command is a fresh process."""

from __future__ import annotations

import json
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

import ko_tui
from tests.support.new_checks import COMMANDS, KEYS, MODULE, SOURCE


@pytest.fixture(scope="module")
def checkout(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("new-check")
    shutil.copytree(Path(ko_tui.__file__).parent, folder / "ko_tui")
    (folder / MODULE).write_text(SOURCE)
    return folder


@pytest.mark.parametrize("command", COMMANDS)
def test_a_command_runs_the_checks_of_a_new_module(checkout: Path, command: str) -> None:
    argv = [sys.executable, "-m", "ko_tui", "--demo", *command.split(), "--json"]
    run = subprocess.run(argv, env={"PYTHONPATH": str(checkout)}, cwd="/", capture_output=True, text=True)
    assert {finding["key"] for finding in json.loads(run.stdout)["findings"]} >= KEYS
