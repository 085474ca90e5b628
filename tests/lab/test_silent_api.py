"""An API server that takes the connection and says nothing: a person is told long before the request gives up."""

import pytest

from ko_tui.app import KoTuiApp
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.kube import api_client
from ko_tui.backend.access.kube.stall import StallDetector
from ko_tui.config import Settings
from ko_tui.screens.frame import error_banner, title_line
from ko_tui.screens.frame.app.timing import Timing
from tests.integration.screens.conftest import Driven, own_files
from tests.integration.source_lab import opened
from tests.lab.command_line import CommandLine
from tests.support.lab.handle import ApiOnlyLab
from tests.support.lab.places import until

__all__ = ["own_files"]


def test_the_command_line_says_that_it_waits(
    own_api: ApiOnlyLab, line: CommandLine, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(StallDetector, "REPORT_AFTER_S", 0.2)
    monkeypatch.setattr(api_client, "READ_S", 2.0)
    own_api.faults.add("hang")
    done = line(own_api, "status")
    waits, gives_up = done.err.splitlines()[:2]
    assert done.status == 3 and own_api.url in waits and "Still waiting; press Ctrl-C to stop." in waits
    assert gives_up.startswith("ko-tui: The API server does not respond: ") and "/readyz" in done.err


async def test_the_screen_says_so_until_it_answers(
    own_api: ApiOnlyLab, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(error_banner, "SLOW_API_SECONDS", 0.05)
    monkeypatch.setattr(title_line, "TICK_SECONDS", 0.1)
    fault = own_api.faults.add("hang", path="/nodes")
    with opened(own_api) as source:
        app = KoTuiApp(
            lambda: Cluster(source, SessionOptions(kube_ovn_namespace="kube-system")),
            settings=Settings(start="pods"),
            timing=Timing(reaction=0.0),  # the banner comes so soon that a key would wait for the pods
        )
        async with app.run_test(size=(80, 24)) as pilot:
            driven = Driven(app, pilot, [])
            await driven.sees("The API server has not responded for", "still waiting.", "ctrl+c stops")
            own_api.faults.remove(fault)
            await driven.press("r")
            await driven.sees("live", "client")
            await driven.until(lambda: "not responded" not in driven.text(), "no word of it any more")


def test_a_server_that_sends_is_not_silent(own_api: ApiOnlyLab) -> None:
    with opened(own_api) as source:
        silence = source._client.stall
        assert source.silent_for == 0
        with silence.waiting():
            until(lambda: source.silent_for > 0.2, "time to pass")
            before = source.silent_for
            silence.on_data()
            assert source.silent_for < before
        assert source.silent_for == 0
