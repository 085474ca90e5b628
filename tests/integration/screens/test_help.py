"""Help has the keys of each screen first, and fits a small terminal."""

from __future__ import annotations

import pytest
from ko_tui.screens.frame.help import palette_rows

from ko_tui.screens.registry import commands_of, keys_of
from tests.integration.screens.conftest import Running, open_demo

LINES = ("status", "why web-0", "drops", "changes", "netpol", "flows ovn-default", "openflow kube-ovn-worker")


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    "line",
    ["pods", *LINES, "trace server prod/api tcp 80"],
)
async def test_help_fits_one_screen(running: Running, line: str) -> None:
    async with running((80, 24), open_session=open_demo) as driven:
        await driven.command(line)
        await driven.until(lambda: driven.app.screen.taken_at and not driven.app.screen.tasks)
        await driven.settled()
        screen = driven.app.screen
        keys = keys_of(screen)
        own = [command for command in commands_of(screen) if screen.check_action(command.does, ())]
        await driven.press("question_mark")
        above, _, below = (await driven.sees("Anywhere")).partition("Anywhere")
        view = driven.app.screen.view
        assert view.line_count() <= view.page and "ctrl+p" in below
        for command in own:
            name = (
                keys[command.shortcut.id][0]
                if command.shortcut
                else "".join(f":{x}" for x in command.colon[:1])
            )
            assert f" {name} " in above, command.id


async def test_the_palette_finds_ovn_trace(running: Running) -> None:
    async with running() as driven:
        assert ":raw" in [row.help for row in palette_rows(driven.app.screen) if "ovn-trace" in row.title]
