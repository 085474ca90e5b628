"""A program on a recorded cluster, with files of its own."""

import asyncio
import os
import time
import unicodedata
from asyncio import FIRST_COMPLETED
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest
from textual._context import visible_screen_stack
from textual.app import ScreenStackError, UnknownModeError
from textual.events import Key, Paste
from textual.keys import _character_to_key, _get_unicode_name_from_key
from textual.message import Message
from textual.message_pump import MessagePump
from textual.pilot import Pilot
from textual.widgets import Input

from ko_tui.app import KoTuiApp
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.config import Settings
from ko_tui.render.glyphs import use_glyphs
from ko_tui.screens.frame.app.timing import Timing
from ko_tui.screens.trace.result import TraceScreen
from ko_tui.texts.i18n import set_language
from ko_tui.widgets.bars import KeyBar, age_text
from ko_tui.widgets.commands import ScreenMode
from tests.integration.screens.driving import _watch_commands  # noqa: F401 (a fixture for every test here)
from tests.integration.screens.recorded import open_recorded

DEADLINE = float(os.environ.get("KO_TUI_TEST_DEADLINE", "60"))

TIMING = Timing(
    first_paint=0.01,
    reaction=0.0,
    connections_delay=3600.0,
    progress_delay=3600.0,
    status_refresh=3600.0,
    counts_refresh=3600.0,
)
"""Tests press a key when its target is there. The network column of Pods does not change at a random moment."""
ALL_POD_STATES = TIMING._replace(connections_delay=0.01)

ROUNDS = 20  # at most, of messages that cause other messages: a screen that follows a cluster never rests


def open_demo() -> Cluster:
    """The snapshot that comes with ko-tui."""
    return open_session(SessionOptions(demo=True))


Running = Callable[..., Any]


