"""A trace on a screen waits for a slow node, names it, and can do without it."""

import pytest

from ko_tui.app import KoTuiApp
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.model.outcome import Outcome
from ko_tui.config import Settings
from ko_tui.screens.frame.worker import SLOW_POD
from tests.integration.screens.conftest import TIMING, Driven
from tests.support.lab.running import RunningLab

NODE = "/pods/ovs-ovn-.*/exec"


@pytest.mark.sample(cases=1)
@pytest.mark.lab
@pytest.mark.parametrize(
    ("slow", "keys"),
    [
        pytest.param({"seconds": 100, "path": "/exec"}, (), id="every pod"),
        pytest.param({"seconds": 100, "path": NODE, "times": 1}, (), id="node"),
        pytest.param({"seconds": 100, "path": NODE, "times": 1}, ("escape",), id="stopped"),
        pytest.param({"seconds": 100, "path": NODE, "times": 1}, ("2", "3"), id="left"),
    ],
)
async def test_a_trace_outlasts_the_limit_of_its_reads(
    running_lab: RunningLab, slow: dict[str, object], keys: tuple[str, ...]
) -> None:
    options = SessionOptions(kubeconfig=str(running_lab.kubeconfig), is_long_lived=True)
    timing = TIMING._replace(progress_delay=0.0)
    app = KoTuiApp(
        lambda: open_session(options),
        settings=Settings(start="status" if slow["path"] == "/exec" else "trace"),
        timing=timing,
    )
    with running_lab.faults.active("latency", **slow) as fault:
        async with app.run_test(size=(80, 24)) as pilot:
            driven = Driven(app, pilot, [])
            await driven.until(lambda: app.screen.load_started)
            app.call_later(app.screen.run_line, "trace client server tcp 8080")
            await driven.sees("waiting for", SLOW_POD)
            await driven.press(*keys)
            if not keys:
                fault.seconds = 0  # the pods respond, after the usual limit
            await driven.until(lambda: hasattr(app.screen, "result"))
            await driven.settled()
            assert (app.screen.result.outcome is Outcome.NOT_CHECKED) is bool(keys), driven.text()
            assert SLOW_POD not in driven.text()
