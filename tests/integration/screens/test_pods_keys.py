"""The keys of the Pods screen."""

from __future__ import annotations

import pytest

from ko_tui.widgets.line_view import LineView
from tests.integration.screens.conftest import Running, open_demo
from tests.integration.screens.driving import drives

pytestmark = pytest.mark.slow


@drives("pods.details", "pods.pane", "list.choose", "app.back")
async def test_pods_details_open_get_the_focus_and_close(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        pane = driven.app.screen.query_one("#details")
        await driven.press("d")
        assert pane.display
        await driven.sees("10.16.0.11", "ovn-default")
        await driven.press("tab")
        assert driven.app.focused is pane
        await driven.press("tab")
        assert isinstance(driven.app.focused, LineView)
        await driven.press("escape")
        await driven.until(lambda: not pane.display)
        await driven.press("enter")
        await driven.sees("Related objects")
        assert driven.heard(LineView.Chosen)


@drives("pods.trace-from", "pods.trace-to", "pods.capture")
async def test_pods_trace_and_capture_take_the_pod_along(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        for key, place, field in (
            ("t", "trace", "source"),
            ("T", "trace", "destination"),
            ("c", "tcpdump", "endpoint"),
        ):
            await driven.press(key)
            await driven.opened(place)
            await driven.until(lambda f=field: driven.app.screen.field(f).value == "default/server")
            await driven.press("escape", "2")
            await driven.opened("pods")
