"""A member's log as the history reads it: its end, and what it costs the cluster."""

from collections.abc import Iterator
from pathlib import Path
from urllib.parse import parse_qsl

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.replicas.replicator import backup_argv
from ko_tui.backend.model.database_log.changes import changes_since
from ko_tui.backend.model.database_log.log import read_database_log
from ko_tui.backend.model.facts.members import control_socket
from ko_tui.ovn.ovsdb.file import loads
from tests.lab.command_line import CommandLine
from tests.lab.sessions import opened_session
from tests.support.lab.places import until
from tests.support.lab.running import RunningLab

pytestmark = pytest.mark.lab
RULE = ("ovn-default", "to-lport", "1501", "ip4.dst == 192.0.2.77")


@pytest.fixture
def admin(changed_lab: RunningLab) -> Iterator[Cluster]:
    with opened_session(changed_lab) as opened:
        yield opened
    changed_lab.cluster.nbctl("--wait=sb", "acl-del", *RULE)


@pytest.mark.taped
def test_the_history_ends_with_what_the_leader_serves(changed_lab: RunningLab, admin: Cluster) -> None:
    cluster = changed_lab.cluster
    cluster.nbctl("--wait=sb", "acl-add", *RULE, "drop")
    log = read_database_log(admin, "nb")
    served = loads(cluster.central_place(cluster.leader("nb")).run(*backup_argv("nb")).stdout.encode(), "nb")
    logged_rules, served_rules = (
        {row["_uuid"]: row for row in nb.table("ACL").rows()} for nb in (log.history.at(), served)
    )
    assert not log.unverified
    assert logged_rules == served_rules and any(row["match"] == RULE[-1] for row in logged_rules.values())


@pytest.mark.taped
def test_the_history_is_not_older_than_the_copy(changed_lab: RunningLab, admin: Cluster) -> None:
    before = read_database_log(admin, "nb")
    assert read_database_log(admin, "nb") is before
    changed_lab.cluster.nbctl("--wait=sb", "acl-add", *RULE, "drop")
    admin.replica("nb", max_age=0.0)
    added = read_database_log(admin, "nb").history.transactions[len(before.history.transactions) :]
    assert any("acl-add" in transaction.comment for transaction in added)


@pytest.mark.taped
def test_a_copy_in_doubt_gives_an_unverified_history(admin: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(
        "ko_tui.backend.access.replicas.replicator.Replicator._doubt", lambda *_: "No leader."
    )
    assert read_database_log(admin, "nb").unverified


@pytest.mark.taped
def test_changes_lists_no_pods_but_those_of_kube_ovn(changed_lab: RunningLab, line: CommandLine) -> None:
    count = len(changed_lab.audit)
    assert line(changed_lab, "changes").status == 1
    lists = [request.query for request in changed_lab.audit[count:] if request.path == "/api/v1/pods"]
    assert all("Selector" in query for query in lists)


def test_the_history_outlives_a_compaction(
    changed_lab: RunningLab, line: CommandLine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    lab, file = changed_lab, str(tmp_path / "earlier.kosnap")
    monkeypatch.setattr("ko_tui.backend.model.database_log.log.MAX_AGE", 0.0)

    def look() -> tuple[list[str], list[str]]:
        """Return the commands behind the newest change, and the programs that read the northbound log."""
        session.cache.forget(("replica", "nb"))  # a recent copy would answer without any read
        count = len(lab.audit)
        listed = changes_since(session)[0].listed
        ran = [[value for key, value in parse_qsl(r.query) if key == "command"] for r in lab.audit[count:]]
        read = [w for words in ran if "/etc/ovn/ovnnb_db.db" in words for w in words if w in ("gzip", "tail")]
        return [command for change in listed[:1] for command in change.commands], read

    with opened_session(lab) as session:
        assert look()[1] == ["gzip"]
        lab.cluster.nbctl("--wait=sb", "acl-add", *RULE, "drop")
        try:
            until(lambda: "acl-add" in "".join(look()[0]), "the member to have the change")
            assert look()[1] == ["tail"]
            assert line(lab, "snapshot", "save", file).status == 0
            for index in range(3):
                for database in ("nb", "sb"):
                    lab.cluster.central_place(index).run(
                        "ovn-appctl", "-t", control_socket(database), "ovsdb-server/compact"
                    )
            lab.cluster.sync()  # a copy keeps its log until the next write
            until(lambda: not look()[0], "the compacted file to be read")
            assert "acl-add" not in line(lab, "changes").out
            assert "acl-add" in line(lab, "changes", "--history", file).out
        finally:
            lab.cluster.nbctl("--wait=sb", "acl-del", *RULE)
