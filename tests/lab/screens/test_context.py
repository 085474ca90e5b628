"""Changing the context, on a real cluster."""

from collections.abc import Callable

import pytest

from ko_tui.app import KoTuiApp
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.config import Settings
from tests.integration.screens.conftest import TIMING, Driven
from tests.integration.screens.driving import drives
from tests.support.lab.running import RunningLab


@pytest.mark.lab
@drives("app.context")
async def test_another_context_is_completed_checked_and_opened(running_lab: RunningLab) -> None:
    def opener(context: str) -> Callable[[], Cluster]:
        options = SessionOptions(kubeconfig=str(running_lab.kubeconfig), context=context)
        return lambda: open_session(options)

    app = KoTuiApp(opener("admin"), reopen=opener, settings=Settings(start="pods"), timing=TIMING)
    async with app.run_test(size=(80, 24)) as pilot:
        driven = Driven(app, pilot, [])
        await driven.sees("admin › Pods", "client")
        await driven.press("colon")
        await driven.paste("ctx r")
        await driven.sees("ctx reader", "context")
        await driven.press("ctrl+u")
        await driven.paste("ctx nowhere")
        await driven.press("enter")
        await driven.sees("Unknown context: nowhere. Contexts: admin,")
        await driven.command("ctx")  # which one? They are offered
        await driven.sees("ctx admin-token", "ctx reader")
        await driven.press("escape")
        assert "admin › Pods" in driven.text(), "the one that is open stays"
        await driven.command("ctx reader")
        await driven.sees("reader › Pods", "client")
