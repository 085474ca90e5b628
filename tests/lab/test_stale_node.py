"""A node lacks the load balancer of a Service. Each outcome is compared with real connections."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from tests.support.faults.making import at
from tests.support.generated_faults.network import ConnectedLab, nat_command
from tests.support.generated_faults.states import run_json
from tests.support.lab.running import RunningLab
from tests.support.lab_connections import CLIENT, NODE, WEB, changed, connects, outcome_apart_from_wire

pytestmark = pytest.mark.lab
ADDRESS = WEB.split()[0]


@pytest.fixture(scope="module")
def lab() -> Iterator[RunningLab]:
    with ConnectedLab() as running:
        assert connects(running, WEB, attempts=20)
        at(running, f"{NODE}: ovs-ofctl del-flows br-int ip,nw_dst={ADDRESS}")
        at(running, f"{NODE}: ovs-appctl revalidator/purge")
        yield running


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("options", [(), ("--ovs",)], ids=str)
def test_kube_proxy_serves_it(lab: RunningLab, options: tuple[str, ...]) -> None:
    assert connects(lab, WEB, attempts=20)
    answer = run_json(lab, "trace", CLIENT, *WEB.split(), *options)

    assert outcome_apart_from_wire(answer.document) == "delivered", answer.explanation
    for path in answer.document["paths"]:
        assert {("openflow", "rewrites"), ("nat", "rewrites")} <= {
            (hop["part"], hop["effect"]) for hop in path["request"]
        }


def test_it_fails_without_a_rule_of_kube_proxy(lab: RunningLab) -> None:
    with changed(lab, f"{NODE}: {nat_command(())}", f"{NODE}: {nat_command()}"):
        assert not connects(lab, WEB, attempts=3)
        answer = run_json(lab, "trace", CLIENT, *WEB.split())
    assert (answer.document["outcome"], answer.document["reason"]) == ("fails", "node_differs")


def test_a_reply_that_bypasses_kube_proxy_is_not_delivered(lab: RunningLab) -> None:
    with changed(lab, f"{NODE}: iptables -t nat -F POSTROUTING", f"{NODE}: {nat_command()}"):
        assert not connects(lab, WEB, attempts=3)
        assert not run_json(lab, "trace", CLIENT, *WEB.split()).document["ok"]


def test_it_is_not_checked_where_the_node_cannot_be_followed(lab: RunningLab) -> None:
    rule = "FORWARD -m time --datestop 2001-01-01 -j DROP"
    with changed(lab, f"{NODE}: iptables -I {rule}", f"{NODE}: iptables -D {rule}"):
        assert connects(lab, WEB, attempts=20)
        answer = run_json(lab, "trace", CLIENT, *WEB.split())
    assert (answer.document["outcome"], answer.document["reason"]) == ("not_checked", "node_differs")


def test_an_acl_of_the_client_does_not_stop_the_reply(lab: RunningLab) -> None:
    drop = """acl-add ovn-default to-lport 1500 'outport == "server.default" && tcp' drop"""
    with changed(
        lab, f"nb: {drop} -- acl-add ovn-default from-lport 1500 tcp allow-related", "nb: acl-del ovn-default"
    ):
        assert connects(lab, WEB, attempts=20)
        assert run_json(lab, "trace", CLIENT, *WEB.split()).document["ok"] is not False
