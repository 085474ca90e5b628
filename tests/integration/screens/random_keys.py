"""Press random keys on the demo. The same seed presses the same keys."""

import asyncio
import random

from textual.screen import Screen
from textual.widget import Widget

from ko_tui.app import KoTuiApp
from ko_tui.config import Settings
from ko_tui.errors import KoError
from ko_tui.screens.frame.notices import Notices
from ko_tui.screens.frame.tasks import InternalError
from ko_tui.terminal.key_reader import KeyReader
from ko_tui.widgets.prompt import PromptLine
from tests.integration.screens.conftest import open_demo

KEYS = 60
# Without q and ctrl+q, which end a session as they should.
CHARACTERS = "abcdefghijklmnoprstuvwxyzABDEGHIJKLMNOPRSTUVWXYZ0123456789/:?=.,-+[]<>! "
CHARACTERS += "\r\r\r\t\t\x1b\x1b\x1b\x1b\x03\x7f\x10"
SEQUENCES = (
    "\x1b[A",
    "\x1b[B",
    "\x1b[C",
    "\x1b[D",
    "\x1b[5~",
    "\x1b[6~",
    "\x1b[Z",
    "\x1bOP",
    "\x1bOR",
    "\x1b[15~",
)
LINES = (
    ":trace default/client svc/kube-system/kube-dns udp 53\r",
    ":trace default/client 10.96.0.10:53 udp\r\x1b",
    ":lflow ovn-default\r",
    ":openflow kube-ovn-worker2\r",
    ":why default/web-0 tcp 80\r",
    ":pods\r:status\r",
)


def keys(seed: int, count: int = KEYS) -> list[str]:
    """Return what is typed in session ``seed``: keys as a terminal sends them, now and then a whole command."""
    chance = random.Random(seed)
    kinds = chance.choices((CHARACTERS, SEQUENCES, LINES), weights=(16, 3, 2), k=count)
    return [chance.choice(kind) for kind in kinds]


async def session(seed: int, count: int = KEYS) -> None:
    """Run one session. Raises what ended it, and Unexpected for a defect that was shown."""
    chance = random.Random(-seed)
    app = KoTuiApp(open_demo, settings=Settings(start=chance.choice(("pods", "status", "trace", "flows"))))
    mistakes: list[InternalError] = []
    shown = Notices.show_error

    def noted(screen: Notices, error: KoError) -> None:
        if isinstance(error, InternalError):
            mistakes.append(error)
        shown(screen, error)

    Notices.show_error = noted  # type: ignore[method-assign]
    mount = Widget.mount_composed_widgets

    async def late(widget: Widget, widgets: list[Widget]) -> None:
        """As on a busy machine: keys and answers come before the screen is built."""
        if isinstance(widget, (Screen, PromptLine)) and widget.app is app:
            await asyncio.sleep(chance.choice((0, 0.01, 0.1)))
        await mount(widget, widgets)

    Widget.mount_composed_widgets = late  # type: ignore[method-assign]
    try:
        async with app.run_test(size=chance.choice(((80, 24), (60, 15), (140, 40)))):
            for text in keys(seed, count):
                reader = KeyReader()
                for message in (*reader.feed(text), *reader.rest(9)):
                    app.post_message(message)
                # Some keys come while the one before is still at work.
                await asyncio.sleep(chance.choice((0, 0, 0.002, 0.02, 0.1)))
                if app._exit:
                    break
            # As q does: run_test would take the screens away while keys are still being obeyed.
            app.exit(0)
            assert app._task is not None
            await app._task
    finally:
        Notices.show_error = shown  # type: ignore[method-assign]
        Widget.mount_composed_widgets = mount  # type: ignore[method-assign]
    if mistakes:
        raise mistakes[0]
