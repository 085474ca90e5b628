"""The objects that kube-ovn-controller refuses. Each rule raises InvalidFieldError.

Sources: Kube-OVN 1.12 to 1.17: pkg/util/validator.go, and validateSgRule, validateAnpConfig, formatVpc and the checks
of NAT rules in pkg/controller.
"""

from __future__ import annotations

from collections.abc import Callable

from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.commands.what_if.api_rules import check_service_ports
from ko_tui.backend.model.facts.controller import controller_flags
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.policies.rows import why_ignored
from ko_tui.backend.network.writers.manifest_fields import InvalidFieldError, ManifestField
from ko_tui.backend.network.writers.manifests import UnsupportedChangeError
from ko_tui.backend.network.writers.validation_context import ValidationContext
from ko_tui.backend.network.writers.vpcs import learns_from_peers
from ko_tui.texts.i18n import tr

_MAX_OVN_PRIORITY = 32767
_PORT_AS_TEXT = r"[1-9][0-9]{0,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5]"


def _check_admin_policy(context: ValidationContext) -> None:
    if why_ignored(controller_flags(context.cluster), context.manifest.kind, context.release):
        return
    spec = context.spec
    spec["priority"].required().check_range(0, 99)
    context.check_unique("priority")
    _check_priority_of_other_kind(context, "ClusterNetworkPolicy")
    spec["ingress"].check_length(100)
    spec["egress"].check_length(100)


def _check_cluster_policy(context: ValidationContext) -> None:
    if why_ignored(controller_flags(context.cluster), context.manifest.kind, context.release):
        return
    spec = context.spec
    spec["priority"].required().check_range(0, 399)
    spec["ingress"].check_length(25)
    spec["egress"].check_length(25)
    context.check_unique("priority", within=["tier"])
    if spec["tier"].value == "Admin":
        _check_priority_of_other_kind(context, "AdminNetworkPolicy")


def _check_priority_of_other_kind(context: ValidationContext, kind: str) -> None:
    """Check a priority against the other kind: AdminNetworkPolicies share theirs with the tier Admin."""
    if why_ignored(controller_flags(context.cluster), kind, context.release):
        return
    priority = context.spec["priority"]
    for other in read_or((), context.cluster.objects, KINDS[kind].resource):
        if other.spec.get("tier", "Admin") == "Admin" and other.spec.get("priority") == priority.value:
            raise InvalidFieldError(
                tr(
                    "{path} is {value}, which {owner} already uses",
                    path=priority.path,
                    value=priority.shown,
                    owner=f"{kind} {other.name}",
                )
            )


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
    _check_peerings(context)


def _check_peerings(context: ValidationContext) -> None:
    """Raises UnsupportedChangeError where a first peering changes the router before it is checked."""
    manifest = context.manifest
    try:
        for peering in context.spec.find("vpcPeerings[]"):
            peering["localConnectIP"].required().check_cidrs()
    except InvalidFieldError as error:
        if not learns_from_peers(context.release) or manifest.old.spec.get("vpcPeerings"):
            raise
        raise UnsupportedChangeError(
            tr(
                "Kube-OVN applies only part of {name}: {problem}.",
                name=manifest.title,
                problem=error.problem,
            ),
            tr("Its effect is unknown."),
        ) from None


def _check_ovn_eip(context: ValidationContext) -> None:
    context.check_exists(context.spec["externalSubnet"], "Subnet")
    context.spec["v4Ip"].check_address()


def _check_ovn_nat_references(context: ValidationContext) -> None:
    context.check_exists(context.spec["ovnEip"].required(), "OvnEip")
    context.check_exists(context.spec["ipName"], "Vip" if context.spec["ipType"].value == "vip" else "IP")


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
    spec["protocol"].required().check_choice("tcp", "udp", "sctp")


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


def _check_switch_lb_rule(context: ValidationContext) -> None:
    context.spec["vip"].required().check_addresses()
    context.spec["namespace"].required()
    _check_rule_service(context)


def _check_router_lb_rule(context: ValidationContext) -> None:
    context.check_exists(context.spec["ovnEip"].required(), "OvnEip")
    context.check_exists(context.spec["vpc"].required(), "Vpc")
    context.spec["ports"].required()
    _check_rule_service(context)


def _check_rule_service(context: ValidationContext) -> None:
    """The API server must accept the Service that the controller makes of it."""
    spec = context.spec
    context.check_exists(spec["namespace"], "Namespace")
    for address in spec["endpoints"].entries():
        address.check_address()
    check_service_ports(spec)


def _check_vlan(context: ValidationContext) -> None:
    context.check_exists(context.spec["provider"], "ProviderNetwork")
    if context.spec.has("id"):
        context.check_unique("id", within=["provider"])


def _check_ip_pool(context: ValidationContext) -> None:
    for entry in context.spec["ips"].entries():
        for address in entry.value.split("..", 1):
            ManifestField(entry.path, address).check_address_or_cidr()


CONTROLLER_RULES: dict[str, Callable[[ValidationContext], None]] = {
    "AdminNetworkPolicy": _check_admin_policy,
    "ClusterNetworkPolicy": _check_cluster_policy,
    "SecurityGroup": _check_security_group,
    "Subnet": _check_subnet,
    "Vpc": _check_vpc,
    "Vlan": _check_vlan,
    "IPPool": _check_ip_pool,
    "SwitchLBRule": _check_switch_lb_rule,
    "RouterLBRule": _check_router_lb_rule,
    "OvnEip": _check_ovn_eip,
    "OvnFip": _check_ovn_fip,
    "OvnSnatRule": _check_ovn_snat,
    "OvnDnatRule": _check_ovn_dnat,
    "IptablesFIPRule": _check_iptables_fip,
    "IptablesSnatRule": _check_iptables_snat,
    "IptablesDnatRule": _check_iptables_dnat,
}
