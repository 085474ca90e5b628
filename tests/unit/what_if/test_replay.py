"""what-if predicts the rows that the real kube-ovn-controller wrote.

``python -m tests.support.replay`` prints the details.
"""

from __future__ import annotations

import pytest

from tests.support.recordings import FOLDER, SUFFIX, load_recordings
from tests.support.replay.replay import Outcome, replay
from tests.support.replay.steps import step_of

pytestmark = pytest.mark.early
FILES = [
    (path.parent.name, path.name.removesuffix(SUFFIX))
    for path in sorted(FOLDER.glob(f"recordings/*/*{SUFFIX}"))
]
MAX_UNPREDICTED = 0.05
LOST_RACES = {
    "1.15": ["addresses/vip-new-load-balancer"],
    "1.16": ["addresses/vip-new-parents", "applications/inspection-route-table"],
    "1.17": ["applications/inspection-route-table"],
}
"""Recordings in which the controller read a Vip or Subnet before its update. what-if must have warned of that."""


def outcomes(release: str, file: str) -> dict[str, Outcome]:
    return {recording.case: replay(step_of(recording)) for recording in load_recordings(release, file)}


@pytest.mark.sample(every=4)
@pytest.mark.parametrize("release", sorted({release for release, _ in FILES}))
@pytest.mark.sweep
def test_the_recorded_rows_are_predicted(release: str) -> None:
    results = {
        f"{file}/{case}": outcome
        for other, file in FILES
        if other == release
        for case, outcome in outcomes(release, file).items()
    }
    wrong = {case: outcome.details for case, outcome in results.items() if outcome.verdict == "wrong"}
    assert wrong == {}
    raced = [case for case, outcome in results.items() if outcome.verdict == "raced"]
    assert raced == LOST_RACES.get(release, [])
    unpredicted = [case for case, outcome in results.items() if outcome.verdict == "unpredicted"]
    assert len(unpredicted) <= MAX_UNPREDICTED * len(results), unpredicted
