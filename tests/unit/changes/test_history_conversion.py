"""A history across changes of schema, and one whose end differs from the database.

fixtures/history/record-converted.sh recorded the converted file with Open vSwitch 3.5.
"""

import gzip
import hashlib
import json
from collections.abc import Iterator
from contextlib import closing
from typing import Any

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import PodRef
from ko_tui.backend.model.database_log.consistency import differing_rows
from ko_tui.backend.model.database_log.files import LogFile, NoHistory
from ko_tui.backend.model.database_log.log import read_database_log
from ko_tui.errors import ClusterError
from ko_tui.ovn.explain.changes.northbound import find_changes
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.file import loads
from ko_tui.ovn.ovsdb.history import History
from ko_tui.ovn.ovsdb.records import DatabaseFileError
from ko_tui.render.database_log import origin_notes
from tests.support.changed_model import changed_model
from tests.support.history import history, recorded
from tests.support.saved import open_model


@pytest.fixture
def session() -> Iterator[Cluster]:
    with closing(open_model()) as opened:
        yield opened


def contents(database: Database) -> dict[str, Any]:
    """Return all values by table, UUID and column. Sets have no order."""
    return {
        f"{name} {row['_uuid']} {column}": set(value) if isinstance(value, tuple) else value
        for name, table in database.tables.items()
        for row in table.rows()
        for column, value in row.items()
    }


def appended(content: bytes, record: dict[str, Any]) -> bytes:
    text = json.dumps(record).encode()
    return content + f"OVSDB CLUSTER {len(text)} {hashlib.sha1(text).hexdigest()}\n".encode() + text


def test_a_converted_file_holds_what_its_server_held() -> None:
    read = loads(recorded("converted"), "nb")
    backup = loads(recorded("converted-backup"), "nb")
    assert read.version == backup.version
    assert contents(read) == contents(backup)


def count_to(known: History, number: int) -> int:
    return sum(transaction.number <= number for transaction in known.transactions)


def test_each_time_has_the_schema_of_then() -> None:
    known = history(recorded("converted"))
    versions = [known.at(count_to(known, number)).version for number in (5, 6, 9, 10)]
    assert versions == ["7.0.0", "7.11.0", "7.0.0", "7.11.0"]


def test_changes_before_and_after_a_conversion_are_listed() -> None:
    listed = find_changes(history(recorded("converted")), {}).listed
    priorities = [command.split()[-5] for change in listed for command in change.commands if "acl" in command]
    assert sorted(priorities) == ["1500", "1600", "1700"]


def test_a_conversion_has_the_time_of_the_transaction_before_it() -> None:
    times = {each.number: each.time for each in history(recorded("converted")).transactions}
    assert times[6] == times[5]


def test_an_earlier_snapshot_may_have_an_older_schema() -> None:
    whole = history(recorded("converted"))
    older = replace(whole, transactions=whole.transactions[: count_to(whole, 5)])
    later = whole.after(whole.transactions[-2].time)
    both = older.continued(older.transactions[-1].time, later)
    assert contents(both.at()) == contents(whole.at())


def test_an_invalid_schema_is_a_damaged_file() -> None:
    with pytest.raises(DatabaseFileError):
        history(appended(recorded("converted"), {"term": 1, "index": 13, "data": [{"name": "x"}, None]}))


def test_an_entry_without_data_cuts_the_log_back() -> None:
    """The first entry of a new leader has no data. It replaces an entry that was never committed."""
    known = history(appended(recorded("converted"), {"term": 2, "index": 12}))
    assert known.transactions[-1].number == 11


def test_the_log_of_another_database_is_refused(session: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    log = gzip.compress(recorded("converted"))
    monkeypatch.setattr(
        "ko_tui.backend.model.database_log.log.fetch_log",
        lambda *_, **__: LogFile(PodRef("a", "b", "c"), 0, log),
    )
    with pytest.raises(NoHistory, match="does not match"):
        read_database_log(session, "nb")


def test_a_history_that_cannot_be_compared_has_a_note(
    session: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    def unreachable(*_: object, **__: object) -> None:
        raise ClusterError("No leader.")

    monkeypatch.setattr(session, "database", unreachable)
    assert "could not be compared" in origin_notes(read_database_log(session, "nb"), 0.0)[-1]


def test_a_row_with_the_same_uuid_and_other_contents_differs(session: Cluster) -> None:
    logged = read_database_log(session, "nb").history
    assert not differing_rows(session, "nb", logged)
    uuid = str(session.rows("nb", "ACL", ("_uuid",)).value[0]["_uuid"])
    with closing(changed_model(("nb", "ACL", uuid, {"priority": 7}))) as changed:
        assert differing_rows(changed, "nb", logged) == {uuid}
