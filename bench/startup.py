"""The CPU time of whole commands on the demo, as a share of that of the commit ``BASELINE``.

The goals are for ``BASELINE=5a562aa6``. Both builds run in turn, with cached bytecode.
"""

from __future__ import annotations

import os
import resource
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

from bench._builds import ROOT, export_baseline
from bench._figures import at_most

ROUNDS = 9
GOALS = {"trace client web-0 tcp 8080": 0.7, "status": 0.6}


def cpu_seconds(build: Path, command: str) -> float:
    """Return the user and system time of a command, run with the package in the folder ``build``."""
    environment = {**os.environ, "PYTHONPATH": str(build), "PYTHONDONTWRITEBYTECODE": ""}
    argv = [sys.executable, "-P", "-m", "ko_tui", "--demo", *command.split()]
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    done = subprocess.run(argv, env=environment, capture_output=True, text=True)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    if not done.stdout:
        raise SystemExit(f"{command} failed in {build}: {done.stderr}")
    return after.ru_utime - before.ru_utime + after.ru_stime - before.ru_stime


def main() -> None:
    with tempfile.TemporaryDirectory() as scratch:
        baseline = export_baseline(Path(scratch))
        if baseline is None:
            print("# startup: set BASELINE to the commit to compare with, such as 5a562aa6")
            return
        for command, goal in GOALS.items():
            pairs = [(cpu_seconds(ROOT, command), cpu_seconds(baseline, command)) for _ in range(ROUNDS + 1)]
            del pairs[0]  # it filled the caches
            ratio = statistics.median(new / old for new, old in pairs)
            at_most(f"startup.{command.split()[0]}_cpu_vs_baseline", ratio, goal)
            new, old = map(statistics.median, zip(*pairs, strict=True))
            print(f"# {command}: {new:.2f} s, baseline {old:.2f} s")


if __name__ == "__main__":
    main()
