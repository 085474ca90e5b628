"""The policies that apply to a pod, and the pods that a policy applies to."""

from collections.abc import Iterator
from functools import partial

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.access.source import PODS
from ko_tui.backend.model.facts.policies import describe_subnet_rules, namespace_labels
from ko_tui.backend.model.names.kinds import list_optional
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.network.policies.decoding import POLICY_KINDS, decode_policy
from ko_tui.backend.network.policies.summary import summarize_rules
from ko_tui.backend.network.services.related_objects import RelatedObject
from ko_tui.texts.i18n import tr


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
    for kind in POLICY_KINDS:
        namespace = endpoint.namespace if KINDS[kind].resource.namespaced else None
        for item in list_optional(cluster, KINDS[kind], namespace):
            try:
                policy = decode_policy(kind, item.raw)
            except UnreadError as error:  # it may apply
                yield RelatedObject(kind, item.key, error.reason)
                continue
            if policy.selects(pod, partial(namespace_labels, cluster)):
                yield RelatedObject(kind, item.key, "; ".join(summarize_rules(policy)))
