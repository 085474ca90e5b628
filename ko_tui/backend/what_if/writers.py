"""The kinds that what-if can apply, each with the functions that write its northbound rows."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import NamedTuple

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.what_if.admin_policies import put_admin_policy
from ko_tui.backend.what_if.manifests import ObjectManifest
from ko_tui.backend.what_if.nat_rules import (
    delete_gateway_rule,
    put_gateway_rule,
    put_ovn_eip,
    put_ovn_nat_rule,
)
from ko_tui.backend.what_if.network_policies import put_network_policy
from ko_tui.backend.what_if.northbound import NorthboundTransaction
from ko_tui.backend.what_if.pods import put_pod
from ko_tui.backend.what_if.policies import delete_policy
from ko_tui.backend.what_if.security_groups import delete_security_group, put_security_group
from ko_tui.backend.what_if.services import put_service
from ko_tui.backend.what_if.subnets import put_subnet
from ko_tui.backend.what_if.vpcs import put_vpc


class KindWriter(NamedTuple):
    """How to apply objects of a kind. ``delete`` is None if the effect of a deletion cannot be predicted.

    With ``merges``, a manifest is first merged into the existing object. If there are ``mutable_fields``, that object
    must exist, and no other field of its spec may change.
    """

    put: Callable[[Cluster, ObjectManifest, NorthboundTransaction], None]
    delete: Callable[[ObjectManifest, NorthboundTransaction], None] | None = None
    merges: bool = False
    mutable_fields: Sequence[str] = ()


WRITERS: dict[str, KindWriter] = {
    "NetworkPolicy": KindWriter(put_network_policy, delete_policy),
    "AdminNetworkPolicy": KindWriter(put_admin_policy, delete_policy),
    "BaselineAdminNetworkPolicy": KindWriter(put_admin_policy, delete_policy),
    "ClusterNetworkPolicy": KindWriter(put_admin_policy, delete_policy),
    "SecurityGroup": KindWriter(put_security_group, delete_security_group),
    "Pod": KindWriter(put_pod, merges=True, mutable_fields=("labels",)),
    "Service": KindWriter(put_service, merges=True, mutable_fields=("ports", "selector", "sessionAffinity")),
    "Subnet": KindWriter(
        put_subnet,
        merges=True,
        mutable_fields=("private", "allowSubnets", "acls", "allowEWTraffic", "gatewayType", "gatewayNode"),
    ),
    "Vpc": KindWriter(put_vpc, merges=True, mutable_fields=("staticRoutes", "policyRoutes", "vpcPeerings")),
    "OvnEip": KindWriter(put_ovn_eip, merges=True),
    "OvnFip": KindWriter(put_ovn_nat_rule, merges=True),
    "OvnSnatRule": KindWriter(put_ovn_nat_rule, merges=True),
    "OvnDnatRule": KindWriter(put_ovn_nat_rule, merges=True),
    "IptablesFIPRule": KindWriter(put_gateway_rule, delete_gateway_rule, merges=True),
    "IptablesSnatRule": KindWriter(put_gateway_rule, delete_gateway_rule, merges=True),
    "IptablesDnatRule": KindWriter(put_gateway_rule, delete_gateway_rule, merges=True),
}
