"""A node lacks the load balancer of a Service. Each outcome is compared with real connections."""

from collections.abc import Iterator

import pytest

from tests.support.faults.making import at
from tests.support.generated_faults.network import ConnectedLab, nat_command
from tests.support.generated_faults.states import run_json
from tests.support.lab.running import RunningLab
from tests.support.lab_connections import (
    CLIENT,
    NODE,
    UNDO_ACLS,
    WEB,
    changed,
    connects,
    read_outcome,
)

pytestmark = [pytest.mark.lab, pytest.mark.taped]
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

    assert read_outcome(answer.document) == "passes", answer.explanation
    for path in answer.document["paths"]:
        assert {("openflow", "rewrites"), ("nat", "rewrites")} <= {
            (hop["part"], hop["effect"]) for hop in path["request"]
        }


NAT = f"{NODE}: {nat_command()}"
ODD_RULE = "FORWARD -m time --datestop 2001-01-01 -j DROP"
ACLS = """nb: acl-add ovn-default to-lport 1500 'outport == "server.default" && tcp' drop"""
ACLS += " -- acl-add ovn-default from-lport 1500 tcp allow-related"
CHANGES = {  # the change, its undoing, whether the connection works, and the outcomes that may be reported
    "no rule of kube-proxy": (f"{NODE}: {nat_command(())}", NAT, False, {"fails"}),
    "the reply bypasses kube-proxy": (
        f"{NODE}: iptables -t nat -F POSTROUTING",
        NAT,
        False,
        {"fails", "not_checked"},
    ),
    "unknown rule": (
        f"{NODE}: iptables -I {ODD_RULE}",
        f"{NODE}: iptables -D {ODD_RULE}",
        True,
        {"not_checked"},
    ),
    "ACL of the client": (ACLS, UNDO_ACLS, True, {"delivered", "allowed", "not_checked"}),
}


@pytest.mark.parametrize("name", CHANGES)
def test_the_outcome_after_a_further_change(lab: RunningLab, name: str) -> None:
    change, undo, works, outcomes = CHANGES[name]
    with changed(lab, change, undo):
        assert connects(lab, WEB, attempts=20 if works else 3) is works
        document = run_json(lab, "trace", CLIENT, *WEB.split()).document
    assert document["outcome"] in outcomes
    assert document["reason"] == "node_differs" or len(outcomes) > 1
