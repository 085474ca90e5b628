"""From a trace to the OpenFlow of its nodes and back, on real switches, by keys."""

from __future__ import annotations

from ko_tui.config import Settings
from tests.integration.screens.conftest import Running, open_demo

START = Settings(start="trace")


async def test_a_snapshot_shows_the_recorded_flows_of_the_stage(running: Running) -> None:
    async with running(open_session=open_demo, settings=START) as driven:
        trace = await driven.traced("server prod/api tcp 80")
        cookie = trace.stages.current.stage.uuid
        await driven.press("F")
        await driven.until(lambda: getattr(driven.app.screen, "shown", ()))
        assert driven.app.screen.node == "kube-ovn-worker2"
        assert {flow.cookie for flow in driven.app.screen.shown_flows()} == {cookie}
