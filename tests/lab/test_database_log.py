"""A member's log as the history reads it: its end, and what it costs the cluster."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.replicas.replicator import backup_argv
from ko_tui.backend.access.session import open_session
from ko_tui.backend.model.database_log.log import read_database_log
from ko_tui.ovn.ovsdb.file import loads
from tests.lab.command_line import CommandLine
from tests.support.lab.running import RunningLab

pytestmark = pytest.mark.lab
RULE = ("ovn-default", "to-lport", "1501", "ip4.dst == 192.0.2.77")


@pytest.fixture
def admin(changed_lab: RunningLab) -> Iterator[Cluster]:
    options = SessionOptions(kubeconfig=str(changed_lab.kubeconfig), context="admin")
    with closing(open_session(options)) as opened:
        yield opened
    changed_lab.cluster.nbctl("--wait=sb", "acl-del", *RULE)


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


def test_the_history_is_not_older_than_the_copy(changed_lab: RunningLab, admin: Cluster) -> None:
    before = read_database_log(admin, "nb")
    assert read_database_log(admin, "nb") is before
    changed_lab.cluster.nbctl("--wait=sb", "acl-add", *RULE, "drop")
    admin.replica("nb", max_age=0.0)
    added = read_database_log(admin, "nb").history.transactions[len(before.history.transactions) :]
    assert any("acl-add" in transaction.comment for transaction in added)


def test_a_copy_in_doubt_gives_an_unverified_history(admin: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(
        "ko_tui.backend.access.replicas.replicator.Replicator._doubt", lambda *_: "No leader."
    )
    assert read_database_log(admin, "nb").unverified


def test_changes_lists_no_pods_but_those_of_kube_ovn(changed_lab: RunningLab, line: CommandLine) -> None:
    count = len(changed_lab.audit)
    assert line(changed_lab, "changes").status == 1
    lists = [request.query for request in changed_lab.audit[count:] if request.path == "/api/v1/pods"]
    assert all("Selector" in query for query in lists)
