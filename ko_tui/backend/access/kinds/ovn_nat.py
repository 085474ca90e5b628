"""The EIPs and NAT rules of a VPC's router."""

from ko_tui.backend.access.kinds.base import (
    NO_NAT,
    AddressHolder,
    NatRuleFields,
    NatRuleObject,
    Part,
    ReferenceField,
)
from ko_tui.backend.access.source import kube_ovn
from ko_tui.ovn.addresses import merge_lists


class OvnEipSpec(Part, frozen=True):
    external_subnet: str = ""
    type: str = ""
    v4_ip: str = ""
    v6_ip: str = ""
    mac_address: str = ""


class OvnEipStatus(Part, frozen=True):
    ready: bool = False
    v4_ip: str = ""
    v6_ip: str = ""
    mac_address: str = ""


class OvnEip(AddressHolder, frozen=True):
    resource = kube_ovn("ovn-eips")
    role = "eip"
    references = (ReferenceField("externalSubnet", "Subnet", NO_NAT, holds=True),)

    spec: OvnEipSpec = OvnEipSpec()
    status: OvnEipStatus = OvnEipStatus()

    @property
    def addresses(self) -> list[str]:
        return merge_lists(self.status.v4_ip, self.status.v6_ip, self.spec.v4_ip, self.spec.v6_ip)

    @property
    def macs(self) -> list[str]:
        return merge_lists(self.status.mac_address, self.spec.mac_address)

    @property
    def subnet(self) -> str:
        return self.spec.external_subnet

    @property
    def is_assigned(self) -> bool:
        return bool(self.status.v4_ip or self.status.v6_ip)

    @property
    def is_ready(self) -> bool:
        """One of type lsp always counts as ready: its status changes only once its node uses it."""
        return self.status.ready or self.spec.type == "lsp"


class _RuleFields(NatRuleFields, frozen=True):
    vpc: str = ""
    v4_ip: str = ""
    v6_ip: str = ""
    v4_ip_cidr: str = ""
    v6_ip_cidr: str = ""

    @property
    def internal(self) -> list[str]:
        return merge_lists(self.v4_ip, self.v6_ip, self.v4_ip_cidr, self.v6_ip_cidr)


class OvnRuleSpec(_RuleFields, frozen=True):
    ovn_eip: str = ""
    ip_name: str = ""
    vpc_subnet: str = ""
    type: str = ""


class OvnRuleStatus(_RuleFields, frozen=True):
    ready: bool = False
    v4_eip: str = ""
    v6_eip: str = ""


class OvnNatRule(NatRuleObject, frozen=True):
    """An OvnFip, OvnSnatRule or OvnDnatRule."""

    spec: OvnRuleSpec = OvnRuleSpec()
    status: OvnRuleStatus = OvnRuleStatus()

    @property
    def addresses(self) -> list[str]:
        return merge_lists(self.status.v4_eip, self.status.v6_eip)

    @property
    def inner_addresses(self) -> list[str]:
        return merge_lists(*self.status.internal, *self.spec.internal)

    @property
    def translations(self) -> list[tuple[str, str]]:
        """The external and the internal side that its status records for each IP family."""
        status = self.status
        pairs = (
            (status.v4_eip, status.v4_ip or status.v4_ip_cidr),
            (status.v6_eip, status.v6_ip or status.v6_ip_cidr),
        )
        return [pair for pair in pairs if all(pair)]

    @property
    def eip(self) -> str:
        return self.spec.ovn_eip

    @property
    def internal_side(self) -> str:
        return self.spec.v4_ip or self.spec.v4_ip_cidr or self.spec.vpc_subnet or self.spec.ip_name

    @property
    def is_ready(self) -> bool:
        return self.status.ready

    @property
    def vpc(self) -> str:
        return self.spec.vpc


_EIP_AND_VPC = (ReferenceField("ovnEip", "OvnEip", NO_NAT, holds=True), ReferenceField("vpc", "Vpc", NO_NAT))
_INTERNAL_ADDRESS = (
    ReferenceField("ipName", "IP", NO_NAT, when=("ipType", "", "ip")),
    ReferenceField("ipName", "Vip", NO_NAT, when=("ipType", "vip")),
)


class OvnFip(OvnNatRule, frozen=True):
    resource = kube_ovn("ovn-fips")
    role = "floating_ip"
    references = (*_EIP_AND_VPC, *_INTERNAL_ADDRESS)


class OvnSnatRule(OvnNatRule, frozen=True):
    resource = kube_ovn("ovn-snat-rules")
    role = "snat"
    references = (
        *_EIP_AND_VPC,
        ReferenceField("vpcSubnet", "Subnet", NO_NAT),
        ReferenceField("ipName", "IP", NO_NAT),
    )


class OvnDnatRule(OvnNatRule, frozen=True):
    resource = kube_ovn("ovn-dnat-rules")
    role = "dnat"
    references = (*_EIP_AND_VPC, *_INTERNAL_ADDRESS)
