"""Policies of every kind, decoded to one form."""

from typing import Any

import pytest

from ko_tui.backend.access.objects import KubeObject, Metadata
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.network.policies.admin_policies import is_predictable
from ko_tui.backend.network.policies.explanations import denying_rule
from ko_tui.backend.network.policies.peers import Peer
from ko_tui.backend.network.policies.policy import Action
from ko_tui.backend.network.policies.summary import summarize_rules
from tests.support.policies import cluster_policy, network_policy, security_group

EDGE = {"nodes": {"matchLabels": {"role": "edge"}}}


@pytest.mark.parametrize(
    ("peer", "words"),
    [
        (EDGE, "nodes with role=edge"),
        ({"nodes": {}}, "all nodes"),
        ({"domainNames": ["example.org"]}, "example.org"),
    ],
)
def test_summary_names_the_peer(peer: dict[str, Any], words: str) -> None:
    (summary,) = summarize_rules(cluster_policy(egress=[{"action": "Deny", "to": [peer]}]))
    assert summary.endswith(words)


@pytest.mark.parametrize(("role", "is_denied"), [("edge", True), ("worker", False)])
def test_nodes_peer_matches_only_selected_nodes(role: str, is_denied: bool) -> None:
    node = KubeObject(
        Metadata("n1", labels={"role": role}),
        status={"addresses": [{"type": "InternalIP", "address": "192.0.2.1"}]},
    )
    policy = cluster_policy(egress=[{"action": "Deny", "to": [EDGE]}])
    assert bool(denying_rule(policy, Peer(address="192.0.2.1"), "egress", lambda: [node])) is is_denied


def test_null_is_absent() -> None:
    rule = {"from": [{"ipBlock": None, "podSelector": {"matchLabels": None}}], "ports": None}
    policy = network_policy("prod", ingress=[rule], egress=None, policyTypes=None)
    assert policy.all_rules == network_policy("prod", ingress=[{"from": [{"podSelector": {}}]}]).all_rules
    assert policy.policy_types == ["ingress"]


@pytest.mark.parametrize(
    "change",
    [{"to": [{"serviceAccounts": {}}]}, {"to": []}, {"ports": [{"quic": {}}]}, {"action": "Log"}, {"to": 7}],
)
def test_unknown_content_does_not_decode(change: dict[str, Any]) -> None:
    with pytest.raises(UnreadError, match="cnp1"):
        cluster_policy(egress=[{"action": "Deny", "to": [EDGE], **change}])


@pytest.mark.parametrize(
    "change",
    [
        {"to": [{"domainNames": ["example.org"]}]},
        {"ports": [{"namedPort": "web"}]},
        {"protocols": [{"tcp": {}}]},
    ],
)
def test_rules_without_known_rows_are_not_predicted(change: dict[str, Any]) -> None:
    assert not is_predictable(cluster_policy(egress=[{"action": "Accept", "to": [EDGE], **change}]), (1, 16))


def test_security_group_rule_without_policy_denies() -> None:
    (rule,) = security_group({"remoteAddress": "10.0.0.0/8"}).all_rules
    assert rule.action is Action.DENY
