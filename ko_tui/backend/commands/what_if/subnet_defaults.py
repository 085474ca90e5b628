"""Give a Subnet the defaults and addresses that the controller gives it, and find those that it refuses.

Source: Kube-OVN 1.14 to 1.16, pkg/controller/subnet.go and pkg/util/validator.go.
"""

from __future__ import annotations

from collections.abc import Sequence
from ipaddress import ip_network
from typing import Any

from msgspec.structs import replace

from ko_tui.backend.access.kinds.ips import IP
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.subnets import Subnet, Vlan
from ko_tui.backend.access.kinds.vpcs import Vpc
from ko_tui.backend.model.facts.controller import controller_flags
from ko_tui.backend.model.facts.controller_flags import ControllerFlags
from ko_tui.backend.network.writers.ipam import (
    allocate,
    check_in_subnet,
    chosen_address_note,
    holders_in,
    lowest_free_address,
    objects_of,
)
from ko_tui.backend.network.writers.manifest_fields import InvalidFieldError, ManifestField
from ko_tui.backend.network.writers.manifests import ObjectManifest
from ko_tui.backend.network.writers.reconciliation import stand_in_mac
from ko_tui.backend.network.writers.topology_rows import is_ovn_subnet, of_family
from ko_tui.backend.network.writers.underlay import routes_overlay_only
from ko_tui.backend.network.writers.validation_context import ValidationContext
from ko_tui.ovn.addresses import in_networks, networks_overlap, parse_networks
from ko_tui.texts.i18n import tr

_SPECIAL_NETWORKS = (
    "0.0.0.0/32,127.0.0.0/8,169.254.0.0/16,224.0.0.0/4,255.255.255.255/32,::/128,::1/128,fe80::/10,ff00::/8"
)


def complete_subnet(context: ValidationContext) -> ObjectManifest:
    """Return a Subnet as the controller stores it. Raises InvalidFieldError."""
    _check_cidrs(context.spec["cidrBlock"].required())
    manifest = replace(
        context.manifest, spec=_with_defaults(context.manifest, controller_flags(context.cluster))
    )
    context = replace(context, manifest=manifest)
    subnet = Subnet(manifest.as_object())
    _check_addresses(context.spec, subnet)
    _check_options(context.spec, subnet)
    _check_vlan(context)
    if not is_ovn_subnet(subnet):
        return manifest
    context.check_exists(context.spec["vpc"], "Vpc")
    _check_namespaces(context, subnet)
    return _with_own_addresses(replace(context, manifest=_checked_for_overlaps(context, subnet)), subnet)


def _check_cidrs(field: ManifestField) -> None:
    field.check_cidrs()
    networks = parse_networks(field.value)
    is_special = any(networks_overlap(str(network), _SPECIAL_NETWORKS) for network in networks)
    has_one_address = any(network.num_addresses == 1 for network in networks)
    if is_special or has_one_address or [network.version for network in networks] not in ([4], [6], [4, 6]):
        raise InvalidFieldError(
            tr("{path} has the invalid value {value}", path=field.path, value=field.shown)
        )


def _with_defaults(manifest: ObjectManifest, flags: ControllerFlags) -> dict[str, Any]:
    spec = dict(manifest.spec)
    cidrs = [str(ip_network(cidr, strict=False)) for cidr in spec["cidrBlock"].split(",")]
    gateways = [gateway for gateway in str(spec.get("gateway") or "").split(",") if gateway]
    if len(gateways) < len(cidrs):
        gateways = [of_family(gateways, cidr) or lowest_free_address(cidr, ()) for cidr in cidrs]
    spec |= {"cidrBlock": ",".join(cidrs), "gateway": ",".join(gateways)}
    if not spec.get("vpc") and is_ovn_subnet(Subnet(manifest.as_object())):
        spec["vpc"] = flags.cluster_router
    if manifest.name != flags.node_switch:
        spec.setdefault("enableLb", flags.enable_lb is not False)
        if spec.get("vpc") == flags.cluster_router:
            spec["gatewayType"] = spec.get("gatewayType") or "distributed"
    if not spec.get("u2oInterconnection"):
        spec.pop("u2oInterconnectionIP", None)
    if not spec.get("vlan"):
        spec.pop("u2oInterconnection", None)
    return spec


def _check_addresses(spec: ManifestField, subnet: Subnet) -> None:
    for field in (spec["gateway"], spec["u2oInterconnectionIP"], *spec["vips"].entries()):
        field.check_lower_case()
        check_in_subnet(field, subnet)
    for entry in spec["excludeIps"].entries():
        for address in entry.value.split("..", 1):
            ManifestField(entry.path, address).check_address()
    spec["externalEgressGateway"].check_addresses()
    for field in spec.find("natOutgoingPolicyRules[].match.srcIPs", "natOutgoingPolicyRules[].match.dstIPs"):
        for address in field.value.strip().split(","):
            ManifestField(field.path, address).check_address_or_cidr()


