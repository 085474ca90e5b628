"""Operations on a real cluster."""

from __future__ import annotations

import re
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.commands.operations.temporary.query import CleanupResult
from ko_tui.screens.confirmation import TypedConfirmation
from ko_tui.screens.tasks import Progress, TaskResult
from tests.integration.screens.conftest import Running
from tests.integration.screens.driving import drives
from tests.support.lab.running import RunningLab
from tests.support.operations_screen import STARTS, begin


def on(lab: RunningLab, mode: Any = "read-only") -> Callable[[], Cluster]:
    return lambda: open_session(SessionOptions(kubeconfig=str(lab.kubeconfig), context="admin", mode=mode))


@pytest.mark.slow
@pytest.mark.lab
@drives("operations.passed", "app.save", "app.refresh")
async def test_a_diagnosis_of_the_real_cluster(
    running: Running, running_lab: RunningLab, tmp_path: Path
) -> None:
    async with running((120, 40), open_session=on(running_lab), settings=STARTS, settle=False) as driven:
        await driven.until(lambda: driven.app.session_holder.opened)
        await begin(driven, "diagnose subnet")
        await driven.sees("subnet:")
        await driven.paste("ovn-default")
        await driven.press("enter")
        await driven.sees("Diagnosis of subnet", "diagnose subnet ovn-default", " checks")
        assert driven.heard(Progress) or [m for m in driven.heard(TaskResult) if m.topic == "operation"]
        await driven.sees("more passed (z: show them)")
        await driven.press("z")
        await driven.until(lambda: "more passed" not in driven.text())
        assert any(" ok " in text for text in driven.app.screen.view.texts)
        await driven.command(f"save {tmp_path}/report.txt")
        await driven.sees("Saved to")
        assert "Diagnosis of subnet" in (tmp_path / "report.txt").read_text()
        answered = len([m for m in driven.heard(TaskResult) if m.topic == "operation"])
        await driven.press("r")
        await driven.until(
            lambda: len([m for m in driven.heard(TaskResult) if m.topic == "operation"]) > answered
        )


@pytest.mark.lab
async def test_what_is_read_has_most_of_a_small_screen(running: Running, running_lab: RunningLab) -> None:
    async with running((80, 24), open_session=on(running_lab), settings=STARTS, settle=False) as driven:
        await driven.until(lambda: driven.app.session_holder.opened)
        screen = driven.app.screen
        await driven.press("G")
        await driven.sees(f" {screen.table.current.summary}")  # whole, in the message line
        await begin(driven, "env-check")
        await driven.sees("Environment of the nodes: ")
        assert screen.table.current.name == "env-check", "the cursor is where one is"
        await driven.until(lambda: screen.view.size.height > 13)
        assert screen.table.current.summary in driven.text()
        await driven.press("escape")
        await driven.until(lambda: screen.table.size.height > 8)


@pytest.mark.lab
async def test_a_backup_of_the_real_database(
    running: Running, running_lab: RunningLab, tmp_path: Path
) -> None:
    async with running((120, 40), open_session=on(running_lab), settings=STARTS, settle=False) as driven:
        await driven.until(lambda: driven.app.session_holder.opened)
        await begin(driven, "backup nb")
        await driven.sees("file:")
        await driven.paste(str(tmp_path / "nb.db"))
        await driven.press("enter")
        await driven.sees("verified", "sha256")
        assert (tmp_path / "nb.db").read_bytes().startswith(b"OVSDB ")


@pytest.mark.slow
@pytest.mark.lab
async def test_a_member_is_removed_only_after_checking_and_typing(
    running: Running, running_lab: RunningLab
) -> None:
    write = on(running_lab, "allow-write")
    async with running((120, 40), open_session=write, settings=STARTS, settle=False) as driven:
        await driven.until(lambda: driven.app.session_holder.opened)
        await driven.sees("read-write")
        await begin(driven, "kick sb")
        await driven.sees("member:")
        await driven.paste("ffff")
        await driven.press("enter")
        await driven.sees("OVN_Southbound has no server 'ffff'", "Its servers:")
        await driven.press("escape")
        session = driven.app.session_holder.session()
        from ko_tui.backend.model.state.members import probe_members

        members = probe_members(session, "sb")
        leader = next(m for m in members if m.status.is_leader).status.nick
        follower = next(m for m in members if not m.status.is_leader).status.nick
        await begin(driven, "kick sb")
        await driven.sees("member:", f"{leader}  leader ovn-central-", f"{follower}  follower ovn-central-")
        await driven.paste(leader)
        await driven.press("enter")
        await driven.sees("is the leader of OVN_Southbound")
        await driven.press("escape")
        await begin(driven, "kick sb")
        await driven.sees("member:")
        await driven.paste(follower)
        await driven.press("enter")
        await driven.until(lambda: isinstance(driven.app.screen, TypedConfirmation))
        shown = driven.text()
        assert f"Remove server {follower}" in shown and "2 servers remain" in shown
        await driven.paste("yes")
        await driven.press("enter")
        await driven.sees(f"type {follower} to confirm")
        await driven.press("escape")
        await driven.sees("No changes were made.")
        assert len(probe_members(session, "sb")[0].status.servers) == 3


