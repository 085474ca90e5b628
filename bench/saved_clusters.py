"""The CPU of commands on saved clusters of 5,000 pods, against the commit that ``BASELINE`` names. Best of three.

The baseline saves the clusters, so that both can read them. ``SNAPSHOTS=folder`` keeps them for the next run.
"""

from __future__ import annotations

import os
import subprocess
import sys
import tempfile
from pathlib import Path

from bench._builds import ROOT, export_baseline
from bench._figures import at_most
from tests.support.lab.big.lab import BigLab
from tests.support.lab.big.shape import Shape
from tests.support.lab.cluster import why_unavailable

PODS = 5000
ROUNDS = 3
_NAMESPACE = Shape(PODS).namespaces[1]
_POD = min(_NAMESPACE.pods, key=lambda pod: pod.node.name)  # only the first nodes are saved
COMMANDS = {
    "pods_of_namespace": (f"--snapshot usual.kosnap pods -n {_NAMESPACE.name}", 0.65),
    "why": (f"--snapshot usual.kosnap why {_NAMESPACE.name}/{_POD.name}", 0.75),
    "why_on_demo": ("--demo why default/client", 0.75),
    "status_with_many_rules": ("--snapshot many_rules.kosnap status", 0.85),
}


def cpu_seconds(build: Path, folder: Path, command: str) -> float:
    """Return the CPU of one command of a build, which runs in ``folder``."""
    environment = {**os.environ, "PYTHONPATH": str(build), "XDG_CACHE_HOME": str(folder / "cache")}
    argv = [sys.executable, "-m", "ko_tui", *command.split()]
    with subprocess.Popen(argv, cwd=folder, env=environment, stdout=subprocess.PIPE) as process:
        assert process.stdout and process.stdout.read(), command
        *_, usage = os.wait4(process.pid, 0)
    return usage.ru_utime + usage.ru_stime


def save_clusters(baseline: Path, folder: Path) -> None:
    for name in ("usual", "many_rules"):
        path = folder / f"{name}.kosnap"
        if not path.exists():
            with BigLab(PODS, many_rules=name == "many_rules") as lab:
                argv = [sys.executable, "-m", "ko_tui", "--no-cache", "snapshot", "save", str(path)]
                subprocess.run(argv, cwd=baseline, env=lab.environment(), capture_output=True, check=False)


def main() -> None:
    with tempfile.TemporaryDirectory(prefix="ko-bench-") as scratch:
        baseline = export_baseline(Path(scratch) / "baseline")
        if baseline is None or why_unavailable():
            print(f"# saved_clusters: {why_unavailable() or 'BASELINE does not name a commit'}")
            return
        folder = Path(os.environ.get("SNAPSHOTS", scratch)).resolve()
        save_clusters(baseline, folder)
        for name, (command, goal) in COMMANDS.items():
            rounds = [
                [cpu_seconds(build, folder, command) for build in (ROOT, baseline)] for _ in range(ROUNDS)
            ]
            ours, theirs = map(min, zip(*rounds, strict=True))
            print(f"# saved_clusters.{name}: {ours:.2f} s, before {theirs:.2f} s")
            at_most(f"saved_clusters.{name}", ours / theirs, goal)


if __name__ == "__main__":
    main()
