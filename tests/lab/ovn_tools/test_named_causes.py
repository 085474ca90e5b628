"""Faults for which OVN reports no error, made with a real ovn-northd: a trace and Status name each."""

from collections.abc import Iterator

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.commands.status.collect import collect_health
from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.trace.request import parse_line
from tests.support.made_faults import Fault, model_with
from tests.support.prerequisites import needs_ovn

pytestmark = needs_ovn

FAULTS = """
lr-route-add ovn-cluster 198.51.100.0/28 100.10.0.1
-- lr-policy-add ovn-cluster 30500 'ip4.dst == 198.51.100.16/28' reroute 100.10.0.2
-- lrp-add ovn-cluster az1-ts 0a:00:00:00:01:01 169.254.101.1/24
-- --id=@r create Logical_Router_Static_Route ip_prefix=10.70.0.0/16 nexthop=169.254.101.2
   external_ids:ic-learned-route=7f000000-0000-4000-8000-000000000006
-- add Logical_Router ovn-cluster static_routes @r
-- lsp-del dhcp-net-ovn-cluster
-- create BFD logical_port=ovn-cluster-join dst_ip=100.64.0.77
-- lsp-set-port-security web-1.default '10.16.0.13 10.16.0.99'
-- lsp-add vpc2-net vip-a -- lsp-set-addresses vip-a '0a:00:00:00:02:02 10.16.9.8'
-- lsp-add vpc2-net vip-b -- lsp-set-addresses vip-b '0a:00:00:00:02:02 10.16.9.9'
"""


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with model_with(Fault(commands=FAULTS)) as session:
        yield session


def told(cluster: Cluster, line: str) -> str:
    explained = trace_request(cluster, parse_line(line)).explained
    return "\n".join([explained.headline, explained.cause, *explained.notes])


@pytest.mark.parametrize(
    ("line", "cause"),
    [
        ("default/server 198.51.100.7 icmp", "Route 198.51.100.0/28 via 100.10.0.1 is not used"),
        ("default/server 198.51.100.17 icmp", "198.51.100.16/28 → 100.10.0.2 is not used"),
        ("default/server 10.70.0.1 icmp", "ovn-ic learned it, and its transit switch is gone"),
        ("default/server default/dhcp-pod icmp", "Subnet dhcp-net has no port to its router"),
        ("default/dhcp-pod 8.8.8.8 icmp", "Subnet dhcp-net has no port to its router"),
    ],
)
def test_a_trace_names_the_cause(cluster: Cluster, line: str, cause: str) -> None:
    assert told(cluster, line).count(cause) == 1, told(cluster, line)


@pytest.mark.parametrize("line", ["default/server 8.8.8.8 icmp", "default/server default/client icmp"])
def test_other_packets_are_not_concerned(cluster: Cluster, line: str) -> None:
    assert [word for word in ("is not used", "ovn-ic", "its router") if word in told(cluster, line)] == []


def test_status_names_each(cluster: Cluster) -> None:
    status = "\n".join(f"{one.title} {one.evidence}" for one in collect_health(cluster).findings)
    for cause in (
        "198.51.100.0/28 → 100.10.0.1: no network",
        "policy ip4.dst == 198.51.100.16/28 → 100.10.0.2: no network",
        "10.70.0.0/16 → 169.254.101.2: learned by ovn-ic",
        "No route uses the BFD session to 100.64.0.77",
        "switch port dhcp-net-ovn-cluster is missing",
        "VIP 10.16.0.99 is not in any node's routing policy",
        "0a:00:00:00:02:02 is assigned to several ports",
    ):
        assert cause in status


def test_a_route_behind_a_missing_port_is_its_consequence() -> None:
    commands = "lr-route-add ovn-cluster 198.51.100.0/28 10.17.0.9 -- lsp-del dhcp-net-ovn-cluster"
    with model_with(Fault(commands=commands)) as session:
        health = collect_health(session)
    (route,) = (finding for finding in health.findings if finding.key == "route.unused")
    (rows,) = (finding for finding in health.findings if finding.key == "drift.subnet")
    assert route.facts["caused_by"] == rows.facts.get("caused_by", rows.key)