@pytest.mark.slow
@pytest.mark.lab
async def test_what_was_typed_is_done(running: Running) -> None:
    """On a cluster of its own: a follower really leaves."""
    with RunningLab() as lab:
        write = on(lab, "allow-write")
        async with running((120, 40), open_session=write, settings=STARTS, settle=False) as driven:
            await driven.until(lambda: driven.app.session_holder.opened)
            from ko_tui.backend.model.state.members import probe_members

            session = driven.app.session_holder.session()
            follower = next(m for m in probe_members(session, "nb") if not m.status.is_leader).status.nick
            await begin(driven, "kick nb")
            await driven.sees("member:")
            await driven.paste(follower)
            await driven.press("enter")
            await driven.until(lambda: isinstance(driven.app.screen, TypedConfirmation))
            await driven.paste(follower)
            await driven.press("enter")
            await driven.sees("done · ")
            assert re.search(  # the other follower may not have heard of it yet
                rf"Server {follower} was removed; OVN_Northbound has 2 servers|removal of server {follower} has begun",
                driven.text(),
            )
            leader = next(m for m in probe_members(session, "nb") if m.status.is_leader)
            assert follower not in [server.nick for server in leader.status.servers]


@pytest.mark.lab
async def test_what_is_stopped_is_listened_to_until_it_has_undone_what_it_made(
    running: Running, running_lab: RunningLab
) -> None:
    write = on(running_lab, "allow-write")
    async with running((120, 40), open_session=write, settings=STARTS, settle=False) as driven:
        await driven.until(lambda: driven.app.session_holder.opened)
        await begin(driven, "perf")
        await driven.sees("image:")
        await driven.press("enter")
        await driven.until(lambda: isinstance(driven.app.screen, TypedConfirmation))
        await driven.paste("perf")
        await driven.press("enter")
        await driven.sees("creating pods", "is ready at")
        await begin(driven, "diagnose")
        await driven.sees("perf is still running. Press ctrl+c to stop it.")
        await driven.press("ctrl+c")
        await driven.sees("Stopping perf and cleaning up…")
        await driven.sees(
            "removing the created objects", "Not finished: Cancelled", " › perf ", "stopped · ", "Stopped."
        )
        await driven.settled()
        left = [
            name for kind in ("Pod", "Service") for name in lab_names(running_lab, kind) if "perf" in name
        ]
        assert not left


@pytest.mark.lab
async def test_cleanup_has_the_result_of_its_command_and_a_declined_change_ends(
    running: Running, running_lab: RunningLab
) -> None:
    async with running(open_session=on(running_lab, "allow-write"), settings=STARTS, settle=False) as driven:
        await driven.until(lambda: driven.app.session_holder.opened)
        await begin(driven, "cleanup")
        await driven.until(lambda: any(isinstance(m.value, CleanupResult) for m in driven.heard(TaskResult)))
        await begin(driven, "reload")
        await driven.until(lambda: isinstance(driven.app.screen, TypedConfirmation))
        await driven.press("ctrl+c")
        await driven.sees("No changes were made.")
        await begin(driven, "reload")
        await driven.until(lambda: isinstance(driven.app.screen, TypedConfirmation))
        assert driven.app.session_holder.stop_tasks(), "a signal also ends the wait"


def lab_names(lab: RunningLab, kind: str) -> list[str]:
    controllers = lab.server.controllers
    return [entry.name for entry in controllers.store.all(controllers.catalogue.of(kind))[0]]
