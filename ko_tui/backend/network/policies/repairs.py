"""Propose changes that make a policy allow a connection, and find what else they allow."""

from __future__ import annotations

from collections.abc import (
    Iterator,
    Mapping,
    Sequence,
)
from typing import Any

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.objects import Spec
from ko_tui.backend.access.source import PODS
from ko_tui.backend.network.policies.peers import (
    NAMESPACE_NAME,
    GroupMembers,
    Peer,
    Pods,
    is_one_workload,
    matches_peer,
    pods_behind,
)
from ko_tui.backend.network.policies.policy import SIDES, Policy, Rule
from ko_tui.backend.network.policies.summary import describe_subject, describe_traffic
from ko_tui.ovn.addresses import host_cidr
from ko_tui.texts.i18n import tr
from ko_tui.util.decoders import without_nulls

_Labels = Mapping[str, str]

_GENERATED_LABELS = frozenset(
    {
        "apps.kubernetes.io/pod-index",
        "batch.kubernetes.io/controller-uid",
        "batch.kubernetes.io/job-name",
        "controller-revision-hash",
        "controller-uid",
        "job-name",
        "pod-template-generation",
        "pod-template-hash",
        "statefulset.kubernetes.io/pod-name",
    }
)
"""Labels that differ between the pods of a workload, or between its rollouts."""
_WORKLOAD_LABELS = frozenset(
    {"app", "app.kubernetes.io/component", "app.kubernetes.io/instance", "app.kubernetes.io/name", "k8s-app"}
)


def policy_repairs(cluster: Cluster, policy: Policy, direction: str, peer: Peer) -> Iterator[Spec]:
    """Yield the fields of the spec to replace, the smallest change first. Raises ClusterError."""
    field = f"{direction}Rules" if policy.kind == "SecurityGroup" else direction
    written = without_nulls(policy.item.spec).get(
        field, []
    )  # a patch must keep the fields that are not decoded
    if policy.kind == "SecurityGroup":
        yield from ({field: [*written, rule]} for rule in _group_rules(policy.rules(direction), peer))
    elif policy.kind == "NetworkPolicy":
        yield from ({field: rules} for rules in _extended_rules(cluster, policy, direction, peer, written))
    else:
        yield from ({field: [rule, *written]} for rule in _admin_rules(cluster, policy, direction, peer))


def _extended_rules(
    cluster: Cluster, policy: Policy, direction: str, peer: Peer, written: Sequence[Spec]
) -> Iterator[list[Spec]]:
    """Add the peer to a rule that has the port, or the port to a rule that has the peer. Then add a new rule."""
    new_rule = {SIDES[direction]: [_policy_peer(cluster, peer, policy.item.namespace)]}
    if peer.port.isdecimal():
        new_rule["ports"] = [{"protocol": peer.protocol, "port": int(peer.port)}]
    for rule, fields in zip(policy.rules(direction), written, strict=True):
        if rule.covers_port(peer):
            lacking = SIDES[direction]
        elif "ports" in new_rule and rule.selects_peer(peer):
            lacking = "ports"
        else:
            continue
        extended = {**fields, lacking: [*fields.get(lacking, ()), *new_rule[lacking]]}
        yield [*written[: rule.index], extended, *written[rule.index + 1 :]]
    yield [*written, new_rule]


def _policy_peer(cluster: Cluster, peer: Peer, policy_namespace: str) -> Spec:
    """Return a peer for a NetworkPolicy. It selects the workload of a pod, or the address of anything else."""
    if peer.labels is None:
        return {"ipBlock": {"cidr": host_cidr(peer.address)}}
    pods = [pod.labels for pod in cluster.source.list(PODS, namespace=peer.namespace).items]
    selector = {"podSelector": {"matchLabels": _workload_labels(peer.labels, pods)}}
    if peer.namespace == policy_namespace:
        return selector
    return {"namespaceSelector": {"matchLabels": {NAMESPACE_NAME: peer.namespace}}, **selector}


