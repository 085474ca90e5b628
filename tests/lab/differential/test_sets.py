"""Members of sets of connections end as in ovn-trace and in Open vSwitch, on one random cluster each."""

from collections.abc import Callable

import pytest

from tests.lab.differential import real_sets, sets
from tests.support.prerequisites import needs_dataplane
from tests.support.set_check import Tally

pytestmark = needs_dataplane


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(("run", "count"), [(sets.run, 60), (real_sets.run, 15)], ids=["ovn-trace", "real"])
def test_members_end_as_their_sets(run: Callable[[int, int], dict[str, Tally]], count: int) -> None:
    for tally in run(count, 8).values():
        assert not tally.wrong, tally.wrong[0]
        assert tally.agreed["delivered"]
