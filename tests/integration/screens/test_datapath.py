"""From a trace to the OpenFlow, the counts and the probe that the demo has recorded."""

from ko_tui.config import Settings
from tests.integration.screens.conftest import Running, open_demo

START = Settings(start="trace")


async def test_a_snapshot_shows_the_recorded_flows_of_the_stage(running: Running) -> None:
    async with running(open_session=open_demo, settings=START) as driven:
        trace = await driven.traced("server prod/api tcp 81")
        cookie = trace.stages.current.stage.uuid
        await driven.press("F")
        await driven.until(lambda: getattr(driven.app.screen, "shown", ()))
        assert driven.app.screen.node == "kube-ovn-worker2"
        assert {flow.cookie for flow in driven.app.screen.shown_flows()} == {cookie}


async def test_a_snapshot_offers_and_replays_only_what_it_has_recorded(running: Running) -> None:
    async with running((160, 48), open_session=open_demo, settings=START) as driven:
        trace = await driven.traced("client host-agent tcp 9100")
        await driven.sees("Recorded at", "p probe")
        await driven.command("follow")
        await driven.until(lambda: trace.result.counts)
        await driven.press("p")
        await driven.until(lambda: trace.result.attempt)
        await driven.press("F")
        await driven.until(lambda: trace.stages.rail.datapath)
        await driven.traced("server host-agent tcp 9100")
        await driven.command("follow")
        await driven.sees("has no packets of this connection", "e edit")
        assert not any(text in driven.text() for text in ("Recorded at", "p probe"))
