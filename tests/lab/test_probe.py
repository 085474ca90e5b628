"""``trace --probe`` makes real connections, and without it a trace claims only what it has read."""

import socket
from collections.abc import Iterator
from typing import Any

import pytest

from ko_tui.backend.access.source import PODS
from tests.lab.sessions import opened_session
from tests.support.faults.making import Fault, at, sending
from tests.support.generated_faults.network import ConnectedLab
from tests.support.generated_faults.states import run_json
from tests.support.lab.places import until
from tests.support.lab.running import RunningLab
from tests.support.lab.sockets import NETNS, inside
from tests.support.lab_connections import (
    CLIENT,
    NODE,
    POD,
    SERVER,
    UNDO_ACLS,
    WEB,
    changed,
    connects,
    read_outcome,
)
from tests.support.round_trip import json_hops

pytestmark = pytest.mark.lab
STATUS = {"delivered": 0, "allowed": 0, "blocked": 1, "fails": 1, "not_checked": 3}
FAR_NODE = "kube-ovn-control-plane"


@pytest.fixture(scope="module")
def lab() -> Iterator[RunningLab]:
    with ConnectedLab() as running:
        yield running


def trace(lab: RunningLab, line: str, source: str = CLIENT) -> dict[str, Any]:
    answer = run_json(lab, "trace", source, *line.split())
    assert answer.status == STATUS[answer.document["outcome"]]
    return answer.document


def udp_server(lab: RunningLab, port: int) -> socket.socket:
    server = inside(NETNS / lab.cluster.netns(SERVER), lambda: socket.socket(type=socket.SOCK_DGRAM))
    server.bind(("10.16.0.13", port))
    server.settimeout(60)
    return server


@pytest.mark.taped
@pytest.mark.parametrize(
    ("target", "read", "tried"),
    [
        (POD, "passes", "delivered"),
        (WEB, "passes", "delivered"),
        ("fd00:10:16::d icmp", "passes", "delivered"),
        ("127.0.0.1 tcp 7070", "passes", "delivered"),
        ("10.16.0.1 icmp", "passes", "delivered"),
        ("198.51.100.7 tcp 7070", "allowed", "delivered"),
        ("default/vm1 icmp", "allowed", "delivered"),
        ("prod/api-6b9f7 tcp 80", "blocked", "blocked"),
        ("10.16.0.13 udp 81", "fails", "fails"),
    ],
)
def test_outcome_without_and_with_the_probe(lab: RunningLab, target: str, read: str, tried: str) -> None:
    plain = trace(lab, target)
    assert (read_outcome(plain), "attempt" in plain) == (read, False)
    probed = trace(lab, f"{target} --probe")
    assert probed["outcome"] == tried
    assert bool(probed["attempt"]["succeeded"]) is (tried == "delivered")


@pytest.mark.gate
def test_loss_on_the_wire_is_untested_until_the_probe_locates_it(lab: RunningLab) -> None:
    rules = "add table bridge t; add chain bridge t c { type filter hook forward priority 0; }"
    change = f"wire: nft '{rules}; add rule bridge t c udp dport 6081 drop'"
    with changed(lab, change, "wire: nft delete table bridge t"):
        assert ("wire", "assumed") in [(step["part"], step["basis"]) for step in json_hops(trace(lab, POD))]
        probed = trace(lab, f"{POD} --probe")
    assert (probed["outcome"], probed["attempt"]["error"]) == ("fails", "ETIMEDOUT")
    assert probed["findings"][0]["facts"]["last_seen"] == {"kind": "tunnel", "node": NODE, "name": "tunnel"}


def test_one_failing_endpoint_does_not_explain_why_all_attempts_fail(lab: RunningLab) -> None:
    with (
        changed(lab, f"{SERVER}: iptables -A INPUT -p tcp -j DROP", f"{SERVER}: iptables -F"),
        changed(
            lab, f"{CLIENT}: iptables -A OUTPUT -p tcp {FIRST_PACKETS} -j DROP", f"{CLIENT}: iptables -F"
        ),
    ):
        probed = trace(lab, f"{WEB} --probe")
    assert probed["findings"][0]["facts"]["rule"].startswith("-A OUTPUT")


