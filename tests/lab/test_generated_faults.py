"""``trace`` agrees with real connections in a few generated states. ``make generated-faults`` runs many."""

import pytest

from tests.support.generated_faults.grades import WRONG
from tests.support.generated_faults.large_services import LargeServicesLab, PingedLab
from tests.support.generated_faults.scenarios import SCENARIOS, generate
from tests.support.generated_faults.states import judge, judge_why_and_status

pytestmark = pytest.mark.lab
SEED = 1
STATES = list(enumerate((*SCENARIOS, *["any-layer"] * 12)))


@pytest.mark.taped
@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(("number", "scenario"), STATES)
def test_verdict_is_not_false(number: int, scenario: str) -> None:
    with LargeServicesLab() as lab:
        for result in judge(lab, generate(SEED, number, scenario), probe=number < len(SCENARIOS)):
            assert not result.skipped, str(result)
            assert result.grade not in WRONG, str(result)
            assert result.claim.outcome, str(result)


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("seed", "number"),
    [
        *((SEED, number) for number in range(4)),
        pytest.param(8101, 68, id="flooded ARP request"),
        pytest.param(8101, 86, id="drop after a commit"),
    ],
)
def test_why_and_status_are_not_false(seed: int, number: int) -> None:
    with PingedLab() as lab:
        for result in judge_why_and_status(lab, generate(seed, number, "dns")):
            assert not result.is_miss, str(result)
