"""Rows that Kube-OVN did not write are named by their external IDs and well-known names."""

from __future__ import annotations

from pathlib import Path

import pytest

from ko_tui.cli.entry import main
from ko_tui.ovn.explain.northbound import NbRow, NbRows
from ko_tui.ovn.explain.objects import owner_label
from ko_tui.ovn.explain.row_owners import describe_row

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
