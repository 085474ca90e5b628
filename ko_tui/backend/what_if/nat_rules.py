"""Write EIPs and NAT rules. Source: Kube-OVN 1.12 to 1.17, pkg/controller.

The Ovn kinds become northbound rows. The Iptables kinds belong to a VpcNatGateway pod and have no rows.
"""

from __future__ import annotations

from msgspec.structs import replace

from ko_tui.backend.cluster.addresses import in_networks
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.kinds import KINDS
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.reach.listing import list_objects
from ko_tui.backend.source import SUBNETS, NotFoundError, NotInSnapshotError
from ko_tui.backend.what_if.manifests import ObjectManifest, UnsupportedChangeError, cannot_apply
from ko_tui.backend.what_if.northbound import NorthboundTransaction, ip_field
from ko_tui.backend.what_if.notes import selection_note
from ko_tui.i18n import tr
from ko_tui.ovn.packet import with_port

OVN_NAT_KINDS = ("OvnFip", "OvnSnatRule", "OvnDnatRule")


def put_ovn_eip(_: Cluster, eip: ObjectManifest, __: NorthboundTransaction) -> None:
    """Check that an OvnEip may change. It has no rows until a rule uses it. Raises UnsupportedChangeError."""
    _check_mutable(eip)


def put_ovn_nat_rule(cluster: Cluster, rule: ObjectManifest, transaction: NorthboundTransaction) -> None:
    """Write an OvnFip, OvnSnatRule or OvnDnatRule. Raises UnsupportedChangeError."""
    _check_mutable(rule)
    if rule.old.status.get("ready"):
        return
    vpc, internal_addresses = _internal_side(cluster, rule)
    eip = rule.spec["ovnEip"]
    external_addresses = cluster.source.get(KINDS["OvnEip"], "", eip).values("v4Ip v6Ip")
    if not external_addresses:
        raise cannot_apply(f"OvnEip {eip}: spec.v4Ip")
    for external in external_addresses:
        for internal in internal_addresses:
            if ip_field(external) == ip_field(internal):
                _put_translation(transaction, rule, vpc, external, internal)


def _check_mutable(manifest: ObjectManifest) -> None:
    if manifest.old.status.get("ready") and manifest.spec != manifest.old.spec:
        raise UnsupportedChangeError(
            tr(
                "Kube-OVN does not apply changes to {kind} {name} while it is ready.",
                kind=manifest.kind,
                name=manifest.name,
            ),
            tr("Delete it and create it again."),
        )


def _internal_side(cluster: Cluster, rule: ObjectManifest) -> tuple[str, list[str]]:
    """Return the VPC of a rule, and the addresses or CIDRs in it that the rule translates."""
    spec = rule.spec
    if spec.get("v4IpCidr") or not (spec.get("vpcSubnet") or spec.get("ipName")):
        return str(spec.get("vpc")), rule.as_object().values("v4Ip v6Ip v4IpCidr v6IpCidr")
    if spec.get("vpcSubnet"):
        owner = cluster.source.get(SUBNETS, "", spec["vpcSubnet"])
    else:
        owner = cluster.source.get(KINDS["IP"], "", spec["ipName"])
    vpc = owner.spec.get("vpc") or cluster.source.get(SUBNETS, "", owner.spec["subnet"]).spec["vpc"]
    return str(vpc), owner.values("cidrBlock ipAddress")


def _put_translation(
    transaction: NorthboundTransaction, rule: ObjectManifest, vpc: str, external: str, internal: str
) -> None:
    spec = rule.spec
    if rule.kind == "OvnDnatRule":
        vips = {with_port(external, spec["externalPort"]): with_port(internal, spec["internalPort"])}
        row = transaction.insert(
            "Load_Balancer", {"name": rule.name, "protocol": spec["protocol"], "vips": vips}
        )
        transaction.mutate_router(vpc, "load_balancer", [row])
    else:
        nat_type = "snat" if rule.kind == "OvnSnatRule" else "dnat_and_snat"
        row = transaction.insert("NAT", {"type": nat_type, "external_ip": external, "logical_ip": internal})
        transaction.mutate_router(vpc, "nat", [row])


def with_eip_status(cluster: Cluster, rule: ObjectManifest) -> ObjectManifest:
    """Return a rule of a VpcNatGateway with the status that it gets from its IptablesEIP. Raises ClusterError kinds."""
    try:
        eips = cluster.source.list(KINDS["IptablesEIP"]).items
    except (NotFoundError, NotInSnapshotError):
        eips = []
    eip = next((eip for eip in eips if eip.name == rule.spec.get("eip")), KubeObject())
    status = {
        "ready": eip.status.get("ready"),
        "v4ip": eip.status.get("ip"),
        "natGwDp": eip.spec.get("natGwDp"),
    }
    return replace(rule, status=status)


def put_gateway_rule(cluster: Cluster, rule: ObjectManifest, transaction: NorthboundTransaction) -> None:
    """Note which pods a rule of a VpcNatGateway applies to. Raises UnsupportedChangeError."""
    _check_mutable(rule)
    gateways = list_objects(cluster, "VpcNatGateway", transaction.findings) or ()
    vpc = {gateway.name: gateway.spec.get("vpc") for gateway in gateways}.get(rule.status["natGwDp"])
    internal = rule.spec.get("internalIp") or rule.spec["internalCIDR"]
    pods = [
        pod
        for pod in cluster.inventory().endpoints
        if pod.vpc == vpc and pod.lsp and in_networks(pod.ip(4), internal)
    ]
    transaction.notes.append(selection_note(rule, pods, internal))
    if not rule.status["ready"]:
        transaction.notes.append(
            tr(
                "{kind} {name} is not ready, so its rules have no effect.",
                kind="IptablesEIP",
                name=rule.spec["eip"],
            )
        )


def delete_gateway_rule(_: ObjectManifest, __: NorthboundTransaction) -> None:
    """Do nothing: the comparison reads the rules of a VpcNatGateway from the changed objects."""
