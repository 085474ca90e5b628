"""Whole processes of short commands against the same of Kube-OVN's own script, which ``KUBECTL_KO`` names."""

from __future__ import annotations

import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from pathlib import Path

from tests.support.lab.cluster import why_unavailable
from tests.support.lab.running import RunningLab

ROUNDS = 9
TIMES = 2.0  # as fast as the script, at least
COMMANDS = {
    "nb_status": ("nb", "status"),
    "nbctl_show": ("nbctl", "show"),
    "vsctl_show": ("vsctl", "kube-ovn-worker", "show"),
}


def process(lab: RunningLab, words: Sequence[str]) -> tuple[float, float]:
    """Return how many seconds a whole process takes, and how many of a processor."""
    env = {name: value for name, value in lab.environment().items() if name != "PYTHONDONTWRITEBYTECODE"}
    began = time.perf_counter()
    started = subprocess.Popen(words, env=env, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    _, status, used = os.wait4(started.pid, 0)
    assert status == 0, words
    return time.perf_counter() - began, used.ru_utime + used.ru_stime


def floor(lab: RunningLab, words: Sequence[str]) -> tuple[str, ...]:
    """Return a program that only sends the commands which ko-tui sends for these words; see ``_floor``."""
    with tempfile.TemporaryDirectory() as state:
        env = lab.environment() | {"KO_TUI_STATE": state}
        subprocess.run([sys.executable, "-m", "ko_tui", *words], env=env, check=True, capture_output=True)
        entries = [json.loads(line) for line in Path(state, "audit.jsonl").read_text().splitlines()]
    sent = [[one[name] for name in ("namespace", "pod", "container", "argv")] for one in entries]
    return sys.executable, "-m", "bench._floor", json.dumps(sent)


def main() -> None:
    script = os.environ.get("KUBECTL_KO")
    if reason := why_unavailable() or ("" if script else "KUBECTL_KO does not name the script"):
        print(f"# short_commands: {reason}")
        return
    with RunningLab() as lab:
        for name, words in COMMANDS.items():
            ours, theirs, least, alone = [], [], [], floor(lab, words)
            for _ in range(ROUNDS):
                theirs.append(process(lab, ("bash", str(script), *words)))
                ours.append(process(lab, (sys.executable, "-m", "ko_tui", *words)))
                least.append(process(lab, alone)[0])
            (seconds, cpu), (script_seconds, script_cpu) = (
                map(statistics.median, zip(*taken, strict=True)) for taken in (ours, theirs)
            )
            ratio = script_seconds / seconds
            print(
                f"short_commands.{name}_vs_kubectl_ko {ratio:.1f}x >={TIMES:g}x {'ok' if ratio >= TIMES else 'short'}"
            )
            print(f"# {name}: {seconds:.2f} s ({cpu:.2f} s of a processor)")
            print(f"# {name}: its requests alone {script_seconds / statistics.median(least):.1f}x")
            print(f"# {name} by the script: {script_seconds:.2f} s ({script_cpu:.2f} s of a processor)")


if __name__ == "__main__":
    main()
