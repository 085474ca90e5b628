"""The kinds that ko-tui lists, saves, checks and finds by name. Add a new kind to ``_REGISTERED``."""

from collections.abc import Sequence

from ko_tui.backend.access.kinds.base import AddressHolder, TypedObject
from ko_tui.backend.access.kinds.ips import IP, IPPool, Vip
from ko_tui.backend.access.kinds.nat_gateways import (
    IptablesDnatRule,
    IptablesEIP,
    IptablesFIPRule,
    IptablesSnatRule,
    QoSPolicy,
    VpcNatGateway,
)
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.ovn_nat import OvnDnatRule, OvnEip, OvnFip, OvnNatRule, OvnSnatRule
from ko_tui.backend.access.kinds.pods import Namespace, NetworkAttachmentDefinition, Pod
from ko_tui.backend.access.kinds.policies import (
    AdminNetworkPolicy,
    BaselineAdminNetworkPolicy,
    ClusterNetworkPolicy,
    ClusterPolicy,
    NetworkPolicy,
    SecurityGroup,
)
from ko_tui.backend.access.kinds.services import (
    EndpointSlice,
    RouterLBRule,
    Service,
    ServiceCIDR,
    SwitchLBRule,
)
from ko_tui.backend.access.kinds.subnets import ProviderNetwork, Subnet, Vlan
from ko_tui.backend.access.kinds.vms import VirtualMachine, VmDefinition
from ko_tui.backend.access.kinds.vpcs import BgpConf, EvpnConf, Vpc, VpcDns, VpcEgressGateway
from ko_tui.backend.access.kinds.workloads import DaemonSet, Deployment, StatefulSet, Workload

_REGISTERED: Sequence[type[TypedObject]] = (
    Pod,
    Node,
    Service,
    NetworkPolicy,
    VirtualMachine,
    Vpc,
    Subnet,
    IP,
    Vip,
    IPPool,
    Vlan,
    ProviderNetwork,
    SecurityGroup,
    VpcNatGateway,
    VpcDns,
    SwitchLBRule,
    RouterLBRule,
    IptablesEIP,
    IptablesFIPRule,
    IptablesSnatRule,
    IptablesDnatRule,
    OvnEip,
    OvnFip,
    OvnSnatRule,
    OvnDnatRule,
    QoSPolicy,
    VpcEgressGateway,
    BgpConf,
    EvpnConf,
    ClusterNetworkPolicy,
    AdminNetworkPolicy,
    BaselineAdminNetworkPolicy,
    Namespace,
    EndpointSlice,
    ServiceCIDR,
    NetworkAttachmentDefinition,
    Deployment,
    StatefulSet,
    DaemonSet,
    VmDefinition,
)


def kinds_of[ObjectT: TypedObject](base: type[ObjectT]) -> dict[str, type[ObjectT]]:
    """Return the kinds with a base class by their names, in the order of registration."""
    return {kind.kind: kind for kind in _REGISTERED if issubclass(kind, base)}


KINDS = kinds_of(TypedObject)
LISTED_KINDS = {name: kind for name, kind in KINDS.items() if not kind.is_on_demand}
KUBE_OVN_KINDS = {name: kind for name, kind in LISTED_KINDS.items() if kind.resource.group == "kubeovn.io"}
WORKLOAD_KINDS = kinds_of(Workload)
OVN_NAT_KINDS = kinds_of(OvnNatRule)
CLUSTER_POLICY_KINDS = kinds_of(ClusterPolicy)
"""In order of precedence. NetworkPolicies rank before the last one."""
HOLDER_KINDS = dict(sorted(kinds_of(AddressHolder).items(), key=lambda entry: entry[1] is IP))
"""The kinds that take addresses from a Subnet. IP is last, since a pod can take over the address of a Vip."""