def _check_options(spec: ManifestField, subnet: Subnet) -> None:
    for name, other in (("natOutgoing", "externalEgressGateway"), ("logicalGateway", "u2oInterconnection")):
        if spec.value.get(name) and spec.value.get(other):
            raise InvalidFieldError(
                tr("{path} cannot be combined with {names}", path=spec[name].path, names=[spec[other].path])
            )
    if routes_overlay_only(subnet):
        spec["u2oInterconnection"].required().check_choice(True)
    if subnet.vpc == subnet.name:
        raise InvalidFieldError(tr("a Subnet cannot have the name of its Vpc"))


def _check_vlan(context: ValidationContext) -> None:
    field = context.spec["vlan"]
    context.check_exists(field, "Vlan")
    for vlan in objects_of(context.cluster, Vlan):
        if vlan.name == field.value and vlan.status.conflict:
            raise InvalidFieldError(tr("Vlan {name} has the ID of another Vlan", name=vlan.name))


def _check_namespaces(context: ValidationContext, subnet: Subnet) -> None:
    """Check that no namespace of a Subnet belongs to another VPC, and that a custom VPC lists them all."""
    default = controller_flags(context.cluster).cluster_router
    for vpc in objects_of(context.cluster, Vpc):
        if vpc.name == default:
            continue
        for field in context.spec["namespaces"].entries():
            is_listed = field.value in vpc.spec.namespaces
            if vpc.name == subnet.vpc and not is_listed:
                raise InvalidFieldError(
                    tr("Vpc {vpc} does not list the namespace {name}", vpc=vpc.name, name=field.value)
                )
            if subnet.vpc == default and is_listed:
                raise InvalidFieldError(
                    tr("the namespace {name} belongs to Vpc {vpc}", vpc=vpc.name, name=field.value)
                )


def _checked_for_overlaps(context: ValidationContext, subnet: Subnet) -> ObjectManifest:
    """Return the Subnet, or raise InvalidFieldError. 1.14 and 1.15 report an overlap, but write the rows."""
    owners = [
        f"Subnet {other.name}"
        for other in objects_of(context.cluster, Subnet)
        if other.name != subnet.name
        and (other.spec.vpc, other.spec.vlan) == (subnet.vpc, subnet.spec.vlan)
        and networks_overlap(other.spec.cidr_block, subnet.spec.cidr_block)
    ]
    if not subnet.spec.vlan and subnet.vpc == controller_flags(context.cluster).cluster_router:
        nodes = objects_of(context.cluster, Node)
        owners += [
            f"Node {node.name}"
            for node in nodes
            if any(in_networks(ip, subnet.spec.cidr_block) for ip in node.internal_ips)
        ]
    if not owners:
        return context.manifest
    problem = tr(
        "spec.cidrBlock is {cidr}, which overlaps with {owner}", cidr=subnet.spec.cidr_block, owner=owners[0]
    )
    if context.release not in ((1, 14), (1, 15)):
        raise InvalidFieldError(problem)
    return context.manifest.with_note(
        tr(
            "This release of Kube-OVN applies {name} despite an error: {problem}.",
            name=context.manifest.title,
            problem=problem,
        )
    )


def _with_own_addresses(context: ValidationContext, subnet: Subnet) -> ObjectManifest:
    """Return a Subnet whose status has the addresses of its router port (U2O) and of its multicast querier."""
    manifest = context.manifest
    status = dict(manifest.old.status)
    wanted = context.spec["u2oInterconnectionIP"]
    if wanted.is_set and wanted.value != status.get("u2oInterconnectionIP"):
        status.pop("u2oInterconnectionIP", None)
    requests = (
        [ManifestField(wanted.path, address) for address in wanted.value.split(",")] if wanted.is_set else []
    )
    reserved: list[str] = []
    for prefix, is_needed, fields in (
        ("u2oInterconnection", subnet.spec.u2o_interconnection, requests),
        ("mcastQuerier", manifest.spec.get("enableMulticastSnoop"), []),
    ):
        if not is_needed:
            status |= {f"{prefix}IP": "", f"{prefix}MAC": ""}
        elif not status.get(f"{prefix}IP"):
            reserved = allocate(context.cluster, subnet, fields, reserved)
            status |= {
                f"{prefix}IP": ",".join(reserved),
                f"{prefix}MAC": stand_in_mac(f"{prefix}.{subnet.name}"),
            }
            if not fields:
                manifest = manifest.with_note(chosen_address_note(f"{manifest.title} ({prefix}IP)", reserved))
    return replace(manifest, status=status)


def subnet_users(context: ValidationContext) -> Sequence[str]:
    """Return the objects with addresses in a Subnet. Its finalizer keeps it until they are gone."""
    pods = {pod.key for pod in objects_of(context.cluster, Pod)}
    users = []
    for item in holders_in(context.cluster, Subnet(context.manifest.old)):
        if not isinstance(item, IP):
            users.append(f"{item.kind} {item.name}")
        elif item.pod in pods:
            users.append(f"Pod {item.pod}")
        elif not item.name.startswith("u2o-interconnection.") and not _is_of_deleted_pod(context, item.pod):
            users.append(f"IP {item.name}")
    return users


def _is_of_deleted_pod(context: ValidationContext, pod: str) -> bool:
    return any((other.kind, other.key) == ("Pod", pod) for other in context.manifests)