FIRST_PACKETS = "-m connbytes --connbytes 0:9 --connbytes-dir both --connbytes-mode packets"


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("place", "target", "rule", "named"),
    [
        (CLIENT, POD, f"OUTPUT -p tcp {FIRST_PACKETS} -j DROP", "-A OUTPUT"),
        (CLIENT, POD, f"INPUT -p tcp {FIRST_PACKETS} -j DROP", "-A INPUT"),
        (SERVER, POD, f"INPUT -p tcp {FIRST_PACKETS} -j DROP", "-A INPUT"),
        (SERVER, POD, "INPUT -m cpu --cpu 4000 -j ACCEPT", "-P INPUT DROP"),
        (NODE, "198.51.100.7 tcp 7070", f"FORWARD -p tcp {FIRST_PACKETS} -j DROP", "-A FORWARD"),
    ],
    ids=["sender", "replies", "receiver", "policy", "node"],
)
def test_rule_that_counts_other_traffic_is_not_named(
    lab: RunningLab, place: str, target: str, rule: str, named: str
) -> None:
    policy = f"iptables {named}" if named.startswith("-P") else "true"
    change = f"iptables -I {rule}; {policy}; iptables -t raw -A PREROUTING -d 127.0.0.9 -j DROP"
    undo = f"iptables -D {rule}; iptables -P INPUT ACCEPT; iptables -t raw -F"
    noise = Fault("", f"{place} 127.0.0.9 icmp")
    # Half-open connections of an earlier test get resets, which a policy counts as other traffic.
    until(lambda: not at(lab, f"{place}: ss -Hnt state syn-recv").strip(), "no half-open connection")
    with changed(lab, f"{place}: {change}", f"{place}: {undo}"), sending(lab, noise):
        loss = trace(lab, f"{target} --probe")["findings"][0]
    assert loss["key"] == "kernel.firewall" and loss["facts"]["rule"].startswith(named)


@pytest.mark.taped
def test_refused_read_is_not_checked_until_the_probe_connects(lab: RunningLab) -> None:
    with lab.faults.active("http_status", command="iptables", code=403):
        assert trace(lab, POD)["outcome"] == "not_checked"
        assert trace(lab, f"{POD} --probe")["outcome"] == "delivered"


@pytest.mark.taped
def test_probe_that_cannot_run_leaves_the_outcome(lab: RunningLab) -> None:
    with lab.faults.active("http_status", command="threading", code=403):
        refused = trace(lab, f"{POD} --probe")
    assert read_outcome(refused) == "passes" and "rbac --probe" in refused["notes"][-1]
    unprobed = trace(lab, f"{POD} --probe", "default/vm1")
    assert unprobed["outcome"] == trace(lab, POD, "default/vm1")["outcome"]
    assert "probe.not_run" in [finding["key"] for finding in unprobed["findings"]]


@pytest.mark.taped
@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(("pod", "chain"), [(CLIENT, "OUTPUT"), (SERVER, "PREROUTING")])
def test_connection_to_a_sidecar_proves_no_delivery(lab: RunningLab, pod: str, chain: str) -> None:
    change = f"{pod}: iptables -t nat -A {chain} -p tcp --dport 81 -j REDIRECT --to-ports 7070"
    with changed(lab, change, f"{pod}: iptables -t nat -F"):
        probed = trace(lab, "10.16.0.13 tcp 81 --probe")
    assert (probed["outcome"], probed["attempt"]["succeeded"]) == ("not_checked", 1)


@pytest.mark.taped
def test_rule_for_the_user_of_the_application_is_not_tested_by_root(lab: RunningLab) -> None:
    change = f"{CLIENT}: iptables -A OUTPUT -m owner --uid-owner 7 -j DROP"
    with changed(lab, change, f"{CLIENT}: iptables -F"):
        assert trace(lab, f"{POD} --probe")["attempt"]["limits"]


@pytest.mark.taped
def test_silent_udp_server_is_not_a_failure_and_gets_no_data(lab: RunningLab) -> None:
    with udp_server(lab, 5140) as server:
        probed = trace(lab, "10.16.0.13 udp 5140 --probe")
        assert server.recv(100) == b""
    assert probed["ok"] and probed["attempt"]["limits"]


@pytest.mark.taped
def test_drop_needs_a_node_with_current_flows(lab: RunningLab) -> None:
    control = f"{FAR_NODE}: ovn-appctl -t ovn-controller debug"
    with changed(lab, "nb: acl-add ovn-default to-lport 1500 'tcp.dst == 8080' drop", UNDO_ACLS):
        assert not connects(lab, POD)
        assert trace(lab, POD)["outcome"] == "fails"
        at(lab, f"{control}/pause")
        try:
            assert trace(lab, POD)["outcome"] == "not_checked"
            sources = run_json(lab, "why", *POD.split()).document["sources"]
            assert trace(lab, f"{POD} --probe")["outcome"] == "fails"
        finally:
            at(lab, f"{control}/resume")
    assert {source["source"]: source["outcome"] for source in sources}[CLIENT] == "not_checked"


