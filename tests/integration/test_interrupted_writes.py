"""Each write is in the audit log before it is sent, and a command that stops says what may have happened."""

import json
from contextlib import closing
from pathlib import Path

import pytest

from ko_tui.backend.access.cluster.audit import audit_path
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.source import PODS
from ko_tui.backend.commands.temporary.manifests import pod_manifest, with_run_metadata
from tests.lab.command_line import CommandLine
from tests.support.cni_image import set_cni_image
from tests.support.interrupted_writes import Interrupter, logged_writes
from tests.support.lab.handle import ApiOnlyLab
from tests.support.lab.topology import NAMESPACE, WORKER

MAY_BE_MADE = "This change was sent, and may have been made"


@pytest.fixture
def line(capsys: pytest.CaptureFixture[str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> CommandLine:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    return CommandLine(capsys, tmp_path)


def install(lab: ApiOnlyLab, program: str, script: str = "") -> None:
    """Replace a program of the pods, which would run on this machine."""
    path = lab.bin / program
    path.write_text(f"#!/bin/sh\n{script}\n")
    path.chmod(0o755)


def leave_pods(lab: ApiOnlyLab) -> None:
    with closing(open_session(SessionOptions(str(lab.kubeconfig), "admin"))) as cluster:
        for name in ("first", "second"):
            pod = pod_manifest(name, "image", ("sleep", "60"), 60, nodeName=WORKER)
            cluster.source.create(PODS, NAMESPACE, with_run_metadata(pod, "0123abcd", "diagnose", "2000"))


@pytest.mark.parametrize(
    ("command", "count"),
    [
        (f"--yes {WORKER} vsctl {WORKER} add-br new", 1),
        ("--yes cleanup cleanup", 1),
        ("--yes cleanup cleanup", 2),
        ("--yes remove-fastpath tuning remove-fastpath centos", 1),
        ("--yes remove-fastpath tuning remove-fastpath centos", 3),
    ],
)
def test_an_interrupt_names_the_write_without_a_result(
    own_api: ApiOnlyLab, line: CommandLine, monkeypatch: pytest.MonkeyPatch, command: str, count: int
) -> None:
    install(own_api, "ovs-vsctl")
    install(own_api, "rm")
    leave_pods(own_api)
    set_cni_image(own_api, "kubeovn/kube-ovn:v1.12.22")  # it has kernel modules
    writes = Interrupter(monkeypatch, lambda sent: len(sent) == count)
    done = line(own_api, "--allow-write", *command.split())
    assert (done.status, len(writes.sent), writes.unlogged) == (130, count, []), done
    assert f"{MAY_BE_MADE}: {writes.sent[-1]}" in done.err
    assert ("was made:" in done.err or "were made;" in done.err) == (count > 1)
    entries = list(map(json.loads, audit_path().read_text().splitlines()))
    before, after = (entry for entry in entries if entry.get("write") == logged_writes()[-1]["write"])
    assert (before["argv"], after["exit_code"], after["error"]) == (after["argv"], None, "Interrupted")


@pytest.mark.parametrize("count", [1, 2])
def test_reload_sends_no_write_after_an_interrupt(
    own_api: ApiOnlyLab, line: CommandLine, monkeypatch: pytest.MonkeyPatch, count: int
) -> None:
    writes = Interrupter(monkeypatch, lambda sent: len(sent) == count)
    done = line(own_api, "--allow-write", "--yes", "kube-ovn", "reload")
    assert (done.status, writes.sent, writes.unlogged) == (3, ["delete pods"] * count, []), done
    assert "continue in the cluster" in done.out


def test_diagnose_logs_its_objects_and_their_removal(
    own_api: ApiOnlyLab, line: CommandLine, monkeypatch: pytest.MonkeyPatch
) -> None:
    writes = Interrupter(monkeypatch, lambda sent: len(sent) == 1)
    done = line(own_api, "--allow-write", "--yes", "diagnose", "diagnose", "all")
    assert (writes.sent, writes.unlogged) == (["create services", "delete services"], []), done
    assert "removing the created objects" in done.err


def test_a_tool_that_its_time_limit_ends_may_have_written(own_api: ApiOnlyLab, line: CommandLine) -> None:
    install(own_api, "ovs-vsctl", "exit 142")
    done = line(own_api, "--allow-write", "--yes", WORKER, "vsctl", WORKER, "add-br", "new")
    assert done.status == 3 and MAY_BE_MADE in done.err


def test_a_refused_write_was_not_made(own_api: ApiOnlyLab, line: CommandLine) -> None:
    with own_api.faults.active("http_status", verb="delete", path="/pods/", code=403, message="no"):
        done = line(own_api, "--allow-write", "--yes", "kube-ovn", "reload")
    assert done.status == 3 and MAY_BE_MADE not in done.err


def test_a_write_that_cannot_be_logged_is_not_sent(own_api: ApiOnlyLab, line: CommandLine) -> None:
    audit_path().mkdir(parents=True)
    install(own_api, "ovs-vsctl", f"touch {line.state}/sent")
    done = line(own_api, "--allow-write", "--yes", WORKER, "vsctl", WORKER, "add-br", "new")
    assert done.status == 2 and "No changes were made" in done.err
    assert not (line.state / "sent").exists()
