"""Every mutation and every fault, in a cluster of the real controller. It takes about an hour."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.prerequisites import needs_controller

pytestmark = needs_controller


@pytest.mark.timeout(7200)
def test_status_names_the_owners_and_no_command_contradicts_the_packets(tmp_path: Path) -> None:
    for step in ("record", "judge", "mutations", "unseen-tag", "faults"):
        command = [sys.executable, "-m", "tests.support.drift", step, str(tmp_path)]
        result = subprocess.run(command, capture_output=True, text=True, check=False)
        assert result.returncode == 0, result.stdout + result.stderr
