"""Several processes write the history and the audit log at the same time, and no line is lost."""

import json
import subprocess
import sys
from pathlib import Path

from ko_tui.widgets.input_history import InputHistory

PROCESSES, LINES = 4, 25
HISTORY = """
from ko_tui.widgets.input_history import InputHistory
history = InputHistory("traces", directory=folder)
history.lines()
ready()
for number in range(lines):
    history.add(f"{me} {number}", **({"name": f"{me}"} if number == 0 else {}))
"""
AUDIT = """
from ko_tui.backend.access.cluster.audit import AuditLog
from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.source import PodRef, SourceInfo
log = AuditLog(SourceInfo("live", "lab"), folder / "audit.jsonl", max_bytes=1000, kept=1000)
ready()
for number in range(lines):
    log(CommandRun((me, str(number)), PodRef("a", "b")), True, "")
"""
START = """
import sys
from pathlib import Path
me, lines, folder = sys.argv[1], int(sys.argv[2]), Path(sys.argv[3])
def ready():
    print(flush=True)
    sys.stdin.readline()
"""


def run_together(program: str, folder: Path) -> None:
    """Run the program in several processes, which begin to write at the same time."""
    processes = [
        subprocess.Popen(
            [sys.executable, "-c", START + program, f"p{number}", str(LINES), str(folder)],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        )
        for number in range(PROCESSES)
    ]
    for process in processes:
        assert process.stdout is not None
        process.stdout.readline()
    for process in processes:
        assert process.stdin is not None
        process.stdin.write("\n")
        process.stdin.flush()
    for process in processes:
        process.communicate()
        assert process.returncode == 0


def test_history(tmp_path: Path) -> None:
    run_together(HISTORY, tmp_path)
    history = InputHistory("traces", directory=tmp_path)
    assert sorted(history.lines()) == sorted(f"p{p} {n}" for p in range(PROCESSES) for n in range(LINES))
    assert sorted(e["name"] for e in history.entries() if "name" in e) == [f"p{p}" for p in range(PROCESSES)]


def test_audit_log_that_rotates(tmp_path: Path) -> None:
    run_together(AUDIT, tmp_path)
    written = [json.loads(line)["argv"] for file in tmp_path.glob("audit.jsonl*") for line in file.open()]
    assert sorted(written) == sorted([f"p{p}", str(n)] for p in range(PROCESSES) for n in range(LINES))
