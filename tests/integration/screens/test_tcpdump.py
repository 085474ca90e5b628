"""The screen of ``tcpdump``, without real packets."""

import pytest

from ko_tui.config import Settings
from ko_tui.widgets.commands import BY_MODE
from ko_tui.widgets.line_view import LineView
from tests.integration.screens.conftest import Running
from tests.integration.screens.driving import drives
from tests.support.saved import open_model


@pytest.mark.sample(cases=2)
@pytest.mark.parametrize(
    ("lang", "words"),
    [
        ("en", "A capture needs a live cluster, but this is a snapshot."),
        ("zh", "抓包需要在线集群，而这是快照。"),
    ],
)
@pytest.mark.parametrize("start", ["pods", "tcpdump"])
async def test_a_snapshot_says_below_the_form_that_it_cannot_capture(
    running: Running, start: str, lang: str, words: str
) -> None:
    async with running(open_session=open_model, settings=Settings(start=start, lang=lang)) as driven:
        if start != "tcpdump":
            await driven.go(BY_MODE["tcpdump"])
        await driven.sees(words)
        assert driven.text().splitlines()[9].strip("│ ") == words, "right below the fields"
        await driven.paste("default/client")
        await driven.press("enter")
        await driven.until(lambda: driven.text().count(words) == 2, "at the foot too")
        assert "tcpdump" not in driven.app.screen.tasks


@drives("capture.fields", "capture.filter", "app.back")
async def test_capture_by_its_keys(running: Running) -> None:
    async with running(settings=Settings(start="tcpdump")) as driven:
        await driven.press("escape")
        assert isinstance(driven.app.focused, LineView)
        await driven.press("r")
        await driven.sees("Enter a pod, VM or node first.")
        await driven.press("escape")
        await driven.press("e")
        assert driven.app.focused is driven.app.screen.field("endpoint").input
        await driven.press("escape", "slash")
        await driven.paste("headers")
        await driven.press("enter")
        await driven.sees(" match")
