"""Copying and history: what was done is told, and files are the person's own."""

import base64
import os
import subprocess
from pathlib import Path

import pytest

from ko_tui.config import Settings
from ko_tui.screens.frame.text import CommandsScreen
from ko_tui.terminal.clipboard import MAX_OSC52, copy, osc52
from ko_tui.util.files import state_path
from ko_tui.widgets.input_history import HistoryCursor, InputHistory
from tests.integration.screens.conftest import Running


def test_the_terminal_is_asked_and_a_file_is_written(tmp_path: Path) -> None:
    sequence, words = copy("10.16.0.5\n", "auto", {})
    assert base64.b64decode(sequence.removeprefix("\x1b]52;c;").removesuffix("\x07")) == b"10.16.0.5\n"
    assert (tmp_path / "state" / "clip.txt").read_text() == "10.16.0.5\n"
    assert (tmp_path / "state" / "clip.txt").stat().st_mode & 0o077 == 0
    assert words.startswith("Sent 10 characters to the terminal") and "clip.txt" in words


def test_tmux_is_given_the_text_by_its_own_command(tmp_path: Path) -> None:
    """Stock settings (set-clipboard external, allow-passthrough off): tmux ignores the sequence of a program."""
    server = ["tmux", "-S", str(tmp_path / "socket"), "-f", "/dev/null"]
    subprocess.run([*server, "new-session", "-d", "cat"], check=True)
    try:
        env = {**os.environ, "TMUX": f"{tmp_path / 'socket'},1,0"}
        sequence, words = copy("10.16.0.5\n10.16.0.6", "auto", env)
        held = subprocess.run([*server, "show-buffer"], check=True, capture_output=True).stdout
        assert held == b"10.16.0.5\n10.16.0.6"
        assert sequence == "" and words.startswith("Copied 2 lines to tmux")
    finally:
        subprocess.run([*server, "kill-server"], check=False)


def test_without_the_tmux_server_it_is_only_sent(tmp_path: Path) -> None:
    sequence, words = copy("x", "auto", {**os.environ, "TMUX": f"{tmp_path / 'gone'},1,0"})
    assert sequence and words.startswith("Sent ")


def test_multiplexers_get_it_wrapped() -> None:
    wrapped = osc52("x", {"TMUX": "/somewhere,1,0"})
    assert wrapped.endswith("\x1b\\") and "\x1bPtmux;\x1b\x1b]52;c;" in wrapped
    assert osc52("x", {"STY": "1.pts"}).startswith("\x1bP\x1b]52;")


def test_too_much_goes_to_the_file_alone() -> None:
    sequence, words = copy("y" * (MAX_OSC52 + 1), "auto", {})
    assert sequence == "" and "Too long" in words


def test_history_forgets_the_oldest(tmp_path: Path) -> None:
    history = InputHistory("x", most=2, directory=tmp_path)
    for line in ("first", "a", "b", "c", "first"):
        history.add(line)
    again = InputHistory("x", most=2, directory=tmp_path)
    assert again.lines() == ["c", "first"]
    assert (tmp_path / "x.jsonl").stat().st_mode & 0o077 == 0


def test_a_broken_history_file_is_no_error(tmp_path: Path) -> None:
    (tmp_path / "x.jsonl").write_text('{"line": "good"}\nnonsense\n{"no": 1}\n')
    assert InputHistory("x", directory=tmp_path).lines() == ["good"]


def test_walking_comes_back_to_what_was_typed() -> None:
    walk = HistoryCursor(["trace a b", "pods x", "trace c d"], "trace")
    assert [walk.older(), walk.older(), walk.older()] == ["trace c d", "trace a b", "trace a b"]
    assert [walk.newer(), walk.newer()] == ["trace c d", "trace"]


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("size", [(60, 15), (160, 48)])
async def test_a_command_is_read_and_copied_whole(running: Running, size: tuple[int, int]) -> None:
    words = [f"--option-{number}" for number in range(12)]
    lines = ["kubectl get nodes", " ".join(["kubectl", "exec", *words])]
    async with running(size) as driven:
        await driven.app.push_screen(CommandsScreen("pods", lines))
        await driven.sees("commands", "2 lines", *words)
        await driven.press("G", "y")
        await driven.sees(f"Sent {len(lines[1])} characters")
        assert (state_path() / "clip.txt").read_text() == lines[1]
        assert driven.app.screen.save_text() == "\n".join(lines) + "\n"


async def test_keys_can_be_changed_and_help_shows_the_new_one(running: Running) -> None:
    async with running((100, 40), settings=Settings(start="pods", keys={"why": "X"})) as driven:
        await driven.sees(" X why")
        await driven.press("X")
        await driven.sees("› why ")


async def test_a_chosen_theme_is_kept_until_the_configuration_names_another(running: Running) -> None:
    async with running() as driven:
        await driven.command("theme nord")
        await driven.sees("Theme: nord")
    async with running() as driven:
        assert driven.app.theme == "nord"
    async with running(settings=Settings(start="pods", theme="ko-day")) as driven:
        assert driven.app.theme == "ko-day"


async def test_a_file_name_that_is_too_long_is_told(running: Running, tmp_path: Path) -> None:
    async with running() as driven:
        await driven.command(f"save {tmp_path}/{'x' * 300}")
        await driven.sees("File name too long")


async def test_an_empty_form_is_not_saved(running: Running) -> None:
    async with running() as driven:
        await driven.command("trace")
        await driven.until(lambda: driven.app.current_mode == "trace")
        driven.app.screen.action_save()
        await driven.sees("No text to save.")
