"""Screens on a real cluster: the fixtures of ``tests/screens``."""

from tests.screens.conftest import own_files, running
from tests.screens.driving import _watch_commands

__all__ = ["_watch_commands", "own_files", "running"]
