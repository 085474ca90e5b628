"""Connectivity tests: on the status screen, in a list, and the trace of a broken path."""

from __future__ import annotations

from pathlib import Path

from ko_tui.config import Settings
from ko_tui.screens.reach.network_tests import NetworkTestsScreen
from ko_tui.screens.trace.result import TraceScreen
from tests.integration.screens.conftest import Running
from tests.integration.screens.driving import drives
from tests.support.saved import open_model

TESTS = """
[[test]]
name = "Clients"
to = "prod/api-6b9f7 tcp 80"
allow = ["default/client", "default/server"]

[[test]]
name = "Nobody"
to = "prod/db-0 tcp 5432"
deny = "default/clint"
"""


@drives("app.test", "tests.filter", "tests.object")
async def test_from_the_status_to_the_trace_of_a_broken_path(running: Running, tmp_path: Path) -> None:
    file = tmp_path / "network.toml"
    file.write_text(TESTS)
    settings = Settings(start="status", network_tests=str(file))
    async with running((120, 40), open_session=open_model, settings=settings) as driven:
        await driven.sees(
            "1 of 2 paths as expected in OVN, 1 test not checked", "Clients: default/server → prod/api-6b9f7"
        )
        await driven.sees("tenant-b")
        await driven.press("g", "j", "enter")
        await driven.until(lambda: isinstance(driven.app.screen, NetworkTestsScreen))
        await driven.sees("must connect, but cannot. NetworkPolicy prod/np1", "default/clint")
        await driven.press("o")
        await driven.sees("kind: NetworkPolicy", "name: np1")
        await driven.press("escape", "slash")
        await driven.type("server")
        await driven.press("enter", "enter")
        await driven.until(lambda: isinstance(driven.app.screen, TraceScreen))
        await driven.sees("blocked by NetworkPolicy prod/np1")
        await driven.command("test /nowhere.toml")
        await driven.sees("/nowhere.toml does not exist")
