"""Which network policies, security groups and subnet rules apply to a pod.

Sources: the Kubernetes API reference (NetworkPolicy), the subjects of the Network Policy API, and kube-ovn
pkg/apis/kubeovn/v1 (SecurityGroup, Subnet). All functions raise ClusterError if an object cannot be read.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from typing import Any

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import pod_endpoints
from ko_tui.backend.cluster.label_selectors import selector_matches
from ko_tui.backend.kinds.subnets import Subnet
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import NAMESPACES, SUBNETS, NotFoundError
from ko_tui.i18n import join, plural, tr


def namespace_labels(cluster: Cluster, namespace: str) -> Mapping[str, str]:
    """Return the labels of a namespace, cached for a minute."""
    fetch = partial(cluster.source.get, NAMESPACES, "", namespace)
    return cluster.cache.get(("namespace-labels", namespace), fetch, max_age=60).value.labels


def policy_applies(cluster: Cluster, kind: str, policy: KubeObject, pod: KubeObject) -> bool:
    """Return whether a policy of any kind, or a security group, applies to a pod."""
    if kind == "SecurityGroup":
        return any(policy.name in nic.security_groups for nic in pod_endpoints(pod))
    if kind == "NetworkPolicy":
        selector = policy.spec.get("podSelector") or {}
        return policy.namespace == pod.namespace and selector_matches(selector, pod.labels)
    return _subject_matches(cluster, policy.spec.get("subject") or {}, pod)


def _subject_matches(cluster: Cluster, subject: Mapping[str, Any], pod: KubeObject) -> bool:
    """Return whether the subject of a cluster-wide policy includes a pod."""
    if subject.get("namespaces") is not None:
        return selector_matches(subject["namespaces"], namespace_labels(cluster, pod.namespace))
    pods = subject.get("pods")
    if not isinstance(pods, Mapping) or not selector_matches(pods.get("podSelector") or {}, pod.labels):
        return False
    return selector_matches(pods.get("namespaceSelector") or {}, namespace_labels(cluster, pod.namespace))


def describe_subnet_rules(cluster: Cluster, name: str) -> str:
    """Return a summary of the ACLs and privacy of a Subnet; "" if it has neither, or does not exist."""
    try:
        subnet = Subnet(cluster.source.get(SUBNETS, "", name))
    except NotFoundError:
        return ""
    rules = []
    if subnet.acls:
        rules.append(plural(len(subnet.acls), "{count} ACL of its own", "{count} ACLs of its own"))
    if subnet.private and subnet.allowed_subnets:
        rules.append(tr("private: only {allowed} may connect", allowed=", ".join(subnet.allowed_subnets)))
    elif subnet.private:
        rules.append(tr("private: other subnets cannot connect"))
    return join("; ", rules)
