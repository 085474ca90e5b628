"""From a trace to the OpenFlow of its nodes and back, on real switches, by keys."""

from __future__ import annotations

from ko_tui.config import Settings
from ko_tui.screens.tasks import TaskError
from tests.screens.conftest import Running
from tests.screens.recorded import open_recorded

START = Settings(start="trace")


async def test_a_recorded_cluster_says_why_there_is_none(running: Running) -> None:
    async with running(open_session=lambda: open_recorded(kind="snapshot"), settings=START) as driven:
        from tests.screens.recorded import CLIENT

        await driven.traced(f"{CLIENT} svc/kube-system/kube-dns udp 53")
        await driven.press("F")
        await driven.until(lambda: [m for m in driven.heard(TaskError) if m.topic == "datapath"])
        await driven.sees("ofproto/trace needs a live cluster", "snapshot")
