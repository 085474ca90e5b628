"""The policies that apply to a pod, and the pods that a policy applies to."""

from __future__ import annotations

from collections.abc import Iterator

from ko_tui.backend.cluster.connection import Connection
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.policies import KINDS, WIDE, RelatedObject, applies, listed, refusals_of_subnet
from ko_tui.backend.diagnosis.cause import policy_words
from ko_tui.backend.source import PODS
from ko_tui.i18n import tr
from ko_tui.ovn.object_ref import ObjectRef

POLICIES = (*dict(WIDE), "NetworkPolicy", "SecurityGroup")
"""The kinds that allow or deny traffic."""


def policies_of(cluster: Connection, endpoint: Endpoint) -> list[RelatedObject]:
    """Return the policies of every kind that apply to a pod, with their rules. Raises ClusterError."""
    policies = list(_selecting_policies(cluster, endpoint))
    existing_groups = {policy.name for policy in policies if policy.kind == "SecurityGroup"}
    for name in sorted(set(endpoint.security_groups) - existing_groups):
        effect = tr("named by the pod, but not found: all traffic of the pod is dropped")
        policies.append(RelatedObject("SecurityGroup", name, effect))
    if endpoint.switch and (rules := refusals_of_subnet(cluster, endpoint.switch)):
        policies.append(RelatedObject("Subnet", endpoint.switch, rules))
    return policies


def _selecting_policies(cluster: Connection, endpoint: Endpoint) -> Iterator[RelatedObject]:
    pod = cluster.source.get(PODS, endpoint.namespace, endpoint.name)
    for kind in POLICIES:
        for policy in listed(cluster, KINDS[kind], endpoint.namespace if KINDS[kind].namespaced else None):
            if applies(cluster, kind, policy, pod):
                _, rules = policy_words(kind, policy.spec, policy.namespace)
                yield RelatedObject(kind, policy.key, "; ".join(rules))


def selected_pods(cluster: Connection, policy_ref: ObjectRef) -> list[str]:
    """Return the keys of the pods that a policy or security group applies to, sorted. Raises ClusterError."""
    policy = cluster.source.get(KINDS[policy_ref.kind], policy_ref.namespace, policy_ref.name)
    pods = cluster.source.list(PODS, namespace=policy.namespace or None).items
    return sorted(pod.key for pod in pods if applies(cluster, policy_ref.kind, policy, pod))
