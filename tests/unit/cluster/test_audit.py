"""The audit log: one line a command, for its owner alone, rotated by size."""

import json
import stat
import threading
from datetime import UTC, datetime
from pathlib import Path

import pytest

from ko_tui.backend.access.cluster.audit import AuditLog, audit_path
from ko_tui.backend.access.cluster.background import background_work
from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.kube.client import LiveSource
from ko_tui.backend.access.kube.kubeconfig import ContextConfig
from ko_tui.backend.access.kube.kubeconfig_fields import ClusterEntry, UserEntry
from ko_tui.backend.access.source import PodRef, SourceInfo
from ko_tui.cli.entry import main
from ko_tui.util.files import replace_file

INFO = SourceInfo("live", "prod", "cluster", "https://127.0.0.1:6443", "alice")
POD = PodRef("kube-system", "ovn-central-0", "ovn-central")
RUN = CommandRun(("ovn-nbctl", "show"), POD, exit_code=0, duration_ms=12.34)


def log(path: Path, **options: int) -> AuditLog:
    return AuditLog(INFO, path, clock=lambda: datetime(2026, 1, 2, 3, 4, 5, tzinfo=UTC), **options)


def test_a_line_says_who_what_where_and_how_it_ended(tmp_path: Path) -> None:
    path = tmp_path / "state" / "audit.jsonl"
    audit = log(path)
    audit(RUN, True, "")
    audit(CommandRun(("ovn-nbctl", "init"), POD), False, "it writes")
    audit(CommandRun(("x", "\x1b[31m"), POD, error="Cancelled: y"), True, "")
    first, second, third = (json.loads(line) for line in path.read_text().splitlines())
    assert first == {
        "time": "2026-01-02T03:04:05.000+00:00",
        "context": "prod",
        "server": "https://127.0.0.1:6443",
        "user": "alice",
        "namespace": "kube-system",
        "pod": "ovn-central-0",
        "container": "ovn-central",
        "argv": ["ovn-nbctl", "show"],
        "exit_code": 0,
        "duration_ms": 12.3,
        "decision": "allowed",
    }
    assert (second["decision"], second["reason"], second["exit_code"]) == ("refused", "it writes", None)
    assert third["error"] == "Cancelled: y"
    assert "\x1b" not in path.read_text()


def test_only_its_owner_may_read_it(tmp_path: Path) -> None:
    path = tmp_path / "state" / "audit.jsonl"
    path.parent.mkdir()
    path.touch(mode=0o644)
    log(path)(RUN, True, "")
    assert stat.S_IMODE(path.stat().st_mode) == 0o600


def test_it_rotates_and_keeps_a_few(tmp_path: Path) -> None:
    path = tmp_path / "audit.jsonl"
    audit = log(path, max_bytes=1000, kept=2)
    for number in range(20):
        audit(CommandRun((str(number),), POD), True, "")
    files = sorted(p.name for p in tmp_path.glob("audit.jsonl*"))
    assert files == ["audit.jsonl", "audit.jsonl.1", "audit.jsonl.2"]
    assert all(p.stat().st_size <= 1000 for p in tmp_path.glob("audit.jsonl*"))
    newest = json.loads(path.read_text().splitlines()[-1])
    assert newest["argv"] == ["19"]


def test_lines_of_many_threads_stay_whole(tmp_path: Path) -> None:
    path = tmp_path / "audit.jsonl"
    audits = [log(path) for _ in range(4)]
    threads = [threading.Thread(target=lambda a=a: [a(RUN, True, "") for _ in range(50)]) for a in audits]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert len([json.loads(line) for line in path.read_text().splitlines()]) == 200


def test_a_log_that_cannot_be_written_does_not_stop_the_work(tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    audit = log(tmp_path / "file" / "audit.jsonl")
    audit(RUN, True, "")
    assert "cannot be written" in audit.problem


def test_a_planted_link_is_not_followed(tmp_path: Path) -> None:
    (tmp_path / "audit.jsonl").symlink_to(tmp_path / "elsewhere")
    audit = log(tmp_path / "audit.jsonl")
    audit(RUN, True, "")
    assert audit.problem and not (tmp_path / "elsewhere").exists()


def test_no_password_of_the_servers_url_is_logged(tmp_path: Path) -> None:
    target = ContextConfig(
        "prod", "c", "u", "", ClusterEntry("https://root:se@cret@10.0.0.1:6443/k8s"), UserEntry()
    )
    audit = AuditLog(LiveSource(target).info, tmp_path / "audit.jsonl")
    audit(RUN, True, "")
    assert json.loads(audit.path.read_text())["server"] == "https://10.0.0.1:6443/k8s"


def test_new_folders_are_for_their_owner_only(tmp_path: Path) -> None:
    path = tmp_path / "state" / "ko-tui" / "created" / "run.json"
    replace_file(path, b"{}")
    log(tmp_path / "other" / "ko-tui" / "audit.jsonl")(RUN, True, "")
    folders = [folder for folder in tmp_path.rglob("*") if folder.is_dir()]
    assert len(folders) == 5 and {stat.S_IMODE(folder.stat().st_mode) for folder in folders} == {0o700}


def test_it_lies_in_the_state_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    assert audit_path() == tmp_path / "ko-tui" / "audit.jsonl"


@pytest.mark.sample(cases=3)
@pytest.mark.parametrize(
    "line",
    [
        "nb kick 1234",
        "sb kick 1234",
        "nb restore",
        "reload",
        "tuning install-stt",
        "nbctl destroy x",
        "tcpdump -z x a",
    ],
)
def test_every_refused_command_has_one_line(
    line: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("KO_TUI_STATE", str(tmp_path))
    assert main(["--context", "lab", *line.split()]) == 2
    assert "read-only" in capsys.readouterr().err
    (entry,) = map(json.loads, (tmp_path / "audit.jsonl").read_text().splitlines())
    assert (entry["argv"], entry["decision"], entry["context"]) == (line.split(), "refused", "lab")


def test_a_typed_ipsec_key_is_not_logged(tmp_path: Path) -> None:
    audit = AuditLog(SourceInfo("live", "x"), tmp_path / "audit.jsonl")
    audit(CommandRun(("ovs-vsctl", "set", "Interface", "t", "options:psk=example"), RUN.pod), True, "")
    assert json.loads(audit.path.read_text())["argv"][-1] == "options:psk=***"


def test_a_failure_of_both_files_is_reported_once(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    reported: list[str] = []
    monkeypatch.setattr(AuditLog, "on_problem", staticmethod(reported.append))
    (tmp_path / "file").touch()
    audit = log(tmp_path / "file" / "audit.jsonl")
    for _ in range(2):
        audit(RUN, True, "")
        with background_work():
            audit(RUN, True, "")
    assert reported == [audit.problem]
