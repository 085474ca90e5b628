"""The pods that a policy or security group applies to."""

from functools import partial

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.access.source import PODS
from ko_tui.backend.model.facts.policies import namespace_labels
from ko_tui.backend.network.policies.decoding import decode_policy
from ko_tui.ovn.object_ref import ObjectRef


def selected_pods(cluster: Cluster, policy_ref: ObjectRef) -> list[str]:
    """Return the keys of the pods that a policy or security group applies to, sorted. Raises ClusterError."""
    item = cluster.source.get(KINDS[policy_ref.kind].resource, policy_ref.namespace, policy_ref.name)
    policy = decode_policy(policy_ref.kind, item)
    pods = cluster.source.list(PODS, namespace=item.namespace or None).items
    return sorted(pod.key for pod in pods if policy.selects(pod, partial(namespace_labels, cluster)))
