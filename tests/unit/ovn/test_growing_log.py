"""The file of a running server: only committed entries count, however its bytes arrive."""

from __future__ import annotations

import hashlib
import json
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.file import loads
from ko_tui.ovn.ovsdb.growing_log import read_more, read_start
from ko_tui.ovn.ovsdb.records import DatabaseFileError
from ko_tui.ovn.ovsdb.writer import standalone_file

SCHEMA = {"name": "DB", "version": "1", "tables": {"T": {"columns": {"name": {"type": "string"}}}}}


def record(magic: str = "CLUSTER", **fields: Any) -> bytes:
    body = json.dumps(fields).encode() + b"\n"
    return f"OVSDB {magic} {len(body)} {hashlib.sha1(body).hexdigest()}\n".encode() + body


def entry(index: int, name: str) -> bytes:
    return record(term=1, index=index, data=[None, {"T": {name: {"name": name}}}])


def names(database: Database) -> list[str]:
    return list(database.table("T"))


START = record(cluster_id="c", prev_index=4, prev_data=[SCHEMA, {"T": {"a": {"name": "a"}}}])
LOG = b"".join(
    (
        entry(5, "b"),
        entry(6, "replaced"),
        entry(7, "dropped"),
        record(commit_index=5),
        record(term=2, vote="x"),
        entry(6, "c"),
        record(term=2, index=7),
        entry(8, "uncommitted"),
        record(commit_index=7),
    )
)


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
