"""Rows that Kube-OVN did not write are named by their external IDs and well-known names."""

import lzma
from contextlib import closing
from pathlib import Path

import pytest

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.model.flows.logical import cookie_of
from ko_tui.backend.model.flows.owners import find_owners
from ko_tui.cli.entry import main
from ko_tui.ovn.explain.northbound import NbRow, NbRows
from ko_tui.ovn.explain.objects import owner_label
from ko_tui.ovn.explain.row_owners import describe_row
from ko_tui.ovn.output.lflow_list import Flow

TRACE = Path(__file__).parents[2] / "fixtures" / "neutron-default-drop.txt"


def test_the_default_drop_of_neutron(capsys: pytest.CaptureFixture[str]) -> None:
    main(["explain", str(TRACE)])
    assert "no egress rule of the port's security groups" in capsys.readouterr().out


@pytest.mark.parametrize(
    ("table", "external_ids", "label"),
    [
        ("Logical_Switch", {}, "Subnet row"),
        ("Logical_Switch_Port", {"pod": "true"}, "OVN-Kubernetes Pod row"),
        ("Logical_Switch", {"neutron:network_name": "blue"}, "Neutron network blue"),
        (
            "Logical_Switch_Port",
            {"neutron:network_name": "blue", "neutron:port_name": ""},
            "Neutron port row",
        ),
        (
            "ACL",
            {"k8s.ovn.org/owner-type": "NetpolNode", "k8s.ovn.org/name": "n1"},
            "OVN-Kubernetes NetpolNode n1",
        ),
    ],
)
def test_the_owner_of_a_row(table: str, external_ids: dict[str, str], label: str) -> None:
    row = NbRow(table, {"_uuid": "1", "name": "row", "external_ids": external_ids})
    assert owner_label(describe_row(row, NbRows(lambda _: ()))) == label


@pytest.fixture
def folder(tmp_path: Path) -> str:
    """Rows like those of both platforms, written with ovn-nbctl, and the flows of ovn-northd 23.03."""
    for file in (TRACE.parent / "other-platforms").iterdir():
        (tmp_path / file.stem).write_bytes(lzma.decompress(file.read_bytes()))
    return str(tmp_path)


def test_a_verdict_names_the_owner_of_its_acl(folder: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["--snapshot", folder, "trace", "shop_p1", "shop_p2", "tcp", "80"]) == 1
    assert "OVN-Kubernetes NetpolNamespace shop" in capsys.readouterr().out


def test_flows_have_their_owners(folder: str) -> None:
    with closing(open_session(SessionOptions(snapshot=folder))) as cluster:
        cookies = [cookie_of(row) for row in cluster.rows("sb", "Logical_Flow").value]
        owners = find_owners(cluster, cookies)
    labels = {owner_label(owners.of(Flow("", "", 0, "", 0, "", "", cookie))) for cookie in cookies}
    assert labels >= {
        "OVN-Kubernetes Service shop/w",
        "OVN-Kubernetes NetpolNamespace shop",
        "Neutron port vm1",
    }
