"""The large cluster of ``make bench``: its proportions, and what ko-tui finds in it."""

from collections import Counter

import pytest

from tests.support.generated_faults.states import run_json
from tests.support.lab.big.lab import BigLab
from tests.support.lab.big.many_rules import ManyRules
from tests.support.lab.big.shape import REPLICAS

pytestmark = pytest.mark.lab


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(("pods", "many_rules"), [(100, False), (200, True)])
def test_cluster_is_healthy_and_its_policies_apply(pods: int, many_rules: bool) -> None:
    with BigLab(pods, many_rules=many_rules) as lab:
        findings = run_json(lab, "status").document["findings"]
        # A source route of the lab misroutes this pod.
        assert [(f["key"], f["object"]) for f in findings] == [("unreachable.dns", "default/web-0")]
        policy = lab.shape.late_policy
        peer = "blocked" if many_rules else "allowed"  # by an AdminNetworkPolicy
        for source, outcome in ((policy.peer.pods[0].key, peer), ("default/client", "blocked")):
            answer = run_json(lab, "trace", source, policy.app.pods[0].key, "tcp", "8080", "--ovn-only")
            assert answer.document["outcome"] == outcome, answer.explanation


def test_many_rules_has_its_proportions_and_splits_workloads() -> None:
    shape = ManyRules(5000)
    policies = [policy.spec for namespace in shape.namespaces for policy in namespace.policies]
    policies += shape.extra_policies
    selected = {(policy.direction, policy.namespace, policy.subject.pod_labels["app"]) for policy in policies}
    assert Counter(direction for direction, _, _ in selected) == {"ingress": 500, "egress": 250}
    assert len({pod.subnet for pod in shape.pods}) == len(shape.subnet_acls) == 100
    assert len({ip for pod in shape.pods for ip in pod.ips}) == 10_000
    for policy in shape.admin_policies:
        replicas = Counter((pod.namespace, pod.name.partition("-")[0]) for pod in policy.subject.pods)
        assert len({namespace for namespace, _ in replicas}) > 1 and min(replicas.values()) < REPLICAS
