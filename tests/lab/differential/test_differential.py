"""A fixed handful of random clusters: the simulator gives the real ovn-trace's text for every packet."""

import pytest

from tests.lab.differential.runs import run
from tests.support.prerequisites import needs_ovn

SEED = 20260
SECONDS = 40  # a slow machine compares fewer packets, not for longer

pytestmark = needs_ovn


@pytest.mark.parametrize("packets", [120, pytest.param(360, marks=pytest.mark.long)])
def test_random_clusters_give_the_text_of_ovn_trace(packets: int) -> None:
    tally = run(packets, SEED, per_cluster=30, seconds=SECONDS)
    assert not tally.differences, "\n\n".join(map(str, tally.differences[:3]))
    assert tally.compared >= 30
    assert len(tally.visited) >= 20
