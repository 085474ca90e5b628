"""The OpenFlow screen on a real node."""

from __future__ import annotations

import pytest

from ko_tui.backend.cluster.options import SessionOptions
from ko_tui.backend.session import open_session
from ko_tui.config import Settings
from ko_tui.screens.flows.openflow import NodeFlowsScreen
from tests.lab.running import RunningLab
from tests.screens.conftest import Running
from tests.screens.driving import drives


@pytest.mark.slow
@pytest.mark.lab
@drives("openflow.filter", "openflow.words", "openflow.details", "openflow.pane", "openflow.hot", "openflow.object",
        "app.raw")  # fmt: skip
async def test_the_flows_of_a_real_node_by_their_keys(running: Running, running_lab: RunningLab) -> None:
    options = SessionOptions(kubeconfig=str(running_lab.kubeconfig), context="admin")
    start = Settings(start="openflow")
    async with running((120, 40), open_session=lambda: open_session(options), settings=start) as driven:
        await driven.press("slash")
        await driven.paste("worker2")
        await driven.press("enter", "enter")
        await driven.until(lambda: isinstance(driven.app.screen, NodeFlowsScreen))
        await driven.until(lambda: driven.app.screen.taken_at and driven.app.screen.rates)
        screen = driven.app.screen
        known = [r for r in screen.rates if r.flow.cookie in screen.dump.by_cookie]
        assert known and all(screen._stage(r) == screen.dump.by_cookie[r.flow.cookie][0] for r in known)
        assert not any("/" in screen._stage(r) for r in known), "its own stage, not all that share the table"
        pane = screen.query_one("#details")
        shown = pane.display
        await driven.press("d")
        assert pane.display is not shown
        await driven.press("d")
        if not pane.display:
            await driven.press("d")
        await driven.press("tab")
        assert driven.app.focused is pane
        await driven.press("tab", "slash")
        await driven.paste("table=8 and priority>=50")
        await driven.press("enter")
        await driven.until(lambda: 0 < len(screen.table.rows) < len(screen.rates))
        assert {r.flow.table for r in screen.table.rows} == {8}
        await driven.press("H")
        assert screen.sorts_by_rate
        await driven.press("slash")
        await driven.press("ctrl+u")
        await driven.paste("table=9 and metadata=7")
        await driven.press("enter")
        await driven.sees("ls_in_apply_port_sec: ", "Created from logical flow")
        assert "lr_in_lookup_neighbor" not in driven.text(), "a switch's flow has a switch's purpose alone"
        await driven.press("slash")
        await driven.press("ctrl+u")
        await driven.paste("table=65 and output:")
        await driven.press("enter")
        await driven.sees("Created by ovn-controller from", "Port_Binding")
        row = screen.table.current.flow
        port = screen.source_rows[row.cookie].removeprefix("Port_Binding ")[:20]  # a longer name is folded
        # The row behind the flow has it, and so has what reg15 stands for.
        await driven.until(lambda: driven.text().count(port) > 1, "the port's name")
        await driven.sees("metadata", "  switch ")
        await driven.press("o")
        await driven.sees("ovn-controller created this flow from Port_Binding ")
        await driven.press("R")
        await driven.sees("raw", "cookie=0x")
