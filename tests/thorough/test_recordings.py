"""The recordings of the real controller belong to the cases as they are now."""

from __future__ import annotations

import pytest

from tests.support.recordings import (
    FOLDER,
    RELEASES,
    SUFFIX,
    flat_rows,
    load_cases,
    load_recordings,
    read_records,
)

CASE_FILES = sorted(FOLDER.glob("cases/*.yaml"))


def test_the_newest_release_has_a_recording_of_every_case() -> None:
    outdated = []
    for file in CASE_FILES:
        records = read_records(FOLDER / "recordings" / RELEASES[-1] / (file.stem + SUFFIX))[1:]
        recorded = {record["case"]: (record["verb"], record["manifests"]) for record in records}
        outdated += [
            case.name for case in load_cases(file) if recorded.get(case.name) != (case.verb, case.manifests)
        ]
    assert outdated == []


@pytest.mark.parametrize("release", RELEASES)
def test_a_recording_has_the_states_before_and_after(release: str) -> None:
    recording = next(r for r in load_recordings(release, "lab") if r.case == "policy-deleted")
    states = (recording.base.state, recording.before, recording.after)
    member = ["Port_Group", "deny.shop", "ports", "web-1.shop"]
    assert ["NetworkPolicy/shop/deny" in state.objects for state in states] == [False, True, False]
    assert [member in flat_rows(state.rows, recording.base.schema) for state in states] == [
        False,
        True,
        False,
    ]
    assert member in recording.nb_removed
