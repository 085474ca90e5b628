"""Whole processes of short commands against the same of Kube-OVN's own script, which ``KUBECTL_KO`` names."""

from __future__ import annotations

import os
import statistics
import sys

from bench.trace import floor, process
from tests.support.lab.cluster import why_unavailable
from tests.support.lab.running import RunningLab

ROUNDS = 9
TIMES = 2.0  # as fast as the script, at least
COMMANDS = {
    "nb_status": ("nb", "status"),
    "nbctl_show": ("nbctl", "show"),
    "vsctl_show": ("vsctl", "kube-ovn-worker", "show"),
}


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
