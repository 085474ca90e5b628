"""The program under a crawl: it takes steps, waits for their effects, and starts again."""

import asyncio
import os
import tempfile
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from unittest.mock import patch

from ko_tui.app import KoTuiApp
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.config import Settings
from ko_tui.screens.frame.base import BaseScreen
from ko_tui.screens.frame.content import ContentScreen
from ko_tui.screens.registry import commands_here
from ko_tui.widgets.commands import EVERYWHERE, Command
from ko_tui.widgets.form import Field
from ko_tui.widgets.line_view import MOVES
from ko_tui.widgets.menu import MenuView
from ko_tui.widgets.prompt import PromptLine
from tests.integration.screens.conftest import ALL_POD_STATES, DEADLINE, Driven
from tests.integration.screens.crawler.reading import read_view
from tests.integration.screens.crawler.view import View

SHORT_TIMER = 0.9  # seconds; a longer one refreshes the screen, and is no effect of a key
SHARED_KEYS = frozenset({"enter", "right", "end", "question_mark"})
"""Of the commands that all screens or lists have, those that lead to other content."""
NEW_DESTINATION = "destination=8.8.8.8"


class Program:
    """A running program. ``view`` is what it showed after the last step."""

    def __init__(self, driven: Driven) -> None:
        self._driven = driven
        self._app = driven.app
        self.view = View()

    @property
    def screen(self) -> BaseScreen:
        """The screen in front."""
        return self._app.screen

    def commands(self) -> list[Command]:
        """Return the commands that are available now."""
        return [command for _, command in commands_here(self._app.screen)]

    def steps(self) -> list[str]:
        """Return the steps that the screen offers: its keys, then its words after ``:``."""
        if self.view.focus in self.view.fields:  # letters are text here
            return [NEW_DESTINATION, "enter"] if "destination" in self.view.fields else []
        if any(prompt.sign for prompt in self._app.screen.query(PromptLine)):  # and here
            return []
        if any(view.visible for view in self._app.screen.query(MenuView)):  # menu_rules.py runs its actions
            return []
        active = self._app.screen.active_bindings
        keys, words = [], []
        for command in self.commands():
            is_shared = command in EVERYWHERE or command in MOVES
            if command.shortcut:
                key = command.shortcut.keys.split(",")[0]
                if key in active and (key in SHARED_KEYS or not is_shared):
                    keys.append(key)
            elif command.colon and not command.usage and not is_shared:
                words.append(f":{command.colon[0]}")
        return list(dict.fromkeys([*keys, *words]))

    async def do(self, *steps: str) -> View:
        """Take steps, and return what is shown then."""
        await self.take(*steps)
        self.view = read_view(self._app)
        return self.view

    async def take(self, *steps: str) -> None:
        """Take steps, each after the effects of the last: a key, ``:COMMAND``, ``+TEXT`` or ``FIELD=TEXT``.

        ``>TEXT`` runs an action of the open menu.
        """
        for step in steps:
            if step.startswith(":"):
                self._app.call_later(self._app.screen.run_line, step[1:])
            elif step.startswith(">"):
                await self._driven.run(step[1:])
            elif step.startswith("+"):
                await self._driven.paste(step[1:])
            elif "=" in step:
                await self._fill(*step.split("=", 1))
            else:
                await self._driven.press(step)
            await self.settle()

    async def _fill(self, name: str, text: str) -> None:
        next(field for field in self._app.screen.query(Field) if field.field_name == name).input.focus()
        await self._driven.handled()
        await self._driven.press("end", "ctrl+u")
        await self._driven.paste(text)

    async def settle(self) -> None:
        """Wait until no task, timer or layout is pending, twice in a row: one may start the next."""
        ends = time.monotonic() + DEADLINE
        quiet = 0
        while quiet < 2:
            assert time.monotonic() < ends, f"the screen never rests\n{self._driven.text()}"
            await self._driven.handled()
            quiet = quiet + 1 if self._driven.holds(self._is_quiet) else 0
            await asyncio.sleep(0.001 if quiet else 0.02)

    def _is_quiet(self) -> bool:
        screen = self._app.screen
        if not screen.is_mounted or self._app.key_order.busy or getattr(screen, "tasks", None):
            return False
        if isinstance(screen, ContentScreen) and not screen.load_started:
            return False
        if screen._layout_required or screen._repaint_required or screen._callbacks or screen._dirty_widgets:
            return False
        return not any(
            timer._repeat == 0 and timer._interval < SHORT_TIMER and timer._task and not timer._task.done()
            for node in screen.walk_children(with_self=True)
            for timer in node._timers
        )


@asynccontextmanager
async def started(cluster: Cluster, size: tuple[int, int]) -> AsyncIterator[Program]:
    """Run the program without a history. The cluster stays open, so that the next run finds its caches filled."""
    with (
        tempfile.TemporaryDirectory() as state,
        patch.dict(os.environ, KO_TUI_STATE=state),
        patch.object(cluster, "close"),
    ):
        app = KoTuiApp(lambda: cluster, settings=Settings(start="flows"), timing=ALL_POD_STATES)
        async with app.run_test(size=size) as pilot:
            program = Program(Driven(app, pilot, []))
            await program.settle()
            yield program
