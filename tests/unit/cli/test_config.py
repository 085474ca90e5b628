"""Configuration files of earlier releases."""

from __future__ import annotations

from ko_tui.config import Settings, parse_settings


def test_the_settings_that_were_removed_are_ignored() -> None:
    values = {"theme": "ansi", "status_seconds": 10, "ask_before_quit": True, "network_tests": ""}
    assert parse_settings(values, "config.toml") == Settings(theme="ansi")


def test_the_earlier_name_of_the_tcpdump_screen_still_works() -> None:
    assert parse_settings({"start": "capture"}, "config.toml").start == "tcpdump"
