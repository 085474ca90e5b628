"""Which policies and ACLs are named as limiting a pod. ``tests/lab/test_changed_pods.py`` has real packets."""

from collections.abc import Iterator
from contextlib import closing

import pytest

from ko_tui.backend.commands.pod_states.policy_check import read_policies
from ko_tui.backend.model.names.lookup import find_endpoint
from tests.support.changed_rows import ChangedCluster
from tests.support.saved import MODEL_FILE

API = "prod/api-6b9f7"
SERVER = "default/server"
AT_API = "outport == @np1.prod"


@pytest.fixture
def cluster() -> Iterator[ChangedCluster]:
    changed = ChangedCluster(MODEL_FILE)
    with closing(changed.session):
        yield changed


def add_acl(cluster: ChangedCluster, words: str, parent: str = "", *, is_by_hand: bool = True) -> None:
    direction, priority, action, match = words.split(maxsplit=3)
    ids = [] if is_by_hand else [["parent", parent or "ovn-default"]]
    row = {"direction": direction, "priority": int(priority), "action": action, "match": match}
    row["external_ids"] = ["map", ids]
    cluster.insert(
        "ACL", row, ("Port_Group" if parent else "Logical_Switch", parent or "ovn-default", "acls")
    )


def limit(cluster: ChangedCluster, key: str) -> str:
    (own,) = read_policies(cluster.session, [find_endpoint(cluster.session, key, "")]).values()
    return f"{own.note.facts['direction']} {own.note.cause.kind}" if own.note else ""


@pytest.mark.sample(cases=2)
@pytest.mark.parametrize(
    ("acl", "expected"),
    [
        ("to-lport 900 drop tcp.dst == 23", "ingress ACL"),
        ('to-lport 900 reject outport == "server.default" && ip6', "ingress ACL"),
        ("to-lport 900 drop ip4.dst == 10.16.0.11 || ip4.dst == 10.16.0.12", "ingress ACL"),
        ("from-lport 900 drop ip4.src == 10.16.0.8/29 && udp", "egress ACL"),
        ("from-lport 900 drop ip4.src == 10.16.0.10 && ip4.dst == 10.16.0.11", "ingress ACL"),
        ('from-lport 900 drop inport == "ovn-default-ovn-cluster" && tcp', "ingress ACL"),
        ('to-lport 900 drop outport == "ovn-default-ovn-cluster" && tcp', "egress ACL"),
        ('from-lport 900 drop inport == "client.default" && ip4.dst == 10.16.0.11', "ingress ACL"),
        ("to-lport 900 drop ip4.src == $np1.prod.ingress.except.IPv4.0", ""),
        ("to-lport 900 drop ip4.dst == 10.16.0.12", ""),
        ('to-lport 900 drop outport == "client.default"', ""),
        ("to-lport 900 drop ip4.src == $missing", ""),
    ],
)
def test_an_acl_of_its_switch(cluster: ChangedCluster, acl: str, expected: str) -> None:
    add_acl(cluster, acl)
    assert limit(cluster, SERVER) == expected


def test_an_acl_of_a_subnet_is_named_after_it(cluster: ChangedCluster) -> None:
    add_acl(cluster, "to-lport 1000 drop ip", is_by_hand=False)
    assert limit(cluster, SERVER) == "ingress Subnet"
    assert limit(cluster, API) == "ingress NetworkPolicy"
    assert limit(cluster, "vpc2/tenant-a") == ""


def test_an_acl_of_a_group_applies_to_the_whole_switch(cluster: ChangedCluster) -> None:
    add_acl(cluster, "to-lport 900 drop udp", "np1.prod")
    assert limit(cluster, SERVER) == "ingress ACL"


def test_a_policy_that_allows_everything_limits_no_traffic(cluster: ChangedCluster) -> None:
    add_acl(
        cluster, f"to-lport 2001 allow-related {AT_API} && ip4.src == 0.0.0.0/0", "np1.prod", is_by_hand=False
    )
    assert limit(cluster, API) == "ingress NetworkPolicy", "IPv6 is still dropped"
    cluster.insert_south("Address_Set", name="any6", addresses="::/0")
    cluster.insert_south("Address_Set", name="none6")
    match = f"{AT_API} && ip6.src == $any6 && ip6.src != $none6"
    add_acl(cluster, f"to-lport 2001 allow-related {match}", "np1.prod", is_by_hand=False)
    assert limit(cluster, API) == ""


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("allowed", "expected"), [("tcp", ""), ("tcp.dst == 80", ""), ("tcp.dst == 81", "ingress ACL")]
)
def test_an_exception_for_one_pod(cluster: ChangedCluster, allowed: str, expected: str) -> None:
    add_acl(cluster, "to-lport 900 drop ip4 && tcp.dst == 80")
    add_acl(cluster, f'to-lport 901 allow outport == "server.default" && {allowed}')
    assert (limit(cluster, SERVER), limit(cluster, "default/client")) == (expected, "ingress ACL")


def test_a_drop_on_another_switch_of_its_vpc(cluster: ChangedCluster) -> None:
    row = {"direction": "from-lport", "priority": 900, "action": "drop", "match": "ip4.dst == 10.16.0.11"}
    cluster.insert("ACL", row, ("Logical_Switch", "dhcp-net", "acls"))
    assert [limit(cluster, key) for key in (SERVER, "default/client", "vpc2/tenant-b")] == [
        "ingress ACL",
        "",
        "",
    ]
