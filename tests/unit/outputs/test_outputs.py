"""What each command prints on the demo, as English text. Wording is checked here, and not in other tests."""

import pytest

from tests.unit.outputs.commands import TEXT_ONLY, WITH_JSON
from tests.unit.outputs.recording import Compare, cases, compare

__all__ = ["compare"]


@pytest.mark.parametrize("line", cases(WITH_JSON | TEXT_ONLY, "en", "text"))
def test_output(compare: Compare, line: str) -> None:
    compare(line)
