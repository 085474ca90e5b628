"""The changes of the network, and the history of a traced connection."""

from functools import partial

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.commands.status.overview import RecentChanges
from ko_tui.backend.model.database_log.log import DatabaseLog
from tests.integration.screens.conftest import Running
from tests.integration.screens.driving import drives
from tests.support.history import history, recorded
from tests.support.saved import open_model

SET_UP = 1798007070.0  # when the recorded lab was ready, and a few changes made


def open_with_history() -> Cluster:
    """The saved model, whose pods are those of the recorded history."""
    session = open_model()
    for name in ("nb", "sb"):
        known = history(recorded(name)).after(SET_UP)
        session.cache.get(("history", name), partial(DatabaseLog, known))
    return session


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("size", [(80, 24), (160, 48)])
@drives("go.changes", "changes.unfold", "changes.filter")
async def test_changes_with_their_details(running: Running, size: tuple[int, int]) -> None:
    async with running(size, open_session=open_with_history) as driven:
        await driven.command("changes")
        await driven.sees("np1", "ovn-cluster")
        await driven.press("slash")
        await driven.type("8080")
        await driven.press("enter", "enter")
        await driven.sees("ingress rule 1 now allows TCP 8080, no longer TCP 80")
        assert "Show its YAML" in driven.actions()
        await driven.press("escape", "o")
        await driven.sees("kind: NetworkPolicy")
        await driven.press("escape", "escape", "z")
        await driven.sees("job-1")


@drives("pods.since")
async def test_the_history_of_a_pod_and_of_a_service(running: Running) -> None:
    async with running((80, 24), open_session=open_with_history) as driven:
        await driven.command("pods api-6b9f7")
        await driven.sees("1 of 52")
        await driven.command("history")
        await driven.sees("now allows TCP 8080")
        assert "ovn-cluster" not in driven.text()
        await driven.command("svc 10.96.0.100")
        await driven.sees("10.96.0.100")
        await driven.command("history")
        await driven.sees("2 changes", "endpoints 10.16.0.101:8080 removed")


async def test_a_large_log_is_read_after_a_question(
    running: Running, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("ko_tui.backend.model.database_log.files.ASK_MB", 0.001)
    async with running((80, 24), open_session=open_model) as driven:
        await driven.command("changes")
        await driven.sees("MB. Read it?")
        await driven.press("escape")
        await driven.sees("add --large")
        await driven.press("r")
        await driven.sees("MB. Read it?")
        await driven.press("enter")
        await driven.sees("Service default/empty")


async def test_the_question_about_a_large_log_ends_with_the_program(
    running: Running, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("ko_tui.backend.model.database_log.files.ASK_MB", 0.001)
    async with running((80, 24), open_session=open_model) as driven:
        await driven.command("changes")
        await driven.sees("MB. Read it?")
        waiting = list(driven.app.session_holder.running)
    assert waiting and all(task.done.wait(20) for task in waiting)


async def test_status_reads_the_last_change_again(running: Running, monkeypatch: pytest.MonkeyPatch) -> None:
    async with running((80, 30), open_session=open_with_history) as driven:
        await driven.press("1")
        await driven.sees("Changes", "Vpc ovn-cluster: route")
        monkeypatch.setattr("ko_tui.screens.status.screen.read_changes", lambda *_: RecentChanges())
        monkeypatch.setattr("ko_tui.screens.status.screen.CHANGE_SECONDS", 0.0)
        driven.app.screen.load()  # as its timer does
        await driven.sees("none in the log")
