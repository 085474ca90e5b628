"""A pytest plugin that runs only the tests and files that the file ``KO_TUI_SELECTED`` lists."""

import os
from pathlib import Path

import pytest


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    selected = set(Path(os.environ["KO_TUI_SELECTED"]).read_text().splitlines())
    items[:] = [item for item in items if {item.nodeid, item.nodeid.partition("::")[0]} & selected]
