"""The console on a real cluster."""

import pytest

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.widgets.prompt import PromptLine
from tests.integration.screens.conftest import Running
from tests.support.console_screen import STARTS, give
from tests.support.lab.running import RunningLab


@pytest.mark.lab
async def test_on_the_real_cluster_the_bridge_is_offered_and_output_comes(
    running: Running, running_lab: RunningLab
) -> None:
    options = SessionOptions(kubeconfig=str(running_lab.kubeconfig), context="admin")
    async with running(
        (120, 40), open_session=lambda: open_session(options), settings=STARTS, settle=False
    ) as driven:
        await driven.until(lambda: driven.app.completion_names.get("node"))
        await driven.until(lambda: driven.app.screen.query_one(PromptLine).sign)
        await driven.paste("ofctl kube-ovn-worker dump-flows ")
        await driven.sees("br-int")
        await driven.paste("br-int")
        await driven.press("enter")
        await driven.sees("cookie=0x", " lines")
        await give(driven, "sbctl --columns=hostname list Chassis")
        await driven.sees("hostname", "kube-ovn-worker2")
