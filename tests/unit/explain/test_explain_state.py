"""Output of show, lists, cluster/status, dump-conntrack and acl_log in words; recorded from OVN 25.03.3 and 22.03.8."""

from __future__ import annotations

from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from ko_tui.backend.commands.explain.text import explain_text
from ko_tui.ovn.explain.outputs.explain import EXPLAINERS, explain_state
from ko_tui.ovn.explain.outputs.model import ExplainedState
from ko_tui.texts.i18n import set_language
from tests.support.folders import FIXTURES

STATES = FIXTURES / "states"


def explained(text: str) -> ExplainedState:
    state = explain_state(text)
    assert state is not None
    return state


@pytest.mark.parametrize(
    ("file", "kind", "summary", "problems"),
    [
        (
            "cluster-status-member-dead",
            "cluster_status",
            "OVN_Northbound: this server (2182) leads a Raft cluster of 3, term 1.",
            [
                "Member cc35 (tcp:[127.35.1.4]:6643) has been silent for 4 s.",
                "If one more member fails, quorum is lost.",
            ],
        ),
        (
            "ct-state-impossible",
            "ct_state",
            "ct_state +new+est+trk: new connection, established connection.",
            ["new and est are never set together."],
        ),
        ("nb-show", "nb_show", "Northbound database: switches 7, routers 2, ports 37.", []),
        ("sb-show", "sb_show", "Southbound database: chassis 3, bound ports 20.", []),
        (
            "vsctl-show-peer-down",
            "ovs_show",
            "Open vSwitch: bridges 4, interfaces 18, tunnels 2.",
            ["Tunnel ovn-d0e5f6-0 to 172.18.0.4 is down (BFD: Control Detection Time Expired)."],
        ),
        (
            "lr-policy-list-ovn-cluster",
            "policies",
            "Routing policies: 21. The highest-priority match applies.",
            [],
        ),
        ("lr-route-list-test-vpc", "routes", "Static routes: 6.", []),
        ("lr-nat-list-ovn-cluster", "nat", "NAT rules: 3.", []),
        ("lr-nat-list-22.03", "nat", "NAT rules: 3.", []),
        ("acl-list-pg-np1.prod", "acls", "ACLs: 8; 6 allow, 2 refuse.", []),
        (
            "lb-list",
            "load_balancers",
            "Load balancers: 6; addresses: 14.",
            ["tcp 10.96.50.50:80 has no backend: the Service has no ready endpoints."],
        ),
        (
            "dump-conntrack",
            "connections",
            "Tracked connections: 18.",
            ["TCP connections without a reply (SYN_SENT): 9."],
        ),
        ("dump-groups", "groups", "OpenFlow groups: 6.", []),
        ("acl-log", "acl_log", "Packets logged by ACLs: 4, of which 4 refused.", []),
    ],
)
def test_recorded_output(file: str, kind: str, summary: str, problems: list[str]) -> None:
    state = explained((STATES / f"{file}.txt").read_text())
    assert (state.kind, state.summary) == (kind, summary)
    assert state.problems[: len(problems)] == problems and bool(state.problems) == bool(problems)
    assert state.rows


@pytest.mark.parametrize("file", sorted(STATES.glob("*.txt")), ids=lambda file: file.stem)
def test_collapsed_blanks_change_nothing(file: Path) -> None:
    printed = file.read_text()
    pasted = "\n".join(" ".join(line.split()) for line in printed.split("\n"))
    assert explained(pasted) == explained(printed)


LISTS = """
Routing Policies
       201                             ip4.src == 10.0.1.0/24           allow               pkt_mark=100
       200                             ip4.src == 10.0.1.0/24         reroute                172.16.0.5, 172.16.0.6 \
              pkt_mark=7
===
IPv4 Routes
Route Table <main>:
              10.5.0.0/16                172.16.0.3 dst-ip r1-ext bfd
              10.7.0.0/16                172.16.0.3 dst-ip ecmp-symmetric-reply
              10.7.0.0/16                172.16.0.4 dst-ip ecmp-symmetric-reply
                0.0.0.0/0              172.16.0.254 dst-ip
===
from-lport    50 (ip4) allow-related [after-lb]
  to-lport  1000 (outport == "a" && ip) reject log(severity=info) [tier 2]
===
from-lport   100 (inport == "a") dscp=10
  to-lport   300 (outport == "a") rate=1000 dscp=5
  to-lport   200 (outport == "a") rate=500 burst=100
===
UUID                                    LB                  PROTO      VIP             IPs
9d9551f7-cbe3-4267-8d40-4a8f71b81b1b    lb0                            10.1.1.3        10.0.0.2
===
TYPE             GATEWAY_PORT          MATCH                     EXTERNAL_IP        EXTERNAL_PORT    LOGICAL_IP
snat                                   ip4.dst == 10.9.0.0/16    172.16.0.1                          10.0.0.0/24
snat                                                             172.16.0.2                          10.0.0.0/24
"""


