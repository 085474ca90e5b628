"""The EIPs and rules of a VpcNatGateway. They are iptables rules in its pod, and have no northbound rows.

Source: Kube-OVN 1.12 to 1.17, pkg/controller/vpc_nat_gw_eip.go and vpc_nat_gw_nat.go.
"""

from __future__ import annotations

from collections.abc import Sequence

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.nat_gateways import IptablesEIP, IptablesRule, VpcNatGateway
from ko_tui.backend.access.kinds.registry import GATEWAY_NAT_KINDS
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.model.findings import known_objects
from ko_tui.backend.network.writers.ipam import allocate, chosen_address_note, objects_of
from ko_tui.backend.network.writers.manifest_fields import ManifestField
from ko_tui.backend.network.writers.manifests import ObjectManifest
from ko_tui.backend.network.writers.nat_rules import check_unchanged_while_ready, referenced
from ko_tui.backend.network.writers.northbound import NorthboundTransaction
from ko_tui.backend.network.writers.notes import selection_note
from ko_tui.backend.network.writers.validation_context import ValidationContext
from ko_tui.ovn.addresses import in_networks
from ko_tui.texts.i18n import tr

_DEFAULT_EXTERNAL_SUBNET = "ovn-vpc-external-network"


def complete_gateway_eip(context: ValidationContext) -> ObjectManifest:
    """Return an IptablesEIP with its address. Raises InvalidFieldError."""
    eip = context.manifest
    check_unchanged_while_ready(eip)
    if IptablesEIP(eip.old).is_assigned:
        return eip
    context.check_exists(context.spec["natGwDp"].required(), "VpcNatGateway")
    name = ManifestField("spec.externalSubnet", eip.spec.get("externalSubnet") or _DEFAULT_EXTERNAL_SUBNET)
    subnet = referenced(context.cluster, name, Subnet)
    address = allocate(context.cluster, subnet, [context.spec["v4ip"]])[0]
    if not context.spec["v4ip"].is_set:
        eip = eip.with_note(chosen_address_note(eip.title, [address]))
    return replace(
        eip, spec={**eip.spec, "externalSubnet": subnet.name}, status={"ready": True, "ip": address}
    )


def gateway_eip_users(context: ValidationContext) -> Sequence[str]:
    """Return the rules that translate to an IptablesEIP. Its finalizer keeps it until they are gone."""
    return [
        f"{rule.kind} {rule.name}"
        for kind in GATEWAY_NAT_KINDS.values()
        for rule in objects_of(context.cluster, kind)
        if rule.eip == context.manifest.name
    ]


def complete_gateway_rule(context: ValidationContext) -> ObjectManifest:
    """Return a rule with the status that it gets from its IptablesEIP. Raises InvalidFieldError."""
    rule = context.manifest
    check_unchanged_while_ready(rule)
    eips = objects_of(context.cluster, IptablesEIP)
    eip = next((eip for eip in eips if eip.name == rule.spec.get("eip")), IptablesEIP(KubeObject()))
    status = {"ready": eip.is_ready, "v4ip": eip.status.ip, "natGwDp": eip.spec.gateway}
    return replace(rule, status=status)


def put_gateway_rule(cluster: Cluster, rule: ObjectManifest, transaction: NorthboundTransaction) -> None:
    """Note which pods a rule applies to. The comparison reads the rules from the changed objects."""
    item = IptablesRule(rule.as_object())
    gateways = known_objects(cluster, VpcNatGateway, transaction.findings)
    vpc = {gateway.name: gateway.vpc for gateway in gateways}.get(item.status.gateway)
    internal = item.internal_side
    pods = [
        pod
        for pod in cluster.inventory().endpoints
        if pod.vpc == vpc and pod.lsp and in_networks(pod.ip(4), internal)
    ]
    transaction.notes.append(selection_note(rule, pods, internal))
    if not item.is_ready:
        transaction.notes.append(
            tr(
                "{kind} {name} is not ready, so its rules have no effect.",
                kind="IptablesEIP",
                name=item.eip,
            )
        )
