"""Flows shows the rules of the moment of its counters, and never older ones than a trace."""

from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.config import Settings
from ko_tui.screens.flows.logical import FlowsScreen
from tests.integration.screens.conftest import Driven, Running
from tests.support.lab.running import RunningLab
from tests.support.trace_views import other_words


@contextmanager
def dropping(lab: RunningLab, port: int) -> Iterator[None]:
    """Add an ACL by hand that drops the TCP packets to a port, and wait until the nodes have it."""
    acl = ("ovn-default", "to-lport", "5000", f"tcp.dst == {port}")
    lab.cluster.nbctl("acl-add", *acl, "drop")
    lab.cluster.sync()
    try:
        yield
    finally:
        lab.cluster.nbctl("acl-del", *acl)
        lab.cluster.sync()


def lists(screen: FlowsScreen, port: int) -> bool:
    return f"tcp.dst == {port}" in screen.save_text()


async def opened_flows(driven: Driven) -> FlowsScreen:
    before = driven.app.screen
    driven.app.call_later(before.run_line, "flows ovn-default ls_out_acl")
    await driven.until(lambda: isinstance(driven.app.screen, FlowsScreen) and driven.app.screen is not before)
    screen = driven.app.screen
    await driven.until(lambda: screen.loaded.rules.is_counted, "the counters")
    await driven.settled()
    return screen


@pytest.mark.lab
async def test_flows_has_the_rules_of_its_counters_and_of_the_last_trace(
    running: Running, running_lab: RunningLab
) -> None:
    options = SessionOptions(kubeconfig=str(running_lab.kubeconfig), context="admin")
    start = running(
        open_session=lambda: open_session(options), settings=Settings(start="console"), settle=False
    )
    async with start as driven:
        await opened_flows(driven)
        with dropping(running_lab, 7771):
            trace = await driven.traced("default/client default/server tcp 7771")
            assert trace.result.outcome == "fails", "no policy has this ACL"
            assert not other_words(trace.result.outcome, driven.text())
            screen = await opened_flows(driven)
            assert lists(screen, 7771)
            assert any("7771" in row and "✖ dropped" in row for row in driven.text().splitlines())

        async def count() -> None:
            screen._counter.read()
            await driven.settled()

        await count()
        assert not lists(screen, 7771)
        selected = screen.browser.rules.current
        with dropping(running_lab, 7772):
            await count()
            assert lists(screen, 7772)
            loaded = screen.loaded
            await count()
            assert screen.loaded is loaded, "counters alone read no rules"
        assert screen.browser.rules.current == selected
