"""The memory of an open dashboard over ``MINUTES`` (default 60), while a pod comes and one goes every 15 seconds."""

from __future__ import annotations

import os
import sys
import time
from collections import deque
from collections.abc import Iterator
from statistics import median

from bench._figures import at_most
from bench._terminal import Pty
from tests.support.broken_pods import BrokenPod
from tests.support.lab.cluster import why_unavailable
from tests.support.lab.running import RunningLab

MINUTES = int(os.environ.get("MINUTES", "60"))
SECONDS = 15
COMMAND = [sys.executable, "-m", "ko_tui", "--dashboard"]


def churn(lab: RunningLab, terminal: Pty) -> Iterator[float]:
    """Yield the resident memory in MB after each new pod."""
    pods: deque[BrokenPod] = deque()
    for number in range(MINUTES * 60 // SECONDS):
        ends = time.monotonic() + SECONDS
        pods.append(BrokenPod(lab, f"churn-{number}"))
        pods[-1].start()
        if len(pods) > 2:
            pods.popleft().stop()
        while time.monotonic() < ends:
            terminal.read(0.5)
        if number * SECONDS % 60 == 0:
            print(f"# minute {number * SECONDS // 60}: {terminal.resident():.0f} MB", flush=True)
        yield terminal.resident()


def main() -> None:
    if reason := why_unavailable():
        print(f"# churn_memory: {reason}")
        return
    with RunningLab() as lab:
        home = str(lab.directory / "home")
        with Pty(
            COMMAND, size=(160, 48), env=lab.environment(KO_TUI_STATE=home, XDG_CACHE_HOME=home)
        ) as terminal:
            samples = list(churn(lab, terminal))
    quarter = len(samples) // 4
    at_most(
        "churn_memory.last_to_second_quarter",
        median(samples[-quarter:]) / median(samples[quarter : 2 * quarter]),
        1.05,
    )


if __name__ == "__main__":
    main()
