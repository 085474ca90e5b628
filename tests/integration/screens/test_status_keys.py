"""The keys of the Status screen."""

from __future__ import annotations

import pytest

from ko_tui.config import Settings
from tests.integration.screens.conftest import ALL_POD_STATES, Running, open_demo
from tests.integration.screens.driving import drives
from tests.support.saved import MODEL_COMMAND, open_model


@pytest.mark.slow
@drives("status.tables", "status.object", "status.filter", "app.raw", "app.exact")
async def test_the_dashboard_by_its_keys(running: Running) -> None:
    async with running(open_session=open_model, settings=Settings(start="status")) as driven:
        board = driven.app.screen.board
        assert board.selected.check.key == "port.unbound"
        await driven.press("o")
        await driven.sees("kind: Pod", "name: tenant-b")
        await driven.press("escape", "d")
        await driven.sees("NORTHD")
        await driven.press("slash")
        await driven.paste("ovn-central")
        await driven.press("enter")
        await driven.sees(" match")
        await driven.press("R")
        await driven.sees("raw", "# NB on ovn-central-", "Role: leader")
        await driven.press("G")
        await driven.sees('"logical_flows": ')
        assert '"findings": [' in driven.app.screen.text
        await driven.press("escape")
        await driven.command("shell")
        await driven.sees(f"{MODEL_COMMAND} status --json")


@drives("status.drops", "status.changes")
async def test_drops_and_changes_open_from_the_first_screen(running: Running) -> None:
    async with running(open_session=open_demo, settings=Settings()) as driven:
        status = driven.app.screen
        await driven.press("tab", "enter")
        await driven.sees("Allowed traffic")
        assert driven.app.screen.table.current.key == status.board.drops.selected.key
        await driven.press("escape", "tab", "down", "enter")
        await driven.until(lambda: driven.app.screen is not status and driven.app.screen.taken_at)
        assert driven.app.screen.table.current.first == status.board.changes.items[1].first
        await driven.press("escape")
        for key, mode in (("D", "drops"), ("C", "changes")):
            await driven.press(key)
            assert driven.app.current_mode == mode
            await driven.press("escape")
            assert driven.app.screen is status


@pytest.mark.slow
async def test_the_selected_problem_is_in_sight(running: Running) -> None:
    async with running(
        (60, 15), timing=ALL_POD_STATES, open_session=open_demo, settings=Settings()
    ) as driven:
        problems = driven.app.screen.board.problems
        await driven.until(lambda: len(problems.items) > 2)
        await driven.press("G")
        assert problems.selected is problems.items[-1]
        await driven.sees(*(text.strip() for text in problems.texts[problems.cursor :]))


@pytest.mark.slow
async def test_a_snapshot_leads_to_its_recorded_failures(running: Running) -> None:
    async with running(open_session=open_demo, settings=Settings(demo_hints=False)) as driven:
        await driven.sees("Press 3")
        await driven.press("3")
        await driven.sees("172.18.0.3:9100", "failed  node/kube-ovn-worker")
