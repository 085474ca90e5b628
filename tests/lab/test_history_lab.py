"""The logs of a real Raft cluster: read once, read on, compacted, and continued from a snapshot."""

from __future__ import annotations

from contextlib import closing
from pathlib import Path
from urllib.parse import parse_qsl

import pytest

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.model.database_log.changes import changes_since
from ko_tui.backend.model.facts.members import control_socket
from tests.lab.command_line import CommandLine
from tests.support.lab.places import until
from tests.support.lab.running import RunningLab

pytestmark = pytest.mark.lab
RULE = ("ovn-default", "to-lport", "1500", "ip4.dst == 10.16.0.11 && tcp.dst == 81")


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

    with closing(open_session(SessionOptions(kubeconfig=str(lab.kubeconfig), context="admin"))) as session:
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
