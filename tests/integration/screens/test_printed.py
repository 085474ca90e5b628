"""Words of the command line that are typed after ``:`` and have no view of their own."""

from __future__ import annotations

from ko_tui.queries import QUERIES
from ko_tui.screens.frame.prompt.command_routes import INLINE_COMMANDS, SHELL_COMMANDS, find_route
from ko_tui.widgets.commands import EVERYWHERE, by_colon
from tests.integration.screens.conftest import Running
from tests.support.saved import open_model


def test_every_word_of_the_command_line_can_be_typed() -> None:
    known = {word for word in QUERIES if by_colon(word, EVERYWHERE) or find_route(word)}
    assert set(QUERIES) - known - {*INLINE_COMMANDS, *SHELL_COMMANDS} == {"mcp"}


async def test_their_lines_are_shown(running: Running) -> None:
    async with running((100, 30), open_session=open_model) as driven:
        await driven.command("whois 10.16.0.250")
        await driven.sees("10.16.0.250 is free")
        await driven.press("escape")
        await driven.command("compare default/server")
        await driven.sees(":compare works on this view: trace result")
