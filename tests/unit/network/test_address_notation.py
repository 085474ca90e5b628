"""The notation of an address changes no answer."""

import json
import re
from ipaddress import IPv6Address
from itertools import product

import pytest

from ko_tui.backend.network.control_plane.southbound import mismatches, read_southbound
from ko_tui.backend.network.ports.row_differences import WrongPortSecurity
from ko_tui.backend.paths.trace.request import check_request, parse_line
from ko_tui.ovn.addresses import canonical_networks, canonical_port_entry, canonical_text, parse_address
from ko_tui.ovn.canonical_rows import canonical_row
from ko_tui.ovn.effects import Effect
from tests.support.changed_rows import ChangedCluster
from tests.support.differences import row_differences
from tests.unit.network.questions import POD, PORT, TO_POD, nic_of, traced

PORTS = "Logical_Switch_Port"


def in_long_form(text: str) -> str:
    """Return a text with its IPv6 addresses in full, and these and its MACs in upper case."""

    def rewrite(match: re.Match[str]) -> str:
        address = parse_address(match[0])
        return (address.exploded if address else match[0]).upper()

    return re.sub(r"(?<![\w:])[0-9a-f]*(:[0-9a-f]*){2,}", rewrite, text)


def test_every_pattern_of_zeros_has_one_form() -> None:
    for groups in product(("0", "a0"), repeat=7):
        full = ":".join(("fd00", *groups))
        address = IPv6Address(full)
        for text in (full, full.replace(":0:", "::", 1), address.exploded.upper(), str(address)):
            assert canonical_text(f"[{text}]:80,{text}/64") == f"[{address}]:80,{address}/64"
            assert canonical_port_entry(f"0a:00:00:00:00:01 {text}") == f"0a:00:00:00:00:01 {address}"


@pytest.mark.parametrize(
    "text", ["10.0.0.1:80,10.0.0.2:80", "07:02:26", "FD00::1::2", "FD00::1x", "A:B", "1/2"]
)
def test_other_text_is_kept(text: str) -> None:
    assert canonical_networks(text) == text


def test_networks_have_one_form() -> None:
    written = "{10.0.0.1/32, 10.1.0.5/255.255.0.0, 0.0.0.0/0, FD00::1/128}"
    assert canonical_networks(written) == "{10.0.0.1, 10.1.0.0/16, 0.0.0.0/0, fd00::1}"


def test_all_northbound_rows_in_long_form(cluster: ChangedCluster) -> None:
    assert row_differences(cluster.session) == []
    rows = [
        (table.name, uuid, json.loads(in_long_form(table.raw(uuid).decode())))
        for table in cluster.database.tables.values()
        for uuid in table
    ]
    cluster.restore(cluster.database.changed(rows))
    assert row_differences(cluster.session) == []
    untranslated = mismatches(cluster.database, read_southbound(cluster.session))
    assert "Load_Balancer" not in {row.table for row in untranslated}


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("kind", "key"), [("Pod", POD), ("Node", "kube-ovn-worker"), ("Subnet", "ovn-default")]
)
def test_object_in_long_form(cluster: ChangedCluster, kind: str, key: str) -> None:
    cluster.edit_object(kind, key, lambda item: item.update(json.loads(in_long_form(json.dumps(item)))))
    assert row_differences(cluster.session) == []


@pytest.mark.sample(cases=2)
@pytest.mark.parametrize("column", ["addresses", "port_security"])
@pytest.mark.parametrize(
    ("addresses", "is_right"),
    [
        ("10.16.0.13 fd00:10:16:0:0:0:0:d", True),
        ("fd00:10:16::d/112 10.16.0.13/16", True),
        ("010.016.000.013 fd00:10:16::d", True),
        ("10.16.0.13 fd00:10:16:0:0:0:d:0", False),
        ("10.16.0.99/16 fd00:10:16::d", False),
    ],
)
def test_addresses_of_a_port(cluster: ChangedCluster, column: str, addresses: str, is_right: bool) -> None:
    cluster.set(PORTS, PORT, **{column: f"{nic_of(cluster).endpoint.mac} {addresses}"})
    assert [item.column for item in row_differences(cluster.session)] == ([] if is_right else [column])


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("family", [4, 6])
def test_trace_to_a_port_in_another_notation(cluster: ChangedCluster, family: int) -> None:
    entry = f"{nic_of(cluster).endpoint.mac.upper()} 10.016.0.013/16 FD00:10:16::0D/112"
    cluster.set(PORTS, PORT, addresses=entry, port_security=entry)
    cluster.set_south("Port_Binding", f"logical_port={PORT}", mac=entry, port_security=entry)
    address = nic_of(cluster).endpoint.ip(family)
    assert traced(cluster, TO_POD.replace(POD, address))[0] is Effect.PASSES


def test_request_in_long_form() -> None:
    line = "fd00::a fd00::b tcp 80 src-ip=fd00::c backend=[fd00::d]:80"
    assert check_request(parse_line(in_long_form(line))) == parse_line(line)


def test_a_vip_in_two_notations_has_the_backends_of_both() -> None:
    row = {"vips": {"[fd00::1]:80": "[fd00::a]:80", "[fd00:0::1]:80": "[fd00::b]:80"}}
    assert canonical_row("Load_Balancer", row) == {"vips": {"[fd00::1]:80": "[fd00::a]:80,[fd00::b]:80"}}


def test_port_security_without_ip_addresses_drops_only_for_another_mac(cluster: ChangedCluster) -> None:
    for mac, drops in ((nic_of(cluster).endpoint.mac, False), ("0a:00:00:00:00:01", True)):
        cluster.set(PORTS, PORT, port_security=mac)
        assert (WrongPortSecurity in map(type, row_differences(cluster.session))) == drops
