"""The growth of resident memory while 20,000 pods pass through a simulator, against the commit ``BASELINE``.

The goal is for ``BASELINE=bceb3752b``. ``churn_memory`` measures a live dashboard.
"""

from __future__ import annotations

import gc
import os
import resource
import subprocess
import sys
import tempfile
from pathlib import Path

from bench._builds import ROOT, export_baseline
from bench._figures import at_most
from ko_tui.util.garbage import collect_if_grown
from ko_tui.util.memory import trim_heap
from tests.support.passing_pods import PassingPods

PODS = 20_000
AT_ONCE = 30


def resident_megabytes() -> float:
    return int(Path("/proc/self/statm").read_text().split()[1]) * resource.getpagesize() / 2**20


def replay() -> None:
    """Print the first and the peak memory, and the CPU seconds. Each round ends as a refresh of Status does."""
    gc.set_threshold(5000)  # as in the app
    pods = PassingPods()
    pods.replace(AT_ONCE)
    before = peak = resident_megabytes()
    while pods.passed < PODS:
        pods.replace(AT_ONCE)
        peak = max(peak, resident_megabytes())
        collect_if_grown()
        trim_heap()
    print(before, peak, sum(os.times()[:2]))


def growth(build: Path) -> float:
    """Return the growth in MB with the package in a folder."""
    environment = os.environ | {"PYTHONPATH": f"{build}:{ROOT}"}
    argv = [sys.executable, "-P", "-c", "from bench.passing_pods import replay; replay()"]
    before, after, seconds = map(float, subprocess.check_output(argv, env=environment).split())
    print(
        f"# passing_pods in {build.name}: {before:.0f} to {after:.0f} MB, {seconds:.0f} s of CPU", flush=True
    )
    return after - before


def main() -> None:
    with tempfile.TemporaryDirectory(prefix="baseline-") as folder:
        if baseline := export_baseline(Path(folder)):
            at_most("passing_pods.growth", growth(ROOT) / growth(baseline), 0.2)
        else:
            print("# passing_pods: BASELINE does not name a commit")


if __name__ == "__main__":
    main()
