"""Choose which cases of a test marked ``sample(every=N)`` run before a merge. The choice rotates by commit."""

from __future__ import annotations

import os
import subprocess
from functools import cache

from tests.support.folders import ROOT

VARIABLE = "KO_TUI_TEST_SAMPLE"


@cache
def sample_number() -> int:
    """Return the value of KO_TUI_TEST_SAMPLE, else a number from the commit's hash; 0 outside of a repository."""
    if given := os.environ.get(VARIABLE):
        return int(given)
    try:
        commit = subprocess.check_output(["git", "rev-parse", "HEAD"], cwd=ROOT, stderr=subprocess.DEVNULL)
    except (OSError, subprocess.CalledProcessError):
        return 0
    return int(commit[:6], 16)


def sampled(count: int, every: int, number: int) -> range:
    """Return the positions that the sample ``number`` has of ``count`` cases: at least one."""
    return range(number % min(every, count), count, every)
