"""Full conntrack tables and stale MAC bindings, with real packets."""

import re
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.lab.command_line import CommandLine
from tests.support.generated_faults.states import run_json
from tests.support.lab.applications import running
from tests.support.lab.cluster import Lab
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import WORKER, WORKER2

pytestmark = pytest.mark.lab
TO_SERVICE = ("default/server", "svc/default/web", "tcp", "80")
MOVED = "203.0.113.77"
OLD_MAC = "02:00:00:00:00:77"
NEW_OWNER = f"""
lr-add owner -- lrp-add owner owner-external 02:00:00:00:00:88 203.0.113.88/24 -- lsp-add ovn-external to-owner
-- lsp-set-type to-owner router -- lsp-set-addresses to-owner router
-- lsp-set-options to-owner router-port=owner-external -- lr-nat-add owner dnat_and_snat {MOVED} 10.99.0.1
"""


@contextmanager
def full_table(lab: RunningLab) -> Iterator[None]:
    """Fill the table with an open connection of another pod. The entry of a closed one expires after 30 s."""
    run = lab.cluster.node_place(WORKER).run
    limit = run("ovs-appctl", "dpctl/ct-get-maxconns").stdout.strip()
    with running(lab, "default/client", "hold", "10.96.0.100", 80, 1):
        run("ovs-appctl", "dpctl/ct-set-maxconns", "1")
        try:
            yield
        finally:
            run("ovs-appctl", "dpctl/ct-set-maxconns", limit)


@contextmanager
def full_zone(lab: Lab) -> Iterator[None]:
    run = lab.node_place(WORKER).run
    zones = run("ovn-appctl", "-t", "ovn-controller", "ct-zone-list").stdout
    zone = "zone=" + re.findall(r"(?m)^server\.default (\d+)$", zones)[0]
    run("ovs-appctl", "dpctl/ct-set-limits", f"{zone},limit=1")
    try:
        assert lab.confirms("default/server", "10.96.0.100", 80, works=True)
        yield
    finally:
        run("ovs-appctl", "dpctl/ct-del-limits", zone)


def test_a_full_table_reaches_a_trace_and_is_saved(
    running_lab: RunningLab, line: CommandLine, tmp_path: Path
) -> None:
    saved = str(tmp_path / "full.kosnap")
    with full_table(running_lab):
        assert running_lab.cluster.confirms("default/server", "10.96.0.100", 80, works=False)
        trace = run_json(running_lab, "trace", *TO_SERVICE).document
        assert running_lab.cluster.confirms("default/server", "10.16.0.13", 8080, works=True)
        direct = run_json(running_lab, "trace", "default/server", "default/web-1", "tcp", "8080").document
        assert direct["ok"] is not False
        assert line(running_lab, "snapshot", "save", saved, "--nodes", WORKER).status == 0
    assert (trace["outcome"], trace["reason"]) == ("not_checked", "node.conntrack_full")
    assert "node.conntrack_full" in line(running_lab, "--snapshot", saved, "status", "--json").out
    assert "conntrack_full" in line(running_lab, "--snapshot", saved, "drops", "--json").out


@pytest.mark.taped
def test_a_full_zone_concerns_only_its_port(running_lab: RunningLab) -> None:
    with full_zone(running_lab.cluster):
        assert run_json(running_lab, "trace", *TO_SERVICE).document["reason"] == "node.conntrack_zone_full"
        assert run_json(running_lab, "trace", "default/client", "default/web-1", "tcp", "8080").document["ok"]


@contextmanager
def learned_from_ovn(lab: Lab) -> Iterator[None]:
    """Let the router, and the provider bridge of its gateway node, have a MAC address that no machine has."""
    datapath = lab.sbctl(
        "--bare", "--columns=_uuid", "find", "Datapath_Binding", "external_ids:name=ovn-cluster"
    )
    columns = (f"datapath={datapath.strip()}", "logical_port=ovn-cluster-ovn-external", f'ip="{MOVED}"')
    learned_at = f"timestamp={time.time() * 1000:.0f}"  # without it, ovn-northd removes the row as aged
    binding = lab.sbctl("create", "MAC_Binding", *columns, learned_at, f'mac="{OLD_MAC}"').strip()
    lab.nbctl("--wait=hv", "sync")
    run = lab.node_place(WORKER2).run
    run("ovs-appctl", "fdb/add", "br-provider", "patch-localnet.ovn-external-to-br-int", "0", OLD_MAC)
    try:
        yield
    finally:
        run("ovs-appctl", "fdb/del", "br-provider", "0", OLD_MAC)
        lab.sbctl("--if-exists", "destroy", "MAC_Binding", binding)


@pytest.mark.gate
def test_a_mac_address_that_no_machine_has(running_lab: RunningLab) -> None:
    lab = running_lab.cluster
    words = ("trace", "default/dhcp-pod", MOVED, "icmp")
    with learned_from_ovn(lab):
        assert run_json(running_lab, *words).document["reason"] == "bridge_drops"
        lab.nbctl("--wait=hv", *NEW_OWNER.split())
        try:
            assert run_json(running_lab, *words).document["reason"] == "stale_mac_binding"
        finally:
            lab.nbctl("--wait=hv", "lr-del", "owner", "--", "lsp-del", "to-owner")
