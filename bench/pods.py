"""The network column of Pods in a cluster of 5,000 pods, and ``ko-tui why`` of pods without a network, in the lab."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import tempfile
import time

from bench._figures import line
from bench._terminal import AT_PODS, Pty
from tests.support.broken_pods import STATES, BrokenPod
from tests.support.lab.big.lab import BigLab
from tests.support.lab.cluster import why_unavailable
from tests.support.lab.places import until
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import WORKER

PODS = int(os.environ.get("PODS", "5000"))


def why(lab: RunningLab, state: str) -> None:
    """Print in how many states the whole command names the missing step, and the time of the slowest."""
    right, slowest, most = 0, 0.0, 0.0
    for undo, (key, _) in STATES.items():
        pod = BrokenPod(lab, "waiting")
        pod.start()
        undo(pod)
        began, command = time.monotonic(), [sys.executable, "-m", "ko_tui", "why", pod.key, "--json"]
        used = sum(os.times()[2:4])
        done = subprocess.run(
            command, env=lab.environment(XDG_STATE_HOME=state), capture_output=True, check=False
        )
        slowest, most = max(slowest, time.monotonic() - began), max(most, sum(os.times()[2:4]) - used)
        right += (
            next(one["key"] for one in json.loads(done.stdout)["checks"] if one["severity"] != "ok") == key
        )
        pod.stop()
    print(f"# most seconds of CPU for one why: {most:.2f}")
    line("why_right_states", right, str(len(STATES)), right == len(STATES))
    line("why_slowest_seconds", slowest, "<=3", slowest <= 3)


def resume_worker(lab: BigLab) -> None:
    """Let the ovn-controller of the worker follow the cluster, so that it releases a port without an interface."""
    worker = lab.cluster.node_place(WORKER)
    worker.run("ovn-appctl", "-t", "ovn-controller", "debug/resume")
    installed = ("ovs-vsctl", "get", "Bridge", "br-int", "external_ids:ovn-nb-cfg")
    wanted = lab.cluster.nbctl("get", "NB_Global", ".", "nb_cfg").strip()
    until(
        lambda: worker.run(*installed).stdout.strip('"\n') == wanted, "the flows of the worker", 600, step=1
    )


def column(lab: RunningLab, state: str) -> None:
    """Print the processor time from the start of the program to the column, and how soon it shows a lost interface."""
    env = lab.environment(KO_TUI_STATE=state, HOME=state, XDG_CACHE_HOME=state)
    with Pty([sys.executable, "-m", "ko_tui", *AT_PODS], size=(160, 48), env=env) as terminal:

        def row() -> str:
            return next((text for text in terminal.text().splitlines() if " client " in text), "")

        terminal.wait("Status")
        terminal.press(b"2")
        terminal.wait(" items")
        listed = terminal.cpu()
        terminal.until(lambda: " … " in row() or " ▷ " in row())
        first = terminal.cpu() - listed
        terminal.until(lambda: " ▷ " in row() and "…" not in row().partition(" ▷ ")[2], 600)
        print(f"# seconds of CPU: {listed:.1f} to the list, {terminal.cpu() - listed:.1f} more to all traces")
        line("pods_first_column_cpu_seconds", first, "<=2", first <= 2)
        pod, slowest = BrokenPod(lab, "client"), 0.0
        name = pod.interface
        for port, fails in (("other", True), (pod.port, False)) * 3:
            pod.node.run("ovs-vsctl", "set", "Interface", name, f"external_ids:iface-id={port}")
            began = time.monotonic()
            terminal.until(lambda fails=fails: ("✖" in row()) == fails)  # type: ignore[misc]
            slowest = max(slowest, time.monotonic() - began)
            terminal.settle(2, most=3)
        line("pods_slowest_change_seconds", slowest, "<=2", slowest <= 2)


def main() -> None:
    if reason := why_unavailable():
        print(f"# pods: {reason}")
        return
    with tempfile.TemporaryDirectory() as state:
        with RunningLab() as lab:
            why(lab, state)
        with BigLab(PODS) as lab:
            resume_worker(lab)
            column(lab, state)


if __name__ == "__main__":
    main()
