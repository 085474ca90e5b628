"""One ovn-central with plain databases, as small clusters and tests have it: everything answers without raft."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from ko_tui.backend.commands.ko.database.restore.central import Central
from ko_tui.errors import ClusterError
from tests.lab.command_line import CommandLine
from tests.support.lab.places import run, until
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import NAMESPACE, NODES
from tests.support.replicas import control, program

pytestmark = pytest.mark.lab
NB, SB = "/etc/ovn/ovnnb_db.db", "/etc/ovn/ovnsb_db.db"
RESTORE = ("nb", "restore", "--allow-write", "--yes", "admin")


@pytest.fixture(scope="module")
def single() -> Iterator[RunningLab]:
    """ovn-central as the charts of Kube-OVN 1.17 install it with one master."""
    with RunningLab() as lab:

        def stop(deployment: dict[str, Any]) -> None:
            deployment["spec"]["replicas"] = 0
            spec = deployment["spec"]["template"]["spec"]
            spec["nodeSelector"] = {"kubernetes.io/hostname": NODES[0].name}
            (variable,) = (each for each in spec["containers"][0]["env"] if each["name"] == "NODE_IPS")
            variable["value"] = NODES[0].ip

        lab.patch("Deployment", "ovn-central", NAMESPACE, stop)
        until(lambda: not pods(lab), "ovn-central to stop")
        for file in (NB, SB):
            script = f"mv {file} {file}.raft; ovsdb-tool cluster-to-standalone {file} {file}.raft"
            lab.cluster.central_place(0).script(script)
        lab.runtime.is_standalone = True
        lab.patch("Deployment", "ovn-central", NAMESPACE, lambda item: item["spec"].update(replicas=1))
        until(lambda: all(lab.runtime.leads(NODES[0].name).values()), "ovn-central to lead everything")
        until(lambda: [pod.object["status"]["phase"] for pod in pods(lab)] == ["Running"], "its pod to run")
        lab.labels.check()
        yield lab


def pods(lab: RunningLab) -> list[Any]:
    found = lab.server.store.all(lab.server.controllers.pods, NAMESPACE)[0]
    return [p for p in found if p.labels.get("app") == "ovn-central"]


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("database", ["nb", "sb"])
def test_status_and_backup(database: str, single: RunningLab, line: CommandLine, tmp_path: Path) -> None:
    done = line(single, database, "status", "--json")
    members = json.loads(done.out)["OVN_Northbound" if database == "nb" else "OVN_Southbound"]
    assert done.status == 0, done
    assert [(m["kind"], m["storage"], m["problem"]) for m in members] == [("standalone", "ok", "")]
    shown = line(single, database, "dbstatus")
    assert shown.status == 0 and shown.out.count("standalone") == 2 and "bad" not in shown.out, shown
    file = tmp_path / "saved.db"
    saved = line(single, database, "backup", str(file))
    assert saved.status == 0 and not saved.err, saved
    name = {"nb": "OVN_Northbound", "sb": "OVN_Southbound"}[database]
    assert run("ovsdb-tool", "db-name", str(file)).stdout.strip() == name


def test_tools(single: RunningLab, line: CommandLine) -> None:
    for words, shown in (
        (("nbctl", "ls-list"), "ovn-default"),
        (("sbctl", "--bare", "--columns=hostname", "list", "Chassis"), NODES[1].name),
    ):
        done = line(single, *words)
        assert done.status == 0 and shown in done.out, done


def test_the_history(single: RunningLab, line: CommandLine) -> None:
    nbctl(single, "lsp-set-enabled", "server.default", "enabled")
    done = line(single, "changes")
    assert done.status == 1 and "from the log of ovn-central" in done.out, done


def test_nobody_is_kicked(single: RunningLab, line: CommandLine) -> None:
    done = line(single, "nb", "kick", "abcd", "--allow-write", "--yes", "abcd")
    assert done.status == 2 and "is a standalone database here" in done.err


def test_health_and_diagnosis(single: RunningLab, line: CommandLine) -> None:
    done = line(single, "diagnose", "all", "--no-probes", "--json")
    checks = json.loads(done.out)["checks"]
    assert not [c for c in checks if c["key"].startswith("raft.") and c["severity"] not in ("ok", "skipped")]
    found = {name: c for c in checks for name in (c["key"], c["title"])}
    assert found["endpoint.count"]["severity"] == "ok"
    assert found["ovn-central"]["evidence"] == "1 of 1 ready"


def test_the_copy_sees_two_compactions_of_one_size(single: RunningLab) -> None:
    with program(single) as run:
        place = single.cluster.central_place(run.copied_member("nb"))
        for mark, is_compacted in (("a", False), ("b", True), ("c", True), ("d", False)):
            place.run("ovn-nbctl", "set", "NB_Global", ".", f"external_ids:mark={mark}")
            if is_compacted:
                control(place, "ovsdb-server/compact")
            run.sent()
            assert run.mark() == mark
            assert ("gzip" in run.sent()) == is_compacted


@pytest.fixture
def backup(single: RunningLab, line: CommandLine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A backup from before the switch ``later`` was added. Journals are in a new folder."""
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    nbctl(single, "--if-exists", "ls-del", "later")
    assert line(single, "nb", "backup", str(tmp_path / "nb.db")).status == 0
    nbctl(single, "ls-add", "later")
    return tmp_path / "nb.db"


