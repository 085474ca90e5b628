"""The cost of keys on the demo against that of the commit that ``BASELINE`` names. Best of three, in turn.

A measurement includes all threads, and lasts until the program is idle.
"""

import sys
import tempfile
import time
from collections.abc import Sequence
from pathlib import Path
from statistics import fmean

from bench._builds import ROOT, export_baseline
from bench._figures import SAME, at_most
from bench._terminal import Pty

ROUNDS = 3
SIZES = ((160, 48), (80, 24))
KEY_SECONDS = 0.2  # between two keys
IDLE_SECONDS = 0.6
OPENINGS = 10
KEYS = {
    "character": list(":trace client svc/kube-system/kube-dns udp 53"),
    "open_trace": ["\r"],
    "first_visit": ["\x1b[B"] * 10,
    "step": ["\x1b[A"] * 10 + ["\x1b[B"] * 10 + ["\x1b[A"] * 10,
}
STEPS = ["\x1b[B"] * 20 + ["\x1b[A"] * 10
STEP_MODE_LIMIT = (
    1.2  # the CPU of a step in step mode, relative to a move of the baseline's cursor on the path
)


def read_for(program: Pty, seconds: float) -> None:
    """Read the output of a program for some time."""
    end = time.monotonic() + seconds
    while (left := end - time.monotonic()) > 0:
        program.read(left)


def wait_until_idle(program: Pty) -> None:
    """Wait until a program uses almost no CPU."""
    before = -1.0
    while program.cpu() - before > 0.015:
        before = program.cpu()
        read_for(program, IDLE_SECONDS)


def cost(program: Pty, keys: Sequence[str]) -> tuple[float, float]:
    """Press keys, and return the mean CPU milliseconds and bytes of one."""
    cpu, written = program.cpu(), len(program.written)
    for key in keys:
        program.press(key.encode())
        read_for(program, KEY_SECONDS)
    wait_until_idle(program)
    return (program.cpu() - cpu) * 1000 / len(keys), (len(program.written) - written) / len(keys)


def opening_cost(program: Pty) -> tuple[float, float]:
    """Open the selected row and close it again. Return the mean cost of opening it."""
    costs = []
    for _ in range(OPENINGS):
        costs.append(cost(program, ["\r"]))
        cost(program, ["\x1b"])
    cpu, written = map(fmean, zip(*costs, strict=True))
    return cpu, written


def measure(build: Path, size: tuple[int, int]) -> dict[str, float]:
    """Return the figures of the build in a folder, by name."""
    figures = {}
    with tempfile.TemporaryDirectory() as home:
        environment = {"PYTHONPATH": str(build), "HOME": home, "KO_TUI_STATE": home}
        with Pty([sys.executable, "-P", "-m", "ko_tui", "--demo"], size=size, env=environment) as program:
            program.wait("cannot reach DNS")
            program.until(lambda: "checking" not in program.text().lower())
            wait_until_idle(program)
            for name, keys in KEYS.items():
                figures[f"{name}.cpu"], figures[f"{name}.bytes"] = cost(program, keys)
            figures["open_menu.cpu"], figures["open_menu.bytes"] = opening_cost(program)
            assert "2 of 2 endpoints" in program.text(), program.text()
            if " d step " in program.text():
                cost(program, ["d"])
                figures["step_mode.cpu"], figures["step_mode.bytes"] = cost(program, STEPS)
                assert "Stage " in program.text(), program.text()
    return figures


def compare(baseline: Path, size: tuple[int, int]) -> None:
    """Print the figures for one size of the terminal."""
    rounds = [(measure(ROOT, size), measure(baseline, size)) for _ in range(ROUNDS)]
    for name in rounds[0][0]:
        is_new = name not in rounds[0][1]
        ours = min(figures[name] for figures, _ in rounds)
        theirs = min(figures[name.replace("step_mode", "step") if is_new else name] for _, figures in rounds)
        label = f"keys.{size[0]}x{size[1]}.{name}"
        print(f"# {label}: {ours:.0f}, before {theirs:.0f}")
        if name.endswith(".cpu") or not is_new:
            at_most(label, ours / theirs, STEP_MODE_LIMIT if is_new else SAME)


def main() -> None:
    with tempfile.TemporaryDirectory() as folder:
        baseline = export_baseline(Path(folder))
        if baseline is None:
            print("# keys: BASELINE does not name a commit")
            return
        for size in SIZES:
            compare(baseline, size)


if __name__ == "__main__":
    main()
