"""The memory of the screens on a live cluster: after the start, and after each walk through all of them.

With ``BASELINE=commit`` an older commit of this repository makes the same walks in the same run; the growth is then
compared. ``WALKS`` is how many there are (default 10).
"""

from __future__ import annotations

import os
import sys
import tempfile
from pathlib import Path

from bench._builds import ROOT, export_baseline
from bench._terminal import AT_PODS, Pty
from tests.support.lab.cluster import why_unavailable
from tests.support.lab.running import RunningLab

WALKS = int(os.environ.get("WALKS", "10"))
LINES = (
    b":trace default/client svc/kube-system/kube-dns udp 53\r",
    b":lflow ovn-default\r",
    b":flows kube-ovn-worker\r",
)
DOWN, PAGE_DOWN, ESC = b"\x1b[B", b"\x1b[6~", b"\x1b"


class Walker:
    """One version of the program in a terminal of 80x24."""

    def __init__(self, folder: Path, lab: RunningLab, state: str) -> None:
        env = {**lab.environment(), "PYTHONPATH": str(folder), "KO_TUI_STATE": state, "HOME": state}
        self.terminal = Pty([sys.executable, "-P", "-m", "ko_tui", *AT_PODS], env=env)
        self.memory: list[float] = []

    def start(self) -> None:
        self.terminal.__enter__()
        self.terminal.wait("Status")
        self.terminal.settle(1.5)
        self.measure()

    def walk(self) -> None:
        """Open every screen, move in it, and make a trace."""
        for keys in (*(b"%d" % number for number in range(1, 9)), *LINES):
            self.terminal.press(keys)
            self.terminal.settle(0.5)
            for key in (DOWN, PAGE_DOWN, ESC):
                self.terminal.press(key)
                self.terminal.settle(0.1)
        self.measure()

    def measure(self) -> None:
        """Note the proportional set size in MB."""
        rollup = Path(f"/proc/{self.terminal.process.pid}/smaps_rollup").read_text()
        self.memory.append(
            next(int(line.split()[1]) for line in rollup.splitlines() if "Pss:" in line) / 1024
        )

    def growth(self) -> float:
        return self.memory[-1] - self.memory[0]


def main() -> None:
    if reason := why_unavailable():
        print(f"# memory: {reason}")
        return
    with tempfile.TemporaryDirectory() as folder, RunningLab() as lab:
        places = {"now": ROOT}
        if baseline := export_baseline(Path(folder, "old")):
            places["old"] = baseline
        walkers = {name: Walker(place, lab, f"{folder}/{name}-state") for name, place in places.items()}
        try:
            for walker in walkers.values():
                walker.start()
            for _ in range(WALKS):
                for walker in walkers.values():
                    walker.walk()
        finally:
            for walker in walkers.values():
                walker.terminal.__exit__()
        for name, walker in walkers.items():
            print(f"# memory, {name}, MB:", *(f"{megabytes:.0f}" for megabytes in walker.memory))
        now = walkers["now"]
        later = now.memory[-1] - now.memory[len(now.memory) // 2]
        print(f"memory.growth-in-second-half-mb {later:.1f} <=2 {'ok' if later <= 2 else 'short'}")
        if "old" in walkers:
            ratio = now.growth() / walkers["old"].growth()
            print(f"memory.growth-to-baseline {ratio:.2f}x <=0.5x {'ok' if ratio <= 0.5 else 'short'}")


if __name__ == "__main__":
    main()
