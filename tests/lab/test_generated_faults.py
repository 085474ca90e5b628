"""``trace`` agrees with real connections in a few generated states. ``make generated-faults`` runs many."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from tests.support.generated_faults.grades import WRONG
from tests.support.generated_faults.large_services import LargeServicesLab
from tests.support.generated_faults.scenarios import SCENARIOS, generate
from tests.support.generated_faults.states import judge, judge_why_and_status

pytestmark = pytest.mark.lab
SEED = 1
STATES = list(enumerate((*SCENARIOS, *["any-layer"] * 12)))


@pytest.fixture(scope="module")
def lab() -> Iterator[LargeServicesLab]:
    with LargeServicesLab() as running:
        yield running


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(("number", "scenario"), STATES)
def test_verdict_is_not_false(lab: LargeServicesLab, number: int, scenario: str) -> None:
    for result in judge(lab, generate(SEED, number, scenario), probe=number < len(SCENARIOS)):
        assert not result.skipped, str(result)
        assert result.grade not in WRONG, str(result)
        assert result.claim.outcome, str(result)


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("number", range(4))
def test_why_and_status_are_not_false(lab: LargeServicesLab, number: int) -> None:
    for result in judge_why_and_status(lab, generate(SEED, number, "dns")):
        assert not result.is_miss, str(result)


@pytest.mark.long
@pytest.mark.parametrize("number", [68, 86], ids=["flooded ARP request", "drop after a commit"])
def test_changed_flows_give_no_false_alarm(lab: LargeServicesLab, number: int) -> None:
    for result in judge_why_and_status(lab, generate(8101, number, "dns")):
        assert not result.is_miss, str(result)
