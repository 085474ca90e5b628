"""``trace`` agrees with real connections in a few generated states. ``make generated-faults`` runs many."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from tests.support.generated_faults.network import ConnectedLab
from tests.support.generated_faults.states import generate, judge
from tests.support.lab.running import RunningLab

pytestmark = [pytest.mark.lab, pytest.mark.slow]
SEED, STATES = 1, 20


@pytest.fixture(scope="module")
def lab() -> Iterator[RunningLab]:
    with ConnectedLab() as running:
        yield running


@pytest.mark.parametrize("number", range(STATES))
def test_verdict_is_not_false(lab: RunningLab, number: int) -> None:
    result = judge(lab, generate(SEED, number))
    assert result.state.changes
    assert "verdict" in result.answer.document, str(result)
    assert result.grade not in ("false delivered", "false alarm"), str(result)
