"""What the README's commands cost in a new clone, against the commit ``BASELINE``. Only commits are measured.

The goals are for ``BASELINE=bceb3752b``. ``TARGETS=demo,test,ci`` selects; the default is the first two.
"""

from __future__ import annotations

import os
import subprocess
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

from bench._builds import ROOT
from bench._figures import at_most


def run(clone: Path, *argv: str) -> tuple[float, float]:
    """Return the wall and CPU seconds of a command with empty package caches, and without a uv in PATH."""
    folders = (folder for folder in os.environ["PATH"].split(":") if not Path(folder, "uv").exists())
    caches = {f"{tool}_CACHE_DIR": str(clone / "build" / tool) for tool in ("PIP", "UV")}
    environment = os.environ | caches | {"PATH": ":".join(folders), "MAKEFLAGS": ""}
    began, before = time.monotonic(), sum(os.times()[2:4])
    subprocess.run(argv, cwd=clone, env=environment, check=True, stdout=subprocess.DEVNULL)
    return time.monotonic() - began, sum(os.times()[2:4]) - before


def first_demo(clone: Path) -> float:
    return run(clone, "make", "demo", "ARGS=status")[0]


def quick_tests(clone: Path) -> float:
    run(clone, "make", "test", "ARGS=--collect-only")  # installs and compiles, as an earlier run has
    return run(clone, "make", "test")[1]


def whole_ci(clone: Path) -> float:
    return run(clone, ".ci/run")[0]


TARGETS = {"demo": (first_demo, 0.5), "test": (quick_tests, 0.25), "ci": (whole_ci, 0.5)}


def seconds_at(commit: str, measure: Callable[[Path], float]) -> float:
    with tempfile.TemporaryDirectory() as clone:
        subprocess.run(["git", "clone", "--quiet", "--no-checkout", ROOT, clone], check=True)
        subprocess.run(["git", "checkout", "--quiet", commit], cwd=clone, check=True)
        return measure(Path(clone))


def main() -> None:
    baseline = os.environ.get("BASELINE")
    if not baseline:
        print("# make_targets: BASELINE does not name a commit")
        return
    for name in os.environ.get("TARGETS", "demo,test").split(","):
        measure, goal = TARGETS[name]
        ours, theirs = (seconds_at(commit, measure) for commit in ("HEAD", baseline))
        print(f"# make_targets.{name}: {ours:.0f} s, before {theirs:.0f} s")
        at_most(f"make_targets.{name}", ours / theirs, goal)


if __name__ == "__main__":
    main()
