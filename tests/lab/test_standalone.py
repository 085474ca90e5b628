"""One ovn-central with plain databases, as small clusters and tests have it: everything answers without raft."""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Literal

import pytest

from tests.lab.command_line import CommandLine
from tests.support.lab import central
from tests.support.lab.places import end, run, until
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import NAMESPACE, NODES
from tests.support.replicas import control, program

pytestmark = pytest.mark.lab


@pytest.fixture(scope="module")
def single() -> Iterator[RunningLab]:
    with RunningLab() as lab:

        def one(deployment: dict[str, Any]) -> None:
            deployment["spec"]["replicas"] = 1

        lab.patch("Deployment", "ovn-central", NAMESPACE, one)
        until(lambda: len(pods(lab)) == 1, "two pods to go")
        (node,) = (entry.fields["spec.nodeName"] for entry in pods(lab))
        index = next(i for i, each in enumerate(NODES) if each.name == node)
        place = lab.cluster.central_place(index)
        databases: tuple[Literal["nb", "sb"], ...] = ("nb", "sb")
        for database in databases:
            end([lab.cluster.member_pid(index, database)])
            file = f"/etc/ovn/ovn{database}_db.db"
            place.script(f"mv {file} {file}.raft; ovsdb-tool cluster-to-standalone {file} {file}.raft")
            central.start_server(lab.cluster, index, database)
        until(lambda: all(lab.runtime.leads(node).values()), "ovn-central to lead everything")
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
