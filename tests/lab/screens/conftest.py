"""Screens on a real cluster: the fixtures of ``tests/integration/screens``."""

from tests.integration.screens.conftest import own_files, running
from tests.integration.screens.driving import _watch_commands

__all__ = ["_watch_commands", "own_files", "running"]
