"""A place that never answers holds up nobody, once most of the others have answered. A slow one is still heard."""

import threading
from collections.abc import Sequence
from concurrent import futures
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace
from typing import Any

import pytest

from ko_tui.backend.access.cluster import all_nodes
from ko_tui.backend.access.cluster.all_nodes import map_parallel, run_unless_late
from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.objects import KubeObject, Metadata
from ko_tui.backend.access.replicas import leader
from ko_tui.backend.access.source import Cancel, ExecCancelledError, ExecTimeoutError, PodRef, is_inconclusive

PODS = [PodRef("kube-system", f"ovn-central-{number}") for number in range(3)]


class OneHangs:
    """A cluster whose first pod answers only when it is cancelled."""

    def __init__(self, *, begun: bool) -> None:
        self.begun = begun

    def run(self, pod: PodRef, argv: Any, *, timeout: float, cancel: Cancel) -> CommandRun:
        if pod == PODS[0]:
            assert cancel.wait(timeout), "it was never given up"
            error = ExecCancelledError("Cancelled.")
            error.begun = self.begun
            raise error
        return CommandRun(tuple(argv), pod, "active", "", 0, 1.0)


@pytest.mark.parametrize("begun", [True, False])
def test_a_hung_daemon_is_given_up_after_the_others(begun: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(all_nodes, "SLOW_SECONDS", 0.01)
    cluster: Any = OneHangs(begun=begun)
    late = Cancel()
    answers = dict(
        map_parallel(
            PODS, lambda pod: run_unless_late(cluster, pod, ("status",), timeout=60, late=late), late=late
        )
    )
    assert list(answers)[2] == PODS[0], "the others are there at once"
    hung = answers[PODS[0]]  # the daemon, its node or the stream: that is not known
    assert isinstance(hung, ExecTimeoutError) and hung.begun == begun and is_inconclusive(hung)
    assert isinstance(hung, all_nodes.NotStartedError) != begun


def test_waiting_for_a_turn_does_not_use_up_the_time_of_a_node(monkeypatch: pytest.MonkeyPatch) -> None:
    clock = [0.0]
    monkeypatch.setattr(all_nodes, "now", lambda: clock[0])
    limits = []

    def run(pod: PodRef, argv: Any, *, timeout: float, cancel: None) -> CommandRun:
        clock[0] += 100  # in the queue
        limits.append(timeout)
        return CommandRun(tuple(argv), pod, "", "", 0, 14_000.0)

    cluster: Any = SimpleNamespace(run=run, options=SimpleNamespace(request_timeout=0))
    on_node = all_nodes.node_runner(cluster, "worker")
    for _ in range(3):
        on_node(PODS[0], ("status",))
    assert limits == [15, 15, 12]
    with pytest.raises(ExecTimeoutError):
        on_node(PODS[0], ("status",))


def test_the_last_command_of_a_slow_node_has_time_to_connect() -> None:
    limits = []

    def run(pod: PodRef, argv: Any, *, timeout: float, cancel: None) -> CommandRun:
        limits.append(timeout)
        return CommandRun(tuple(argv), pod, "", "", 0, 13_330.0)

    cluster: Any = SimpleNamespace(run=run, options=SimpleNamespace(request_timeout=0))
    on_node = all_nodes.node_runner(cluster, "worker")
    for _ in range(4):
        on_node(PODS[0], ("status",))
    assert limits[-1] == all_nodes.LEAST_SECONDS
    with pytest.raises(ExecTimeoutError):
        on_node(PODS[0], ("status",))


def test_a_leader_that_is_slower_than_the_followers_is_found(monkeypatch: pytest.MonkeyPatch) -> None:
    asked = threading.Barrier(3)  # each server answers once all have been asked

    def run(pod: PodRef, argv: Sequence[str]) -> CommandRun:
        asked.wait(60)
        role = "leader" if pod.name == PODS[0].name else "follower"
        return CommandRun(tuple(argv), pod, f"Role: {role}\nLeader: 1234\n", "", 0)

    waits: list[float | None] = []

    def wait(flights: Any, timeout: float | None = None, *options: Any) -> Any:
        waits.append(timeout)
        return futures_wait(flights, 0 if len(waits) == 1 else None, *options)

    futures_wait = futures.wait
    monkeypatch.setattr(leader, "wait", wait)
    labels = {"app": "ovn-central", "ovn-sb-leader": "true"}
    central = [
        KubeObject(
            Metadata(pod.name, pod.namespace, labels=labels if pod == PODS[0] else {}),
            status={"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]},
        )
        for pod in PODS
    ]
    with ThreadPoolExecutor(3) as pool:
        chosen = leader.find_leader("sb", central, run, pool, head_start=1.5)
    assert chosen.certain and chosen.pod.name == PODS[0].name and waits[0] == 1.5
    assert waits[-1] is None, "it gets its whole time limit"
