"""Memory and CPU of a dashboard while 30 pods and a NetworkPolicy are replaced every 10 s, for ``MINUTES`` (20).

The cluster has ``PODS`` other pods (default 100). The commit ``BASELINE`` runs beside it.
"""

import os
import tempfile
import time
from collections.abc import Mapping
from contextlib import ExitStack, closing
from pathlib import Path
from statistics import median

from bench._builds import ROOT, export_baseline
from bench._figures import SAME, at_most
from bench._meter import Meter, Program
from bench._terminal import Pty
from tests.support.lab.big.churn import PODS_AT_ONCE, passing_deployment
from tests.support.lab.big.lab import BigLab
from tests.support.lab.cluster import why_unavailable

MINUTES = int(os.environ.get("MINUTES", "20"))
PODS = int(os.environ.get("PODS", "100"))
SECONDS = 10


def churn(lab: BigLab, terminals: Mapping[str, Pty]) -> list[dict[str, float]]:
    """Return the resident memory of each dashboard in MB, after each replacement."""
    samples = []
    ends = time.monotonic() + 60 * MINUTES
    while time.monotonic() < ends:
        with passing_deployment(lab, len(samples)):
            deleted_at = time.monotonic() + SECONDS
            while time.monotonic() < deleted_at:
                for terminal in terminals.values():
                    terminal.read(0.2)
        samples.append({name: terminal.resident() for name, terminal in terminals.items()})
        if len(samples) % 5 == 0:
            sizes = (
                f"{name} {size:.0f} MB, {terminals[name].cpu():.0f} s" for name, size in samples[-1].items()
            )
            print(f"# {len(samples) * PODS_AT_ONCE} pods:", "; ".join(sizes), flush=True)
    return samples


def main() -> None:
    if reason := why_unavailable():
        print(f"# churn_memory: {reason}")
        return
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="ko-bench-")))
        lab = stack.enter_context(BigLab(PODS))
        meter = stack.enter_context(closing(Meter(lab)))
        programs = [Program.ko_tui("now", ROOT)]
        if baseline := export_baseline(folder):
            programs.append(Program.ko_tui("baseline", baseline))
        terminals = {}
        for program in programs:
            terminal = Pty([*program.argv, "--dashboard"], size=(160, 48), env=meter.environment(program))
            terminals[program.name] = stack.enter_context(terminal)
        sizes = [sample["now"] for sample in churn(lab, terminals)]
        if baseline:
            at_most("churn_memory.cpu", terminals["now"].cpu() / terminals["baseline"].cpu(), SAME)
    quarter = len(sizes) // 4
    at_most(
        "churn_memory.last_to_third_quarter",
        median(sizes[-quarter:]) / median(sizes[-2 * quarter : -quarter]),
        1.02,
    )


if __name__ == "__main__":
    main()
