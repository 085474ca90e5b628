"""Write OvnEip, OvnFip, OvnSnatRule and OvnDnatRule. Source: Kube-OVN 1.14 to 1.16, pkg/controller/ovn_*.go."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.base import AddressHolder, NatRuleFields, ObjectT
from ko_tui.backend.access.kinds.ips import IP, Vip
from ko_tui.backend.access.kinds.ovn_nat import OvnEip, OvnNatRule
from ko_tui.backend.access.kinds.registry import OVN_NAT_KINDS
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.source import SUBNETS, NotFoundError
from ko_tui.backend.model.facts.controller import controller_flags
from ko_tui.backend.network.writers.ipam import allocate, chosen_address_note, objects_of
from ko_tui.backend.network.writers.load_balancers import BALANCER, flush_options
from ko_tui.backend.network.writers.manifest_fields import InvalidFieldError, ManifestField
from ko_tui.backend.network.writers.manifests import ObjectManifest
from ko_tui.backend.network.writers.northbound import NorthboundTransaction
from ko_tui.backend.network.writers.northbound_draft import link, unlink
from ko_tui.backend.network.writers.reconciliation import Reconciliation, reconciling, stand_in_mac
from ko_tui.backend.network.writers.topology_rows import (
    ROUTER,
    ROUTER_PORT,
    SWITCH_PORT,
    add_switch_port,
    of_family,
    remove_port,
)
from ko_tui.backend.network.writers.validation_context import ValidationContext
from ko_tui.ovn.addresses import merge_lists
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.ovn.packet import with_port
from ko_tui.texts.i18n import tr


class _Translation(NamedTuple):
    """What a rule translates. ``internal`` has addresses or CIDRs. ``mac`` is that of a pod."""

    vpc: str
    external: Sequence[str]
    internal: Sequence[str]
    mac: str = ""


def check_unchanged_while_ready(manifest: ObjectManifest) -> None:
    """Raise InvalidFieldError for a change of an object that is ready. The controller keeps its old rows."""
    if manifest.old.status.get("ready") and manifest.changed_fields:
        raise InvalidFieldError(
            tr("spec.{field} cannot be changed while it is ready", field=min(manifest.changed_fields))
        )


def referenced(cluster: Cluster, field: ManifestField, kind: type[ObjectT]) -> ObjectT:
    """Return the object that a field names. Raises InvalidFieldError if it does not exist."""
    try:
        return kind(cluster.source.get(kind.resource, "", field.required().value))
    except NotFoundError:
        raise InvalidFieldError(
            tr("{path}: {kind} {name} does not exist", path=field.path, kind=kind.kind, name=field.shown)
        ) from None


def complete_ovn_eip(context: ValidationContext) -> ObjectManifest:
    """Return an OvnEip with its addresses. Only one of IPv4 can be asked for. Raises InvalidFieldError."""
    manifest = context.manifest
    check_unchanged_while_ready(manifest)
    if OvnEip(manifest.old).status.mac_address:
        return manifest
    name = manifest.spec.get("externalSubnet") or controller_flags(context.cluster).external_gateway_switch
    subnet = referenced(context.cluster, ManifestField("spec.externalSubnet", name), Subnet)
    addresses = allocate(context.cluster, subnet, [context.spec["v4Ip"]])
    assigned = {
        "v4Ip": of_family(addresses, "0.0.0.0"),
        "v6Ip": of_family(addresses, "::"),
        "macAddress": stand_in_mac(manifest.title),
        "type": manifest.spec.get("type") or "nat",
    }
    if chosen := [address for address in addresses if address != manifest.spec.get("v4Ip")]:
        manifest = manifest.with_note(chosen_address_note(manifest.title, chosen))
    return replace(
        manifest,
        spec={**manifest.spec, **assigned, "externalSubnet": name},
        status={**assigned, "ready": True},
    )


def put_ovn_eip(cluster: Cluster, eip: ObjectManifest, transaction: NorthboundTransaction) -> None:
    """Write the port of an OvnEip of type lsp, and the rules that have been waiting for a new OvnEip."""
    item = OvnEip(eip.as_object())
    with reconciling(cluster, eip, transaction) as work:
        if item.spec.type == "lsp":
            addresses = " ".join((item.status.mac_address, *item.addresses))
            add_switch_port(work.draft, item.subnet, eip.name, addresses=(addresses,))
        if OvnEip(eip.old).status.mac_address:
            return
        for kind in OVN_NAT_KINDS.values():
            for rule in work.objects(kind):
                if rule.spec.ovn_eip == eip.name and not rule.status.ready:
                    _put_rule(work, ObjectManifest.of(rule.kind, rule.raw))


def delete_ovn_eip(cluster: Cluster, eip: ObjectManifest, transaction: NorthboundTransaction) -> None:
    """Remove the port of an OvnEip of type lsp or lrp."""
    with reconciling(cluster, eip, transaction) as work:
        if table := {"lsp": SWITCH_PORT, "lrp": ROUTER_PORT}.get(OvnEip(eip.as_object()).spec.type):
            remove_port(work.draft, table, eip.name)


def ovn_eip_users(context: ValidationContext) -> Sequence[str]:
    """Return the rules that translate to an OvnEip."""
    return [
        f"{rule.kind} {rule.name}"
        for kind in OVN_NAT_KINDS.values()
        for rule in objects_of(context.cluster, kind)
        if rule.spec.ovn_eip == context.manifest.name and rule.status.ready
    ]


def complete_ovn_nat_rule(context: ValidationContext) -> ObjectManifest:
    """Return a rule with its status. Raises InvalidFieldError if what it refers to is not usable."""
    rule = context.manifest
    check_unchanged_while_ready(rule)
    if OvnNatRule(rule.old).is_ready:
        return rule
    translation = _translation(context.cluster, rule)
    context.check_exists(ManifestField("spec.vpc", translation.vpc), "Vpc")
    return replace(rule, status={"ready": True, "vpc": translation.vpc})


def put_ovn_nat_rule(cluster: Cluster, rule: ObjectManifest, transaction: NorthboundTransaction) -> None:
    """Write an OvnFip, OvnSnatRule or OvnDnatRule."""
    if not OvnNatRule(rule.old).is_ready:
        with reconciling(cluster, rule, transaction) as work:
            _put_rule(work, rule)


def _translation(cluster: Cluster, rule: ObjectManifest) -> _Translation:
    spec = ManifestField("spec", rule.spec)
    eip = referenced(cluster, spec["ovnEip"], OvnEip)
    external = merge_lists(eip.status.v4_ip, eip.status.v6_ip)
    if not external or eip.spec.type == "lsp":
        raise InvalidFieldError(tr("OvnEip {name} has no address for NAT", name=eip.name))
    if not spec["v4IpCidr"].is_set and spec["vpcSubnet"].is_set:
        subnet = referenced(cluster, spec["vpcSubnet"], Subnet)
        return _Translation(subnet.vpc, external, subnet.cidrs)
    if spec["v4IpCidr"].is_set or not spec["ipName"].is_set:
        addresses = OvnNatRule(rule.as_object()).spec.internal
        return _Translation(spec["vpc"].required().value, external, addresses)
    owner: AddressHolder = referenced(cluster, spec["ipName"], Vip if spec["ipType"].value == "vip" else IP)
    vpc = Subnet(cluster.source.get(SUBNETS, "", owner.subnet)).vpc
    return _Translation(
        vpc, external, owner.addresses, owner.spec.mac_address if isinstance(owner, IP) else ""
    )


def _put_rule(work: Reconciliation, rule: ObjectManifest) -> None:
    translation = _translation(work.cluster, rule)
    router = work.draft.named(ROUTER, translation.vpc)
    if router is None:
        return
    if not any(port["gateway_chassis"] for port in work.draft.children(router, "ports", ROUTER_PORT)):
        work.notes.append(
            tr(
                "Vpc {vpc} has no external port, so {name} has no effect.",
                vpc=translation.vpc,
                name=rule.title,
            )
        )
    typed = OVN_NAT_KINDS[rule.kind](rule.as_object())
    _put_translation(work, router, typed, translation, typed.spec)


def put_recorded_rule(work: Reconciliation, rule: OvnNatRule, router: Row) -> None:
    """Write a rule with the addresses and ports in its status. The controller ignores later changes of its spec."""
    status = rule.status
    ports = NatRuleFields(
        status.protocol or rule.spec.protocol,
        status.external_port or rule.spec.external_port,
        status.internal_port or rule.spec.internal_port,
    )
    if rule.addresses:
        _put_translation(
            work, router, rule, _Translation(router["name"], rule.addresses, status.internal), ports
        )


def _put_translation(
    work: Reconciliation, router: Row, rule: OvnNatRule, translation: _Translation, ports: NatRuleFields
) -> None:
    for internal in translation.internal:
        external = of_family(translation.external, internal)
        if rule.kind == "OvnFip" and len(translation.internal) == 1:
            external = external or translation.external[0]
        if external and rule.kind == "OvnDnatRule":
            _put_dnat(work, router, rule.name, ports, external, internal)
        elif external:
            _put_nat(work, router, rule, translation._replace(external=[external], internal=[internal]))


def _put_dnat(
    work: Reconciliation, router: Row, name: str, ports: NatRuleFields, external: str, internal: str
) -> None:
    ids = work.vendor_ids_since_1_15
    balancer = work.draft.ensure(BALANCER, name, protocol=ports.protocol, external_ids=ids)
    balancer["options"] |= flush_options(work, ports.protocol)
    vip = with_port(external, ports.external_port)
    for other in work.draft.children(router, "load_balancer", BALANCER):
        if other is not balancer and vip in other["vips"] and other["protocol"] == balancer["protocol"]:
            work.notes.append(
                tr(
                    "OvnDnatRule {name} also translates {vip}. OVN uses either rule.",
                    name=other["name"],
                    vip=vip,
                )
            )
    balancer["vips"][vip] = with_port(internal, ports.internal_port)
    link(router, "load_balancer", balancer)


def _put_nat(work: Reconciliation, router: Row, rule: OvnNatRule, translation: _Translation) -> None:
    (external,) = translation.external
    (internal,) = translation.internal
    if existing := _nat_rows(work, router, rule.kind, external, internal):
        work.notes.append(
            tr(
                "{name} has no effect: {internal} is already translated to {external}.",
                name=f"{rule.kind} {rule.name}",
                internal=existing[0]["logical_ip"],
                external=existing[0]["external_ip"],
            )
        )
        return
    row = work.draft.add_child(router, "nat", "NAT", type="snat", external_ip=external, logical_ip=internal)
    if rule.kind == "OvnFip":
        option = "stateless" if work.release >= (1, 16) else "staleless"  # OVN ignores the misspelled option
        row.update(
            type="dnat_and_snat",
            external_mac=translation.mac or None,
            logical_port=rule.spec.ip_name or None,
            options={option: str(rule.spec.type == "distributed").lower()},
        )


def _nat_rows(work: Reconciliation, router: Row, kind: str, external: str, internal: str) -> list[Row]:
    """Return the rows that the controller takes for a rule's: SNAT by its internal side, and a FIP by its external.

    Since 1.17, both sides identify an SNAT row.
    """
    rows = work.draft.children(router, "nat", "NAT")
    if work.release >= (1, 17):
        rows = [row for row in rows if row["external_ip"] == external]
    if kind == "OvnSnatRule":
        return [row for row in rows if (row["type"], row["logical_ip"]) == ("snat", internal)]
    return [row for row in rows if (row["type"], row["external_ip"]) == ("dnat_and_snat", external)]


def delete_ovn_nat_rule(cluster: Cluster, rule: ObjectManifest, transaction: NorthboundTransaction) -> None:
    """Remove the translations that the status of a rule records. The load balancer of a DNAT rule stays, unused."""
    old = OVN_NAT_KINDS[rule.kind](rule.old)
    with reconciling(cluster, rule, transaction) as work:
        if router := work.draft.named(ROUTER, old.status.vpc):
            for external, internal in old.translations:
                _remove_translation(work, router, old, external, internal)


def _remove_translation(
    work: Reconciliation, router: Row, rule: OvnNatRule, external: str, internal: str
) -> None:
    if rule.kind != "OvnDnatRule":
        for row in _nat_rows(work, router, rule.kind, external, internal):
            work.draft.drop_child(router, "nat", row)
    elif balancer := work.draft.named(BALANCER, rule.name):
        balancer["vips"].pop(with_port(external, rule.status.external_port), None)
        unlink(router, "load_balancer", balancer)
