"""NetworkPolicies that are not in OVN, because kube-ovn-controller runs with ``--enable-np=false``.

Another component, such as Cilium, may enforce them. OVN's flows then do not decide whether a connection works.
"""

from collections.abc import Mapping, Sequence
from functools import partial
from typing import NamedTuple

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import NETWORK_POLICIES, PODS
from ko_tui.backend.model.facts.controller import controller_flags
from ko_tui.backend.model.facts.policies import namespace_labels
from ko_tui.backend.model.shared_facts import object_fact
from ko_tui.backend.network.policies.decoding import decode_policy
from ko_tui.backend.network.policies.policy import Policy


class UncheckedPolicies(NamedTuple):
    """The keys of the policies that select a pod, by the direction that they restrict."""

    ingress: tuple[str, ...] = ()
    egress: tuple[str, ...] = ()


_NONE = UncheckedPolicies()


def unchecked_policies(cluster: Cluster, endpoint: Endpoint) -> UncheckedPolicies:
    """Return the NetworkPolicies of a pod or VM that Kube-OVN ignores. Raises ClusterError."""
    if (
        endpoint.kind not in ("pod", "vm")
        or not endpoint.lsp
        or controller_flags(cluster).enable_np is not False
    ):
        return _NONE
    return _policies_by_pod(cluster, endpoint.namespace).get(endpoint.name, _NONE)


@object_fact
def _all_policies(cluster: Cluster) -> Sequence[KubeObject]:
    return cluster.source.list(NETWORK_POLICIES).items


@object_fact
def _policies_by_pod(cluster: Cluster, namespace: str) -> Mapping[str, UncheckedPolicies]:
    policies = [
        decode_policy("NetworkPolicy", item) for item in _all_policies(cluster) if item.namespace == namespace
    ]
    if not policies:
        return {}
    pods = cluster.source.list(PODS, namespace=namespace).items
    return {pod.name: _selecting(cluster, policies, pod) for pod in pods}


def _selecting(cluster: Cluster, policies: Sequence[Policy], pod: KubeObject) -> UncheckedPolicies:
    selecting = [policy for policy in policies if policy.selects(pod, partial(namespace_labels, cluster))]
    return UncheckedPolicies(
        ingress=tuple(policy.item.key for policy in selecting if "ingress" in policy.policy_types),
        egress=tuple(policy.item.key for policy in selecting if "egress" in policy.policy_types),
    )
