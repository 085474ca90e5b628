"""NAT gateways, which are pods, with their EIPs, iptables rules and bandwidth limits."""

from msgspec import field

from ko_tui.backend.access.kinds.base import (
    NO_NAT,
    AddressHolder,
    NatRuleFields,
    NatRuleObject,
    Part,
    ReferenceField,
    TypedObject,
)
from ko_tui.backend.access.source import kube_ovn
from ko_tui.ovn.addresses import merge_lists, split_list
from ko_tui.texts.i18n import N_

_QOS_POLICY = ReferenceField("qosPolicy", "QoSPolicy", N_("Its bandwidth is not limited."), holds=True)


class NatGatewaySpec(Part, frozen=True):
    vpc: str = ""
    lan_ip: str = ""


class VpcNatGateway(TypedObject, frozen=True):
    resource = kube_ovn("vpc-nat-gateways")
    references = (
        ReferenceField("vpc", "Vpc", NO_NAT),
        ReferenceField("subnet", "Subnet", NO_NAT),
        ReferenceField("externalSubnets", "Subnet", NO_NAT),
        _QOS_POLICY,
    )

    spec: NatGatewaySpec = NatGatewaySpec()

    @property
    def vpc(self) -> str:
        return self.spec.vpc

    @property
    def pod_labels(self) -> dict[str, str]:
        return {"app": f"vpc-nat-gw-{self.name}"}


class QoSPolicy(TypedObject, frozen=True):
    resource = kube_ovn("qos-policies")


class IptablesEIPSpec(Part, frozen=True):
    gateway: str = field(default="", name="natGwDp")
    external_subnet: str = ""
    v4_ip: str = field(default="", name="v4ip")
    v6_ip: str = field(default="", name="v6ip")
    mac_address: str = ""


class IptablesEIPStatus(Part, frozen=True):
    ready: bool = False
    ip: str = ""


class IptablesEIP(AddressHolder, frozen=True):
    resource = kube_ovn("iptables-eips")
    role = "eip"
    references = (
        ReferenceField("natGwDp", "VpcNatGateway", NO_NAT),
        ReferenceField("externalSubnet", "Subnet", NO_NAT, holds=True),
        _QOS_POLICY,
    )

    spec: IptablesEIPSpec = IptablesEIPSpec()
    status: IptablesEIPStatus = IptablesEIPStatus()

    @property
    def addresses(self) -> list[str]:
        return merge_lists(self.status.ip, self.spec.v4_ip, self.spec.v6_ip)

    @property
    def macs(self) -> list[str]:
        return split_list(self.spec.mac_address)

    @property
    def subnet(self) -> str:
        return self.spec.external_subnet

    @property
    def is_assigned(self) -> bool:
        return bool(self.status.ip)

    @property
    def is_ready(self) -> bool:
        return self.status.ready


class _RuleFields(NatRuleFields, frozen=True):
    internal_ip: str = ""
    internal_cidr: str = field(default="", name="internalCIDR")

    @property
    def internal(self) -> str:
        return self.internal_ip or self.internal_cidr

    @property
    def ports(self) -> tuple[str, str, str]:
        """The protocol, the external port and the internal port."""
        return self.protocol, str(self.external_port), str(self.internal_port)


class IptablesRuleSpec(_RuleFields, frozen=True):
    eip: str = ""


class IptablesRuleStatus(_RuleFields, frozen=True):
    ready: bool = False
    gateway: str = field(default="", name="natGwDp")
    v4_ip: str = field(default="", name="v4ip")
    v6_ip: str = field(default="", name="v6ip")


class IptablesRule(NatRuleObject, frozen=True):
    """An IptablesFIPRule, IptablesSnatRule or IptablesDnatRule."""

    references = (ReferenceField("eip", "IptablesEIP", NO_NAT, holds=True),)

    spec: IptablesRuleSpec = IptablesRuleSpec()
    status: IptablesRuleStatus = IptablesRuleStatus()

    @property
    def addresses(self) -> list[str]:
        return merge_lists(self.status.v4_ip, self.status.v6_ip)

    @property
    def inner_addresses(self) -> list[str]:
        return merge_lists(self.status.internal, self.spec.internal)

    @property
    def eip(self) -> str:
        return self.spec.eip

    @property
    def internal_side(self) -> str:
        return self.spec.internal

    @property
    def is_ready(self) -> bool:
        return self.status.ready

    @property
    def is_changing(self) -> bool:
        """Whether its status still records other values than its spec asks for."""
        wanted = (self.spec.internal, *self.spec.ports)
        recorded = (self.status.internal, *self.status.ports)
        return any(new and old and new != old for new, old in zip(wanted, recorded, strict=True))


class IptablesFIPRule(IptablesRule, frozen=True):
    resource = kube_ovn("iptables-fip-rules")
    role = "floating_ip"


class IptablesSnatRule(IptablesRule, frozen=True):
    resource = kube_ovn("iptables-snat-rules")
    role = "snat"


class IptablesDnatRule(IptablesRule, frozen=True):
    resource = kube_ovn("iptables-dnat-rules")
    role = "dnat"
