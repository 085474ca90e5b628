"""The rows of an AdminNetworkPolicy, BaselineAdminNetworkPolicy or ClusterNetworkPolicy.

Names, priorities and matches are those of Kube-OVN 1.13 to 1.17 (pkg/controller, pkg/ovs/ovn-nb-acl.go).
"""

from collections.abc import Iterator

from ko_tui.backend.network.policies.acls import DIRECTIONS, AclSpec, TrafficDirection
from ko_tui.backend.network.policies.peers import (
    Domains,
)
from ko_tui.backend.network.policies.policy import Policy, Rule
from ko_tui.backend.network.policies.rows import (
    ACL_ACTIONS,
    FAMILIES,
    LOGGED_ACTIONS_ANNOTATION,
    AddressSetSpec,
    PolicyRows,
    port_match,
)
from ko_tui.backend.network.policies.workloads import Workloads
from ko_tui.ovn.row_names import match_name

_MAX_RULES = {"AdminNetworkPolicy": 100, "ClusterNetworkPolicy": 25}  # each rule has its own ACL priority
_HIGHEST_ADMIN_PRIORITY = 30000
_HIGHEST_BASELINE_PRIORITY = 1800
_ADMIN_TIER = 1
_BASELINE_TIER = 3
_FIRST_RELEASE_WITH_PROTOCOLS = (1, 17)


def admin_policy_rows(policy: Policy, workloads: Workloads) -> PolicyRows:
    """Return the rows of a cluster-wide policy. Raises ClusterError."""
    address_sets = []
    acls: list[AclSpec] = []
    idle_acls: list[AclSpec] = []
    for direction in DIRECTIONS:
        for rule in policy.rules(direction.name):
            for address_set, rule_acls in _rule_rows(policy, direction, rule, workloads):
                address_sets.append(address_set)
                (acls if address_set.addresses else idle_acls).extend(rule_acls)
    nics = workloads.nics(policy.subject)
    members = [nic for nic in nics if not nic.why_untraceable]
    names = policy.row_names
    return PolicyRows(names.port_group, names.port_group_ids(), members, acls, address_sets, idle_acls)


def is_predictable(policy: Policy, release: tuple[int, int]) -> bool:
    """Return whether the rows for all rules of a policy are known. Those for domain names and named ports are not."""
    for rule in policy.all_rules:
        has_names = any(isinstance(port.port, str) for port in rule.ports)
        is_too_new = rule.has_protocols_field and release < _FIRST_RELEASE_WITH_PROTOCOLS
        if has_names or is_too_new or any(isinstance(peer, Domains) for peer in rule.peers):
            return False
    return True


def rule_set_prefix(policy: Policy, rule: Rule) -> str:
    """Return the name of a rule's address sets, without the IP family."""
    return match_name(f"{policy.row_names.port_group}.{rule.direction}.{rule.index}.{rule.name}")


def _rule_rows(
    policy: Policy, direction: TrafficDirection, rule: Rule, workloads: Workloads
) -> Iterator[tuple[AddressSetSpec, list[AclSpec]]]:
    """Yield the address set and the ACLs of a rule for each IP family."""
    names = policy.row_names
    action = ACL_ACTIONS[rule.action]
    prefix = rule_set_prefix(policy, rule)
    peers = [ip for peer in rule.peers for ip in workloads.addresses(peer)]
    ports = [port_match(port) for port in rule.ports] or [""]
    for family in FAMILIES:
        address_set = f"{prefix}.{family.name}"
        peer_match = f"{family.field}.{direction.remote} == ${address_set}"
        acls = [
            AclSpec(
                direction=direction.acl_direction,
                priority=_first_priority(policy) - rule.index,
                match=f"{direction.port_field} == @{names.port_group} && ip && {peer_match}{port}",
                action=action,
                name=f"{names.id_key}/{names.name}/{direction.name}/{family.name}/{rule.index}",
                tier=_BASELINE_TIER if policy.is_baseline else _ADMIN_TIER,
                after_lb=True,
                logs=action in policy.item.annotations.get(LOGGED_ACTIONS_ANNOTATION, "").split(","),
            )
            for port in ports
        ]
        yield AddressSetSpec(address_set, family.select(peers), names.address_set_ids(direction.name)), acls


def _first_priority(policy: Policy) -> int:
    """Return the ACL priority of a policy's first rule."""
    if policy.kind == "BaselineAdminNetworkPolicy":
        return _HIGHEST_BASELINE_PRIORITY
    return _HIGHEST_ADMIN_PRIORITY - _MAX_RULES[policy.kind] * (policy.priority or 0)
