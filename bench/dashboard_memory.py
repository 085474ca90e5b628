"""The memory of an open dashboard over ``MINUTES`` (default 10), with kube-proxy's rules for 1,000 Services.

The default of 350 ``PODS`` gives ten nodes, the most whose rules a dashboard reads. ``BASELINE=commit`` runs beside it.
"""

import os
import tempfile
import time
from collections.abc import Mapping
from contextlib import ExitStack, closing
from pathlib import Path
from statistics import median

from bench._builds import ROOT, export_baseline
from bench._figures import at_most
from bench._meter import Meter, Program
from bench._terminal import Pty
from tests.support.lab.big.lab import BigLab
from tests.support.lab.big.proxy_rules import load_proxy_rules
from tests.support.lab.big.shape import REPLICAS, Shape
from tests.support.lab.cluster import why_unavailable

MINUTES = int(os.environ.get("MINUTES", "10"))
PODS = int(os.environ.get("PODS", "350"))
SERVICES = 1000


def measure_minute(terminals: Mapping[str, Pty]) -> float:
    """Read the terminals for a minute, and print their memory. Return that of this version, in MB."""
    ends = time.monotonic() + 60
    while time.monotonic() < ends:
        for terminal in terminals.values():
            terminal.read(0.5)
    print("#", *(f"{name}: {terminal.resident():.0f} MB" for name, terminal in terminals.items()), flush=True)
    return terminals["now"].resident()


def main() -> None:
    if reason := why_unavailable():
        print(f"# dashboard_memory: {reason}")
        return
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="ko-bench-")))
        lab = stack.enter_context(BigLab(PODS))
        meter = stack.enter_context(closing(Meter(lab)))
        load_proxy_rules(lab.cluster, lab.shape.nodes, Shape(SERVICES * REPLICAS))
        programs = [Program.ko_tui("now", ROOT)]
        if baseline := export_baseline(folder):
            programs.append(Program.ko_tui("baseline", baseline))
        terminals = {}
        for program in programs:
            terminal = Pty([*program.argv, "--dashboard"], size=(160, 48), env=meter.environment(program))
            terminals[program.name] = stack.enter_context(terminal)
        samples = [measure_minute(terminals) for _ in range(MINUTES)]
    quarter = max(1, MINUTES // 4)
    ratio = median(samples[-quarter:]) / median(samples[quarter : 2 * quarter])
    at_most("dashboard_memory.last_to_second_quarter", ratio, 1.05)


if __name__ == "__main__":
    main()
