"""Drop sampling changes the configuration of OVN and Open vSwitch for a while; afterwards it is as before."""

from __future__ import annotations

import json
import re
from pathlib import Path

import pytest

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.commands.operations.temporary.collectors import COLLECTOR_SET, DOMAIN
from tests.lab.command_line import CommandLine
from tests.support.drop_traffic import KINDS, REPLACED, send
from tests.support.lab.cluster import Lab
from tests.support.lab.places import until
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import NODES, WORKER

pytestmark = pytest.mark.lab


def configuration(lab: Lab) -> str:
    """The northbound database and the OVS configuration of each node, without the counters of interfaces."""
    dump = ("ovsdb-client", "--format=list", "dump")
    central = lab.central_place(lab.leader("nb"))
    parts = [central.run(*dump, "unix:/var/run/ovn/ovnnb_db.sock", "OVN_Northbound").stdout]
    for node in NODES:
        place = lab.node_place(node.name)
        text = place.run(*dump, "unix:/var/run/openvswitch/db.sock", "Open_vSwitch").stdout
        flows = place.run("ovs-ofctl", "--no-stats", "dump-flows", "br-int", "cookie=0/-1").stdout
        parts += [
            re.sub(r"(?m)^(statistics|link_resets) .*$", "", text),
            "\n".join(sorted(flows.splitlines())),
        ]
    return "\n".join(parts)


def test_a_killed_run_is_undone(running_lab: RunningLab, lab_cluster: Lab, line: CommandLine) -> None:
    lab_cluster.nbctl("set", "NB_Global", ".", f"options:{DOMAIN}=7")
    lab_cluster.sync()
    before = configuration(lab_cluster)
    running = line.start(running_lab, "--allow-write", "drops", "--packets", "--yes", "drops")
    assert running.stderr is not None
    assert any("receiving from 3 of 3 nodes" in text for text in running.stderr)
    assert COLLECTOR_SET in configuration(lab_cluster)
    running.kill()
    running.communicate()
    said = line(running_lab, "cleanup")
    assert said.status == 1 and f"{COLLECTOR_SET} in NB_Global, collector set on 3 nodes" in said.out
    assert line(running_lab, "--allow-write", "cleanup", "--yes", "cleanup").status == 0
    until(lambda: configuration(lab_cluster) == before, "the flows of before")
    assert line(running_lab, "cleanup").out == ""
    lab_cluster.nbctl("remove", "NB_Global", ".", "options", DOMAIN)


@pytest.mark.slow
def test_another_machine_can_restore_it(
    running_lab: RunningLab,
    lab_cluster: Lab,
    line: CommandLine,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Without the journal, what the nodes' collector sets say is enough."""
    before = configuration(lab_cluster)
    running = line.start(running_lab, "--allow-write", "drops", "--packets", "--yes", "drops")
    assert running.stderr is not None
    assert any("receiving from 3 of 3 nodes" in text for text in running.stderr)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "other"))
    busy = line(running_lab, "--allow-write", "drops", "--packets", "--yes", "drops")
    assert busy.status == 3 and "Another ko-tui process is receiving the dropped packets" in busy.err
    running.kill()
    running.communicate()
    assert "may still be running it" in line(running_lab, "cleanup").out
    assert line(running_lab, "--allow-write", "cleanup", "--busy", "--yes", "cleanup").status == 0
    until(lambda: configuration(lab_cluster) == before, "the flows of before")


def test_a_collector_set_names_no_file_and_no_other_option(
    running_lab: RunningLab, lab_cluster: Lab, line: CommandLine, tmp_path: Path
) -> None:
    """Whoever can write Open vSwitch's database on a node decides what these rows say."""
    mine = [tmp_path / "mine.json", tmp_path / "mine.lock"]
    for path in mine:
        path.touch()
    place = lab_cluster.node_place(WORKER)
    lab_cluster.nbctl("set", "NB_Global", ".", f"options:{COLLECTOR_SET}=5", "options:mine=1")
    for run in (mine[0].with_suffix(""), "0123abcd"):
        words = (f'external_ids:ko-tui="{run}"', f'external_ids:ko-tui-options="mine {COLLECTOR_SET}"')
        bridge = ("--id=@bridge", "get", "Bridge", "br-int", "--", "create", "Flow_Sample_Collector_Set")
        place.run("ovs-vsctl", "--", *bridge, "id=5", "bridge=@bridge", *words)
        lab_cluster.sync()
        line(running_lab, "--allow-write", "cleanup", "--yes", "cleanup")
        place.run("ovs-vsctl", "--all", "destroy", "Flow_Sample_Collector_Set")
    assert all(path.exists() for path in mine)
    options = lab_cluster.nbctl("get", "NB_Global", ".", "options")
    lab_cluster.nbctl("remove", "NB_Global", ".", "options", "mine", COLLECTOR_SET)
    assert 'mine="1"' in options and COLLECTOR_SET not in options


