"""No value from a cluster starts a line of its own on a screen, whichever field has a line break."""

import re

import pytest

from tests.integration.screens.conftest import ALL_POD_STATES, Running
from tests.support.odd_values.demo import EditableDemo
from tests.support.odd_values.line_breaks import GROUPS, forged_lines, with_line_breaks

LINES = (
    "status",
    "pods",
    "trace default/server prod/api tcp 80",
    "trace default/web-0 svc/kube-system/kube-dns udp 53",
    "why default/client",
    "why svc/default/web",
    "flows",
    "changes",
    "drops",
)
# At the end of the row before, in its first pane or in a menu. That row therefore was not wrapped.
_ROOM = re.compile(r"[ │]*[^│\n]*( {30}[▐│]|\n)")


@pytest.fixture(scope="module")
def demo() -> EditableDemo:
    return EditableDemo()


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("group", range(GROUPS))
async def test_screens(running: Running, demo: EditableDemo, group: int) -> None:
    session = demo.open(with_line_breaks(demo, group))
    session.close = lambda: None  # it shares the file of the demo
    forged = {}
    async with running((200, 70), open_session=lambda: session, timing=ALL_POD_STATES) as driven:
        for line in LINES:
            driven.app.call_later(driven.app.screen.run_line, line)
            for key in ("down", "enter", "escape"):
                await driven.handled()
                await driven.settled()
                if lines := list(filter(_ROOM.match, forged_lines(driven.text()))):
                    forged[line, key] = lines[:3]
                await driven.press(key)
    assert not forged, forged
