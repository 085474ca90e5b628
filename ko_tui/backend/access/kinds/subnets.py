"""Subnets, and the physical networks below them."""

import sys

from msgspec import field

from ko_tui.backend.access.kinds.base import (
    DEFAULT_VPC,
    NO_NEW_PODS,
    AddressOwner,
    Part,
    ReferenceField,
    TypedObject,
)
from ko_tui.backend.access.objects import DEFAULT_PROVIDER
from ko_tui.backend.access.source import SUBNETS, JsonObject, kube_ovn
from ko_tui.ovn.addresses import in_networks, parse_networks, split_list
from ko_tui.texts.i18n import N_, tr

Count = int | float | str | None
"""A number of addresses. Kube-OVN writes it as a number or as a string, depending on its release."""


def parse_count(count: Count) -> float | None:
    """Return a number of addresses; None if it is not reported."""
    try:
        return None if count is None else float(count)
    except ValueError:
        return None


class SubnetAcl(Part, frozen=True):
    """An entry of a Subnet's ``spec.acls``. ``direction`` is "to-lport" or "from-lport"."""

    direction: str = ""
    priority: int = 0
    match: str = ""
    action: str = ""


class NatOutgoingMatch(Part, frozen=True):
    sources: str = field(default="", name="srcIPs")
    destinations: str = field(default="", name="dstIPs")


class NatOutgoingRule(Part, frozen=True):
    action: str = ""  # nat or forward
    match: NatOutgoingMatch = NatOutgoingMatch()


class U2oFeatures(Part, frozen=True):
    overlay_only_routing: bool = False


class SubnetSpec(Part, frozen=True):
    cidr_block: str = ""  # two networks with a comma if it is dual-stack; likewise the gateway
    protocol: str = ""  # IPv4, IPv6 or Dual
    vpc: str = ""
    provider: str = ""
    vlan: str = ""  # "" for an overlay subnet
    default: bool = False
    namespaces: list[str] = []
    exclude_ips: list[str] = []  # addresses, and ranges as FIRST..LAST, that are not given to pods
    vips: list[str] = []
    mtu: int = 0
    gateway: str = ""
    gateway_type: str = ""  # distributed or centralized
    gateway_node: str = ""  # such as node1:172.18.0.2,node2
    gateway_node_selectors: list[JsonObject] = []
    enable_ecmp: bool = False
    nat_outgoing: bool = False
    nat_outgoing_policy_rules: list[NatOutgoingRule] = []
    route_table: str = ""
    logical_gateway: bool = False
    disable_gateway_check: bool = False
    u2o_interconnection: bool = False
    u2o_features: U2oFeatures = U2oFeatures()
    private: bool = False
    allow_subnets: list[str] = []  # the networks that may connect to a private subnet
    allow_ew_traffic: bool = field(default=False, name="allowEWTraffic")
    acls: list[SubnetAcl] = []
    enable_lb: bool | None = None
    enable_dhcp: bool = field(default=False, name="enableDHCP")
    dhcp_v4_options: str = ""
    dhcp_v6_options: str = ""
    enable_ipv6_ra: bool = field(default=False, name="enableIPv6RA")
    ipv6_ra_configs: str = field(default="", name="ipv6RAConfigs")


class SubnetStatus(Part, frozen=True):
    activate_gateway: str = ""  # the node that is its centralized gateway now
    u2o_interconnection_ip: str = field(default="", name="u2oInterconnectionIP")
    u2o_interconnection_mac: str = field(default="", name="u2oInterconnectionMAC")
    mcast_querier_ip: str = field(default="", name="mcastQuerierIP")
    mcast_querier_mac: str = field(default="", name="mcastQuerierMAC")
    dhcp_v4_options_uuid: str = field(default="", name="dhcpV4OptionsUUID")
    dhcp_v6_options_uuid: str = field(default="", name="dhcpV6OptionsUUID")
    v4_available_ips: Count = field(default=None, name="v4availableIPs")
    v6_available_ips: Count = field(default=None, name="v6availableIPs")
    v4_using_ips: Count = field(default=None, name="v4usingIPs")
    v6_using_ips: Count = field(default=None, name="v6usingIPs")
    v4_available_ip_range: str = field(default="", name="v4availableIPrange")
    v6_available_ip_range: str = field(default="", name="v6availableIPrange")
    v4_using_ip_range: str = field(default="", name="v4usingIPrange")
    v6_using_ip_range: str = field(default="", name="v6usingIPrange")


def _node_names(gateway_node: str) -> list[str]:
    return [entry.partition(":")[0].strip() for entry in split_list(gateway_node)]


def _attachment_keys(provider: str) -> list[str]:
    """Return the attachment of a provider ``NAME.NAMESPACE[.ovn]``. The default provider has none."""
    name, _, namespace = provider.removesuffix(f".{DEFAULT_PROVIDER}").rpartition(".")
    return [f"{namespace}/{name}"] if name else []


