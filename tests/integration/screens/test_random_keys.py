"""No key and no answer ends the program, also when it reaches a screen that is not built yet or already gone."""

import asyncio
from pathlib import Path

import pytest
from textual.events import Key
from textual.screen import Screen
from textual.widget import Widget

from ko_tui.widgets.prompt import PromptLine
from tests.integration.screens.conftest import Driven, Running
from tests.integration.screens.random_keys import KEYS, session


@pytest.fixture
def building(monkeypatch: pytest.MonkeyPatch) -> asyncio.Event:
    """Screens that open from now on get their widgets when this event is set."""
    done = asyncio.Event()
    mount = Widget.mount_composed_widgets

    async def late(widget: Widget, widgets: list[Widget]) -> None:
        if isinstance(widget, Screen):
            await done.wait()
        await mount(widget, widgets)

    monkeypatch.setattr(Widget, "mount_composed_widgets", late)
    return done


async def open_unbuilt(driven: Driven, building: asyncio.Event) -> None:
    """Go to another screen as ``:trace`` does: meanwhile the program reads keys."""
    building.clear()
    driven.app.screen.navigator.begin_visit("trace", "")
    while driven.app.current_mode != "trace":
        await asyncio.sleep(0)
    assert not driven.app.screen.is_mounted


async def test_a_command_waits_until_its_screen_is_built(running: Running, building: asyncio.Event) -> None:
    building.set()
    async with running() as driven:
        await open_unbuilt(driven, building)
        await driven.app.run_action("command_line", driven.app.screen)
        building.set()
        await driven.sees("enter run")


async def test_the_program_ends_while_a_screen_is_built(running: Running, building: asyncio.Event) -> None:
    building.set()
    async with running() as driven:
        await open_unbuilt(driven, building)
        driven.app.exit(0)
        building.set()
        assert await driven.app._task is None


async def test_a_key_for_the_command_line_while_the_program_ends(running: Running) -> None:
    async with running() as driven:
        driven.app.exit(0)
        driven.app.screen.query_one(PromptLine).sign = ":"
        driven.app.on_key(Key("e", "e"))


async def test_two_quick_keys_close_one_window(running: Running) -> None:
    async with running() as driven:
        await driven.press("q")
        window = driven.app.screen
        window.dismiss()
        window.dismiss()
        await driven.until(lambda: driven.app.screen_stack == [driven.app.screen] != [window])


async def test_a_message_waits_until_its_screen_is_built(running: Running, building: asyncio.Event) -> None:
    building.set()
    async with running() as driven:
        await open_unbuilt(driven, building)
        driven.app.screen.notices.show("Capture stopped.")
        building.set()
        await driven.sees("Capture stopped.")


@pytest.mark.parametrize(
    ("seed", "count"),
    [(8, 30), (10, 30), (12, 30), *(pytest.param(seed, KEYS, marks=pytest.mark.long) for seed in range(40))],
)
async def test_random_keys(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, seed: int, count: int) -> None:
    monkeypatch.setenv("HOME", str(tmp_path))
    await session(seed, count)
