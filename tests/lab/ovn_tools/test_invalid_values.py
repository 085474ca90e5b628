"""``row.invalid`` against the real ovn-northd: which values it rejects, and what it leaves out then."""

import re
import subprocess
from collections.abc import Iterator
from contextlib import closing
from typing import NamedTuple

import pytest

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.model.model import Model
from ko_tui.backend.network.control_plane.invalid_rows import check_row_addresses
from ko_tui.backend.network.control_plane.subject import NorthboundRows
from ko_tui.ovn.address_columns import ADDRESS_COLUMNS
from tests.lab.ovn_tools.northd import Northd, running_northd
from tests.support.prerequisites import needs_ovn

pytestmark = needs_ovn

MAC = "00:00:00:00:00:09"
NOT_NETWORKS = ("10.0.0.9,10.0.0.8", "10.0.0.9/33", "10.0.0.9 ", "x")
NOT_HOSTS = (*NOT_NETWORKS, "10.0.0.9/24", "fd00::9/64")
NETWORKS = ("10.0.0.9", "10.0.0.9/24", "10.0.0.9/255.255.255.0", " 010.0.0.9")
PARENTS = {
    "Logical_Router_Policy": "Logical_Router r policies",
    "Logical_Router_Static_Route": "Logical_Router r static_routes",
    "NAT": "Logical_Router r nat",
    "Logical_Router_Port": "Logical_Router r ports",
    "Logical_Switch_Port": "Logical_Switch s ports",
    "Load_Balancer": "Logical_Switch s load_balancer",
}
POLICY = "priority=777 match=ip action=reroute nexthops="


class Example(NamedTuple):
    """Columns with ``{}`` for a value. A flow matches ``used`` only with a valid one, and ``kept`` with any."""

    case: str
    columns: str
    used: str
    valid: tuple[str, ...]
    invalid: tuple[str, ...]
    kept: str = ""


EXAMPLES = (
    Example(
        "policy_hop", POLICY + "{}", "priority=777", ("10.0.0.9", "fd00::9"), (*NOT_HOSTS, "10.0.0.9/32", "")
    ),
    Example(
        "route_hop",
        "ip_prefix=9.0.0.0/8 output_port=rp nexthop={}",
        "9.0.0.0/8",
        ("10.0.0.9", "10.0.0.9/32", ""),
        NOT_HOSTS,
    ),
    Example("route_hop", "ip_prefix=9.0.0.0/8 nexthop={}", "9.0.0.0/8", ("discard",), NOT_HOSTS),
    Example("route_prefix", "nexthop=10.0.0.7 ip_prefix={}", "10.0.0.7", NETWORKS, NOT_NETWORKS),
    Example(
        "nat_external",
        "type=snat logical_ip=10.0.0.7 external_ip={}",
        r"ct_snat\(",
        ("10.0.0.9",),
        ("x", "10.0.0.9,10.0.0.8", "10.0.0.9/24"),
    ),
    Example(
        "nat_logical",
        "type=snat external_ip=10.0.0.7 logical_ip={}",
        r"ct_snat\(",
        NETWORKS[:3],
        NOT_NETWORKS,
    ),
    Example(
        "port_network",
        f"name=p mac='\"{MAC}\"' networks=10.1.0.1/24,{{}}",
        "10.0.0.9",
        NETWORKS,
        NOT_NETWORKS,
        kept="10.1.0.1",
    ),
    Example(
        "port_mac",
        "name=p networks=10.1.0.1/24 mac={}",
        '"p"',
        (MAC, "0:0:0:0:0:9"),
        ("", MAC[:-3], f"{MAC}x"),
    ),
    Example("port_address", "name=p addresses={}", MAC, (MAC,), (f"10.0.0.9 {MAC}",)),
    Example(
        "port_address",
        "name=p addresses={}",
        "10.0.0.8",
        (f"{MAC} 10.0.0.9/24 10.0.0.8",),
        (f"{MAC} 10.0.0.9,10.0.0.8", f"{MAC} 10.0.0.9 x 10.0.0.8"),
        kept="10.0.0.9",
    ),
    Example(
        "vip",
        "vips:{}='\"10.0.0.7:80\"'",
        "backends=",
        ("10.0.0.9:80",),
        ("x:80", "10.0.0.9:x", "10.0.0.9:99999"),
    ),
    Example(
        "vip",
        "vips:'\"[fd00::7]:80\"'={}",
        "backends=",
        ("[fd00::9]:80,[fd00::8]:80",),
        ("[fd00::9]:80,x:80",),
    ),
)


@pytest.fixture(scope="module")
def northd(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Northd]:
    with running_northd(tmp_path_factory.mktemp("nd")) as running:
        yield running


def write_row(northd: Northd, case: str, columns: str) -> list[str]:
    """Replace all rows by a router and a switch with one more row. Return the cases of ko-tui's findings."""
    table = next(column.table for column in ADDRESS_COLUMNS if column.case == case)
    northd.nbctl("--if-exists lr-del r -- --if-exists ls-del s -- --all destroy Load_Balancer")
    northd.nbctl(
        "ls-add s -- lr-add r -- set Logical_Router r options:chassis=c"
        " -- lrp-add r rp 00:00:00:00:00:01 10.0.0.1/24 fd00::1/64"
    )
    northd.nbctl(f"--id=@row create {table} {columns} -- add {PARENTS[table]} @row")
    with closing(open_session(SessionOptions(snapshot=str(northd.backup())))) as cluster:
        return [
            str(problem.facts()["case"])
            for problem in check_row_addresses(Model(cluster), NorthboundRows("", ""))
        ]


def test_every_column_has_an_example() -> None:
    assert {example.case for example in EXAMPLES} == {column.case for column in ADDRESS_COLUMNS}


@pytest.mark.sample(cases=2)
@pytest.mark.parametrize("example", EXAMPLES, ids=lambda example: example.case)
def test_a_value_is_reported_if_it_gives_no_valid_flow(northd: Northd, example: Example) -> None:
    for value in (*example.valid, *example.invalid):
        cases = write_row(northd, example.case, example.columns.format(f"'\"{value}\"'"))
        flows = northd.flows()
        is_used = bool(re.search(example.used, flows))
        if example.case == "nat_external" and re.search(example.used, northd.parse_errors("r")):
            is_used = False
        assert is_used == (value in example.valid), value
        assert cases == ([] if is_used else [example.case]), value
        assert example.kept in flows, value


def test_only_later_releases_use_the_other_next_hops_of_a_policy(northd: Northd) -> None:
    assert write_row(northd, "policy_hop", POLICY + "10.0.0.7,10.0.0.9/24") == ["policy_hop"]
    is_old = " 23.03." in subprocess.check_output(["ovn-northd", "--version"], text=True)
    assert ("priority=777" in northd.flows()) != is_old
    assert "10.0.0.9" not in northd.flows()
