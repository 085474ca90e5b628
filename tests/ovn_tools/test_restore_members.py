"""A member's database file, as the real ovsdb-tool reads it."""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path

import pytest

from ko_tui.backend.operations.restore.member_files import examine
from tests.unit.operations.test_restore_members import NB
from tests.unit.restore_model import member


@pytest.mark.skipif(shutil.which("ovsdb-tool") is None, reason="Open vSwitch is not installed here")
def test_the_real_tool_reads_the_same_of_a_members_file(tmp_path: Path) -> None:
    """The tests' own files are what ovsdb-tool takes for a member's; it makes of them what is expected."""
    (tmp_path / "in").write_bytes(member(6))
    argv = ["ovsdb-tool", "cluster-to-standalone", str(tmp_path / "out"), str(tmp_path / "in")]
    done = subprocess.run(argv, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    assert examine("a", (tmp_path / "out").read_bytes(), NB).rows == {"Logical_Switch": 6}
