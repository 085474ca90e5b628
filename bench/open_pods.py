"""The Pods screen of a large cluster: the state of its visible rows, restarts, and a pod that goes and comes.

``SIZES=5000,20000`` are the numbers of pods; the changes run with the first. The goals are shares of
``BASELINE=87a5ef17``, in CPU time. Each figure is the best of ``RUNS=3``. The screen lists one namespace, so that
every visible row is a pod that needs traces.
"""

from __future__ import annotations

import os
import re
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path

from bench._builds import ROOT, export_baseline
from bench._figures import at_most
from bench._meter import Meter, Program
from bench._terminal import AT_PODS, Pty
from bench.idle import keep_reading
from tests.support.lab.big.lab import BigLab
from tests.support.lab.big.pod_changes import restart, without_last_pod
from tests.support.lab.cluster import why_unavailable

SIZES = list(map(int, os.environ.get("SIZES", "5000,20000").split(",")))
RUNS = int(os.environ.get("RUNS", "3"))
GOALS = {"visible_24_lines": 0.25, "visible_48_lines": 0.25, "pod_deleted": 0.1, "pod_added": 0.1}
LIMIT = 900.0  # seconds
WINDOW = 21.0  # seconds: two refreshes of the screen
RESTARTS = 50
_HAS_STATE = re.compile(r"ok +ok +ok|▷ +▷ +▷| 10\.[\d.]+ +[·✔] (?!OK \d)")  # now, and in the baseline
_IS_STALE = re.compile("checked .* ago")


class OpenPods:
    """One version of ko-tui on one lab."""

    def __init__(self, lab: BigLab, meter: Meter, program: Program) -> None:
        self._lab, self._meter, self._program = lab, meter, program
        self._namespace = lab.shape.namespaces[-1]

    @contextmanager
    def opened(self, lines: int = 48) -> Iterator[Pty]:
        """Start with an empty cache, and wait until each visible pod has its state."""
        self._meter.clear_cache(self._program)
        start = AT_PODS if self._program.name == "now" else ()  # the baseline starts there
        argv = [*self._program.argv, *start, "-n", self._namespace.name]
        with Pty(argv, size=(160, lines), env=self._meter.environment(self._program)) as terminal:
            terminal.until(lambda: _is_current(terminal), LIMIT)
            yield terminal

    def visible(self, lines: int) -> float:
        """Return the CPU time from the start of the program."""
        with self.opened(lines) as terminal:
            return terminal.cpu()

    def changes(self) -> dict[str, float]:
        """Return the CPU time of each change above that of an idle screen, and the share of stale samples."""
        app = self._namespace.apps[5]
        deleted, added = [], []
        with self.opened() as terminal, ExitStack() as absence:
            keep_reading(terminal, 2 * WINDOW)  # for the other rows
            idle = _extra_cpu(terminal, lambda: None, 0.0) / WINDOW
            print(f"# {self._program.name}: an idle screen takes {idle:.3f} of a core")
            for _ in range(RUNS):
                deleted.append(
                    _extra_cpu(
                        terminal, lambda: absence.enter_context(without_last_pod(self._lab, app)), idle
                    )
                )
                assert app.pods[-1].name not in terminal.text()
                added.append(_extra_cpu(terminal, absence.close, idle))
                assert app.pods[-1].name in terminal.text()
            return {"pod_deleted": min(deleted), "pod_added": min(added), "stale": self._stale(terminal)}

    def _stale(self, terminal: Pty) -> float:
        stale = 0
        for pod in self._lab.shape.pods[-RESTARTS:]:
            restart(self._lab, pod)
            keep_reading(terminal, 1.0)
            stale += not _is_current(terminal)
        return stale / RESTARTS


def _is_current(terminal: Pty) -> bool:
    text = terminal.text()
    rows = [line for line in text.splitlines() if re.search(r" app\d-\w+-\w+ .* 10\.", line)]
    has_policy = bool(re.search(r"(⊘|ok) +db\b", text)) or "/db blocks" in text
    return has_policy and all(map(_HAS_STATE.search, rows)) and not _IS_STALE.search(text)


def _extra_cpu(terminal: Pty, change: Callable[[], object], idle: float) -> float:
    """Return the CPU time until the screen is current again, without ``idle`` seconds for each second."""
    cpu, began = terminal.cpu(), time.monotonic()
    change()
    keep_reading(terminal, WINDOW)
    terminal.until(lambda: _is_current(terminal), LIMIT)
    return terminal.cpu() - cpu - idle * (time.monotonic() - began)


def measure(screen: OpenPods, size: int) -> dict[str, float]:
    figures = {
        f"visible_{lines}_lines": min(screen.visible(lines) for _ in range(RUNS)) for lines in (24, 48)
    }
    return figures | screen.changes() if size == SIZES[0] else figures


def compare(size: int, baseline: Path | None) -> None:
    with BigLab(size) as lab, closing(Meter(lab)) as meter:
        new = measure(OpenPods(lab, meter, Program.ko_tui("now", ROOT)), size)
        old = measure(OpenPods(lab, meter, Program.ko_tui("baseline", baseline)), size) if baseline else {}
    for name, value in new.items():
        print(f"# {name} at {size}: {value:.2f}", f"(baseline {old[name]:.2f})" if old else "")
        if name == "stale":
            at_most(f"open_pods.stale_{size}", value, 0)
        elif old:
            at_most(f"open_pods.{name}_{size}_of_baseline", value / old[name], GOALS[name])


def main() -> None:
    if reason := why_unavailable():
        print(f"# open_pods: {reason}")
        return
    with tempfile.TemporaryDirectory(prefix="ko-bench-") as directory:
        baseline = export_baseline(Path(directory))
        for size in SIZES:
            compare(size, baseline)


if __name__ == "__main__":
    main()
