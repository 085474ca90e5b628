"""Data files of the package are parsed once, and again when they change."""

import os
import sys
import tomllib
from pathlib import Path

import pytest

from ko_tui.util.data_files import load_toml


def test_a_file_is_parsed_once_until_it_changes(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "dont_write_bytecode", False)
    path = tmp_path / "texts.toml"
    path.write_text('one = "1"\n[two]\nthree = [3]\n')
    parsed: list[str] = []
    parse = tomllib.loads
    monkeypatch.setattr(tomllib, "loads", lambda text: parsed.append(text) or parse(text))
    wanted = {"one": "1", "two": {"three": [3]}}
    assert load_toml(path) == load_toml(path) == wanted and len(parsed) == 1
    path.write_text('one = "2"\n')
    os.utime(path, ns=(1, 1))
    assert load_toml(path) == {"one": "2"} and len(parsed) == 2


def test_what_is_kept_beside_it_may_be_damaged(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "dont_write_bytecode", False)
    path = tmp_path / "texts.toml"
    path.write_text('one = "1"\n')
    load_toml(path)
    (kept,) = path.parent.joinpath("__pycache__").iterdir()
    for content in (b"", b"rubbish", kept.read_bytes()[:-3]):
        kept.write_bytes(content)
        assert load_toml(path) == {"one": "1"}


def test_a_folder_that_cannot_be_written_is_read(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "dont_write_bytecode", False)
    path = tmp_path / "texts.toml"
    path.write_text('one = "1"\n')
    tmp_path.joinpath("__pycache__").write_text("a file, no folder")
    assert load_toml(path) == {"one": "1"}
