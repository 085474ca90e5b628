"""``make test-ci`` and ``make test-long`` run all their stages, and then list the failures."""

import os
import subprocess
from pathlib import Path

import pytest

from tests.support.folders import ROOT


def run_stages(
    folder: Path, pytest_script: str, target: str = "ci", parts: str = ""
) -> subprocess.CompletedProcess[str]:
    """Run the stages with a shell script in place of pytest, and without unpacking another release of OVN."""
    with_ovn = folder / "tests/with-ovn"
    with_ovn.parent.mkdir(exist_ok=True)
    with_ovn.write_text('#!/bin/sh\nshift; exec "$@"')
    with_ovn.chmod(0o755)
    command = [ROOT / "tests/run-stages", target, "logs", "sh", "-c", pytest_script, "pytest"]
    return subprocess.run(
        command, cwd=folder, env=os.environ | {"PARTS": parts}, capture_output=True, text=True
    )


@pytest.mark.parametrize(("target", "count"), [("ci", 2), ("long", 10)])
def test_a_failed_stage_hides_no_other(tmp_path: Path, target: str, count: int) -> None:
    failed = run_stages(tmp_path, "echo = FAILURES =; echo FAILED tests/a.py; exit 1", target)
    stages = len(list(tmp_path.glob("logs/*.log")))
    assert failed.returncode == 1
    assert failed.stdout.partition("Failures:")[2].count("FAILED tests/a.py") == stages == count


def test_only_the_failures_of_this_run_count(tmp_path: Path) -> None:
    assert run_stages(tmp_path, "exit 3").returncode == 1
    assert run_stages(tmp_path, "exit 0").returncode == 0


def test_a_named_part_runs_alone(tmp_path: Path) -> None:
    assert run_stages(tmp_path, "exit 0", "long", "kernel").returncode == 0
    assert [log.name for log in tmp_path.glob("logs/*.log")] == ["kernel.log"]
    assert "The parts are: offline" in run_stages(tmp_path, "exit 0", "long", "kernal").stderr


def test_a_part_starts_again_after_an_edit(tmp_path: Path) -> None:
    def progress_file() -> str:
        return run_stages(tmp_path, 'echo "$4"', "long", "kernel").stdout

    before = progress_file()
    assert ".passed" in before and progress_file() == before
    (tmp_path / "tests/test_a.py").write_text("edited")
    assert progress_file() != before
