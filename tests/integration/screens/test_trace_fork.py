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
        await driven.sees("A server", "B client")
        await driven.press("equals_sign")
        await driven.sees("Path ·", "⊘  6 ls_out_acl_eval")


async def test_repeated_trace_is_compared_with_the_one_before(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.traced(BLOCKED)
        await driven.press("r")
        await driven.sees("same path")
        await driven.press("equals_sign")
        await driven.sees("A before", "B now", "Same path")


async def test_an_edit_keeps_the_fields_and_shows_one_trace(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.traced("client svc/kube-system/kube-dns udp 53")
        await driven.press("e", "shift+tab", "shift+tab", *"8.8.8.8", "enter")
        await driven.sees("client -> 8.8.8.8:53 udp", "◆", "[=] show both")
        await driven.press("equals_sign")
        await driven.sees("A client ->", "B client -> 8.8.8.8")


@drives("trace.swap")
async def test_one_key_swaps_the_ends(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.traced(BLOCKED)
        await driven.press("b")
        await driven.sees("prod/api -> server:80 tcp")
