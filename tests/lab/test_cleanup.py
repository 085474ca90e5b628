"""``cleanup`` removes what the drop sampling of ko-tui 0.2.0 left when it was killed."""

from __future__ import annotations

import json
import re
from pathlib import Path

import pytest

from ko_tui.backend.commands.temporary.collectors import COLLECTOR_SET, DOMAIN
from ko_tui.backend.commands.temporary.journal import directory
from tests.lab.command_line import CommandLine
from tests.support.lab.cluster import Lab
from tests.support.lab.places import until
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import NODES, WORKER

pytestmark = pytest.mark.lab

RUN = "0badcafe"
TABLE = "38"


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


def leave_sampling(lab: Lab, *options: str) -> None:
    """Write the rows and flows of a run that has set these options of NB_Global."""
    labels = {
        "ko-tui": RUN,
        "ko-tui-owner": "ann",
        "ko-tui-until": "2999-01-01T00:00:00Z",
        "ko-tui-options": " ".join(options),
        "ko-tui-table": TABLE,
    }
    for node in NODES:
        place = lab.node_place(node.name)
        place.run("ovs-ofctl", "add-flow", "br-int", f"table={TABLE},priority=1,actions=drop")
        place.run(
            *("ovs-vsctl", "--no-wait", "--", "--id=@bridge", "get", "Bridge", "br-int"),
            *("--", "--id=@ipfix", "create", "IPFIX", 'targets="127.0.0.1:4739"'),
            *("--", "create", "Flow_Sample_Collector_Set", "id=5", "bridge=@bridge", "ipfix=@ipfix"),
            *(f'external_ids:{name}="{value}"' for name, value in labels.items()),
        )
    lab.nbctl("set", "NB_Global", ".", *(f"options:{option}=5" for option in options))


def leave_journal(server: str) -> None:
    collectors = [
        {"node": node.name, "name": "collector set", "value": TABLE, "before": ""} for node in NODES
    ]
    journal = {
        "run": RUN,
        "operation": "drops --packets",
        "context": "admin",
        "server": server,
        "namespace": "kube-system",
        "started": "2026-01-02T03:04:05Z",
        "things": [],
        "settings": [{"node": "", "name": COLLECTOR_SET, "value": "5", "before": ""}, *collectors],
    }
    directory().mkdir(parents=True, exist_ok=True)
    (directory() / f"{RUN}.json").write_text(json.dumps(journal))


@pytest.mark.slow
def test_a_killed_run_is_undone(running_lab: RunningLab, lab_cluster: Lab, line: CommandLine) -> None:
    lab_cluster.nbctl("set", "NB_Global", ".", f"options:{DOMAIN}=7")
    lab_cluster.sync()
    before = configuration(lab_cluster)
    leave_sampling(lab_cluster, COLLECTOR_SET)
    leave_journal(running_lab.url)
    listed = line(running_lab, "cleanup")
    assert listed.status == 1 and f"{COLLECTOR_SET} in NB_Global, collector set on 3 nodes" in listed.out
    assert line(running_lab, "--allow-write", "cleanup", "--yes", "cleanup").status == 0
    until(lambda: configuration(lab_cluster) == before, "the flows of before")
    assert line(running_lab, "cleanup").out == ""
    lab_cluster.nbctl("remove", "NB_Global", ".", "options", DOMAIN)


@pytest.mark.slow
def test_another_machine_can_restore_it(running_lab: RunningLab, lab_cluster: Lab, line: CommandLine) -> None:
    """Without the journal, the collector sets of the nodes are enough."""
    before = configuration(lab_cluster)
    leave_sampling(lab_cluster, COLLECTOR_SET, DOMAIN)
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
