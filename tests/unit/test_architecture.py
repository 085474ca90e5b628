"""The architecture in docs/development.md names only what exists."""

from __future__ import annotations

import re
from pathlib import Path
from pkgutil import resolve_name

import pytest

import ko_tui

PACKAGE = Path(ko_tui.__file__).parent
PAGE = (PACKAGE.parent / "docs" / "development.md").read_text()
TEXT = PAGE.partition("\n## Architecture\n")[2].partition("\n## ")[0]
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
