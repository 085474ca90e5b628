"""The commands of the docs that start ovn-northd."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from tests.support.doc_commands import DocCommand, doc_commands, run_on_demo

__all__ = ["run_on_demo"]


@pytest.mark.slow
@pytest.mark.parametrize("command", [command for command in doc_commands() if command.needs_northd], ids=str)
def test_command(command: DocCommand, run_on_demo: Callable[[DocCommand], None]) -> None:
    run_on_demo(command)