def _workload_labels(labels: _Labels, pods: Sequence[_Labels]) -> _Labels:
    """Return the labels that name a pod's workload. If these also select other pods, return all its stable labels.

    Any other label alone, such as ``env=prod``, may be unique today and select another workload tomorrow.
    """
    stable = {key: value for key, value in labels.items() if key not in _GENERATED_LABELS}
    naming = {key: value for key, value in stable.items() if key in _WORKLOAD_LABELS}
    is_exact = all(stable.items() <= pod.items() for pod in pods if naming.items() <= pod.items())
    return naming if naming and is_exact else stable


def _admin_rules(cluster: Cluster, policy: Policy, direction: str, peer: Peer) -> Iterator[Spec]:
    """Yield a rule that passes the packet on to NetworkPolicies, and one that allows it."""
    if peer.labels is None:
        new_peer: Spec = {"networks": [host_cidr(peer.address)]}
    else:
        new_peer = {"pods": _policy_peer(cluster, peer, "")}
    rule: dict[str, Any] = {SIDES[direction]: [new_peer]}
    if peer.port.isdecimal():
        rule["ports"] = [{"portNumber": {"protocol": peer.protocol, "port": int(peer.port)}}]
    for action in ("Pass", "Accept" if policy.kind == "ClusterNetworkPolicy" else "Allow"):
        yield {"action": action, **rule}


def _group_rules(rules: Sequence[Rule], peer: Peer) -> Iterator[Spec]:
    """Yield a rule for the peer's address that ranks after the existing rules, and one that ranks before them."""
    priorities = [rule.priority for rule in rules] or [0]
    port = int(peer.port) if peer.port.isdecimal() else 0
    ports = {"portRangeMin": port, "portRangeMax": port} if port else {}
    for priority in (max(priorities) + 1, min(priorities) - 1):
        rule = {
            "ipVersion": "ipv6" if ":" in peer.address else "ipv4",
            "protocol": peer.protocol.lower(),
            "priority": priority,
            "remoteType": "address",
            "remoteAddress": peer.address,
            "policy": "allow",
        }
        yield rule | ports


def allowing_labels(policy: Policy, direction: str, peer: Peer) -> Iterator[_Labels]:
    """Yield the labels with which a pod would match a rule of a NetworkPolicy that has the connection's port."""
    entries = [entry for rule in policy.rules(direction) if rule.covers_port(peer) for entry in rule.peers]
    for pods in filter(None, map(pods_behind, entries)):
        required = pods.selector.get("matchLabels")
        if required and matches_peer(Pods({}, pods.namespaces), peer):
            yield required


def wide_permissions(old: Policy, new: Policy, name: str) -> Iterator[str]:
    """Yield a sentence for each new permission, and for the subject, that covers more than one workload."""
    for direction in SIDES:
        for rule in _new_permissions(old.rules(direction), new.rules(direction)):
            if len(rule.peers) != 1 or not is_one_workload(rule.peers[0]):
                yield tr(
                    "{name} then allows {rule}. This includes every future pod that matches.",
                    name=name,
                    rule=describe_traffic(new, rule),
                )
    if isinstance(new.subject, GroupMembers) or is_one_workload(new.subject):
        return
    if new.kind != "NetworkPolicy" or new.subject.selector_texts:
        yield tr("{name} applies to {pods}, including future pods.", name=name, pods=describe_subject(new))
    else:
        yield tr("{name} applies to all pods in its namespace, including future pods.", name=name)


def _new_permissions(old: Sequence[Rule], new: Sequence[Rule]) -> Iterator[Rule]:
    """Yield each added rule. For a changed rule, yield the peers and ports that are newly allowed together."""
    old = [replace(rule, index=0) for rule in old]  # a rule that only moved is the same
    new = [replace(rule, index=0) for rule in new]
    replaced = (rule for rule in old if rule not in new)
    for rule in new:
        if rule not in old:
            before = next(replaced, rule)
            peers = [peer for peer in rule.peers if peer not in before.peers]
            ports = [port for port in rule.ports if port not in before.ports]
            yield replace(rule, peers=peers or rule.peers, ports=ports or rule.ports)
