"""The comparisons of all that filters traffic."""

from __future__ import annotations

from functools import partial

from ko_tui.backend.drift.comparison import Comparison, for_objects, for_rows, once
from ko_tui.backend.drift.policies import by_hand, infrastructure, network_policies, security_groups, unowned
from ko_tui.backend.kinds.nodes import Node
from ko_tui.backend.kinds.policies import NetworkPolicy, SecurityGroup
from ko_tui.backend.kinds.registry import CLUSTER_POLICY_KINDS, KINDS
from ko_tui.backend.kinds.subnets import Subnet

POLICY_COMPARISONS: tuple[Comparison, ...] = (
    once("ACL", network_policies.unchecked_rules),
    for_objects(NetworkPolicy, network_policies.compare_network_policy),
    *(
        for_objects(KINDS[kind], partial(network_policies.compare_admin_policy, kind))
        for kind in CLUSTER_POLICY_KINDS
    ),
    for_objects(SecurityGroup, security_groups.compare_security_group),
    for_rows("Port_Group", security_groups.compare_deny_all, ("name",)),
    for_objects(Subnet, infrastructure.compare_subnet_acls),
    for_objects(Node, infrastructure.compare_node_acls),
    for_rows("Port_Group", unowned.compare_port_group, ("name", "external_ids")),
    for_rows("Address_Set", unowned.compare_address_set, ("name", "external_ids")),
    for_rows("ACL", by_hand.compare_acl, ("external_ids",)),
)