def test_sampling_that_is_in_use_stays_as_it_is(
    running_lab: RunningLab, lab_cluster: Lab, line: CommandLine
) -> None:
    place = lab_cluster.node_place(WORKER)
    words = ("--id=@bridge", "get", "Bridge", "br-int", "--", "create", "Flow_Sample_Collector_Set", "id=5")
    made = place.run("ovs-vsctl", "--", *words, "bridge=@bridge").stdout.split()[-1]
    lab_cluster.nbctl("set", "NB_Global", ".", f"options:{COLLECTOR_SET}=5")
    before = configuration(lab_cluster)
    try:
        said = line(running_lab, "--allow-write", "drops", "--packets", "--yes", "drops")
        assert (
            said.status == 3
            and f"Collector set 5 on {WORKER} already receives the dropped packets" in said.err
        )
        assert configuration(lab_cluster) == before
    finally:
        lab_cluster.nbctl("remove", "NB_Global", ".", "options", COLLECTOR_SET)
        place.run("ovs-vsctl", "destroy", "Flow_Sample_Collector_Set", made)


def test_on_the_command_line(running_lab: RunningLab, lab_cluster: Lab, line: CommandLine) -> None:
    words = ("--allow-write", "drops", "--packets", "--json", "--node", KINDS[0].node, "--yes", "drops")
    running = line.start(running_lab, *words)
    assert running.stderr is not None and running.stdout is not None
    assert any("receiving from 1 of 1 nodes" in text for text in running.stderr)
    send(lab_cluster, KINDS[0])
    packet = next(each for each in map(json.loads, running.stdout) if each["reason"] == "acl")
    assert packet["object"] == {"kind": "NetworkPolicy", "namespace": "prod", "name": "np1"}
    assert packet["from"] == "default/server" and packet["source_address"] == "10.16.0.11"
    running.terminate()
    running.communicate()
    assert running.returncode == 1
    assert line(running_lab, "cleanup").out == ""


def test_packets_that_ovn_does_not_sample_are_counted(
    running_lab: RunningLab, lab_cluster: Lab, line: CommandLine
) -> None:
    words = ("--allow-write", "drops", "--packets", "--node", REPLACED[0].node, "--yes", "drops")
    running = line.start(running_lab, *words)
    assert running.stderr is not None
    assert any("receiving from 1 of 1 nodes" in text for text in running.stderr)
    for kind in REPLACED[:2]:
        send(lab_cluster, kind)
    lab_cluster.wait_for_counters()
    running.terminate()
    _, told = running.communicate()
    assert running.returncode == 1
    for kind in REPLACED[:2]:
        assert re.search(rf"more packets?, not sampled by OVN: .*\({kind.where}, {kind.node}\)", told)


def test_read_only_it_is_refused(running_lab: RunningLab, line: CommandLine) -> None:
    said = line(running_lab, "drops", "--packets")
    assert said.status == 2 and "--allow-write" in said.err


@pytest.mark.slow
def test_a_silent_node_does_not_keep_the_others(running_lab: RunningLab, line: CommandLine) -> None:
    opened = open_session(SessionOptions(kubeconfig=str(running_lab.kubeconfig), context="admin"))
    silent = opened.ovs(WORKER)
    opened.close()
    with running_lab.faults.active("no_handshake", pod=silent.name):
        running = line.start(running_lab, "--allow-write", "drops", "--packets", "--yes", "drops")
        assert running.stderr is not None
        assert any("receiving from 2 of 3 nodes" in text for text in running.stderr)
        running.terminate()
        _, told = running.communicate()
    assert f"{WORKER}: no packets: no listener within" in told
    assert line(running_lab, "cleanup").out == ""
