"""Checks of `make lint` that ruff, mypy and import-linter do not have."""

from pathlib import Path

PACKAGE = Path(__file__).parent.parent / "ko_tui"
