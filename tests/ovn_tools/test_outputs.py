"""What the commands that start ovn-northd print on the demo; ``tests/outputs`` has all others."""

from __future__ import annotations

import pytest

from tests.outputs.commands import WITH_NORTHD
from tests.outputs.recording import Compare, cases, compare

__all__ = ["compare"]


@pytest.mark.parametrize("line", cases(WITH_NORTHD, with_json=True))
def test_output(compare: Compare, line: str) -> None:
    compare(line)
