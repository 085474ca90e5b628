"""Build decoded policies."""

from typing import Any

from ko_tui.backend.access.objects import KubeObject, Metadata
from ko_tui.backend.network.policies.decoding import decode_policy
from ko_tui.backend.network.policies.policy import Policy


def network_policy(namespace: str, **spec: Any) -> Policy:
    return decode_policy("NetworkPolicy", KubeObject(Metadata("np1", namespace), spec=spec))


def cluster_policy(**spec: Any) -> Policy:
    """Return a policy that applies to all pods."""
    return decode_policy(
        "ClusterNetworkPolicy", KubeObject(Metadata("cnp1"), spec={"subject": {"namespaces": {}}, **spec})
    )


def security_group(*ingress: Any) -> Policy:
    return decode_policy("SecurityGroup", KubeObject(Metadata("sg1"), spec={"ingressRules": list(ingress)}))
