"""The objects that kube-ovn-controller refuses. Each rule raises InvalidFieldError.

Sources: Kube-OVN 1.12 to 1.17: pkg/util/validator.go, and validateSgRule, validateAnpConfig, formatVpc and the checks
of NAT rules in pkg/controller.
"""

from __future__ import annotations

from collections.abc import Callable

from ko_tui.backend.what_if.manifest_fields import ManifestField
from ko_tui.backend.what_if.validation_context import ValidationContext

_MAX_OVN_PRIORITY = 32767
_PORT_AS_TEXT = r"[1-9][0-9]{0,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5]"


def _check_admin_policy(context: ValidationContext) -> None:
    spec = context.spec
    spec["priority"].required().check_range(0, 99)
    context.check_unique("priority")
    spec["ingress"].check_length(100)
    spec["egress"].check_length(100)


def _check_cluster_policy(context: ValidationContext) -> None:
    spec = context.spec
    spec["priority"].required().check_range(0, 399)
    spec["ingress"].check_length(25)
    spec["egress"].check_length(25)
    context.check_unique("priority", within=["tier"])


def _check_security_group(context: ValidationContext) -> None:
    tier = context.spec["tier"]
    tier.check_range(0, 1)
    for rule in context.spec.find("ingressRules[]", "egressRules[]"):
        _check_security_group_rule(context, rule)
        if tier.value == 1:  # the last tier cannot pass
            rule["policy"].check_choice("allow", "drop", "deny")


def _check_security_group_rule(context: ValidationContext, rule: ManifestField) -> None:
    rule["ipVersion"].required().check_choice("ipv4", "ipv6")
    rule["priority"].required().check_range(1, 16384 if context.release >= (1, 16) else 200)
    rule["remoteType"].required().check_choice("address", "securityGroup")
    if rule["remoteType"].value == "address":
        rule["remoteAddress"].required().check_address_or_cidr()
    else:
        context.check_exists(rule["remoteSecurityGroup"].required(), "SecurityGroup")
    rule["localAddress"].check_address_or_cidr()
    if rule["protocol"].value in ("tcp", "udp"):
        _check_port_range(rule["portRangeMin"], rule["portRangeMax"])
        if context.release >= (1, 16) and rule.has("localAddress"):
            _check_port_range(rule["sourcePortRangeMin"], rule["sourcePortRangeMax"])


def _check_port_range(start: ManifestField, end: ManifestField) -> None:
    start.required().check_port_number()
    end.required().check_port_number()
    end.check_not_below(start)


def _check_subnet(context: ValidationContext) -> None:
    spec = context.spec
    for cidr in spec["allowSubnets"].entries():
        cidr.check_cidr()
        if context.release >= (1, 13):
            cidr.check_lower_case()
    for acl in spec.find("acls[]"):
        acl["direction"].required().check_choice("from-lport", "to-lport")
        acl["priority"].check_range(0, _MAX_OVN_PRIORITY)
        acl["action"].required().check_choice("allow-related", "allow-stateless", "allow", "drop", "reject")
    spec["gatewayType"].check_choice("distributed", "centralized")


def _check_vpc(context: ValidationContext) -> None:
    spec = context.spec
    for route in spec.find("staticRoutes[]"):
        route["policy"].check_choice("policyDst", "policySrc")
        route["cidr"].required().check_address_or_cidr()
        route["nextHopIP"].required().check_address()
    for route in spec.find("policyRoutes[]"):
        route["action"].required().check_choice("reroute", "allow", "drop")
        if route["action"].value == "reroute":
            route["nextHopIP"].required().check_addresses()
        route["priority"].check_range(0, _MAX_OVN_PRIORITY)
    for peering in spec.find("vpcPeerings[]"):
        peering["localConnectIP"].required().check_cidrs()


def _check_ovn_eip(context: ValidationContext) -> None:
    context.check_exists(context.spec["externalSubnet"], "Subnet")
    context.spec["v4Ip"].check_address()


def _check_ovn_nat_references(context: ValidationContext) -> None:
    context.check_exists(context.spec["ovnEip"].required(), "OvnEip")
    context.check_exists(context.spec["ipName"], "IP")


def _check_ovn_nat_target(spec: ManifestField) -> None:
    """Check that a rule names an IP object, or a VPC and an address."""
    spec.check_has_any("ipName", "vpc")
    spec.check_has_any("ipName", "v4Ip", "v6Ip")


def _check_dnat_ports(spec: ManifestField) -> None:
    spec["externalPort"].required().check_pattern(_PORT_AS_TEXT)
    spec["internalPort"].required().check_pattern(_PORT_AS_TEXT)


def _check_ovn_fip(context: ValidationContext) -> None:
    _check_ovn_nat_references(context)
    _check_ovn_nat_target(context.spec)
    context.check_unique("ovnEip")


def _check_ovn_snat(context: ValidationContext) -> None:
    spec = context.spec
    _check_ovn_nat_references(context)
    spec.check_has_any("ipName", "vpcSubnet", "vpc")
    spec.check_has_any("ipName", "vpcSubnet", "v4IpCidr", "v6IpCidr")
    context.check_exists(spec["vpcSubnet"], "Subnet")


def _check_ovn_dnat(context: ValidationContext) -> None:
    spec = context.spec
    _check_ovn_nat_references(context)
    _check_ovn_nat_target(spec)
    _check_dnat_ports(spec)
    context.check_unique("externalPort", within=["ovnEip"])
    spec["protocol"].required().check_choice("tcp", "udp")


def _check_ipv4_address(field: ManifestField) -> None:
    field.check_pattern(r"[0-9.]+")
    field.check_address()


def _check_iptables_fip(context: ValidationContext) -> None:
    context.check_exists(context.spec["eip"].required(), "IptablesEIP")
    context.check_unique("eip")
    _check_ipv4_address(context.spec["internalIp"].required())


def _check_iptables_snat(context: ValidationContext) -> None:
    context.check_exists(context.spec["eip"].required(), "IptablesEIP")
    cidr = context.spec["internalCIDR"].required()
    cidr.check_pattern(r"[0-9./]+")
    cidr.check_address_or_cidr()


def _check_iptables_dnat(context: ValidationContext) -> None:
    spec = context.spec
    _check_dnat_ports(spec)
    context.check_exists(spec["eip"].required(), "IptablesEIP")
    _check_ipv4_address(spec["internalIp"].required())
    if spec.value.get("type", "") in ("", "exclusive"):
        context.check_unique("externalPort", within=["eip", "protocol"])
    spec["protocol"].required().check_pattern(r"(?i)tcp|udp")


CONTROLLER_RULES: dict[str, Callable[[ValidationContext], None]] = {
    "AdminNetworkPolicy": _check_admin_policy,
    "ClusterNetworkPolicy": _check_cluster_policy,
    "SecurityGroup": _check_security_group,
    "Subnet": _check_subnet,
    "Vpc": _check_vpc,
    "OvnEip": _check_ovn_eip,
    "OvnFip": _check_ovn_fip,
    "OvnSnatRule": _check_ovn_snat,
    "OvnDnatRule": _check_ovn_dnat,
    "IptablesFIPRule": _check_iptables_fip,
    "IptablesSnatRule": _check_iptables_snat,
    "IptablesDnatRule": _check_iptables_dnat,
}
