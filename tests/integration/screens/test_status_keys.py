"""The keys of the Status screen."""

from __future__ import annotations

import pytest

from ko_tui.config import Settings
from tests.integration.screens.conftest import Running
from tests.integration.screens.driving import drives
from tests.support.saved import MODEL_COMMAND, open_model


@pytest.mark.slow
@drives("status.object", "status.filter", "app.raw", "app.exact")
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
