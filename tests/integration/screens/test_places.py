"""The places: reached by their keys and names, each keeping its own."""

import pytest

from ko_tui.screens.pods.screen import PodsScreen
from ko_tui.screens.registry import every_command
from ko_tui.widgets.commands import EVERYWHERE, by_colon
from ko_tui.widgets.keymap import keymap_problems
from ko_tui.widgets.line_view import LineView
from ko_tui.widgets.shortcuts import Shortcut
from tests.integration.screens.conftest import Running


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
