"""The OpenFlow screen on a real node."""

import pytest

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.config import Settings
from ko_tui.screens.flows.openflow import NodeFlowsScreen
from tests.integration.screens.conftest import Running
from tests.integration.screens.driving import drives
from tests.support.lab.running import RunningLab


@pytest.mark.lab
@drives("datapaths.filter", "app.raw")
async def test_the_flows_of_a_real_node_by_their_keys(running: Running, running_lab: RunningLab) -> None:
    options = SessionOptions(kubeconfig=str(running_lab.kubeconfig), context="admin")
    start = Settings(start="openflow")
    async with running((120, 40), open_session=lambda: open_session(options), settings=start) as driven:
        await driven.press("slash")
        await driven.paste("worker2")
        await driven.press("enter", "enter")
        await driven.until(lambda: isinstance(driven.app.screen, NodeFlowsScreen))
        await driven.until(lambda: driven.app.screen.shown)
        screen = driven.app.screen
        await driven.press("tab", "slash")
        await driven.paste("table=8 and priority>=50")
        await driven.press("enter")
        await driven.settled()
        assert [table.stage for table in screen.shown] == ["ls_in_check_port_sec", "lr_in_admission"]
        await driven.press("slash", "ctrl+u")
        await driven.paste("table=65 default/web-0")
        await driven.press("enter")
        await driven.settled()
        await driven.sees("sent to default/web-0")
        await driven.press("enter")
        await driven.sees("Origin Port_Binding web-0.default")
        await driven.press("escape")
        await driven.press("o")
        await driven.sees("ovn-controller created this flow from Port_Binding ")
        await driven.command("raw")
        await driven.sees("raw", "cookie=0x")
