"""``why POD`` and ``status`` notice losses that the logical flows do not have."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing

import pytest

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.cluster.question import fresh_facts
from ko_tui.backend.access.session import open_session
from ko_tui.backend.commands.status import node_connections
from ko_tui.backend.commands.status.query import Status
from tests.support.generated_faults.network import ConnectedLab
from tests.support.generated_faults.states import run_json
from tests.support.lab.running import RunningLab
from tests.support.lab_connections import CLIENT, DNS, NODE, changed, connects

pytestmark = [pytest.mark.lab, pytest.mark.slow]
FLOW = "br-int table=0,priority=500,udp,tp_dst=53"
MISDIRECT = f"{NODE}: ovs-ofctl add-flow {FLOW},actions=output:ovn0"  # no drop counter shows it
REDIRECT = f"{NODE}: ovs-ofctl --strict del-flows {FLOW}"


@pytest.fixture(scope="module")
def lab() -> Iterator[RunningLab]:
    with ConnectedLab() as running:
        yield running


def alarms(lab: RunningLab, *words: str) -> list[tuple[str, str]]:
    findings = run_json(lab, *words).document["findings"]
    return [(item["key"], item["facts"].get("reason")) for item in findings if item["severity"] != "info"]


def test_a_healthy_cluster_delivers_them(lab: RunningLab) -> None:
    steps = [step["facts"] for step in run_json(lab, "why", CLIENT).document["checks"]]
    outcomes = {step["target"]: step["outcome"] for step in steps if "target" in step}
    assert outcomes == {"gateway": "delivered", "dns": "delivered", "api": "allowed", "outside": "allowed"}
    nodes = run_json(lab, "status").document["connections"]["nodes"]
    assert [node["outcome"] for node in nodes] == ["delivered"] * 3


def test_openflow_that_differs(lab: RunningLab) -> None:
    with changed(lab, MISDIRECT, REDIRECT):
        assert not connects(lab, DNS)
        assert alarms(lab, "why", CLIENT) == [("connection.dns", "node_differs")]
        assert alarms(lab, "status") == [("unreachable.dns", "node_differs")]


@pytest.mark.parametrize(
    ("place", "rule", "key"),
    [
        (CLIENT, "iptables -A OUTPUT -p udp -j DROP", "connection.dns"),
        (CLIENT, "ip6tables -A OUTPUT -p icmpv6 --icmpv6-type echo-request -j DROP", "connection.gateway"),
        (NODE, "iptables -A FORWARD -i ovn0 -j DROP", "connection.outside"),
    ],
)
def test_a_firewall(lab: RunningLab, place: str, rule: str, key: str) -> None:
    with changed(lab, f"{place}: {rule}", f"{place}: {rule.replace('-A', '-D')}"):
        assert alarms(lab, "why", CLIENT) == [(key, "kernel.firewall")]


def test_the_probe_finds_what_cannot_be_read(lab: RunningLab) -> None:
    rule = "INPUT -p udp -m u32 --u32 0=0:0xffffffff -j DROP"
    with changed(lab, f"{CLIENT}: iptables -A {rule}", f"{CLIENT}: iptables -D {rule}"):
        assert run_json(lab, "why", CLIENT).status == 3
        assert "connection.dns" in dict(alarms(lab, "why", CLIENT, "--probe"))


def test_two_rules_are_two_causes(lab: RunningLab) -> None:
    rules = "iptables -A OUTPUT -p icmp -j DROP; iptables -A OUTPUT -p udp -j DROP"
    with changed(lab, f"{CLIENT}: {rules}", f"{CLIENT}: iptables -F"):
        assert dict(alarms(lab, "why", CLIENT)).keys() == {"connection.gateway", "connection.dns"}


def test_a_repeated_status_keeps_a_loss_until_it_ends(
    lab: RunningLab, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(node_connections, "FAILURE_SECONDS", 0)
    server = "kube-system/coredns-7d9c4-abcde"
    with closing(open_session(SessionOptions(kubeconfig=str(lab.kubeconfig), is_long_lived=True))) as session:

        def has_loss() -> bool:
            with fresh_facts():
                return any(finding.key == "unreachable.dns" for finding in Status().run(session).findings)

        with changed(lab, f"{server}: iptables -A INPUT -p udp -j DROP", f"{server}: iptables -F"):
            assert [has_loss(), has_loss(), has_loss()] == [True] * 3
        assert not has_loss()