@pytest.mark.parametrize(
    ("number", "problems", "rows"),
    [
        (
            0,
            [
                'Policy 200 "ip4.src == 10.0.1.0/24" never applies: policy 201 "ip4.src == 10.0.1.0/24" matches first.'
            ],
            [
                "201: if ip4.src == 10.0.1.0/24, route as usual, and set packet mark 100",
                "200: if ip4.src == 10.0.1.0/24, send to 172.16.0.5, 172.16.0.6, and set packet mark 7",
            ],
        ),
        (
            1,
            [],
            [
                "to 10.5.0.0/16: next hop 172.16.0.3 via port r1-ext, while BFD reports it up",
                "to 10.7.0.0/16: next hop 172.16.0.3, one of several (ECMP)",
                "to 10.7.0.0/16: next hop 172.16.0.4, one of several (ECMP)",
                "to 0.0.0.0/0: next hop 172.16.0.254",
            ],
        ),
        (
            2,
            [],
            [
                "from the port, 50: allow-related if ip4, after load balancing",
                'to the port, 1000: reject if outport == "a" && ip, tier 2, logged',
                "ACLs apply in both directions: one can deny what the other allows.",
            ],
        ),
        (
            3,
            ['QoS rule 200 "outport == "a"" never applies: a rule of priority 300 matches first.'],
            [
                'from the port, 100: if inport == "a", set DSCP 10',
                'to the port, 300: if outport == "a", limit to 1000 kbit/s, set DSCP 5',
                'to the port, 200: if outport == "a", limit to 500 kbit/s, allow bursts of 100 kbit',
            ],
        ),
        (4, [], ["10.1.1.3 -> 10.0.0.2"]),
        (
            5,
            [],
            [
                "outbound from 10.0.0.0/24: source becomes 172.16.0.1 (ip4.dst == 10.9.0.0/16)",
                "outbound from 10.0.0.0/24: source becomes 172.16.0.2",
            ],
        ),
    ],
    ids=["policies", "routes", "acls", "qos", "load balancers", "nat"],
)
def test_nothing_of_a_row_is_lost(number: int, problems: list[str], rows: list[str]) -> None:
    state = explained(LISTS.split("===")[number])
    assert (state.problems, state.rows) == (problems, rows)


def test_a_policy_of_another_network_has_no_use_in_kube_ovn() -> None:
    foreign = """Routing Policies
     31000  inport == "rtos-node-a" && ip4.dst == 192.0.2.5 /* node-a */         reroute                100.64.0.2
     30000                            ip4.dst == 10.0.0.0/8           allow
     29000                          ip4.src == 10.244.0.0/16         reroute                100.64.0.3
"""
    assert not any("(" in row for row in explained(foreign).rows)
    flow = "  table=15(lr_in_policy), priority=31000, match=({}), action=(next;)"
    told = [
        explain_text(flow.format(match)).sections[0] for match in ('inport == "x"', "ip4.dst == 10.0.0.0/8")
    ]
    assert [bool(each.content[0].use) for each in told] == [False, True]
    own = explained((STATES / "lr-policy-list-ovn-cluster.txt").read_text()).rows
    assert (
        own[0]
        == "31000: if ip4.dst == 10.16.0.0/16, route as usual (traffic between subnets keeps its route)"
    )


@pytest.mark.parametrize(
    ("file", "word", "summary"),
    [
        (
            "lr-policy-list-ovn-cluster",
            " 30000 ",
            "Routing policies: 6. The highest-priority match applies.",
        ),
        ("lr-route-list-test-vpc", "10.99.", "Static routes: 2."),
        ("lr-nat-list-22.03", "172.19.0.11", "NAT rules: 1."),
        ("lb-list", "cluster-udp-load", "Load balancers: 1; addresses: 1."),
    ],
)
def test_a_grepped_list_has_no_heading(file: str, word: str, summary: str) -> None:
    lines = (STATES / f"{file}.txt").read_text().splitlines()
    state = explained("\n".join(line for line in lines if word in line))
    assert (state.summary, state.problems) == (summary, [])


def test_groups_are_no_flows() -> None:
    (section,) = explain_text((STATES / "dump-groups.txt").read_text()).sections
    assert section.kind == "state"
    assert "group 6: load balancing to [fd00:10:16::4]:53, [fd00:10:16::5]:53" in section.content.rows
    assert explained(" group_id=9,type=select\n").problems == [
        "Group 9 has no bucket: packets sent to it are dropped."
    ]


