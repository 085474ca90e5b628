"""The rows of an AdminNetworkPolicy, BaselineAdminNetworkPolicy or ClusterNetworkPolicy.

Names, priorities and matches are those of Kube-OVN 1.13 to 1.17 (pkg/controller, pkg/ovs/ovn-nb-acl.go).
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from ko_tui.backend.objects import KubeObject
from ko_tui.backend.writers.northbound import DIRECTIONS, AclSpec, TrafficDirection
from ko_tui.backend.writers.policies.rows import (
    FAMILIES,
    LOGGED_ACTIONS_ANNOTATION,
    AddressSetSpec,
    PolicyRows,
    port_match,
)
from ko_tui.backend.writers.policies.workloads import PolicyTargets
from ko_tui.ovn.row_names import PolicyNames, match_name

_MAX_RULES = {"AdminNetworkPolicy": 100, "ClusterNetworkPolicy": 25}  # each rule has its own ACL priority
_HIGHEST_ADMIN_PRIORITY = 30000
_HIGHEST_BASELINE_PRIORITY = 1800
_ADMIN_TIER = 1
_BASELINE_TIER = 3
_KNOWN_FIELDS = frozenset({"namespaces", "pods", "nodes", "networks", "portNumber", "portRange"})
_ACL_ACTIONS = {"Deny": "drop", "Pass": "pass"}

_Fields = Mapping[str, Any]


def admin_policy_rows(kind: str, policy: KubeObject, workloads: PolicyTargets) -> PolicyRows:
    """Return the rows of a cluster-wide policy. Raises ClusterError."""
    address_sets = []
    acls: list[AclSpec] = []
    idle_acls: list[AclSpec] = []
    for direction in DIRECTIONS:
        for index in range(len(policy.spec.get(direction.name) or ())):
            for address_set, rule_acls in _rule_rows(kind, policy, direction, index, workloads):
                address_sets.append(address_set)
                (acls if address_set.addresses else idle_acls).extend(rule_acls)
    nics = workloads.pods(*selectors_of(policy.spec.get("subject") or {}))
    members = [nic for nic in nics if not nic.why_untraceable]
    names = PolicyNames.of(kind, "", policy.name)
    return PolicyRows(names.port_group, names.port_group_ids(), members, acls, address_sets, idle_acls)


def is_predictable(policy: KubeObject) -> bool:
    """Return whether the rows for all rules of a policy are known. Those for domain names and named ports are not."""
    for direction in DIRECTIONS:
        for rule in policy.spec.get(direction.name) or ():
            entries = (*(rule.get(direction.peers_key) or ()), *(rule.get("ports") or ()))
            if rule.get("protocols") or any(entry.keys() - _KNOWN_FIELDS for entry in entries):
                return False
    return True


def rule_set_prefix(port_group: str, direction: TrafficDirection, index: int, rule: _Fields) -> str:
    """Return the name of a rule's address sets, without the IP family."""
    return match_name(f"{port_group}.{direction.name}.{index}.{rule.get('name') or ''}")


def _rule_rows(
    kind: str, policy: KubeObject, direction: TrafficDirection, index: int, workloads: PolicyTargets
) -> Iterator[tuple[AddressSetSpec, list[AclSpec]]]:
    """Yield the address set and the ACLs of a rule for each IP family."""
    names = PolicyNames.of(kind, "", policy.name)
    rule = policy.spec[direction.name][index]
    action = _ACL_ACTIONS.get(rule.get("action"), "allow-related")
    prefix = rule_set_prefix(names.port_group, direction, index, rule)
    peers = [ip for peer in rule.get(direction.peers_key) or [] for ip in _peer_addresses(peer, workloads)]
    for family in FAMILIES:
        address_set = f"{prefix}.{family.name}"
        peer_match = f"{family.field}.{direction.remote} == ${address_set}"
        acls = [
            AclSpec(
                direction=direction.acl_direction,
                priority=_first_priority(kind, policy) - index,
                match=f"{direction.port_field} == @{names.port_group} && ip && {peer_match}{port}",
                action=action,
                name=f"{names.id_key}/{names.name}/{direction.name}/{family.name}/{index}",
                tier=_tier(kind, policy),
                after_lb=True,
                logs=action in policy.annotations.get(LOGGED_ACTIONS_ANNOTATION, "").split(","),
            )
            for port in port_matches(rule)
        ]
        yield AddressSetSpec(address_set, family.select(peers), names.address_set_ids(direction.name)), acls


def port_matches(rule: _Fields) -> list[str]:
    """Return the end of the match of each ACL of a rule. A rule without ports has one ACL."""
    ports = [port.get("portNumber") or port.get("portRange") or {} for port in rule.get("ports") or ()]
    matches = [
        port_match(port.get("protocol"), port.get("port", port.get("start")), port.get("end"))
        for port in ports
    ]
    return matches or [""]


def _first_priority(kind: str, policy: KubeObject) -> int:
    """Return the ACL priority of a policy's first rule."""
    if kind == "BaselineAdminNetworkPolicy":
        return _HIGHEST_BASELINE_PRIORITY
    return _HIGHEST_ADMIN_PRIORITY - _MAX_RULES[kind] * int(policy.spec.get("priority") or 0)


def _tier(kind: str, policy: KubeObject) -> int:
    is_baseline = kind == "BaselineAdminNetworkPolicy" or policy.spec.get("tier") == "Baseline"
    return _BASELINE_TIER if is_baseline else _ADMIN_TIER


def selectors_of(selection: _Fields) -> tuple[_Fields | None, _Fields]:
    """Return the pod selector and the namespace selector of a subject or peer."""
    if selection.get("namespaces") is not None:
        return None, selection["namespaces"]
    pods = selection.get("pods") or {}
    return pods.get("podSelector"), pods.get("namespaceSelector") or {}


def _peer_addresses(peer: _Fields, workloads: PolicyTargets) -> list[str]:
    if "nodes" in peer:
        return list(workloads.node_addresses(peer["nodes"]))
    if "networks" in peer:
        return list(peer["networks"])
    return [ip for nic in workloads.peers(*selectors_of(peer)) for ip in nic.ips]
