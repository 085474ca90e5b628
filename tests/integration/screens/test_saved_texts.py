"""What a screen shows, copies and saves names its cluster in each command, and a saved file has the snapshot's date."""

import re
from pathlib import Path

import pytest

from tests.integration.screens.conftest import Running, open_demo
from tests.integration.screens.crawler.starts import STARTS
from tests.support.unaimed_commands import unaimed_commands

_LINES = [
    *(start.steps[0][1:] for start in STARTS["demo"] if len(start.steps) == 1),
    *(
        "trace vpc2/tenant-a vpc2/tenant-b icmp",
        "changes",
        "drops",
        "netpol",
        "diagnose",
        "nb status",
        "whois 10.16.0.11",
    ),
]


@pytest.mark.sample(cases=3)
@pytest.mark.parametrize("line", _LINES)
async def test_the_texts_of_a_screen(running: Running, line: str) -> None:
    async with running((200, 60), open_session=open_demo) as driven:
        await driven.command(line)
        await driven.until(lambda: driven.app.screen.taken_at and not driven.app.screen.tasks)
        await driven.settled()
        screen = driven.app.screen
        saved = screen.file_text(Path("saved.txt"))
        texts = [
            driven.text(),
            screen.copy_text(),
            screen.raw_text()[0],
            saved,
            screen.file_text(Path("saved.json")),
        ]
        await driven.command("shell")
        texts.append(driven.app.screen.save_text())
        assert [command for text in texts for command in unaimed_commands(text)] == []
        assert max(re.findall(r"\d{4}-\d\d-\d\d", saved)) == screen.session.info.taken_at[:10]
        assert not re.search(r"at \d\d:\d\d UTC", saved)