def test_a_member_that_never_responded() -> None:
    text = (
        (STATES / "cluster-status-member-dead.txt")
        .read_text()
        .replace("match_index=5 last msg 4024 ms ago", "match_index=0")
    )
    assert explained(text).problems[0] == "Member cc35 (tcp:[127.35.1.4]:6643) has never responded."


def test_duplicate_addresses_and_a_missing_router_port() -> None:
    text = (STATES / "nb-show.txt").read_text()
    text = text.replace("10.16.0.12 fd00:10:16::c", "10.16.0.10 fd00:10:16::c").replace(
        "router-port: ovn-cluster-ovn-default", "router-port: ovn-cluster-gone"
    )
    assert explained(text).problems == [
        "Duplicate address 10.16.0.10 on switch ovn-default: ports web-0.default, web-1.default. "
        "Connections to it fail at random.",
        "Port ovn-default-ovn-cluster of switch ovn-default has no peer: "
        "router port ovn-cluster-gone is not in this output.",
    ]


def test_policies_that_cannot_apply() -> None:
    text = """Routing Policies
     31000                            ip4.dst == 10.16.0.0/16           allow
     30000                              ip4.dst == 10.16.0.9         reroute                100.64.0.2
     29000                            ip4.src == 10.17.0.0/24         reroute                100.64.0.2
     29000                            ip4.src == 10.17.0.0/24         reroute                100.64.0.3
"""
    assert explained(text).problems == [
        'Policy 30000 "ip4.dst == 10.16.0.9" never applies: policy 31000 "ip4.dst == 10.16.0.0/16" matches first.',
        "Two policies of priority 29000 match the same packets: "
        '"ip4.src == 10.17.0.0/24" and "ip4.src == 10.17.0.0/24". Which one applies is undefined.',
    ]


def test_routes_without_ecmp_and_without_a_default() -> None:
    text = """IPv4 Routes
Route Table <main>:
             10.99.0.0/16               172.20.10.3 dst-ip
             10.99.0.0/16               172.20.10.4 dst-ip
"""
    assert explained(text).problems == [
        "Route 10.99.0.0/16 has next hops 172.20.10.3, 172.20.10.4 without ECMP. Which one applies is undefined.",
        "No default route: traffic to unknown networks is dropped.",
    ]


def test_two_chassis_of_one_host() -> None:
    text = (STATES / "sb-show.txt").read_text().replace("kube-ovn-worker2", "kube-ovn-worker")
    assert explained(text).problems[0].startswith("Host kube-ovn-worker has more than one chassis: ")


def test_a_blocked_connection() -> None:
    text = (STATES / "dump-conntrack.txt").read_text().replace("mark=2", "mark=3", 1)
    assert explained(text).problems[0].startswith("An ACL blocks the connection tcp 10.16.0.11:1000 -> ")


def test_chinese_has_every_phrase() -> None:
    set_language("zh")
    for file in sorted(STATES.glob("*.txt")):
        state = explain_state(file.read_text())
        assert state is not None
        assert all(not line.isascii() or "->" in line for line in (state.summary, *state.problems)), state


SIGNS = [
    "Name: x\nServer ID: ",
    "|acl_log(",
    "tcp,orig=(src=1",
    "Routing Policies\n",
    "IPv4 Routes\n",
    "UUID LB PROTO VIP\n",
]


@pytest.mark.slow
@given(st.sampled_from(SIGNS), st.text(max_size=200))
def test_any_text_is_accepted(sign: str, text: str) -> None:
    for whole in (text, sign + text, text + "\n" + sign + text):
        state = explain_state(whole)
        assert state is None or state.kind in EXPLAINERS


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("ct_state=0x2a", "established connection, reply direction"),
        ("ct_state(0x21/0x21)", "new connection"),
        ("ct_state=est|rpl|trk|dnat", "established connection, reply direction, destination translated"),
        ("-est+rel", "not established connection, related to a connection"),
        ("-trk", "not tracked"),
    ],
)
def test_a_connection_state_is_told_in_every_spelling(text: str, words: str) -> None:
    assert explained(text).summary.endswith(f": {words}.")


def test_without_a_leader_no_member_is_called_a_follower() -> None:
    text = (STATES / "cluster-status-member-dead.txt").read_text()
    text = text.replace("Role: leader", "Role: candidate").replace("Leader: self", "Leader: unknown")
    assert not any("follower" in row or "leader" in row for row in explained(text).rows)


def test_two_members_of_one_address_are_told_first() -> None:
    text = (STATES / "cluster-status-member-dead.txt").read_text()
    changed = text.replace("(cc35 at tcp:[127.35.1.4]:6643)", "(cc35 at tcp:[127.35.1.1]:6643)")
    assert changed != text
    assert (
        explained(changed)
        .problems[0]
        .startswith("Members cc35, 2182 share one address, tcp:[127.35.1.1]:6643")
    )
