"""The rivals in the pane of a stage, and the watches on the path."""

from __future__ import annotations

import pytest

from tests.integration.screens.conftest import Running, open_demo
from tests.integration.screens.driving import drives

BLOCKED = "server prod/api tcp 80"


@pytest.mark.sample(every=2)
@pytest.mark.parametrize("size", [(80, 24), (160, 48)], ids=str)
@drives("trace.why-not")
async def test_enter_on_a_rival_opens_the_fork_to_its_packet(running: Running, size: tuple[int, int]) -> None:
    async with running(size, open_session=open_demo) as driven:
        screen = await driven.traced(BLOCKED)
        await driven.sees("▶ 3000", "needs ip4.src in {default/client}", "packets on 1 of 3 nodes")
        await driven.press("w", "enter")
        await driven.sees("B default/client", "⊘ Blocked", "▷ Allowed", "Fork at ls_out_acl_eval")
        await driven.press("escape", "escape")
        assert driven.app.screen is screen and screen.focused is screen.stages


@pytest.mark.slow
async def test_keys_apply_to_the_selected_rival(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.traced("client prod/db-0 tcp 3306")
        await driven.press("w", "o")
        await driven.sees("kind: SecurityGroup", "name: sg1")
        await driven.press("escape", "P")
        await driven.sees("Flows", "19482")


@pytest.mark.slow
@drives("stages.watch", "stages.reader")
async def test_watch_leads_to_the_flows_that_test_it(running: Running) -> None:
    async with running((160, 48), open_session=open_demo) as driven:
        screen = await driven.traced(BLOCKED)
        screen.stages.go_to([each.stage.name for each in screen.stages.rail.stages].index("ls_in_acl_hint"))
        await driven.press("X", "enter", "greater_than_sign")
        await driven.sees("◁ 11", "11 flows of ls_in_acl_eval test reg0[7]", "flows that test reg0[7]")
        assert all(
            "reg0[7]" in flow.rival.flow.match for flow in screen.trace_view.rivals.tables[0].flows[1:]
        )
        for name in ("ip4.dst", "xxreg0"):
            await driven.command(f"watch {name}")
            await driven.settled()
        assert [watch.name for watch in screen.stages.watches] == ["ip4.dst", "xxreg0"]
        await driven.command("watch reg99")
        await driven.sees("Unknown register or field: reg99")
        await driven.press("escape")
        assert driven.app.screen is screen and not screen.stages.watches


@pytest.mark.slow
async def test_watch_covers_a_lost_reply_that_is_traced_later(running: Running) -> None:
    async with running((160, 48), open_session=open_demo) as driven:
        screen = await driven.traced("dhcp-pod web-0 tcp 8080")
        await driven.command("watch reg0")
        await driven.press("r")
        await driven.settled()
        await driven.until(lambda: screen.stages.rail.reply and screen.stages.watches)
        assert len(screen.stages.watches[0].stages) == len(screen.stages.rail.stages)
