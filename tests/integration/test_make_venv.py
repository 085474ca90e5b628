"""With an old Python, make uses a newer one, or stops with one line."""

import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.folders import ROOT

# Runs the real version check of make-venv, with the version of an old Python.
OLD_PYTHON = f"""#!/bin/sh
[ "$1" = -c ] && exec {sys.executable} -c "import sys; sys.version_info = (3, 6, 8); $2"
"""


@pytest.fixture
def programs(tmp_path: Path) -> Path:
    """The only folder in PATH: an old python3, and no uv."""
    folder = tmp_path / "bin"
    folder.mkdir()
    for name in ("chmod", "dirname", "ls", "rm", "tail"):
        (folder / name).symlink_to(shutil.which(name) or name)
    (folder / "python3").write_text(OLD_PYTHON)
    (folder / "python3").chmod(0o755)
    return folder


def make_venv(programs: Path) -> subprocess.CompletedProcess[str]:
    command = [ROOT / "tests/make-venv", "python3", programs.with_name("venv")]
    return subprocess.run(command, env={"PATH": str(programs)}, capture_output=True, text=True)


def test_a_newer_python_beside_the_old_one_is_used(programs: Path) -> None:
    (programs / "python3.15").symlink_to(Path(sys.executable).resolve())
    assert make_venv(programs).returncode == 0
    assert "python 3.15" in subprocess.check_output([programs.with_name("venv") / "bin/pip", "-V"], text=True)


def test_without_one_it_stops_with_one_line(programs: Path) -> None:
    done = make_venv(programs)
    (line,) = (done.stdout + done.stderr).splitlines()
    assert done.returncode == 1 and "PYTHON=" in line
    assert not programs.with_name("venv").exists()
