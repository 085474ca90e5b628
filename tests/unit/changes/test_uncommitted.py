"""Raft entries that were discarded, or may have been. See fixtures/raft/README.md."""

import gzip
import json
from contextlib import closing
from pathlib import Path

import pytest

from ko_tui.backend.commands.ko.database.restore.member_files import NB_SCHEMA, examine, restorable_data
from ko_tui.backend.model.database_log.files import LogFile, fetch_log
from ko_tui.backend.model.database_log.log import read_database_log
from ko_tui.cli.entry import main
from ko_tui.ovn.ovsdb.growing_log import read_start
from tests.support.folders import FIXTURES
from tests.support.saved import open_model
from tests.unit.restore_model import record, rows_of, uuid

PENDING = FIXTURES / "raft" / "pending.db"
REPLACED = PENDING.with_name("replaced.db")
by_file = pytest.mark.parametrize(("file", "is_pending"), [(PENDING, True), (REPLACED, False)])


@by_file
def test_restore_has_failed_write_only_by_choice(file: Path, is_pending: bool) -> None:
    examined = examine("member", file.read_bytes(), NB_SCHEMA)
    (port,) = restorable_data(examined, file.read_bytes()).find("Logical_Switch_Port")
    (chosen,) = restorable_data(examined, file.read_bytes(), with_uncommitted=True).find(
        "Logical_Switch_Port"
    )
    assert (port["enabled"], chosen["enabled"]) == (True, not is_pending)
    assert bool(examined.doubt) is is_pending


@by_file
def test_changes_marks_only_pending_entry(
    file: Path, is_pending: bool, capsys: pytest.CaptureFixture[str]
) -> None:
    main(["--snapshot", str(file), "changes", "--all", "--json"])
    result = json.loads(capsys.readouterr().out)
    marked = [change["commands"] for change in result["changes"] if change["maybe_uncommitted"]]
    assert marked == ([["ovn-nbctl lsp-set-enabled server.default disabled"]] if is_pending else [])
    assert ("file.maybe_uncommitted" in [finding["key"] for finding in result["findings"]]) is is_pending


@by_file
def test_tool_warns_of_pending_entry(
    file: Path, is_pending: bool, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(["--snapshot", str(file), "nbctl", "ls-list"]) == 0
    assert bool(capsys.readouterr().err) is is_pending


def test_history_of_cluster_omits_pending_entry(monkeypatch: pytest.MonkeyPatch) -> None:
    with closing(open_model()) as session:
        saved = fetch_log(session, "nb")
        content = gzip.decompress(saved.packed)
        _, position = read_start(content, "nb")
        content += record("CLUSTER", {"index": position.index + 1, "data": [None, rows_of(1)]})
        longer = LogFile(saved.pod, len(content), gzip.compress(content))
        monkeypatch.setattr("ko_tui.backend.model.database_log.log.fetch_log", lambda *_, **__: longer)
        assert uuid(0) not in read_database_log(session, "nb").history.at().table("Logical_Switch")
