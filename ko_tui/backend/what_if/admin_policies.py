"""Write an AdminNetworkPolicy, BaselineAdminNetworkPolicy or ClusterNetworkPolicy as northbound rows.

Names, priorities and matches are those of Kube-OVN 1.13 to 1.17 (pkg/controller, pkg/ovs/ovn-nb-acl.go).
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.label_selectors import format_selector
from ko_tui.backend.what_if.manifests import ObjectManifest, UnsupportedChangeError
from ko_tui.backend.what_if.northbound import (
    DIRECTIONS,
    FIRST_TIERED_RELEASE,
    AclSpec,
    NorthboundTransaction,
    TrafficDirection,
)
from ko_tui.backend.what_if.notes import selection_note
from ko_tui.backend.what_if.policies import FAMILIES, PolicyNames, delete_policy, port_matches
from ko_tui.backend.what_if.workloads import Workloads
from ko_tui.i18n import tr

_MAX_RULES = {"AdminNetworkPolicy": 100, "ClusterNetworkPolicy": 25}  # each rule has its own ACL priority
_HIGHEST_ADMIN_PRIORITY = 30000
_HIGHEST_BASELINE_PRIORITY = 1800
_ADMIN_TIER = 1
_BASELINE_TIER = 3
_ACL_ACTIONS = {"Deny": "drop", "Pass": "pass"}

_Fields = Mapping[str, Any]


def put_admin_policy(cluster: Cluster, policy: ObjectManifest, transaction: NorthboundTransaction) -> None:
    """Create or replace a cluster-wide policy. Raises UnsupportedChangeError."""
    _check_supported(cluster, policy.kind, transaction.release)
    workloads = Workloads(cluster, transaction.notes)
    delete_policy(policy, transaction)
    acls: list[AclSpec] = []
    for direction in DIRECTIONS:
        for index, rule in enumerate(policy.spec.get(direction.name) or []):
            acls += _rule_acls(policy, direction, index, rule, workloads, transaction)
    subject = policy.spec.get("subject") or {}
    pods = [pod for pod in workloads.pods(*_selectors(subject)) if not pod.why_untraceable]
    names = PolicyNames.of(policy)
    transaction.put_port_group(names.port_group, [pod.lsp for pod in pods], acls, names.port_group_ids())
    transaction.notes.append(selection_note(policy, pods, _subject_text(subject)))


def _check_supported(cluster: Cluster, kind: str, release: tuple[int, int]) -> None:
    if release < FIRST_TIERED_RELEASE:
        raise UnsupportedChangeError(tr("{kind} needs Kube-OVN 1.13 or later.", kind=kind))
    arguments = _controller_arguments(cluster)
    if arguments and arguments.isdisjoint(("--enable-anp", "--enable-anp=true")):
        raise UnsupportedChangeError(
            tr("kube-ovn-controller ignores {kind}.", kind=kind), tr("Start it with --enable-anp=true.")
        )


def _controller_arguments(cluster: Cluster) -> set[str]:
    """Return the command-line arguments of kube-ovn-controller. A snapshot has none."""
    arguments: set[str] = set()
    for pod in cluster.app_pods("kube-ovn-controller"):
        for container in pod.spec.get("containers") or []:
            arguments.update(map(str, container.get("command") or ()), map(str, container.get("args") or ()))
    return arguments


def _rule_acls(
    policy: ObjectManifest,
    direction: TrafficDirection,
    index: int,
    rule: _Fields,
    workloads: Workloads,
    transaction: NorthboundTransaction,
) -> Iterator[AclSpec]:
    """Write the address sets of a rule, and yield its ACLs."""
    names = PolicyNames.of(policy)
    action = _ACL_ACTIONS.get(rule["action"], "allow-related")
    peers = [ip for peer in rule.get(direction.peers_key) or [] for ip in _peer_addresses(peer, workloads)]
    ports = [port.get("portNumber") or port["portRange"] for port in rule.get("ports") or ()]
    for family in FAMILIES:
        addresses = family.select(peers)
        if not addresses:
            continue
        address_set = f"{names.port_group}.{direction.name}.{index}.{family.name}"
        transaction.put_address_set(address_set, addresses, names.address_set_ids(direction))
        peer_match = f"{family.field}.{direction.remote} == ${address_set}"
        for port_match in port_matches(ports, workloads, ""):
            yield AclSpec(
                direction=direction.acl_direction,
                priority=_first_priority(policy) - index,
                match=f"{direction.port_field} == @{names.port_group} && ip && {peer_match}{port_match}",
                action=action,
                name=f"{names.id_key}/{names.name}/{direction.name}/{family.name}/{index}",
                tier=_tier(policy),
                after_lb=True,
            )


def _first_priority(policy: ObjectManifest) -> int:
    """Return the ACL priority of a policy's first rule."""
    if policy.kind == "BaselineAdminNetworkPolicy":
        return _HIGHEST_BASELINE_PRIORITY
    return _HIGHEST_ADMIN_PRIORITY - _MAX_RULES[policy.kind] * int(policy.spec.get("priority") or 0)


def _tier(policy: ObjectManifest) -> int:
    is_baseline = policy.kind == "BaselineAdminNetworkPolicy" or policy.spec.get("tier") == "Baseline"
    return _BASELINE_TIER if is_baseline else _ADMIN_TIER


def _selectors(selection: _Fields) -> tuple[_Fields | None, _Fields]:
    """Return the pod selector and the namespace selector of a subject or peer."""
    if selection.get("namespaces") is not None:
        return None, selection["namespaces"]
    pods = selection.get("pods") or {}
    return pods.get("podSelector"), pods.get("namespaceSelector") or {}


def _subject_text(subject: _Fields) -> str:
    pods = subject.get("pods") or {}
    return format_selector(
        subject.get("namespaces") or pods.get("podSelector") or pods.get("namespaceSelector")
    )


def _peer_addresses(peer: _Fields, workloads: Workloads) -> list[str]:
    if "nodes" in peer:
        return workloads.node_addresses(peer["nodes"])
    if "networks" in peer:
        return list(peer["networks"])
    return [ip for pod in workloads.peers(*_selectors(peer)) for ip in pod.ips]
