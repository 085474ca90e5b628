"""A command that the user waits for runs past its time limit, until the user stops waiting."""

from concurrent.futures import Future
from pathlib import Path

import pytest

from ko_tui.backend.access.cluster.context_pool import ContextPool
from ko_tui.backend.access.extended_wait import ExtendedWait, waiting_longer
from ko_tui.backend.access.kube.client import LiveSource
from ko_tui.backend.access.progress import tracking
from ko_tui.backend.access.source import Cancel, ExecCancelledError, ExecResult, ExecTimeoutError
from tests.integration.source_lab import CLIENT, lab, module_lab, source
from tests.support.lab.handle import ApiOnlyLab
from tests.support.lab.places import until

__all__ = ["lab", "module_lab", "source"]

LIMIT = 0.3


def start(source: LiveSource, file: Path, cancel: Cancel | None = None) -> Future[ExecResult]:
    """Start a command that prints a line, and ends once ``file`` exists."""
    argv = ["sh", "-c", f"echo begun; until [ -e {file} ]; do sleep 0.05; done"]
    return ContextPool(1).submit(source.exec, CLIENT, argv, timeout=LIMIT, cancel=cancel)


def test_an_overdue_command_is_named_and_gives_its_result(source: LiveSource, tmp_path: Path) -> None:
    wait, shown = ExtendedWait(), list[str]()
    with tracking(Cancel(), shown.append, delay=0), waiting_longer(wait):
        command = start(source, tmp_path / "end")
        until(lambda: shown and wait.is_overdue, "the progress")
        (tmp_path / "end").touch()
        assert command.result().stdout == b"begun\n"
    assert shown[0] == "waiting for client"
    assert not wait.is_overdue


@pytest.mark.parametrize("has_begun", [True, False])
def test_after_the_wait_it_fails_as_at_its_usual_limit(
    lab: ApiOnlyLab, source: LiveSource, tmp_path: Path, has_begun: bool
) -> None:
    if not has_begun:
        lab.faults.add("no_handshake")
    wait, output = ExtendedWait(), list[bytes]()
    with waiting_longer(wait):
        argv = ["sh", "-c", "echo begun; sleep 60"]
        command = ContextPool(1).submit(source.exec, CLIENT, argv, timeout=LIMIT, on_stdout=output.append)
        until(lambda: wait.is_overdue and bool(output) is has_begun, "the limit")
        wait.end()
        with pytest.raises(ExecTimeoutError, match=f"within {LIMIT} s") as caught:
            command.result()
        assert caught.value.begun is has_begun
        with pytest.raises(ExecTimeoutError):
            start(source, tmp_path / "never").result()


def test_cancelling_is_not_a_timeout(source: LiveSource, tmp_path: Path) -> None:
    wait, cancel = ExtendedWait(), Cancel()
    with waiting_longer(wait):
        command = start(source, tmp_path / "never", cancel)
        until(lambda: wait.is_overdue, "the limit")
        cancel.cancel()
    with pytest.raises(ExecCancelledError):
        command.result()
