"""Names in OVN cannot control the terminal that they are printed on."""

import json
import sys
from typing import Any

import pytest

from ko_tui.cli.entry import main
from ko_tui.util.escaping import json_text
from tests.support.changed_model import changed_model
from tests.support.saved import ON_MODEL

HOSTILE = "ovn\x1b[2J\x9b2J\u202ecluster"


def printed(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch, *options: str, terminal: bool
) -> str:
    """Return what ``trace`` prints when the router is called HOSTILE."""
    columns: dict[str, Any] = {"external_ids": ["map", [["name", HOSTILE]]]}
    session = changed_model(("sb", "Datapath_Binding", "ovn-cluster", columns))
    monkeypatch.setattr("ko_tui.cli.cluster.open_session", lambda _options: session)
    monkeypatch.setattr(sys.stdout, "isatty", lambda: terminal, raising=False)
    monkeypatch.setattr("ko_tui.cli.output.terminal_size", lambda: (80, 24) if terminal else (0, 0))
    words = [ON_MODEL, "default/client", "8.8.8.8", "tcp", "80", *options]
    main(["trace", *words])
    return capsys.readouterr().out


def test_raw_output(capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch) -> None:
    shown = printed(capsys, monkeypatch, "--raw", terminal=True)
    assert "ovn\\x1b[2J\\x9b2J\\u202ecluster" in shown and "\x1b" not in shown
    assert HOSTILE in printed(capsys, monkeypatch, "--raw", terminal=False), "a program reads it as it is"


def test_json(capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch) -> None:
    text = printed(capsys, monkeypatch, "--json", terminal=False)
    assert not {"\x1b", "\x9b", "\u202e"} & set(text)
    assert "\\u009b2J\\u202ecluster" in text


def test_escaped_json_has_the_same_value() -> None:
    value = {"name": [HOSTILE, "网络\n", "\U000e0001", "\\u009b"]}
    assert json.loads(json_text(value, indent=2)) == value
    assert "网络" in json_text(value)


def test_a_terminal_without_utf_8_gets_ascii(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("ko_tui.cli.output.terminal_size", lambda: (80, 24))
    monkeypatch.setenv("TERM", "xterm")
    monkeypatch.setenv("LC_ALL", "C.UTF-8")
    assert not printed(capsys, monkeypatch, terminal=True).isascii()
    monkeypatch.setenv("LC_ALL", "C")
    assert printed(capsys, monkeypatch, terminal=True).isascii()
