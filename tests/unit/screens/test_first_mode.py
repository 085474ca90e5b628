"""Where the screen begins on what people already have."""

import gzip
from collections.abc import Callable
from pathlib import Path

import pytest

from ko_tui.app import first_mode
from tests.support.file_forms import zipped
from tests.support.raft_log import record


@pytest.mark.parametrize("pack", [bytes, gzip.compress], ids=["plain", "packed"])
@pytest.mark.parametrize(
    ("content", "start", "place"),
    [
        (record("JSON", name="OVN_Southbound"), "pods", "flows"),
        (record("CLUSTER", name="OVN_Southbound"), "status", "flows"),
        (record("JSON", name="OVN_Northbound"), "pods", "console"),
        (record("JSON", name="OVN_Northbound"), "trace", "trace"),
        (zipped({"manifest.json": b"{}"}), "pods", "pods"),
        (b"", "pods", "pods"),
    ],
    ids=range(6),
)
def test_a_database_file_begins_where_it_has_something_to_show(
    tmp_path: Path, pack: Callable[[bytes], bytes], content: bytes, start: str, place: str
) -> None:
    file = tmp_path / "saved"
    file.write_bytes(pack(content))
    assert first_mode(start, [str(file)]) == place


def test_a_file_that_is_not_there_is_told_elsewhere(tmp_path: Path) -> None:
    assert first_mode("pods", [str(tmp_path / "none")]) == "pods"
    assert first_mode("pods", []) == "pods"