def test_openflow_is_read_on_both_nodes_of_an_underlay(lab: RunningLab) -> None:
    metadata = {"name": "peer", "annotations": {"ovn.kubernetes.io/logical_switch": "vlan100"}}
    spec = {
        "nodeName": NODE,
        "containers": [{"name": "app", "image": "app", "command": ["sleep", "infinity"]}],
    }
    with opened_session(lab, mode="allow-write") as session:
        session.source.create(
            PODS, "default", {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}
        )
    until(lambda: lab.get("Pod", "peer", "default")["status"].get("phase") == "Running", "the pod")
    until(lambda: trace(lab, "default/underlay icmp --probe", "default/peer")["ok"], "a reply")
    assert read_outcome(trace(lab, "default/underlay icmp", "default/peer")) == "passes"
    ofctl = "kube-ovn-worker2: ovs-ofctl"
    match = "table=0,icmp,icmp_type=8"
    with changed(lab, f"{ofctl} add-flow br-int {match},actions=drop", f"{ofctl} del-flows br-int {match}"):
        assert trace(lab, "default/underlay icmp", "default/peer")["reason"] == "node_differs"


@pytest.mark.taped
def test_address_that_ovn_does_not_list_can_be_probed(lab: RunningLab) -> None:
    target = "10.16.0.201 tcp 7070"
    assert trace(lab, target)["outcome"] == "not_checked"
    assert trace(lab, f"{target} --probe")["outcome"] == "fails"
    assert trace(lab, target)["outcome"] == "fails"  # the client's ARP request got no reply
    at(lab, "nb: lsp-set-port-security multi-peer.default")
    with changed(lab, "default/multi-peer: ip addr add 10.16.0.201/16 dev eth0", ""):
        assert trace(lab, f"{target} --probe")["outcome"] == "delivered"
        assert trace(lab, target)["outcome"] == "not_checked"


@pytest.mark.taped
@pytest.mark.parametrize(
    ("target", "outcome"),
    [
        ("10.16.0.202 icmp", "not_checked"),
        ("10.16.0.202 icmp --probe", "delivered"),
        ("10.16.0.203 tcp 7070 --probe", "fails"),
    ],
)
def test_second_address_of_a_pod_behind_a_router_needs_the_probe(
    lab: RunningLab, target: str, outcome: str
) -> None:
    at(lab, "nb: lsp-set-port-security multi-peer.default")
    with changed(lab, "default/multi-peer: ip addr add 10.16.0.202/16 dev eth0", ""):
        assert trace(lab, target, f"node/{NODE}")["outcome"] == outcome


@pytest.mark.taped
def test_unused_address_that_a_node_translates_to_is_not_a_second_address(lab: RunningLab) -> None:
    rule = "OUTPUT -d 10.96.0.100 -p tcp -j DNAT --to-destination 10.16.0.172:8080"
    with changed(lab, f"{NODE}: iptables -t nat -I {rule}", f"{NODE}: iptables -t nat -D {rule}"):
        answer = trace(lab, WEB, f"node/{NODE}")
    assert (answer["outcome"], answer["reason"]) == ("fails", "unowned_address")


@pytest.mark.taped
@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("address", ["172.18.0.3", "100.64.0.3"])
def test_address_of_a_node_is_that_node_as_the_source(lab: RunningLab, address: str) -> None:
    assert trace(lab, f"{POD} --probe", address)["outcome"] == "delivered"


@pytest.mark.taped
@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("target", ["vpc2/tenant-b tcp 7070 --probe", "default/web-1 tcp 81 --ovs"])
def test_further_evidence_does_not_hide_a_certain_failure(lab: RunningLab, target: str) -> None:
    assert trace(lab, target, "default/client")["outcome"] == "fails"


@pytest.mark.taped
@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(("target", "error"), [("DROP", "ETIME"), ("REJECT --reject-with tcp-reset", "")])
def test_loss_after_the_syn_fails(lab: RunningLab, target: str, error: str) -> None:
    change = f"{SERVER}: iptables -A INPUT -p tcp -m conntrack --ctstate ESTABLISHED -j {target}"
    with changed(lab, change, f"{SERVER}: iptables -F"):
        assert not connects(lab, POD)
        probed = trace(lab, f"{POD} --probe")
    assert probed["outcome"] == "fails" and error in probed["attempt"]["error"]


def test_packet_from_an_underlay_is_last_seen_on_the_physical_network(lab: RunningLab) -> None:
    probed = trace(lab, f"{POD} --probe", "default/underlay")
    assert probed["findings"][0]["facts"]["last_seen"]["kind"] == "outside"


@pytest.mark.taped
@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("source", [SERVER, "default/web-0"])  # each has one of the endpoints on its node
def test_wire_is_untested_although_the_shown_endpoint_is_on_the_same_node(
    lab: RunningLab, source: str
) -> None:
    assert "wire" in [step["part"] for step in json_hops(trace(lab, "10.96.0.10 udp 53", source))]
