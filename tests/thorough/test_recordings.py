"""The recordings of the real controller belong to the cases as they are now."""

from tests.support.recordings import (
    FOLDER,
    RELEASES,
    SUFFIX,
    load_cases,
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
