"""The sample of cases that runs before a merge."""

import pytest

from tests.support.sampling import sampled


@pytest.mark.parametrize(("count", "every"), [(10, 3), (2, 5), (1, 4)])
def test_consecutive_samples_cover_each_case_once(count: int, every: int) -> None:
    samples = [sampled(count, every, 1003 + turn) for turn in range(min(count, every))]
    assert all(samples)
    assert sorted(position for sample in samples for position in sample) == list(range(count))
