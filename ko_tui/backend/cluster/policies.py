"""The objects related to an endpoint: policies that select it, Services that send to it, its interface; as YAML too.

Facts: Kubernetes API reference (NetworkPolicy, EndpointSlice, label selectors), the network policy API's subjects,
kube-ovn pkg/apis/kubeovn/v1 (SecurityGroup, Subnet), ovs-vswitchd.conf.db(5) (Interface).
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import pod_endpoints
from ko_tui.backend.cluster.label_selectors import selector_matches
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import (
    NAMESPACES,
    SUBNETS,
    NotFoundError,
)
from ko_tui.i18n import join, plural, tr


def namespace_labels(cluster: Cluster, namespace: str) -> Mapping[str, str]:
    """Return the labels of a namespace, at most a minute old. Raises ClusterError kinds."""
    ask: Callable[[], KubeObject] = lambda: cluster.source.get(NAMESPACES, "", namespace)  # noqa: E731
    return cluster.cache.get(("namespace-labels", namespace), ask, max_age=60).value.labels


def policy_applies(cluster: Cluster, kind: str, policy: KubeObject, pod: KubeObject) -> bool:
    """Return whether a policy of any kind, or a security group, applies to a pod."""
    if kind == "SecurityGroup":
        return any(policy.name in end.security_groups for end in pod_endpoints(pod))
    if kind == "NetworkPolicy":
        return policy.namespace == pod.namespace and selector_matches(
            policy.spec.get("podSelector") or {}, pod.labels
        )
    return _subject_is(cluster, policy.spec.get("subject") or {}, pod)


def _subject_is(cluster: Cluster, subject: Mapping[str, Any], pod: KubeObject) -> bool:
    """Return whether a cluster-wide policy applies to this pod."""

    if subject.get("namespaces") is not None:
        return selector_matches(subject["namespaces"], namespace_labels(cluster, pod.namespace))
    pods = subject.get("pods")
    if not isinstance(pods, Mapping) or not selector_matches(pods.get("podSelector") or {}, pod.labels):
        return False
    return selector_matches(pods.get("namespaceSelector") or {}, namespace_labels(cluster, pod.namespace))


def describe_subnet_rules(cluster: Cluster, name: str) -> str:
    """Return what the pod's subnet itself refuses, in words; "" when nothing."""
    try:
        spec = cluster.source.get(SUBNETS, "", name).spec
    except NotFoundError:
        return ""
    parts = []
    if spec.get("acls"):
        parts.append(plural(len(spec["acls"]), "{count} ACL of its own", "{count} ACLs of its own"))
    if spec.get("private"):
        allowed = ", ".join(map(str, spec.get("allowSubnets") or []))
        parts.append(
            tr("private: only {allowed} may connect", allowed=allowed)
            if allowed
            else tr("private: other subnets cannot connect")
        )
    return join("; ", parts)
