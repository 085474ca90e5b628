"""The file of a running server: only committed entries count, however its bytes arrive."""

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from ko_tui.ovn.ovsdb.file import loads
from ko_tui.ovn.ovsdb.growing_log import read_more, read_start
from ko_tui.ovn.ovsdb.records import DatabaseFileError
from ko_tui.ovn.ovsdb.writer import standalone_file
from tests.support.raft_log import LOG, SCHEMA, START, entry, names, record


@given(st.lists(st.integers(0, len(LOG)), max_size=6))
def test_only_committed_entries_are_applied(cuts: list[int]) -> None:
    database, position = read_start(START, "file")
    start = 0
    for end in (*sorted(cuts), len(LOG)):
        database, position = read_more(database, position, LOG[start:end], "file")
        assert names(database) == ["a", "b", "c"][: position.index - 3]
        start = end
    assert (position.cluster_id, position.index) == ("c", 7)
    assert names(read_more(database, position, record(commit_index=8), "file")[0])[-1] == "uncommitted"


def test_without_a_transaction_the_database_is_the_same_object() -> None:
    database, position = read_start(START, "file")
    assert read_more(database, position, record(index=5) + record(commit_index=5), "file")[0] is database


@pytest.mark.parametrize(
    "appended", [entry(6, "gap"), entry(4, "committed"), entry(5, "b").replace(b'"b"', b'"x"'), b"text\n"]
)
def test_bytes_that_do_not_continue_the_log_are_refused(appended: bytes) -> None:
    with pytest.raises(DatabaseFileError):
        read_more(*read_start(START, "file"), appended, "file")


@pytest.mark.parametrize("content", [b"", START[:-1], record(cluster_id="c", remote_addresses=[])])
def test_a_file_without_contents_is_refused(content: bytes) -> None:
    with pytest.raises(DatabaseFileError):
        read_start(content, "file")


@pytest.mark.parametrize(("rows", "kept"), [(None, ["a"]), ({"T": {"z": {}}}, ["z"])], ids=["3.2", "2.17"])
def test_a_conversion(rows: Any, kept: list[str]) -> None:
    conversion = record(index=5, data=[SCHEMA | {"version": "2"}, rows]) + record(commit_index=5)
    database, _ = read_more(*read_start(START, "file"), conversion, "file")
    assert (database.version, names(database)) == ("2", kept)


def test_a_written_file_is_read_back_and_can_grow() -> None:
    content = b"".join(standalone_file(read_start(START + LOG, "file")[0]))
    assert names(loads(content, "file")) == ["a", "b", "c"]
    database, position = read_more(*read_start(content, "file"), record("JSON", T={"a": None}), "file")
    assert (names(database), position.index) == (["b", "c"], 3)
