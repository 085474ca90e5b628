"""A good and a bad packet side by side: where do they part."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.screens.frame.tasks import TaskResult
from ko_tui.screens.frame.text import TextScreen
from ko_tui.widgets.text_view import TextView
from tests.integration.screens.conftest import Driven, Running
from tests.integration.screens.driving import drives
from tests.support.saved import open_model

DROPPED = "default/server prod/api-6b9f7 tcp 80"


async def said(driven: Driven) -> str:
    await driven.until(lambda: isinstance(driven.app.screen, TextScreen))
    view = driven.app.screen.query_one(TextView)
    await driven.until(lambda: view.line_count())
    return " ".join(" ".join(view.texts).split())


@drives("trace.compare")
async def test_the_other_sender_is_prompted_for(running: Running) -> None:
    async with running((80, 24), open_session=open_model) as driven:
        await driven.traced(DROPPED)
        await driven.command("compare")
        await driven.sees(":compare")
        await driven.type("default/client")  # to the same destination and port
        await driven.press("enter")
        text = await said(driven)
        assert "B default/client -> prod/api-6b9f7:80 tcp ▷" in text
        assert (
            "only from pods with role=client in namespace default; default/server has no label role" in text
        )
        assert [m for m in driven.heard(TaskResult) if m.topic == "trace"]
        assert "Paths diverge at ovn-default / ls_out_acl." in text
        assert "A priority 3000" in text and "B priority 3001" in text


@pytest.mark.slow
@drives(
    "trace.compare",
)
async def test_a_trace_made_again_says_whether_the_way_changed(running: Running) -> None:
    async with running((80, 24), open_session=open_model) as driven:
        screen = await driven.traced(DROPPED)
        await driven.command("compare before")
        await driven.sees("No earlier trace")
        await driven.press("r")
        await driven.sees("same path")
        # As if it had been let through until now.
        allowed = trace_request(
            screen.ko.session_holder.session(), replace(screen.result.plan.request, source="default/client")
        )
        screen.result = allowed
        await driven.command("compare before")
        assert "Paths diverge at ovn-default / ls_out_acl" in await said(driven)
