"""The policies that apply to a pod, and the pods that a policy applies to."""

from __future__ import annotations

from collections.abc import Iterator

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.kinds import list_optional
from ko_tui.backend.cluster.policies import describe_subnet_rules, policy_applies
from ko_tui.backend.cluster.related_objects import RelatedObject
from ko_tui.backend.diagnosis.policy_summary import describe_policy
from ko_tui.backend.kinds.registry import CLUSTER_POLICY_KINDS, KINDS
from ko_tui.backend.source import PODS
from ko_tui.i18n import tr

POLICIES = (*CLUSTER_POLICY_KINDS, "NetworkPolicy", "SecurityGroup")
"""The kinds that allow or deny traffic."""


def policies_of(cluster: Cluster, endpoint: Endpoint) -> list[RelatedObject]:
    """Return the policies of every kind that apply to a pod, with their rules. Raises ClusterError."""
    policies = list(_selecting_policies(cluster, endpoint))
    existing_groups = {policy.name for policy in policies if policy.kind == "SecurityGroup"}
    for name in sorted(set(endpoint.security_groups) - existing_groups):
        effect = tr("referenced by the pod, but not found: all traffic of the pod is dropped")
        policies.append(RelatedObject("SecurityGroup", name, effect))
    if endpoint.switch and (rules := describe_subnet_rules(cluster, endpoint.switch)):
        policies.append(RelatedObject("Subnet", endpoint.switch, rules))
    return policies


def _selecting_policies(cluster: Cluster, endpoint: Endpoint) -> Iterator[RelatedObject]:
    pod = cluster.source.get(PODS, endpoint.namespace, endpoint.name)
    for kind in POLICIES:
        for policy in list_optional(
            cluster, KINDS[kind], endpoint.namespace if KINDS[kind].resource.namespaced else None
        ):
            if policy_applies(cluster, kind, policy.raw, pod):
                _, rules = describe_policy(kind, policy.raw.spec, policy.namespace)
                yield RelatedObject(kind, policy.key, "; ".join(rules))
