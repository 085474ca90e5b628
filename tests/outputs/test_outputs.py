"""What each command prints on the demo, in both languages. Wording is checked here, and not in other tests."""

from __future__ import annotations

import pytest

from ko_tui.queries import QUERIES
from tests.outputs.commands import TEXT_ONLY, WITH_JSON, WITH_NORTHD
from tests.outputs.recording import Compare, cases, compare

__all__ = ["compare"]


@pytest.mark.parametrize("line", cases(WITH_JSON, with_json=True) + cases(TEXT_ONLY, with_json=False))
def test_output(compare: Compare, line: str) -> None:
    compare(line)


def test_every_command_is_recorded() -> None:
    lines = (WITH_JSON | TEXT_ONLY | WITH_NORTHD).values()
    assert QUERIES.keys() - {line.split()[0] for line in lines} == {
        "mcp"
    }  # a server, tested in tests/integration
