"""The comparison that ``make record-release`` prints."""

import shutil
from pathlib import Path

import pytest

from tests.support.recordings import FOLDER, RELEASES, SUFFIX
from tests.support.replay.release_diff import previous_release, release_diff


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    for release in ("1.16.2", "1.16.24"):
        (tmp_path / "recordings" / release).mkdir(parents=True)
        shutil.copy(FOLDER / "recordings" / release / f"lab{SUFFIX}", tmp_path / "recordings" / release)
    return tmp_path


def test_each_recorded_version_is_known_to_the_model() -> None:
    assert {path.name for path in (FOLDER / "recordings").iterdir()} == set(RELEASES)


@pytest.mark.parametrize(
    ("release", "previous"), [("1.16.9", "1.16.2"), ("1.17.0", "1.16.24"), ("1.16.2", "")]
)
def test_the_previous_version_is_found_by_number(folder: Path, release: str, previous: str) -> None:
    assert previous_release(release, folder) == previous


def test_a_moved_priority_is_shown_and_random_values_are_not(folder: Path) -> None:
    changed = [line for line in release_diff("1.16.2", "1.16.24", folder) if line[:2] in ("- ", "+ ")]
    assert {line[0] for line in changed if "priority=2005" in line} == {"-"}
    assert {line[0] for line in changed if "priority=18484" in line} == {"+"}
    assert not [line for line in changed if line[2:].startswith("Logical_Switch_Port")]
