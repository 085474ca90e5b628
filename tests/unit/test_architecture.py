"""docs/architecture.md names only what exists, and the README shows what a trace prints."""

from __future__ import annotations

import re
from pathlib import Path
from pkgutil import resolve_name

import pytest

import ko_tui
from ko_tui.cli.entry import main

PACKAGE = Path(ko_tui.__file__).parent
TEXT = (PACKAGE.parent / "docs" / "architecture.md").read_text()
SPANS = sorted(set(re.findall(r"`([\w./]+)`", TEXT)) - {"ko_tui/", "pyproject.toml"})
PATHS = [span for span in SPANS if "/" in span or span.endswith(".py")]
NAMES = [span for span in SPANS if "." in span and span not in PATHS]


@pytest.mark.parametrize("path", PATHS)
def test_the_path_exists(path: str) -> None:
    assert (PACKAGE / path).exists()


@pytest.mark.parametrize("name", NAMES)
def test_the_name_exists(name: str) -> None:
    assert resolve_name(f"ko_tui.{name}") is not None


def test_names_are_found() -> None:
    assert len(PATHS) > 10
    assert len(NAMES) > 10


def test_the_trace_of_the_readme_is_real(capsys: pytest.CaptureFixture[str]) -> None:
    readme = (PACKAGE.parent / "README.md").read_text()
    example = re.search(r"```\n\$ ko-tui (trace .*)\n((?:.*\n)*?)```", readme)
    assert example is not None
    assert main(["--demo", *example[1].split()]) == 1
    lines = capsys.readouterr().out.splitlines()
    assert len(lines) <= 10
    printed = iter(lines)
    for line in example[2].splitlines():
        if line and line != "...":
            assert any(real.startswith(line.removesuffix(" ...")) for real in printed), line
