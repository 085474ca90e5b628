"""Two traces side by side."""

from __future__ import annotations

import pytest

from ko_tui.screens.trace.fork import ForkScreen
from tests.integration.screens.conftest import Running, open_demo
from tests.integration.screens.driving import drives

pytestmark = pytest.mark.slow

BLOCKED = "server prod/api tcp 80"


@drives("trace.compare", "fork.unfold", "fork.path")
async def test_fork_opens_where_another_flow_decides(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.traced(BLOCKED)
        await driven.press("equals_sign")
        await driven.paste("client")
        await driven.press("enter")
        await driven.sees("▷ Allowed", "15 equivalent stages")
        screen = driven.app.screen
        assert isinstance(screen, ForkScreen)
        await driven.press("z")
        assert screen.pairs.current is screen.fork.comparison.fork
        assert "equivalent stages" not in driven.text()
        screen.caveats = ["DNS was not checked."]
        await driven.press("equals_sign")
        await driven.sees("DNS was not checked.", "Path ·", "◆  6 ls_out_acl_eval")
        await driven.press("equals_sign")
        await driven.sees("A server", "B client")


@drives("fork.edit")
async def test_repeated_trace_is_compared_with_the_one_before(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.traced(BLOCKED)
        await driven.press("r")
        await driven.sees("same path")
        await driven.press("equals_sign")
        await driven.sees("A before", "B now", "Same path")
        await driven.press("e")
        await driven.sees("edit trace")
