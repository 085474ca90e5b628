"""``changes`` on the saved history of kube-ovn-controller 1.16."""

from collections.abc import Sequence
from contextlib import closing

import pytest

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.model.database_log.changes import changes_since
from ko_tui.ovn.explain.changes.northbound import ObjectChange
from ko_tui.ovn.explain.traffic import describe_traffic
from ko_tui.render.database_log import change_line
from ko_tui.render.lines import plain
from tests.support.recordings import FOLDER


@pytest.fixture(scope="module")
def changes() -> Sequence[ObjectChange]:
    with closing(open_session(SessionOptions(snapshot=str(FOLDER / "real-v1.16.2.kosnap")))) as session:
        return changes_since(session)[0].listed


def lines(changes: Sequence[ObjectChange], first: int, last: int) -> list[str]:
    """Return the lines for a range of transactions, oldest first."""
    return [
        plain(change_line(change, 0)[1:]) for change in reversed(changes) if first <= change.number <= last
    ]


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("first", "last", "expected"),
    [
        (911, 922, ["Subnet tiny was created: connected to Vpc ovn-cluster with address 10.70.0.1/30"]),
        (
            877,
            896,
            [
                "NetworkPolicy shop/web-from-pay was created: ingress rule 1 now allows TCP 8080; "
                "ingress now blocks other traffic",
                "NetworkPolicy 9lives/1-only.dns was created: egress rule 1 now allows TCP 53, UDP 53; "
                "egress now blocks other traffic",
            ],
        ),
        (283, 291, ["NetworkPolicy shop/deny was created: ingress now blocks other traffic"]),
        (
            910,
            910,
            [
                "Subnet priv-net: now private; ingress now allows traffic between 10.17.0.0/24 and 10.18.0.0/24, "
                "traffic from 100.64.0.0/16, traffic within 10.17.0.0/24"
            ],
        ),
        (
            816,
            817,
            ["Subnet central-net: centralized gateway moved from kube-ovn-worker2 to kube-ovn-worker"],
        ),
        (
            554,
            554,
            [
                "AdminNetworkPolicy p was created: ingress rule 1 now passes all traffic from its peers "
                "to the next tier"
            ],
        ),
        (706, 714, ["SecurityGroup sg-tmp was created: ingress now allows ICMP"]),
        (734, 737, ["NetworkPolicy shop/w: now applies to shop/canary"]),
        (927, 945, []),  # new pods, and the nodes' ACLs that follow the first policy
    ],
)
def test_a_change_is_one_line(
    changes: Sequence[ObjectChange], first: int, last: int, expected: list[str]
) -> None:
    assert lines(changes, first, last) == expected


def test_rows_are_listed_under_their_kubernetes_objects(changes: Sequence[ObjectChange]) -> None:
    objects = {(change.object.kind, change.object.name) for change in changes}
    assert {kind for kind, _ in objects if "_" in kind} == {"NB_Global"}
    assert objects >= {
        ("ClusterNetworkPolicy", "canary-guard"),
        ("OvnFip", "f1"),
        ("OvnSnatRule", "s1"),
        ("OvnDnatRule", "d1"),
        ("SwitchLBRule", "slr1"),
    }


def test_each_node_is_created_once(changes: Sequence[ObjectChange]) -> None:
    nodes = [change for change in changes if change.object.kind == "Node" and change.number]
    assert [change.existence > 0 for change in nodes] == [True] * 3


@pytest.mark.parametrize(
    ("match", "words"),
    [
        ("outport == @pg && ip", ""),
        ("inport == @pg && (tcp || udp)", "TCP or UDP"),
        (
            "(ip4.src == 10.0.0.0/8 && ip4.src != {10.1.0.0/16}) && udp",
            "UDP from 10.0.0.0/8 not from 10.1.0.0/16",
        ),
        ("(tcp && tcp.dst == 22) || (icmp4 && ip4.dst == 10.0.0.1)", "TCP 22 or ICMP to 10.0.0.1"),
        ("ip4 && (ip.ttl == 1 || eth.mcast)", "traffic where (ip.ttl == 1 || eth.mcast)"),
        ('outport == "a && (b"', 'traffic where outport == "a && (b"'),
    ],
)
def test_a_match_in_words(match: str, words: str) -> None:
    assert describe_traffic(match, str) == words
