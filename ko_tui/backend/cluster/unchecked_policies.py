"""NetworkPolicies that are not in OVN, because kube-ovn-controller runs with ``--enable-np=false``.

Another component, such as Cilium, may enforce them. OVN's flows then do not decide whether a connection works.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import partial
from typing import NamedTuple

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.controller import controller_flags
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.policies import policy_applies
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import NETWORK_POLICIES, PODS

POLICIES_AGE = 15.0  # seconds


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
    fetch = partial(_policies_by_pod, cluster, endpoint.namespace)
    by_pod = cluster.cache.get(("unchecked policies", endpoint.namespace), fetch, max_age=POLICIES_AGE).value
    return by_pod.get(endpoint.name, _NONE)


def _policies_by_pod(cluster: Cluster, namespace: str) -> Mapping[str, UncheckedPolicies]:
    fetch = partial(cluster.source.list, NETWORK_POLICIES)
    listing = cluster.cache.get("network policies", fetch, max_age=POLICIES_AGE).value
    policies = [policy for policy in listing.items if policy.namespace == namespace]
    if not policies:
        return {}
    pods = cluster.source.list(PODS, namespace=namespace).items
    return {pod.name: _selecting(cluster, policies, pod) for pod in pods}


def _selecting(cluster: Cluster, policies: Sequence[KubeObject], pod: KubeObject) -> UncheckedPolicies:
    selecting = [policy for policy in policies if policy_applies(cluster, "NetworkPolicy", policy, pod)]
    return UncheckedPolicies(
        ingress=tuple(policy.key for policy in selecting if "Ingress" in _policy_types(policy)),
        egress=tuple(policy.key for policy in selecting if "Egress" in _policy_types(policy)),
    )


def _policy_types(policy: KubeObject) -> Sequence[str]:
    """Return ``spec.policyTypes``, with the default that the API server sets."""
    return policy.spec.get("policyTypes") or (
        ("Ingress", "Egress") if policy.spec.get("egress") else ("Ingress",)
    )
