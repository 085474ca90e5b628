"""The kinds that what-if can apply, each with the functions that write its northbound rows."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from operator import attrgetter
from typing import NamedTuple

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.registry import GATEWAY_NAT_KINDS, OVN_NAT_KINDS, WORKLOAD_KINDS
from ko_tui.backend.commands.what_if.admin_policies import put_admin_policy
from ko_tui.backend.commands.what_if.balancer_rules import delete_balancer_rule, put_balancer_rule
from ko_tui.backend.commands.what_if.nat_gateway_rules import (
    complete_gateway_eip,
    complete_gateway_rule,
    gateway_eip_users,
    put_gateway_rule,
)
from ko_tui.backend.commands.what_if.network_policies import delete_network_policy, put_network_policy
from ko_tui.backend.commands.what_if.pods import delete_pod, put_pod
from ko_tui.backend.commands.what_if.policies import delete_policy
from ko_tui.backend.commands.what_if.reserved_addresses import (
    complete_vip,
    delete_ip_pool,
    delete_vip,
    put_ip_pool,
    put_vip,
)
from ko_tui.backend.commands.what_if.security_groups import delete_security_group, put_security_group
from ko_tui.backend.commands.what_if.service_defaults import complete_service
from ko_tui.backend.commands.what_if.subnet_defaults import complete_subnet, subnet_users
from ko_tui.backend.commands.what_if.subnets import delete_subnet, put_subnet, put_vlan
from ko_tui.backend.commands.what_if.workload_rules import complete_namespace
from ko_tui.backend.network.writers.manifests import ObjectManifest, outside_ovn
from ko_tui.backend.network.writers.nat_rules import (
    complete_ovn_eip,
    complete_ovn_nat_rule,
    delete_ovn_eip,
    delete_ovn_nat_rule,
    ovn_eip_users,
    put_ovn_eip,
    put_ovn_nat_rule,
)
from ko_tui.backend.network.writers.northbound import NorthboundTransaction
from ko_tui.backend.network.writers.services import (
    delete_endpoint_slice,
    delete_service,
    put_endpoint_slice,
    put_service,
)
from ko_tui.backend.network.writers.validation_context import ValidationContext
from ko_tui.backend.network.writers.vpcs import delete_vpc, put_vpc, vpc_users


class KindWriter(NamedTuple):
    """How to apply objects of a kind. ``delete`` is None if the effect of a deletion cannot be predicted.

    ``complete`` returns an object with the defaults, addresses and status that it gets, or raises InvalidFieldError.
    ``users`` returns the objects that keep it from being deleted. The last two matter if a saved cluster has no record
    of what was last applied: with ``merges``, omitted fields stay, and a note names those among the ``user_fields``.
    """

    put: Callable[[Cluster, ObjectManifest, NorthboundTransaction], None]
    delete: Callable[[Cluster, ObjectManifest, NorthboundTransaction], None] | None = None
    merges: bool = False
    complete: Callable[[ValidationContext], ObjectManifest] = attrgetter("manifest")
    users: Callable[[ValidationContext], Sequence[str]] = lambda _: ()
    user_fields: Sequence[str] = ()


def _no_rows(*_: object) -> None:
    """Write nothing, for a kind that has an effect only through other objects."""


def _only_on_nodes(_: Cluster, manifest: ObjectManifest, transaction: NorthboundTransaction) -> None:
    """Write nothing, for a kind that kube-ovn-cni applies. A change of an existing object gets a finding."""
    if not manifest.is_new:
        transaction.findings.append(outside_ovn(manifest, ["kube-ovn-cni"]))


WRITERS: dict[str, KindWriter] = {
    "NetworkPolicy": KindWriter(put_network_policy, delete_network_policy),
    "AdminNetworkPolicy": KindWriter(put_admin_policy, delete_policy),
    "BaselineAdminNetworkPolicy": KindWriter(put_admin_policy, delete_policy),
    "ClusterNetworkPolicy": KindWriter(put_admin_policy, delete_policy),
    "SecurityGroup": KindWriter(put_security_group, delete_security_group),
    "Pod": KindWriter(put_pod, delete_pod, merges=True),
    "Namespace": KindWriter(_no_rows, _no_rows, merges=True, complete=complete_namespace),
    **dict.fromkeys(WORKLOAD_KINDS, KindWriter(_no_rows, _no_rows, merges=True)),
    "Service": KindWriter(put_service, delete_service, merges=True, complete=complete_service),
    "EndpointSlice": KindWriter(put_endpoint_slice, delete_endpoint_slice, merges=True),
    "SwitchLBRule": KindWriter(put_balancer_rule, delete_balancer_rule, merges=True),
    "RouterLBRule": KindWriter(put_balancer_rule, delete_balancer_rule, merges=True),
    "Subnet": KindWriter(
        put_subnet,
        delete_subnet,
        merges=True,
        complete=complete_subnet,
        users=subnet_users,
        user_fields=("private", "allowSubnets", "acls", "vips", "routeTable", "u2oInterconnection"),
    ),
    "Vpc": KindWriter(
        put_vpc,
        delete_vpc,
        merges=True,
        users=vpc_users,
        user_fields=("staticRoutes", "policyRoutes", "vpcPeerings", "enableExternal", "extraExternalSubnets"),
    ),
    "Vlan": KindWriter(put_vlan, _no_rows, merges=True),
    "ProviderNetwork": KindWriter(_only_on_nodes, _only_on_nodes, merges=True),
    "Vip": KindWriter(put_vip, delete_vip, merges=True, complete=complete_vip),
    "IPPool": KindWriter(put_ip_pool, delete_ip_pool, merges=True),
    "OvnEip": KindWriter(
        put_ovn_eip, delete_ovn_eip, merges=True, complete=complete_ovn_eip, users=ovn_eip_users
    ),
    **dict.fromkeys(
        OVN_NAT_KINDS,
        KindWriter(put_ovn_nat_rule, delete_ovn_nat_rule, merges=True, complete=complete_ovn_nat_rule),
    ),
    "IptablesEIP": KindWriter(
        _no_rows, _no_rows, merges=True, complete=complete_gateway_eip, users=gateway_eip_users
    ),
    **dict.fromkeys(
        GATEWAY_NAT_KINDS, KindWriter(put_gateway_rule, _no_rows, merges=True, complete=complete_gateway_rule)
    ),
    **dict.fromkeys(
        ("NetworkAttachmentDefinition", "QoSPolicy"), KindWriter(_no_rows, _no_rows, merges=True)
    ),
}
