"""No false alarm while pods, Services and policies change, with the real controller. It takes half an hour.

``CHURN_RUNS`` sets the number of runs of ``status``. With ``-s``, each run and each alarm is printed.
"""

import json
import os
import re
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from itertools import count
from pathlib import Path
from statistics import median
from typing import Any

import pytest

from ko_tui.render.status.banner import STATE_LABELS
from ko_tui.render.status.signs import sign
from tests.support.lab.kube_ovn.lab import ControllerLab
from tests.support.lab.places import until
from tests.support.lab.topology import NODES
from tests.support.prerequisites import needs_controller

pytestmark = needs_controller

RUNS = int(os.environ.get("CHURN_RUNS", "100"))
RUN_SECONDS = 18  # from the start of one run to that of the next
LIVING_PODS = 8
JOBS = {"app": "job"}
KO_TUI = (sys.executable, "-m", "ko_tui")


def manifest(kind: str, number: int, **spec: Any) -> dict[str, Any]:
    version = "networking.k8s.io/v1" if kind == "NetworkPolicy" else "v1"
    metadata = {"name": f"job-{number}", "namespace": "default", "labels": JOBS}
    return {"apiVersion": version, "kind": kind, "metadata": metadata, "spec": spec}


def objects_of_turn(number: int) -> Iterator[dict[str, Any]]:
    node = NODES[number % len(NODES)].name
    yield manifest("Pod", number, nodeName=node, containers=[{"name": "c", "image": "app:1"}])
    if number % 5 == 1:
        yield manifest("Service", number, selector=JOBS, ports=[{"port": 80}])
    if number % 5 == 3:
        selector = {"podSelector": {"matchLabels": JOBS}}
        yield manifest("NetworkPolicy", number, ingress=[{"from": [selector]}], **selector)


def churn(lab: ControllerLab, stop: threading.Event) -> None:
    """Create or delete a pod every second."""
    for number in count():
        for item in objects_of_turn(number):
            lab.client.create(item)
        stop.wait(1)
        for item in objects_of_turn(number - LIVING_PODS) if number >= LIVING_PODS else ():
            lab.client.delete(item)
        if stop.wait(1):
            return


def shows_state(screen: str, *states: str) -> bool:
    """Return whether the banner of a dashboard has one of these states."""
    return any(f"{sign(state)[0]} {STATE_LABELS[state]}" in screen for state in states)


class Dashboard:
    """The dashboard in tmux. ``alarms`` has the distinct screens that were not healthy."""

    def __init__(self, lab: ControllerLab, socket: Path) -> None:
        self._socket = socket
        self._environment = lab.environment()
        self.alarms: list[str] = []
        self.tmux("new-session", "-d", "-x", "160", "-y", "48", *KO_TUI, "--dashboard")

    def tmux(self, *words: str) -> str:
        command = ["tmux", "-u", "-S", str(self._socket), *words]
        return subprocess.run(
            command, env=self._environment, capture_output=True, text=True, check=True
        ).stdout

    def screen(self) -> str:
        return self.tmux("capture-pane", "-p")

    def megabytes(self) -> int:
        pid = self.tmux("display", "-p", "#{pane_pid}").strip()
        return int(re.findall(r"VmRSS:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())[0]) // 1024

    def watch(self, stop: threading.Event) -> None:
        last_banner: list[str] = []
        while not stop.wait(1):
            screen = self.screen()
            banner = screen.splitlines()[2:5]
            if banner != last_banner and not shows_state(screen, "ok", "checking"):
                self.alarms.append(screen)
                print(screen, flush=True)
            last_banner = banner


@contextmanager
def dashboard_under_churn(lab: ControllerLab, socket: Path) -> Iterator[Dashboard]:
    lab.listen("kube-system/coredns-1", 53, "UDP")
    dashboard = Dashboard(lab, socket)
    stop = threading.Event()
    with ThreadPoolExecutor() as pool:
        try:
            until(lambda: shows_state(dashboard.screen(), "ok"), "a healthy dashboard", 180)
            tasks = [pool.submit(churn, lab, stop), pool.submit(dashboard.watch, stop)]
            yield dashboard
        finally:
            stop.set()
            pool.shutdown()
            dashboard.tmux("kill-server")
    for task in tasks:
        task.result()


def status(lab: ControllerLab) -> dict[str, Any]:
    run = subprocess.run(
        [*KO_TUI, "status", "--json"], env=lab.environment(), capture_output=True, check=False
    )
    return json.loads(run.stdout)


@pytest.mark.timeout(7200)
def test_only_an_injected_fault_is_reported(tmp_path: Path) -> None:
    alarms = []
    memory = []
    with ControllerLab() as lab, dashboard_under_churn(lab, tmp_path / "tmux") as dashboard:
        began = time.monotonic()
        for number in range(1, RUNS + 1):
            result = status(lab)
            memory.append(dashboard.megabytes())
            print(
                f"{number}: {time.monotonic() - began:.0f} s, {memory[-1]} MB, {result['headline']}",
                flush=True,
            )
            if not result["ok"]:
                alarms.append(result["headline"])
                print(result["findings"], flush=True)
            time.sleep(max(0.0, began + number * RUN_SECONDS - time.monotonic()))  # the pace of the load
        alarms += dashboard.alarms
        # The controller would restore a deleted port within 20 s.
        lab.cluster.nbctl("lsp-set-addresses", "legacy.shop", "02:00:00:00:00:77 10.16.9.9")
        assert "shop/legacy" in status(lab)["headline"]
        until(lambda: "shop/legacy" in dashboard.screen(), "the fault on the dashboard", 90)
    assert not alarms
    # A single reading is a tenth higher while the dashboard traces or reads a log.
    middle = len(memory) // 2
    assert median(memory[-10:]) < 1.1 * median(memory[max(middle - 5, 0) : middle + 5])
