"""How soon Status shows the control plane, and how long a trace takes while a screen checks 5,000 pods, in the lab."""

from __future__ import annotations

import os
import sys
import tempfile
from collections.abc import Mapping

from bench._figures import line
from bench._terminal import AT_PODS, Pty
from tests.support.lab.big.lab import BigLab
from tests.support.lab.cluster import why_unavailable

PODS = int(os.environ.get("PODS", "5000"))
PROGRAM = (sys.executable, "-m", "ko_tui")


def control_plane(env: Mapping[str, str]) -> tuple[float, float]:
    """Return the seconds of CPU until Status shows the databases, and until it shows its first result."""
    with Pty(PROGRAM, env=env) as terminal:
        terminal.wait("Northbound DB  3/3", 600)
        first = terminal.cpu()
        terminal.wait("Dropping now", 600)
        return first, terminal.cpu()


def trace_while_busy(env: Mapping[str, str], *options: str) -> float:
    """Return the seconds of CPU from Enter to the whole path, for a trace during the first checks of a screen."""
    with Pty([*PROGRAM, *options], env=env) as terminal:
        terminal.until(lambda: terminal.cpu() > 2)
        terminal.press(b":trace default/client default/server tcp 80")
        terminal.wait("tcp 80")
        before = terminal.cpu()
        terminal.press(b"\r")
        terminal.wait("listens on", 600)
        return terminal.cpu() - before


def main() -> None:
    if reason := why_unavailable():
        print(f"# priority: {reason}")
        return
    with tempfile.TemporaryDirectory() as state, BigLab(PODS) as lab:
        report(lab.environment(KO_TUI_STATE=state, HOME=state, XDG_CACHE_HOME=state))


def report(env: Mapping[str, str]) -> None:
    """Print the best of three runs."""
    first, whole = min(control_plane(env) for _ in range(3))
    print(f"# seconds of CPU until the first result of Status: {whole:.1f}")
    line("status_control_plane_cpu_seconds", first, "<=2", first <= 2)
    for screen, options in (("status", ()), ("pods", AT_PODS)):
        seconds = min(trace_while_busy(env, *options) for _ in range(3))
        line(f"trace_during_{screen}_cpu_seconds", seconds, "<=3", seconds <= 3)


if __name__ == "__main__":
    main()
