"""``make test-release`` runs all its stages, and then lists the failures."""

from __future__ import annotations

import subprocess
from pathlib import Path

from tests.support.folders import ROOT


def run_stages(folder: Path, pytest_script: str) -> subprocess.CompletedProcess[str]:
    """Run the stages with a shell script in place of pytest, and without unpacking another release of OVN."""
    with_ovn = folder / "tests/with-ovn"
    with_ovn.parent.mkdir(exist_ok=True)
    with_ovn.write_text('#!/bin/sh\nshift; exec "$@"')
    with_ovn.chmod(0o755)
    command = [ROOT / "tests/run-release", "logs", "sh", "-c", pytest_script, "pytest"]
    return subprocess.run(command, cwd=folder, capture_output=True, text=True)


def test_a_failed_stage_hides_no_other(tmp_path: Path) -> None:
    failed = run_stages(tmp_path, "echo FAILED tests/a.py; exit 1")
    stages = len(list(tmp_path.glob("logs/*.log")))
    assert failed.returncode == 1
    assert failed.stdout.partition("Failures:")[2].count("FAILED tests/a.py") == stages == 7


def test_only_the_failures_of_this_run_count(tmp_path: Path) -> None:
    assert run_stages(tmp_path, "exit 3").returncode == 1
    assert run_stages(tmp_path, "exit 0").returncode == 0
