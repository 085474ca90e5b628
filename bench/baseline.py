"""The CPU of whole commands against that of the commit that ``BASELINE`` names. Best of eleven, in turn."""

import os
import subprocess
import sys
from pathlib import Path

from bench._builds import ROOT, export_baseline
from bench._figures import SAME, at_most
from tests.support.lab.cluster import why_unavailable
from tests.support.lab.running import RunningLab

ROUNDS = 11
COMMANDS = {
    "live_trace": "trace default/client 10.16.0.13 tcp 8080",
    "live_service_trace": "trace default/client web.default:80",
    "demo_trace": "--demo trace client web-1 tcp 8080",
    "snapshot_status": "--snapshot ko_tui/demo/demo.kosnap status",
    "explain": "explain reg0",
}


def cpu_seconds(lab: RunningLab, folder: Path, command: str) -> float:
    """Return the CPU of one command of the build in ``folder``."""
    home = lab.directory / f"home-{folder.name}"
    environment = lab.environment(KO_TUI_STATE=str(home), XDG_CACHE_HOME=str(home), PYTHONPATH=str(folder))
    argv = [sys.executable, "-m", "ko_tui", *command.split()]
    with subprocess.Popen(argv, cwd=folder, env=environment, stdout=subprocess.DEVNULL) as process:
        _, status, usage = os.wait4(process.pid, 0)
    assert os.waitstatus_to_exitcode(status) in ((0, 1, 2) if "status" in command else (0, 1)), command
    return usage.ru_utime + usage.ru_stime


def main() -> None:
    if reason := why_unavailable() or (
        "" if os.environ.get("BASELINE") else "BASELINE does not name a commit"
    ):
        print(f"# baseline: {reason}")
        return
    with RunningLab() as lab:
        builds = (ROOT, export_baseline(lab.directory / "baseline"))
        for name, command in COMMANDS.items():
            rounds = [[cpu_seconds(lab, build, command) for build in builds] for _ in range(ROUNDS)]
            ours, theirs = map(min, zip(*rounds, strict=True))
            print(f"# baseline.{name}: {ours:.2f} s, before {theirs:.2f} s")
            at_most(f"baseline.{name}.cpu", ours / theirs, SAME)


if __name__ == "__main__":
    main()
