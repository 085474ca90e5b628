"""Drive the console screen."""

from ko_tui.config import Settings
from ko_tui.widgets.prompt import PromptLine
from tests.integration.screens.conftest import Driven

STARTS = Settings(start="console")


async def give(driven: Driven, line: str, *, look: bool = True) -> None:
    """Type a line at the console's own sign, and go to its output."""
    screen = driven.app.screen
    if not screen.query_one(PromptLine).sign:
        await driven.press("e")
    await driven.paste(line)
    await driven.press("enter")
    if look and not line.startswith((":", "watch")):
        await driven.until(lambda: screen.last == line and screen.query_one(PromptLine).sign)
        await driven.press("escape")
