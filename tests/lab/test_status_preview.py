"""What a command shows before its result."""

import os
import sys
import threading
from collections.abc import Iterator
from functools import partial
from typing import Any

import pyte
import pytest

from ko_tui.backend.access.kube import lists
from ko_tui.backend.access.progress import step, tracking
from ko_tui.backend.access.source import PODS, RequestCancelledError
from ko_tui.backend.commands.status import query
from ko_tui.backend.commands.status.collect import collect_health
from ko_tui.backend.commands.status.preview import preview_status
from ko_tui.cli import frontend, messages
from ko_tui.cli.entry import main
from tests.lab.sessions import opened_session
from tests.support.lab.running import RunningLab

pytestmark = pytest.mark.lab


@pytest.fixture
def lab(running_lab: RunningLab) -> Iterator[RunningLab]:
    """The lab, in which one pod of ovn-central cannot be reached."""
    message = "error dialing backend: dial tcp 172.18.0.2:10250: connect: connection refused"
    with running_lab.faults.active(
        "http_status", path="/ovn-central-.*8hq4z/exec", code=500, message=message
    ):
        yield running_lab


def test_the_preview_needs_neither_all_pods_nor_a_copy(
    lab: RunningLab, monkeypatch: pytest.MonkeyPatch
) -> None:
    requests = []
    pages = lists._pages
    monkeypatch.setattr(lists, "_pages", lambda *args: requests.append(args[1:4]) or pages(*args))
    with opened_session(lab) as cluster, cluster.question():
        preview = preview_status(cluster)
        assert {set(words) == {"limit"} for resource, _, words in requests if resource == PODS} == {False}
        assert cluster.known_replica("nb") is cluster.known_replica("sb") is None
        health = collect_health(cluster)
    assert preview.ready_nodes == preview.node_count == 3
    assert preview.health.plane.members == health.plane.members
    (finding,) = preview.health.findings
    assert finding in health.findings


@pytest.mark.parametrize(
    ("is_terminal", "options", "count"), [(True, (), 1), (False, (), 0), (True, ("--json",), 0)]
)
def test_only_a_person_gets_problems_before_the_result(
    lab: RunningLab,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
    is_terminal: bool,
    options: tuple[str, ...],
    count: int,
) -> None:
    drawn = threading.Event()

    def stop_after_progress(*_: Any) -> None:
        with step("slow"):
            assert drawn.wait(60)
        raise RequestCancelledError("Stopped.")

    monkeypatch.setattr(sys.stdout, "isatty", lambda: is_terminal)
    monkeypatch.setattr(sys.stderr, "isatty", lambda: True)
    monkeypatch.setattr(messages, "progress", lambda text="", above=(): "slow" in text and drawn.set())
    monkeypatch.setattr(frontend, "tracking", partial(tracking, delay=0))
    monkeypatch.setattr(query, "collect_health", stop_after_progress)
    assert main(["status", "--kubeconfig", str(lab.kubeconfig), "--context", "admin", *options]) == 3
    printed = capsys.readouterr()
    assert printed.err.count("No response") == printed.err.count("Preliminary") == count
    assert "No response" not in printed.out


@pytest.mark.parametrize(
    "command",
    ["trace default/server prod/api tcp 80", "trace default/client default/web-1 tcp 8080", "why web-0"],
)
def test_the_result_replaces_the_preliminary_one(
    running_lab: RunningLab, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], command: str
) -> None:
    size = os.terminal_size((80, 200))
    monkeypatch.setattr(os, "get_terminal_size", lambda *_: size)
    monkeypatch.setattr(sys.stdout, "isatty", lambda: True)
    monkeypatch.setattr(sys.stdout, "fileno", lambda: 1)
    monkeypatch.setattr(sys, "stderr", sys.stdout)
    main([*command.split(), "--kubeconfig", str(running_lab.kubeconfig), "--context", "admin"])
    written = capsys.readouterr().out
    terminal = pyte.Screen(*size)
    pyte.Stream(terminal).feed(f"$ ko-tui\n{written}".replace("\n", "\r\n"))
    rows = [row.rstrip() for row in terminal.display]
    assert "Preliminary: " in written
    assert rows[0] == "$ ko-tui" and rows[1]
    assert not any("Preliminary" in row or "ctrl+c" in row for row in rows)
