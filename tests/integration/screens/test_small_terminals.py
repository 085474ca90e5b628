"""Every screen in a very small terminal, and in one without Unicode."""

import pytest
from textual.widgets import Input

from ko_tui.render.glyphs import use_glyphs
from ko_tui.screens.flows.logical import FlowsScreen
from ko_tui.screens.frame.text import TextScreen
from ko_tui.screens.trace.result import TraceScreen
from ko_tui.widgets.commands import SCREEN_MODES
from ko_tui.widgets.prompt import PromptLine
from tests.integration.screens.conftest import Running, open_demo, own_files, running
from tests.support.geometry import SMALL, fits

__all__ = ["own_files", "running"]


async def test_every_screen_fits(running: Running) -> None:
    size = SMALL
    async with running(size, open_session=open_demo) as driven:
        for one in SCREEN_MODES:
            await driven.go(one)
            if isinstance(driven.app.focused, Input):  # there every key is text
                await driven.press("escape")
            await driven.until(lambda: "? help" in driven.text().splitlines()[-1], f"help in {one.mode}")
            await driven.settled()
            for widget in driven.app.screen.query("LineView, Field"):
                if widget.display and widget.region.area:
                    assert driven.app.screen.region.contains_region(widget.region), (one.mode, widget)
            assert one.tab in fits(driven, size, one.mode).split("\n")[0]  # "" for one without a number
            for key in ("question_mark", "colon", "slash"):
                await driven.press("escape", key)
                await driven.settled()
                fits(driven, size, f"{one.mode}, {key}")
                await driven.press("escape")
                await driven.until(lambda: len(driven.app.screen_stack) == 1)
        for line, wanted in (
            ("trace default/server prod/api-6b9f7 tcp 80", TraceScreen),
            ("lflow ovn-default", FlowsScreen),
            ("lflow ovn-default ls_in_acl", FlowsScreen),
        ):
            await driven.press("escape")
            await driven.command(line)
            await driven.until(lambda kind=wanted: isinstance(driven.app.screen, kind))
            await driven.settled()
            fits(driven, size, line)
            for key in ("d", "w", "z", "R"):
                await driven.press(key)
                await driven.settled()
                fits(driven, size, f"{line}, {key}")
                while isinstance(driven.app.screen, TextScreen):
                    await driven.press("escape")


async def test_a_plain_terminal_gets_plain_signs_everywhere(
    running: Running, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("LANG", "C")
    monkeypatch.setenv("LC_ALL", "C")
    try:
        async with running(open_session=open_demo) as driven:
            for one in SCREEN_MODES:
                await driven.go(one)
                await driven.settled()
                strange = {c for c in driven.text() if not c.isascii()}
                assert not strange, (one.mode, strange)
                assert driven.app.screen.query_one(PromptLine).region.height == 1
            driven.app.screen.run_line("trace default/client svc/kube-system/kube-dns udp 53")
            await driven.sees("Allowed: 2 of 2 endpoints", "Picks an endpoint")
            assert not {c for c in driven.text() if not c.isascii()}, driven.text()
    finally:
        use_glyphs("unicode")
