"""Drive the operations screen."""

from __future__ import annotations

from ko_tui.config import Settings
from tests.integration.screens.conftest import Driven

STARTS = Settings(start="operations")


async def begin(driven: Driven, name: str) -> None:
    """Start an operation by the name that the list shows."""
    await driven.command(f"operations {name}")
