"""The pods that a policy or security group applies to."""

from __future__ import annotations

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.policies import policy_applies
from ko_tui.backend.kinds.registry import KINDS
from ko_tui.backend.source import PODS
from ko_tui.ovn.object_ref import ObjectRef


def selected_pods(cluster: Cluster, policy_ref: ObjectRef) -> list[str]:
    """Return the keys of the pods that a policy or security group applies to, sorted. Raises ClusterError."""
    policy = cluster.source.get(KINDS[policy_ref.kind].resource, policy_ref.namespace, policy_ref.name)
    pods = cluster.source.list(PODS, namespace=policy.namespace or None).items
    return sorted(pod.key for pod in pods if policy_applies(cluster, policy_ref.kind, policy, pod))
