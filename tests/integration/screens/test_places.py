"""The places: reached by their keys and names, each keeping its own."""

from __future__ import annotations

import re

import pytest

from ko_tui.config import Settings
from ko_tui.screens.frame.tasks import TaskResult
from ko_tui.screens.pods.screen import PodsScreen
from ko_tui.screens.registry import every_command
from ko_tui.widgets.commands import EVERYWHERE, SCREEN_MODES, by_colon
from ko_tui.widgets.keymap import keymap_problems
from ko_tui.widgets.line_view import LineView
from ko_tui.widgets.shortcuts import Shortcut
from tests.integration.screens.conftest import TIMING, Running


async def test_it_starts_on_the_pods_with_count_and_age(running: Running) -> None:
    async with running() as driven:
        shown = driven.text()
        assert re.search(r"client-7c.*8-k2m4n", shown)
        assert " items" in shown and "read-only" in shown
        assert re.search(r"· (now|\d+ s ago) ", shown)
        assert [m for m in driven.heard(TaskResult) if m.topic == "inventory"]


@pytest.mark.sample(cases=2)
@pytest.mark.parametrize("place", SCREEN_MODES, ids=lambda p: p.mode)
async def test_every_place_opens_by_its_key_and_names_itself(running: Running, place) -> None:
    async with running() as driven:
        await driven.press(*([place.key] if place.key else ["colon", *place.colon[0], "enter"]))
        await driven.until(lambda: driven.app.current_mode == place.mode)
        await driven.until(lambda: driven.app.screen.is_mounted)
        await driven.settled()
        first = driven.text().splitlines()[0]
        assert not place.key or f"{place.key} {place.tab or place.title}" in first
        assert place.title in driven.text().splitlines()[1]


async def test_a_place_keeps_its_filter_and_its_line(running: Running) -> None:
    async with running() as driven:
        await driven.press("slash")
        await driven.type("coredns")
        await driven.press("enter", "j")
        await driven.press("1")
        await driven.until(lambda: driven.app.current_mode == "status")
        await driven.press("escape", "2")
        await driven.until(lambda: driven.app.current_mode == "pods")
        screen = driven.app.screen
        assert isinstance(screen, PodsScreen)
        assert screen.table.filter.text == "coredns"
        assert screen.table.cursor == 1
        assert driven.heard(LineView.Moved)


async def test_the_command_line_goes_to_a_place_with_its_arguments(running: Running) -> None:
    async with running() as driven:
        await driven.press("colon")
        await driven.type("pods web")
        await driven.press("enter")
        await driven.until(lambda: driven.app.screen.filter_text() == "web")
        assert "web-0" in driven.text() and "coredns" not in driven.text()
        await driven.press("colon", "up")
        await driven.until(lambda: "pods web" in driven.text().splitlines()[-2])


async def test_the_command_line_completes_names_and_endpoints(running: Running) -> None:
    async with running() as driven:
        await driven.press("colon")
        await driven.type("tr")
        await driven.sees("trace", "where a packet goes")
        await driven.press("tab")
        await driven.type("default/web")
        await driven.press("tab")
        assert ":trace default/web-" in driven.text()


async def test_an_unknown_command_is_told(running: Running) -> None:
    async with running() as driven:
        await driven.press("colon")
        await driven.type("nonsense")
        await driven.press("enter")
        await driven.until(lambda: "Unknown command" in driven.text())


async def test_the_palette_offers_the_commands_of_the_place(running: Running) -> None:
    async with running() as driven:
        await driven.press("ctrl+p")
        await driven.type("capture its")
        await driven.until(lambda: "Capture its packets" in driven.text())
        await driven.press("escape")


async def test_leaving_is_asked_about(running: Running) -> None:
    async with running() as driven:
        await driven.press("q")
        await driven.until(lambda: "Quit ko-tui?" in driven.text())
        await driven.press("escape")
        await driven.until(lambda: "Quit ko-tui?" not in driven.text())
        await driven.press("q", "enter")
        await driven.until(lambda: driven.app.return_value == 0)


def test_command_ids_are_unique() -> None:
    summaries: dict[str, str] = {}
    for _, command in every_command():
        assert summaries.setdefault(command.id, command.summary) == command.summary


def test_default_keys_are_valid_and_not_reserved() -> None:
    assert not keymap_problems({shortcut.id: shortcut.keys for shortcut in Shortcut})


def test_each_shortcut_is_used_and_runs_one_command_per_screen() -> None:
    used = [(screen, command.shortcut) for screen, command in every_command() if command.shortcut]
    assert len(used) == len(set(used))
    assert {shortcut for _, shortcut in used} == set(Shortcut)


@pytest.mark.parametrize(
    ("typed", "wanted"),
    [
        ("trace", "go.trace"),
        ("lf", "go.flows"),
        ("networkpolicy", "go.netpol"),
        ("np", "go.netpol"),
        ("services", "go.pods"),
        ("q", "app.quit"),
        ("zz", None),
    ],
)
def test_colon_names(typed: str, wanted: str | None) -> None:
    found = by_colon(typed, EVERYWHERE)
    assert (found.id if found else None) == wanted


async def test_another_context_starts_every_place_anew() -> None:
    from ko_tui.app import KoTuiApp
    from tests.integration.screens.conftest import Driven
    from tests.integration.screens.recorded import open_recorded

    asked: list[str] = []

    def reopen(name: str):
        asked.append(name)
        return lambda: open_recorded(kind="snapshot")

    app = KoTuiApp(open_recorded, reopen=reopen, settings=Settings(start="pods"), timing=TIMING)
    async with app.run_test(size=(80, 24)) as pilot:
        driven = Driven(app, pilot, [])
        await driven.until(lambda: getattr(app.screen, "taken_at", 0))
        app.screen.run_line("ctx staging")
        await driven.until(lambda: "snapshot" in driven.text() and " items" in driven.text())
        assert asked == ["staging"] and app.current_mode == "pods"