class Subnet(AddressOwner, frozen=True):
    resource = SUBNETS
    unready_effect = N_("Its recent changes are not in effect. New pods may get no network.")
    fails_at_once = True
    role = "gateway"
    references = (
        ReferenceField("vpc", "Vpc", NO_NEW_PODS, holds=True),
        ReferenceField("vlan", "Vlan", NO_NEW_PODS),
        ReferenceField("gatewayNode", "Node", "", when=("gatewayType", "centralized"), parse=_node_names),
        ReferenceField("provider", "NetworkAttachmentDefinition", "", parse=_attachment_keys),
    )

    spec: SubnetSpec = SubnetSpec()
    status: SubnetStatus = SubnetStatus()

    @property
    def addresses(self) -> list[str]:
        return split_list(self.spec.gateway)

    @property
    def inner_addresses(self) -> list[str]:
        return self.cidrs

    @property
    def cidrs(self) -> list[str]:
        return split_list(self.spec.cidr_block)

    @property
    def vpc(self) -> str:
        return self.spec.vpc or DEFAULT_VPC

    @property
    def provider(self) -> str:
        return self.spec.provider or DEFAULT_PROVIDER

    @property
    def gateway_nodes(self) -> list[str]:
        """The names of the nodes in ``spec.gatewayNode``, in that order."""
        return _node_names(self.spec.gateway_node)

    def nat_outgoing_for(self, source: str, destination: str) -> tuple[bool, int]:
        """Return whether a node masquerades a packet, and the number of the policy rule that decides; 0 for none.

        The first rule counts whose addresses match. Source: Kube-OVN 1.16, pkg/daemon/gateway_linux.go.
        """
        for number, rule in enumerate(
            self.spec.nat_outgoing_policy_rules if self.spec.nat_outgoing else (), 1
        ):
            ends = ((source, rule.match.sources), (destination, rule.match.destinations))
            if (matches := [in_networks(*end) for end in ends if end[1]]) and all(matches):
                return rule.action.lower() == "nat", number
        return self.spec.nat_outgoing, 0

    @property
    def u2o_interconnection_ips(self) -> list[str]:
        return split_list(self.status.u2o_interconnection_ip)

    @property
    def is_routed(self) -> bool:
        """Whether it has a port on the router of its VPC."""
        return not self.spec.vlan or self.spec.logical_gateway or self.spec.u2o_interconnection

    @property
    def is_rejected(self) -> bool:
        """Whether its spec is not in effect, because it has failed the controller's validation."""
        validated = self.condition("Validated")
        return validated is not None and validated.status == "False"

    @property
    def used_addresses(self) -> int:
        """How many addresses its status counts as used. A pair of a dual-stack subnet is one."""
        return int(max(self.used_ips(version) or 0 for version in (4, 6)))

    def available_ips(self, family: int) -> float | None:
        """Return the number of free addresses of a family (4 or 6), or None if it is not reported."""
        return parse_count(self.status.v4_available_ips if family == 4 else self.status.v6_available_ips)

    @property
    def free_ips(self) -> int | None:
        """The number of free addresses in the IP family that has fewer; None if it is not reported."""
        free = (self.available_ips(network.version) for network in parse_networks(self.spec.cidr_block))
        return min((int(min(count, sys.maxsize)) for count in free if count is not None), default=None)

    def used_ips(self, family: int) -> float | None:
        """Return the number of used addresses of a family (4 or 6), or None if it is not reported."""
        return parse_count(self.status.v4_using_ips if family == 4 else self.status.v6_using_ips)

    def available_ranges(self, family: int) -> list[str]:
        """Return the free addresses of a family, with ranges as ``FIRST-LAST``."""
        return split_list(
            self.status.v4_available_ip_range if family == 4 else self.status.v6_available_ip_range
        )

    def used_ranges(self, family: int) -> list[str]:
        """Return the used addresses of a family, with ranges as ``FIRST-LAST``."""
        return split_list(self.status.v4_using_ip_range if family == 4 else self.status.v6_using_ip_range)


VLAN_IDS = range(4096)  # ovn-nb(5), Logical_Switch_Port, tag_request
INVALID_VLAN = N_("Set spec.id of the Vlan to a number from 0 to 4095.")


class VlanSpec(Part, frozen=True):
    id: int = 0
    provider: str = ""


class VlanStatus(Part, frozen=True):
    subnets: list[str] = []
    conflict: bool = False


class Vlan(TypedObject, frozen=True):
    resource = kube_ovn("vlans")
    unready_effect = N_("Pods in its subnets may have no network.")
    fails_at_once = True
    references = (ReferenceField("provider", "ProviderNetwork", unready_effect),)

    spec: VlanSpec = VlanSpec()
    status: VlanStatus = VlanStatus()

    @property
    def tag(self) -> int | None:
        """The tag of its localnet ports; None for an untagged network."""
        return self.spec.id or None

    @property
    def is_ready(self) -> bool:
        return self.spec.id in VLAN_IDS and not self.status.conflict

    @property
    def unready_reason(self) -> str:
        if self.spec.id not in VLAN_IDS:
            return tr("{id} is not a valid VLAN ID", id=self.spec.id)
        return super().unready_reason or tr("another Vlan of its provider network has the same ID")


class ProviderNetworkSpec(Part, frozen=True):
    default_interface: str = ""


class ProviderNetworkStatus(Part, frozen=True):
    ready: bool = False
    not_ready_nodes: list[str] = []


class ProviderNetwork(TypedObject, frozen=True):
    resource = kube_ovn("provider-networks")
    unready_effect = N_("Underlay pods on those nodes have no network.")

    spec: ProviderNetworkSpec = ProviderNetworkSpec()
    status: ProviderNetworkStatus = ProviderNetworkStatus()

    @property
    def is_ready(self) -> bool:
        return self.status.ready

    @property
    def unready_reason(self) -> str:
        nodes = ", ".join(self.status.not_ready_nodes)
        return super().unready_reason or (nodes and tr("not ready on {nodes}", nodes=nodes))
