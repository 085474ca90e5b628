"""Saving a snapshot runs its commands through the same door as all others: guarded, and written down."""

from __future__ import annotations

import json
from pathlib import Path
from urllib.parse import parse_qs

import pytest

from ko_tui.backend.access.cluster import runner
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.guard.batch import split_batch
from ko_tui.backend.access.guard.check import guard_for
from ko_tui.backend.access.source import ExecOutputLimitError
from ko_tui.backend.commands.ko.database.backup import backup
from ko_tui.backend.commands.snapshot.save import save_snapshot
from ko_tui.errors import PolicyRefusal
from tests.integration.source_lab import opened
from tests.lab.command_line import CommandLine
from tests.support.audit_log import audited
from tests.support.lab.running import RunningLab

pytestmark = pytest.mark.lab


def commands(lab: RunningLab) -> int:
    sent = (parse_qs(record.query)["command"] for record in lab.audit if record.path.endswith("/exec"))
    return sum(len(split_batch(argv[4:])) or 1 for argv in sent)  # after timeout(1)


def test_every_command_is_in_the_audit_log(
    running_lab: RunningLab, line: CommandLine, tmp_path: Path
) -> None:
    before = commands(running_lab)
    assert line(running_lab, "snapshot", "save", str(tmp_path / "lab.kosnap")).status == 0
    written = audited(line)
    assert len(written) == commands(running_lab) - before > 20
    assert {entry["decision"] for entry in written} == {"allowed"}
    ran = [" ".join(entry["argv"]) for entry in written]
    for words in ("nice gzip", "ovsdb-client --timeout=30 query", "ovs-vsctl --version", "dump-flows"):
        assert any(words in argv for argv in ran), words


def test_the_guard_is_asked(running_lab: RunningLab, tmp_path: Path) -> None:
    """What it refuses is not run, and the snapshot says that it lacks it."""
    written: list[tuple[CommandRun, bool]] = []
    allowed = guard_for("read-only")

    def guard(argv: object) -> None:
        words = list(argv)  # type: ignore[call-overload]
        if "gzip" in words:
            raise PolicyRefusal("no backups today")
        allowed(words)

    with opened(running_lab) as source:
        session = Cluster(
            source, SessionOptions(), guard=guard, audit=lambda run, fine, _why: written.append((run, fine))
        )
        manifest = save_snapshot(session, tmp_path / "lab.kosnap")
        session.close()
    assert {f.what for f in manifest.failed} >= {"db/nb.db", "db/sb.db"}
    assert all("no backups today" in f.reason for f in manifest.failed)
    refused = [run for run, fine in written if not fine]
    assert len(refused) >= 2 and all("gzip" in run.argv for run in refused)


def test_what_goes_to_the_disk_may_be_large(
    running_lab: RunningLab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The bound on a command's output is for what is kept in memory."""
    monkeypatch.setattr(runner, "MAX_OUTPUT", 10_000)
    with opened(running_lab) as source:
        session = Cluster(source, SessionOptions(kube_ovn_namespace="kube-system"))
        assert backup(session, "sb", tmp_path / "sb.db").size > 100_000
        with pytest.raises(ExecOutputLimitError):
            session.rows("sb", "Logical_Flow")
        session.close()
    assert json.loads((tmp_path / "sb.db").read_bytes().splitlines()[1])["name"] == "OVN_Southbound"
