"""The restore on the screen: what it will do is said, and without its typed name nothing is touched."""

from __future__ import annotations

from pathlib import Path

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.model.state.restore_journal import journal_path, load
from ko_tui.config import Settings
from ko_tui.screens.confirmation import TypedConfirmation
from tests.integration.screens.conftest import Running
from tests.support.lab.running import RunningLab

STARTS = Settings(start="operations")


@pytest.mark.lab
async def test_a_restore_is_explained_and_given_up(
    running: Running, running_lab: RunningLab, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))

    def opened() -> Cluster:
        kubeconfig = str(running_lab.kubeconfig)
        return open_session(SessionOptions(kubeconfig=kubeconfig, context="admin", mode="allow-write"))

    async with running((80, 24), open_session=opened, settings=STARTS, settle=False) as driven:
        await driven.until(lambda: driven.app.session_holder.opened)
        await driven.sees("read-write")
        await driven.command("operations restore undo")
        await driven.sees("No restore of this cluster is in progress")
        await driven.press("escape")
        await driven.command("operations restore nb")
        await driven.sees("file:")
        await driven.press("enter")
        await driven.until(lambda: isinstance(driven.app.screen, TypedConfirmation))
        await driven.sees("Restore the northbound database of admin", "traffic loss", "Type admin")
        await driven.paste("yes")
        await driven.press("enter")
        await driven.sees("type admin to confirm")
        await driven.press("escape")
        await driven.sees("No changes were made.")
        assert load(journal_path(driven.app.session_holder.session().info)) is None
    assert running_lab.get("Deployment", "ovn-central", "kube-system")["spec"]["replicas"] == 3
