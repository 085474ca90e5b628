"""Sentences of single stages, on the saved model."""

from collections.abc import Iterator

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.ovn.explain.model import ExplainedStage, ExplainedTrace
from ko_tui.ovn.explain.trace.explain import explain_trace
from ko_tui.ovn.output.ovn_trace import parse
from tests.support.saved import open_model


@pytest.fixture(scope="module")
def model() -> Iterator[Cluster]:
    session = open_model()
    session.inventory()
    yield session
    session.close()


def traced(session: Cluster, line: str) -> ExplainedTrace:
    return trace_request(session, parse_line(line)).explained


def first(explained: ExplainedTrace, name: str) -> ExplainedStage:
    return next(made for made in explained.stages if made.stage.name == name)


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("line", "stage", "answer"),
    [
        (
            "default/client default/server tcp 80",
            "ls_in_check_port_sec",
            "port security violation by the sender: no",
        ),
        (
            "default/client default/server tcp 80 src-ip=10.16.0.99",
            "ls_in_check_port_sec",
            "port security violation by the sender: yes",
        ),
        ("default/client svc/default/hairpin tcp 80", "ls_in_pre_hairpin", "hairpin traffic: yes"),
        ("default/client default/server tcp 80", "ls_in_pre_hairpin", "hairpin traffic: no"),
    ],
)
def test_a_question_has_its_answer(model: Cluster, line: str, stage: str, answer: str) -> None:
    assert any(sentence.text.endswith(answer) for sentence in first(traced(model, line), stage).actions)


def test_an_answer_that_the_trace_does_not_tell_is_not_made_up() -> None:
    text = (
        'ingress(dp="r", inport="p")\n---\n'
        " 1. lr_in_lookup_neighbor (x): arp, priority 1, uuid 0a1b2c3d\n"
        "    reg9[2] = lookup_arp(inport, arp.spa, arp.sha);\n    next;\n"
    )
    sentences = explain_trace(parse(text)).stages[0].actions
    assert sentences[0].text.endswith("table (input port, ARP sender IP, ARP sender MAC)")


def test_the_default_of_the_rules_is_told_as_such(model: Cluster) -> None:
    by_default = first(traced(model, "default/client default/server tcp 80"), "ls_in_acl")
    assert by_default.actions[0].text == "Allow it: no ACL matches (default)"
    by_rule = first(traced(model, "default/client prod/db-0 tcp 5432"), "ls_out_acl")
    assert not any("default" in sentence.text for sentence in by_rule.actions)


def test_an_answer_passes_as_such(model: Cluster) -> None:
    explained = traced(model, "default/server default/client tcp 40000 ct=est,rpl;est,rpl")
    assert "reply of an allowed connection" in first(explained, "ls_in_acl").actions[0].text
    assert explained.notes[0].startswith("This is the reply of default/server to 10.16.0.10")


def test_the_pods_of_a_subnet_on_a_node_are_named(model: Cluster) -> None:
    policy = first(traced(model, "default/client 8.8.8.8 icmp"), "lr_in_policy")
    assert policy.match is not None
    assert "(Subnet ovn-default, Node kube-ovn-worker)" in policy.match.text


def test_a_range_of_one_port_is_that_port(model: Cluster) -> None:
    rule = first(traced(model, "default/client prod/db-0 tcp 5432"), "ls_out_acl")
    assert rule.match is not None
    assert rule.match.text.endswith("the TCP destination port is 5432")


def test_what_is_allowed_for_the_gateway_is_no_network_policy(model: Cluster) -> None:
    rule = first(traced(model, "default/client 10.16.0.1 icmp"), "ls_in_pre_acl")
    assert rule.use == "traffic with the subnet's gateway is always allowed, regardless of NetworkPolicies"


@pytest.mark.parametrize(
    ("match", "priority", "reason"),
    [
        (
            'inport == "up" && outport == "up" && ip4.dst == 192.0.2.7',
            150,
            "the router translates this address",
        ),
        ("1", 0, "the MAC of the next hop cannot be found"),
    ],
)
def test_a_drop_behind_the_routes_has_its_reason(match: str, priority: int, reason: str) -> None:
    text = f"""# tcp,reg14=0x1
ingress(dp="vpc", inport="up")
------------------------------
21. lr_in_arp_resolve (northd.c:1): {match}, priority {priority}, uuid 0a1b2c3d
    drop;
"""
    assert f"lr_in_arp_resolve: {reason}" in explain_trace(parse(text)).headline
