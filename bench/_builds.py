"""The versions of ko-tui that are compared: this one, and the commit that ``BASELINE`` names."""

import compileall
import io
import os
import subprocess
import tarfile
from pathlib import Path

ROOT = Path(__file__).parent.parent


def export_baseline(directory: Path) -> Path | None:
    """Write the files of the baseline into a directory, and return it. Return None if there is no baseline."""
    commit = os.environ.get("BASELINE")
    if not commit:
        return None
    archive = subprocess.run(["git", "archive", commit, "ko_tui"], cwd=ROOT, check=True, capture_output=True)
    with tarfile.open(fileobj=io.BytesIO(archive.stdout)) as files:
        files.extractall(directory)
    for build in (directory, ROOT):
        compileall.compile_dir(build / "ko_tui", quiet=1)
    return directory
