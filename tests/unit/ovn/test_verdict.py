"""The verdict on connections that take any of several paths."""

from __future__ import annotations

from itertools import permutations

import pytest

from ko_tui.ovn.verdict import Verdict, combined_verdict


@pytest.mark.parametrize(
    ("verdicts", "combined"),
    [
        ([], Verdict.UNKNOWN),
        *(([verdict, verdict], verdict) for verdict in Verdict),
        ([Verdict.DELIVERED, Verdict.DROPPED], Verdict.PARTLY),
        ([Verdict.DELIVERED, Verdict.PARTLY], Verdict.PARTLY),
        ([Verdict.DELIVERED, Verdict.DROPPED, Verdict.UNKNOWN], Verdict.PARTLY),
        ([Verdict.DELIVERED, Verdict.UNKNOWN], Verdict.UNKNOWN),
        ([Verdict.DELIVERED, Verdict.CONTROLLER], Verdict.UNKNOWN),
        ([Verdict.LEFT, Verdict.UNKNOWN], Verdict.UNKNOWN),
        ([Verdict.DELIVERED, Verdict.LEFT], Verdict.LEFT),
        ([Verdict.DELIVERED, Verdict.REPLIED], Verdict.DELIVERED),
    ],
)
def test_combined_verdict_in_any_order(verdicts: list[Verdict], combined: Verdict) -> None:
    assert set(map(combined_verdict, permutations(verdicts))) == {combined}
