"""Servers that do not join their Raft cluster, as a real ovsdb-server reported them, and NODE_IPS."""

import pytest
from msgspec.structs import replace

from ko_tui.backend.model.facts.members import RaftMember
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.network.control_plane.raft_state import lost_servers
from ko_tui.backend.network.control_plane.workloads import ComponentHealth
from ko_tui.ovn.output.cluster_status import RaftStatus, parse_status
from tests.support.startup_records import RECORDS
from tests.unit.network.control_plane.given import Given, findings_for

THREE = ("three-leader", "three-follower", "three-third")


def findings(names: tuple[str, ...], *hosts: int, change: tuple[str, str] = ("", "")) -> list[Finding]:
    statuses = {name: parse_status(RECORDS[f"raft-{name}"].replace(*change)) for name in names}
    members = [RaftMember(name, "n", True, status, "ok") for name, status in statuses.items()]
    node_ips = tuple(f"192.0.2.{host}" for host in hosts)
    central = ComponentHealth("ovn-central", "Deployment", 3, 3, 3, 0, node_ips=node_ips)
    return findings_for(Given({"nb": members}, all_components=[central]))


@pytest.mark.parametrize(
    ("name", "reason", "tried"),
    [
        ("unreachable", "no_member", "192.0.2.15, 192.0.2.16"),
        ("other-cluster", "other_cluster", "192.0.2.11, 192.0.2.12"),
    ],
)
def test_a_server_that_does_not_join_is_one_finding(name: str, reason: str, tried: str) -> None:
    (finding,) = findings(("leader", "follower", name), 11, 12, 13)
    assert (finding.key, finding.facts["reason"], finding.facts["tried"]) == ("raft.joining", reason, tried)
    assert "NODE_IPS has 192.0.2.11, 192.0.2.12, 192.0.2.13" in finding.evidence


def test_a_server_that_tries_a_member_and_has_no_connection() -> None:
    (finding,) = findings(("leader", "follower", "unreachable"), change=("192.0.2.15", "192.0.2.11"))
    assert finding.facts["reason"] == "unreachable"


def test_servers_that_are_joining_are_no_quorum() -> None:
    quorum, *joining = findings(("unreachable", "no-leader"))
    assert (quorum.key, quorum.facts["answering"]) == ("raft.no_quorum", 0)
    assert {finding.facts["reason"] for finding in joining} == {"no_leader"}


@pytest.mark.parametrize(
    ("hosts", "differing"),
    [((11, 12, 13), []), ((), []), ((11, 12, 14), ["192.0.2.13"]), ((11, 12, 13, 14), ["192.0.2.14"])],
)
def test_members_are_compared_with_node_ips(hosts: tuple[int, ...], differing: list[str]) -> None:
    assert [finding.facts["hosts"] for finding in findings(THREE, *hosts)] == differing


def test_a_peer_that_was_just_heard_needs_no_named_connection() -> None:
    status = parse_status(RECORDS["raft-three-leader"])
    servers = tuple(replace(server, last_message_ms=166) for server in status.servers)
    leader = replace(status, servers=servers, connections=(("->", "0000", True),))
    unreached = RaftMember("b", "n", True, RaftStatus("silent"), unreached="Check its node.")
    assert not lost_servers(leader, [RaftMember("a", "n", True, leader), unreached])
