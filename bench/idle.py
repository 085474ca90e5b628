"""What an open screen costs each minute: on three nodes, and as the dashboard of 5,000 pods (``PODS``).

The dashboard must still show a break soon. ``BASELINE=commit`` prints the same minutes of that commit.
"""

import os
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from pathlib import Path

from bench._builds import ROOT, export_baseline
from bench._figures import at_most
from bench._meter import Cost, Meter, Program
from bench._terminal import Pty
from tests.support.lab.api.store import Object
from tests.support.lab.big.lab import BigLab
from tests.support.lab.cluster import why_unavailable
from tests.support.lab.running import RunningLab

PODS = int(os.environ.get("PODS", "5000"))
MINUTE = 60.0
MAX_SECONDS_TO_SHOW = 15
NOW = Program.ko_tui("now", ROOT)


def keep_reading(terminal: Pty, seconds: float) -> None:
    ends = time.monotonic() + seconds
    terminal.until(lambda: time.monotonic() > ends, seconds + MINUTE)


@contextmanager
def second_minute(meter: Meter, program: Program, *words: str) -> Iterator[tuple[Pty, Cost]]:
    """Open a screen, and yield it with the cost of its second minute."""
    with Pty([*program.argv, *words], size=(160, 48), env=meter.environment(program)) as terminal:
        terminal.first_frame()
        keep_reading(terminal, MINUTE)
        measurement, cpu = meter.start(), terminal.cpu()
        keep_reading(terminal, MINUTE)
        cost = measurement.finish(0, terminal.cpu() - cpu, terminal.resident())
        print("#", *words, f"{program.name}: {cost}", flush=True)
        yield terminal, cost


def print_baseline(meter: Meter, folder: Path | None, *words: str) -> None:
    if folder:
        with second_minute(meter, Program.ko_tui("baseline", folder), *words):
            pass


def seconds_to_show(terminal: Pty, name: str, cause: Callable[[], object]) -> float:
    """Cause a break, and return how long it takes until the screen names the broken object."""
    assert name not in terminal.text()
    began = time.monotonic()
    cause()
    terminal.wait(name)
    return time.monotonic() - began


def lose_kubelet(node: Object) -> None:
    node["status"]["conditions"][0] |= {
        "status": "Unknown",
        "message": "Kubelet stopped posting node status.",
    }


def small_screen(baseline: Path | None) -> None:
    with RunningLab() as lab, closing(Meter(lab)) as meter:
        print_baseline(meter, baseline)
        with second_minute(meter, NOW) as (_, cost):
            at_most("idle.screen_execs", cost.execs, 60)
            at_most("idle.screen_requests", cost.requests, 45)


def dashboard(baseline: Path | None) -> None:
    with BigLab(PODS) as lab, closing(Meter(lab)) as meter:
        print_baseline(meter, baseline, "--dashboard")
        with second_minute(meter, NOW, "--dashboard") as (terminal, cost):
            at_most("idle.dashboard_execs", cost.execs, 60)
            at_most("idle.dashboard_requests", cost.requests, 45)
            at_most("idle.dashboard_cpu", cost.cpu, 2)
            node, port = lab.shape.nodes[-1].name, lab.shape.pods[-1]
            breaks: dict[str, tuple[str, Callable[[], object]]] = {
                "database": (port.name, lambda: lab.cluster.nbctl("lsp-set-enabled", port.lsp, "disabled")),
                "object": (node, lambda: lab.patch("Node", node, "", lose_kubelet)),
            }
            for kind, (name, cause) in breaks.items():
                seconds = seconds_to_show(terminal, name, cause)
                at_most(f"idle.dashboard_{kind}_break_seconds", seconds, MAX_SECONDS_TO_SHOW)


def main() -> None:
    if reason := why_unavailable():
        print(f"# idle: {reason}")
        return
    with tempfile.TemporaryDirectory(prefix="ko-bench-") as directory:
        baseline = export_baseline(Path(directory))
        small_screen(baseline)
        dashboard(baseline)


if __name__ == "__main__":
    main()
