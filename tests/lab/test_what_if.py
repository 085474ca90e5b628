"""What a change would do to a live cluster, which stays as it is."""

from __future__ import annotations

import json
from pathlib import Path
from random import Random

import pytest

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from tests.lab.command_line import CommandLine
from tests.lab.differential.repairs import Trial, judge
from tests.support.lab.places import until
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import WORKER

pytestmark = [pytest.mark.lab, pytest.mark.slow]
OF_SERVER = (
    "ovs-vsctl",
    "--bare",
    "--columns=name",
    "find",
    "Interface",
    "external_ids:iface-id=server.default",
)


def test_a_live_cluster_is_copied(running_lab: RunningLab, line: CommandLine) -> None:
    before = running_lab.cluster.nbctl(
        "--bare", "--columns=enabled", "list", "Logical_Switch_Port", "tenant-a.vpc2"
    )
    done = line(
        running_lab, "what-if", "--json", "--", "nbctl", "lsp-set-enabled", "tenant-a.vpc2", "disabled"
    )
    (effect,) = json.loads(done.out)["effects"]
    assert (done.status, effect["effect"]) == (1, "lost")
    assert {*effect["sources"]} == {"vpc2/tenant-a", "vpc2/tenant-b"}
    after = running_lab.cluster.nbctl(
        "--bare", "--columns=enabled", "list", "Logical_Switch_Port", "tenant-a.vpc2"
    )
    assert after == before


def test_a_new_vpc_gets_load_balancers_that_the_schema_allows(
    running_lab: RunningLab, line: CommandLine, tmp_path: Path
) -> None:
    file = tmp_path / "vpc.yaml"
    file.write_text("{apiVersion: kubeovn.io/v1, kind: Vpc, metadata: {name: blue}, spec: {}}")
    done = line(running_lab, "what-if", "--json", "-f", str(file))
    assert done.status == 0, done.err
    assert json.loads(done.out)["effects"] == []


def test_a_pod_with_the_clusters_own_northd_is_removed(changed_lab: RunningLab, line: CommandLine) -> None:
    words = ("what-if", "--pod", "--json", "--", "nbctl", "lsp-set-enabled", "tenant-a.vpc2", "disabled")
    refused = line(changed_lab, *words)
    assert refused.status == 2 and "--allow-write" in refused.err
    done = line(changed_lab, "--allow-write", "--yes", "what-if", *words)
    assert (done.status, len(json.loads(done.out)["effects"])) == (1, 1)
    assert "no leftovers" in line(changed_lab, "--allow-write", "cleanup").err


def test_the_api_server_checks_a_file_without_saving_it(running_lab: RunningLab, line: CommandLine) -> None:
    before = running_lab.get("NetworkPolicy", "np1", "prod")
    done = line(running_lab, "fix", "--json", "default/server", "prod/api-6b9f7", "tcp", "80")
    (repair, *_) = json.loads(done.out)["repairs"]
    assert (done.status, repair["other_pairs"], repair["patches"][0]["kind"]) == (0, 0, "NetworkPolicy")
    tried = [one for one in running_lab.audit if one.verb == "patch" and one.path.endswith("/np1")]
    assert tried and running_lab.get("NetworkPolicy", "np1", "prod") == before


def test_a_repair_mends_a_real_connection(
    changed_lab: RunningLab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Some faults of ``python -m tests.lab.differential.repairs``."""
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    session = open_session(SessionOptions(kubeconfig=str(changed_lab.kubeconfig), context="admin"))
    trial = Trial(changed_lab, session)
    assert [judge(trial, Random(seed), 1) for seed in (8, 0)] == [("label", ""), ("DNAT", "")]
    session.close()


def test_a_fault_of_a_node_is_no_working_connection(changed_lab: RunningLab, line: CommandLine) -> None:
    """The databases do not have it."""
    worker = changed_lab.cluster.node_place(WORKER)
    name = worker.run(*OF_SERVER).stdout.strip()
    worker.run("ip", "link", "set", name, "down")
    try:
        until(lambda: name in worker.run(*OF_SERVER, "link_state=down").stdout, "the link to be down")
        done = line(changed_lab, "fix", "--json", "default/client", "default/server", "tcp", "80")
    finally:
        worker.run("ip", "link", "set", name, "up")
    found = json.loads(done.out)
    assert (done.status, found["works"], found["reason"], found["repairs"]) == (
        1,
        False,
        "port.down",
        [],
    )