@pytest.fixture(autouse=True)
def own_files(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("KO_TUI_STATE", str(tmp_path / "state"))
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "no-kubeconfig"))
    monkeypatch.setenv("LANG", "C.UTF-8")
    monkeypatch.setenv("LC_ALL", "C.UTF-8")
    monkeypatch.setenv("TERM", "xterm-256color")
    monkeypatch.setenv("COLORTERM", "truecolor")
    for name in ("NO_COLOR", "TMUX", "STY", "KO_TUI_CONFIG"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.chdir(tmp_path)
    # What is shown is new, whatever the date is and however slow the machine: ages take room in the title.
    monkeypatch.setattr(
        "ko_tui.screens.frame.title_line.age_text", lambda taken_at: age_text(taken_at, taken_at)
    )
    use_glyphs("unicode")  # as the program begins; one that ran before may have chosen others
    set_language("en")


@pytest.fixture(autouse=True)
def immediate_second_reading(monkeypatch: pytest.MonkeyPatch) -> None:
    """Read a difference again at once: no daemon is at work in a recorded cluster."""
    monkeypatch.setattr("ko_tui.backend.model.settling.WAITS", (0.0, 0.0, 0.0))


def unfolded(text: str) -> str:
    """Return the words of a screen in one line, without the sides of panels and scroll bars."""
    return " ".join(text.replace("│", " ").replace("▐", " ").split())


def is_idle(node: MessagePump) -> bool:
    """Return whether a widget waits for its next message. Pilot asks every widget instead, which is much slower."""
    queue = node._message_queue
    return not node.is_running or (queue.empty() and bool(queue.ready_event._waiters))


class Driven:
    """A running program with the messages that its widgets sent."""

    def __init__(self, app: KoTuiApp, pilot: Pilot[Any], messages: list[Message]) -> None:
        self.app, self.pilot, self.messages = app, pilot, messages

    async def until(self, condition: Callable[[], object], what: str = "") -> None:
        """Wait for a condition, with a deadline."""
        ends = time.monotonic() + DEADLINE
        pause = 0.005
        while not self.holds(condition):
            if time.monotonic() > ends:
                raise AssertionError(f"never came true: {what or condition}\n{self.text()}")
            await self.handled()
            await asyncio.sleep(pause)
            pause = min(0.04, pause * 1.5)
        await self.handled()

    @staticmethod
    def holds(condition: Callable[[], object]) -> bool:
        """Whether it is true now; between two modes there is no screen to ask."""
        try:
            return bool(condition())
        except ScreenStackError:
            return False

    async def handled(self) -> None:
        """Wait until every widget has dealt with what it was sent, and with what came of that."""
        for _ in range(ROUNDS):
            await asyncio.sleep(0)  # a driver posts its key from a task of its own
            await asyncio.sleep(0)
            busy = [node for node in self._nodes() if not is_idle(node)]
            if not busy:
                return
            await self._catch_up(busy)

    def _nodes(self) -> list[MessagePump]:
        try:
            return [self.app, *self.app.screen.walk_children(with_self=True)]
        except ScreenStackError, UnknownModeError:
            return [self.app]

    async def _catch_up(self, nodes: list[MessagePump]) -> None:
        """Wait until each node has handled the messages that it has now, or has ended."""
        for node in nodes:
            reached = asyncio.get_running_loop().create_future()
            if node._task is not None and node.call_later(reached.set_result, None):
                done, _ = await asyncio.wait(
                    [reached, node._task], timeout=DEADLINE, return_when=FIRST_COMPLETED
                )
                assert done, f"{node} handles no messages"

    async def settled(self) -> None:
        """Wait until nothing is asked any more."""
        await self.until(lambda: not getattr(self.app.screen, "tasks", None), "all questions answered")
        await self.until(self._shows_keys, "the key bar")

    async def painted(self) -> None:
        """Wait until no task runs and no frame is due."""
        screen = self.app.screen

        def is_due() -> bool:
            return bool(
                screen.tasks or screen._layout_required or screen._repaint_required or screen._dirty_widgets
            )

        await self.handled()
        while is_due():
            await self.until(lambda: not is_due(), "the last frame")

    def _shows_keys(self) -> bool:
        """Return whether the key bar is drawn."""
        return all(bar.entries and bar.size for bar in self.app.screen.query(KeyBar))

    async def opened(self, mode: str) -> None:
        """Wait until the screen of a mode has loaded."""
        await self.until(lambda: self.app.current_mode == mode and self.app.screen.is_mounted)
        await self.settled()

    async def press(self, *keys: str) -> None:
        """Press keys one after another; each is obeyed before the next. Pilot's own way sleeps at every key."""
        order = self.app.key_order
        for key in keys:
            name = _character_to_key(key) if len(key) == 1 else key
            try:
                character = key if len(key) == 1 else unicodedata.lookup(_get_unicode_name_from_key(name))
            except KeyError:
                character = None
            event = Key(name, character)
            event.set_sender(self.app)
            self.app._driver.send_message(event)
            await self.handled()
            ends = time.monotonic() + DEADLINE
            while not self.app._exit and order.busy:
                assert time.monotonic() < ends, f"{key} was never obeyed"
                await self.handled()

    async def go(self, place: ScreenMode) -> None:
        """Go to a place by its function key, or its name where it has none."""
        await self.press("escape")
        if place.key:
            await self.press(f"f{place.key}")
        else:
            await self.command(place.colon[0])
        await self.until(lambda: self.app.current_mode == place.mode, place.mode)

    async def command(self, line: str) -> None:
        """Type a line behind ``:`` and give it."""
        await self.press("colon")
        await self.paste(line)
        await self.press("enter")

    def actions(self) -> list[str]:
        """Return the texts of the open menu's actions, also of those that are one step away; none if it is closed."""
        menus = self.app.screen.menus
        return [action.text for action in (*menus.view.actions, *menus.unlisted)] if menus.is_open else []

    async def run(self, *texts: str) -> None:
        """Run the first action with each text, by the arrows and Enter. Enter opens the row first, if needed."""
        for text in texts:
            if not self.actions():
                await self.press("enter")
            await self.until(
                lambda text=text: any(text in each for each in self.actions()), f"the action {text}"
            )
            view = self.app.screen.menus.view
            if not any(text in action.text for action in view.actions):
                await self.run(view.actions[-1].text)  # More actions
            while text not in view.current.text:
                await self.press("down")
            await self.press("enter")

    async def choose(self, text: str) -> None:
        """Run the action with this text from the list of all actions."""
        await self.press("ctrl+p", "escape")
        await self.run(text)

    async def traced(self, line: str) -> TraceScreen:
        """Trace what a line says; gives its result when nothing is asked any more."""
        # By the program itself: what comes of it is heard, and a field that has the focus takes no colon.
        self.app.call_later(self.app.screen.run_line, f"trace {line}")
        await self.until(lambda: isinstance(self.app.screen, TraceScreen), "a result")
        await self.settled()
        assert isinstance(self.app.screen, TraceScreen)
        return self.app.screen

    async def paste(self, text: str) -> None:
        """Paste into the field that has the focus; much faster than typing."""
        await self.until(lambda: isinstance(self.app.focused, Input), "a field with the focus")
        field = self.app.focused
        assert isinstance(field, Input)
        self.app.post_message(Paste(text))
        await self.until(lambda: text in field.value, f"{text!r} pasted")

    async def sees(self, *words: str) -> str:
        """Wait until all words are on the screen, folded or not; gives the screen."""

        def seen() -> bool:
            text = self.text()
            folded = unfolded(text)
            return all(word in text or word in folded for word in words)

        await self.until(seen, f"{words} on the screen")
        await self.until(self._shows_keys, "the key bar")
        return self.text()

    async def type(self, text: str) -> None:
        await self.press(*text)

    def text(self) -> str:
        """The screen as a person reads it."""
        # Else what is behind a window is drawn as nothing, and stays so.
        visible_screen_stack.set(self.app._background_screens)
        if self.app.screen._layout_required:  # Textual lays it out with the next frame
            self.app.screen._on_timer_update()
        strips = self.app.screen._compositor.render_strips()
        return "\n".join("".join(segment.text for segment in strip).rstrip() for strip in strips)

    def heard(self, kind: type[Message]) -> list[Any]:
        return [m for m in self.messages if isinstance(m, kind)]


@pytest.fixture
def running() -> Running:
    """``async with running(size=...) as driven``: the program on the recorded cluster."""

    @asynccontextmanager
    async def start(
        size: tuple[int, int] = (80, 24),
        *,
        open_session: Callable[[], Any] = open_recorded,
        settings: Settings | None = None,
        dashboard: bool = False,
        settle: bool = True,
        timing: Timing = TIMING,
    ) -> AsyncIterator[Driven]:
        messages: list[Message] = []
        settings = settings or Settings(start="pods")
        app = KoTuiApp(open_session, settings=settings, dashboard=dashboard, timing=timing)
        async with app.run_test(size=size, message_hook=messages.append) as pilot:
            driven = Driven(app, pilot, messages)
            if settle:
                await driven.until(lambda: getattr(app.screen, "taken_at", 0), "the first answer")
                await driven.settled()
            yield driven

    return start
