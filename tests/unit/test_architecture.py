"""docs/architecture.md names only what exists, and the docstring of each package is true to its imports."""

from __future__ import annotations

import ast
import re
import tomllib
from pathlib import Path
from pkgutil import resolve_name

import pytest

import ko_tui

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


def layers() -> list[Path]:
    """Return the packages that are layers in the import contracts, from the top down."""
    settings = tomllib.loads((PACKAGE.parent / "pyproject.toml").read_text())["tool"]["importlinter"]
    order = {item["containers"][0]: item["layers"] for item in settings["contracts"] if "layers" in item}
    top = " | ".join(order["ko_tui"]).split(" | ")
    at = top.index("backend")
    names = [*top[:at], *(f"backend/{name}" for name in order["ko_tui.backend"]), *top[at + 1 :], "util"]
    return [PACKAGE / name for name in names if (PACKAGE / name).is_dir()]


def imports_from_outside(package: Path) -> set[Path]:
    """Return the paths, without a suffix, of the other modules of ko-tui that a package imports."""
    source = "".join(path.read_text() for path in package.rglob("*.py"))
    names = set(re.findall(r"from ko_tui\.([\w.]+) import", source))
    paths = (PACKAGE.joinpath(*name.split(".")) for name in names)
    return {path for path in paths if not path.is_relative_to(package)}


def test_each_package_states_the_highest_layer_that_it_may_import() -> None:
    order = layers()
    for path in PACKAGE.rglob("__init__.py"):
        docstring = ast.get_docstring(ast.parse(path.read_text())) or ""
        stated = re.search(r"\n\nMay import ``(\w+)``", docstring)
        assert stated, f"{path} needs a summary, and a paragraph 'May import ``LAYER`` ...'"
        at = [layer.name for layer in order].index(stated[1])
        assert set(path.parents).isdisjoint(order[at + 1 :]), f"{path} allows more than the contracts"
        imported = {folder for name in imports_from_outside(path.parent) for folder in (name, *name.parents)}
        assert imported.isdisjoint(order[:at]), f"{path.parent} imports from above {stated[1]}"
