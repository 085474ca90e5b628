"""The saved cluster that ships with ko-tui."""

from pathlib import Path

DEMO = Path(__file__).parents[1] / "demo" / "demo.kosnap"
