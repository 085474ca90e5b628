"""Every place at every size of terminal."""

from __future__ import annotations

import pytest
from rich.cells import cell_len
from textual.widgets import Input

from ko_tui.screens.trace.result import TraceScreen
from ko_tui.widgets.commands import SCREEN_MODES
from tests.integration.screens.conftest import Driven, Running, open_demo, own_files, running

__all__ = ["own_files", "running"]


def within(driven: Driven, size: tuple[int, int]) -> None:
    """Nothing is lost off the edge."""
    screen = driven.app.screen
    for widget in screen.query("ModeBar, CrumbBar, KeyBar, LineView, Field, PromptLine"):
        if widget.display and widget.region.area:
            assert screen.region.contains_region(widget.region), (driven.app.current_mode, widget)
    shown = driven.text().splitlines()
    assert len(shown) <= size[1] and all(cell_len(line) <= size[0] for line in shown)


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("size", [(60, 15), (80, 24), (120, 40)], ids=lambda s: f"{s[0]}x{s[1]}")
async def test_every_place_keeps_within_the_terminal_and_names_help(
    running: Running, size: tuple[int, int]
) -> None:
    async with running(size, open_session=open_demo) as driven:
        for place in SCREEN_MODES:
            await driven.go(place)
            if isinstance(driven.app.focused, Input):  # there every key is text
                await driven.press("escape")
            await driven.until(lambda: "? help" in driven.text().splitlines()[-1], f"help in {place.mode}")
            await driven.settled()
            within(driven, size)
        driven.app.screen.run_line("trace default/client svc/kube-system/kube-dns udp 53")
        await driven.until(lambda: isinstance(driven.app.screen, TraceScreen))
        await driven.until(lambda: "? help" in driven.text().splitlines()[-1], "help at the result")
        await driven.settled()
        within(driven, size)