def nbctl(lab: RunningLab, *words: str) -> str:
    return lab.cluster.central_place(0).run("ovn-nbctl", "--timeout=40", *words).stdout


def assert_serves(lab: RunningLab, *, has_later: bool) -> None:
    for file in (NB, SB):
        lab.cluster.central_place(0).run("ovsdb-tool", "db-is-standalone", file)
    nbctl(lab, "--wait=hv", "sync")
    assert ("(later)" in nbctl(lab, "ls-list")) == has_later
    until(lambda: lab.cluster.ping("default/client", "10.16.0.12"), "a ping between pods")


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("has_file", [True, False])
def test_restore(single: RunningLab, line: CommandLine, backup: Path, has_file: bool) -> None:
    done = line(single, *RESTORE, "--seconds=40", *([str(backup)] if has_file else []))
    assert done.status == 0, done
    assert_serves(single, has_later=not has_file)


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("option", ["--resume", "--abort"])
def test_a_restore_that_stopped_after_the_start_is_finished(
    single: RunningLab, line: CommandLine, backup: Path, monkeypatch: pytest.MonkeyPatch, option: str
) -> None:
    """ko-tui 0.6.0 left its journal in this state, while it waited for Raft."""

    def time_out(*_: object) -> None:
        raise ClusterError("0 of 1 members of the nb database have joined")

    with monkeypatch.context() as patched:
        patched.setattr(Central, "wait_serving", time_out)
        assert line(single, *RESTORE, str(backup)).status == 3
    done = line(single, *RESTORE, "--seconds=40", option)
    assert done.status == 0, done
    assert_serves(single, has_later=option == "--abort")


def test_data_that_the_image_cannot_convert_leaves_central_running(
    single: RunningLab, line: CommandLine, backup: Path
) -> None:
    """The backup is of a later OVN, with a value that this schema refuses. ovn-ctl would start without any rows."""
    schema = json.loads(backup.read_bytes().splitlines()[1])
    schema["tables"]["ACL"]["columns"]["action"]["type"] = "string"
    backup.with_suffix(".ovsschema").write_text(json.dumps(schema))
    run("ovsdb-tool", "convert", str(backup), str(backup.with_suffix(".ovsschema")))
    change = {"op": "update", "table": "ACL", "where": [], "row": {"action": "of-a-later-release"}}
    run("ovsdb-tool", "transact", str(backup), json.dumps(["OVN_Northbound", change]))
    server = single.cluster.member_pid(0, "nb")
    done = line(single, *RESTORE, "--seconds=40", str(backup))
    assert done.status == 3 and "of-a-later-release" in done.err, done
    assert line(single, *RESTORE, "--abort").status == 0
    assert single.cluster.member_pid(0, "nb") == server
    assert not list(single.cluster.central_place(0).path("/etc/ovn").glob("*ko-restore-*"))
